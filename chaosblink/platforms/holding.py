"""Lets one run at a time use a platform, together with the processes that this run starts."""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING

from chaosblink.system import processes

if TYPE_CHECKING:
    from chaosblink.platforms.interface import Target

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


def holding(target: Target) -> AbstractContextManager[None]:
    """Use the platform as part of the run that started this process, else hold the platform meanwhile.

    PlatformError while another run holds it.
    """
    return nullcontext() if _held_for_us(target.state) else target.hold()


def _held_for_us(state: Path) -> bool:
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
