"""What a run does for the test that started it: it ends with pytest, and keeps its fault during the test's block."""

from __future__ import annotations

import json
import os
import signal
import threading
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING

from chaosblink.instances import PlatformError
from chaosblink.platforms import TARGET
from chaosblink.platforms.file.server_keys import EACH
from chaosblink.platforms.kubernetes import names
from chaosblink.system import text_files
from chaosblink.waiting import until

if TYPE_CHECKING:
    from chaosblink.experiments.experiment import Experiment
    from chaosblink.platforms.file.platform_file import Parts

PYTEST, BLOCK = "CHAOSBLINK_PYTEST", "CHAOSBLINK_BLOCK"
"""Variables of the run: pytest's pid, and the folder through which the run and a `during` block talk."""
ROUND, UNSERVED, RELEASED = "round", "unserved.json", "released"
"""That folder's files: the run names its round, then the clients without service, and the test ends its block."""


def end_with_it() -> None:
    """Interrupt this process as Ctrl-C would, as soon as the pytest that started it has died."""

    def watch(parent: int) -> None:
        until(lambda: os.getppid() != parent, inf, "pytest ends", every=0.5)
        os.kill(os.getpid(), signal.SIGTERM)

    if pid := os.environ.get(PYTEST):
        os.environ[PYTEST] = ""  # our own children have another parent
        threading.Thread(target=watch, args=[int(pid)], daemon=True).start()


def check_block(chosen: list[Experiment], parts: Parts | None) -> None:
    """Raise PlatformError if a test wants to run a block during a fault that this run cannot keep for it."""
    if BLOCK not in os.environ:
        return
    in_cluster = os.environ.get(TARGET, "local") != "local" if parts is None else parts.in_cluster
    for each in chosen:
        functions = [step.get("provider", {}).get("func") for step in each.content.get("method", ())]
        if in_cluster and not names.in_pod():
            why = "its round runs in a Job, which cannot wait for a test outside the cluster"
        elif each.name.startswith(f"{EACH}-"):
            why = "it has a fault for each server"
        elif "clients_are_served" not in functions:
            why = "its fault ends by itself or after a fixed time, so it may not outlast the block"
        else:
            continue
        raise PlatformError(f"chaos.during cannot use {each.name}: {why}; use chaos.run")


def announce(round_folder: Path) -> None:
    """Tell a waiting block which round will have its fault."""
    if block := _open_block():
        text_files.write_text(block / ROUND, str(round_folder.absolute()))


def keeps_fault(unserved: list[str]) -> bool:
    """Return whether a block still needs the fault, and tell it that the wait for the clients is over."""
    if (block := _open_block()) and not (block / UNSERVED).exists():
        text_files.write_text(block / UNSERVED, json.dumps(unserved))
    return block is not None


def _open_block() -> Path | None:
    folder = os.environ.get(BLOCK)
    return Path(folder) if folder and not Path(folder, RELEASED).exists() else None
