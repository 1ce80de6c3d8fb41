"""Runs every entry twice on servers of its own, with the bad configuration and with ours, and lists the findings."""

from __future__ import annotations

import os
import shutil
import signal
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.local import bring_up, tear_down
from blinkchamber.local.layout import load_values
from chaosblink.instances import PlatformError
from chaosblink.system.interrupts import interrupts_ignored
from selftest.track_record.trial import Trial
from tests.support.no_skips import pytest_make_collect_report as pytest_make_collect_report
from tests.support.no_skips import pytest_runtest_makereport as pytest_runtest_makereport

SMALL = (
    *(f"{part}.enabled=false" for part in ("monitoring", "backup", "mail", "storage", "certificates")),
    *(f"{servers}.replicaCount=1" for servers in ("redis.master", "redis.replica", "postgresql-ha.pgpool", "edge")),
)
FINDINGS = pytest.StashKey[list[str]]()


def pytest_configure(config: pytest.Config) -> None:
    """Declare the marker."""
    config.addinivalue_line("markers", "values(*settings): values of the chart for both configurations, as for --set")


@pytest.fixture(scope="session", autouse=True)
def _interruptible() -> None:
    """Remove the servers after SIGTERM or a closed terminal, as after Ctrl-C."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)


@pytest.fixture
def told(request: pytest.FixtureRequest) -> Iterator[list[str]]:
    """An entry's lines for the summary."""
    lines: list[str] = []
    yield lines
    shortened = [f"  {textwrap.shorten(line, 118)}" for line in lines]
    request.config.stash.setdefault(FINDINGS, []).extend([request.node.name, *shortened])


@pytest.fixture(params=["bad", "ours"])
def trial(request: pytest.FixtureRequest, tmp_path: Path, told: list[str]) -> Iterator[Trial]:
    """Servers in their own namespaces, none of them started. Their logs stay beside the recording."""
    own = [setting for marker in request.node.iter_markers("values") for setting in marker.args]
    try:
        target = bring_up.up(f"record-{os.getpid()}", load_values((*SMALL, *own)), "namespaces", print, start=False)
    except PlatformError as error:
        pytest.exit(f"track record: {error}", returncode=2)
    made = Trial(target, request.param == "bad", tmp_path)
    try:
        with made.children:
            yield made
        shutil.copytree(target.state / "logs", tmp_path / "logs")
    finally:
        with interrupts_ignored():
            tear_down.down(target.name)
    told += made.told


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    """Print what the checkers found."""
    for line in config.stash.get(FINDINGS, []):
        terminalreporter.write_line(line)
