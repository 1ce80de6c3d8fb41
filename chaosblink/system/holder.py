"""Records which run holds a platform, so that the run's child processes may use the platform too."""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from chaosblink.system import processes

HOLDER = "CHAOSBLINK_HOLDER"
"""Environment of a run's child processes: the content of the platform's file `holder`, which the run has written.

It begins with pid and start tick of the run's process. When the run is dead or the file has changed, the run's child
processes may no longer use the platform.
"""


@contextmanager
def handed_on(state: Path) -> Iterator[None]:
    """Let child processes that start meanwhile use the platform in this directory, which this process holds."""
    written, before = state / "holder", os.environ.get(HOLDER)
    holder = f"{os.getpid()} {processes.started(os.getpid())} {secrets.token_hex(8)}"
    written.write_text(holder)
    os.environ[HOLDER] = holder
    try:
        yield
    finally:
        os.environ.pop(HOLDER, None)
        if before is not None:
            os.environ[HOLDER] = before
        if holder_of(state) == holder:
            written.unlink()


def is_held_for_us(state: Path) -> bool:
    """Return whether the run that started this process is alive, and still holds the platform in this directory."""
    holder = os.environ.get(HOLDER)
    if not holder or holder_of(state) != holder:
        return False
    pid, tick, _ = holder.split()
    return str(processes.started(int(pid))) == tick


def holder_of(state: Path) -> str:
    """Return what the run that holds the platform in this directory has written (see `HOLDER`); empty without one."""
    try:
        return (state / "holder").read_text()
    except FileNotFoundError:
        return ""
