"""Kills a PostgreSQL server of a running BlinkChamber, and reads its log."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable
from functools import partial
from typing import Any

import psutil

from chaosblink.platforms import open_target
from tests.support.running.commands import Cli


def _postgresql(cli: Cli, platform: str) -> dict[str, dict[str, Any]]:
    rows = json.loads(cli("status", "--name", platform, "--json").stdout)["instances"]
    return {row["name"]: row for row in rows if row["component"] == "postgresql"}


def _log_from_now(platform: str, name: str) -> Callable[[], str]:
    target = open_target(platform)
    instance = next(each for each in target.instances() if each.name == name)
    return partial(target.log, instance, target.log_end(instance))


def _kill(main: int) -> None:
    """Kill the main process first, because it would hand over if it were asked to end."""
    tree = [psutil.Process(main), *psutil.Process(main).children(recursive=True)]
    for process in tree:
        with contextlib.suppress(psutil.NoSuchProcess):  # a backend ends with its connection
            process.kill()
