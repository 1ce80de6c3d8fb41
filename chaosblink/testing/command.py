"""Runs `chaosblink run` for a test, one at a time.

A run has its own process, because it changes the environment and the signal handlers, and must outlive a killed pytest.
"""

from __future__ import annotations

import fcntl
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from math import inf
from pathlib import Path
from typing import IO

from chaosblink.judgement.recorded_run import PLAN
from chaosblink.runs import for_pytest
from chaosblink.waiting import until

OUTPUT, REFUSED = "output.log", "refused"
"""Files of a command's folder: what it printed, and the sign that it could not start."""


@contextmanager
def turn(shared: Path, alone: bool = True) -> Iterator[IO[str]]:
    """Wait until no run of this session is under way, and keep further ones waiting."""
    shared.mkdir(mode=0o700, exist_ok=True)
    with (shared / "lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX if alone else fcntl.LOCK_SH)
        yield lock


def folders(shared: Path) -> list[Path]:
    """Return the folders of a session's commands, the oldest first."""
    return sorted(shared.glob("command-*"))


def output(folder: Path) -> str:
    """Return what a command has printed."""
    return (folder / OUTPUT).read_text(encoding="utf-8", errors="replace")


def recorded(folder: Path) -> Path | None:
    """Return the run folder that a command has written, if it got that far."""
    pages = re.findall(r"^report: (.+)$", output(folder), re.MULTILINE)
    return Path(pages[-1]).parent if pages and Path(pages[-1]).with_name(PLAN).exists() else None


class Command:
    """A `chaosblink run` in progress."""

    def __init__(self, folder: Path, process: subprocess.Popen[bytes], show: Callable[[str], None]) -> None:
        self.folder, self.process, self._show, self._shown = folder, process, show, 0

    def wait(self, condition: Callable[[], object] = bool) -> bool:
        """Wait for a condition or the run's end, and return whether the run goes on. A run has its own deadlines."""

        def reached() -> object:
            self._show_new_lines()
            return condition()

        until(lambda: self.process.poll() is not None or reached(), inf, "the run goes on")
        self._show_new_lines()
        return self.process.poll() is None

    def _show_new_lines(self) -> None:
        for line in output(self.folder).split("\n")[self._shown : -1]:
            self._shown += 1
            self._show(line)


@contextmanager
def started(
    shared: Path, arguments: list[str], directory: Path, show: Callable[[str], None], block: bool
) -> Iterator[Command]:
    """Start a run in its turn. If it has not ended afterwards, interrupt it and wait until it has undone its fault."""
    with turn(shared) as lock:
        folder = shared / f"command-{len(folders(shared)):05d}"
        folder.mkdir()
        ours = {for_pytest.PYTEST: str(os.getpid()), "NO_COLOR": "1", "TTY_COMPATIBLE": "0"}
        with (folder / OUTPUT).open("wb") as log:
            process = subprocess.Popen(
                [sys.executable, "-P", "-u", "-m", "chaosblink", "run", *arguments],
                cwd=directory,
                env=os.environ | ours | ({for_pytest.BLOCK: str(folder)} if block else {}),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                pass_fds=[lock.fileno()],  # if this worker dies, the others still wait for the clean-up
                start_new_session=True,  # a signal for pytest's group must not abort that clean-up
            )
        try:
            yield Command(folder, process, show)
        finally:
            process.terminate()
            process.wait()
