"""Lets one run at a time use a platform, together with the processes that this run starts."""

from __future__ import annotations

import fcntl
import os
import secrets
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from chaosblink.instances import PlatformError
from chaosblink.platforms import processes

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
        if _text(written) == holder:
            written.unlink()


def holding(target: Target) -> AbstractContextManager[None]:
    """Use the platform as part of the run that started this process, else hold the platform meanwhile.

    PlatformError while another run holds it.
    """
    return nullcontext() if _held_for_us(target.state / "holder") else target.hold()


def refuse_while_held(state: Path) -> None:
    """Raise PlatformError while a run holds the local platform in this directory; write nothing there."""
    with suppress(FileNotFoundError), (state / "lock").open() as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            pid = _text(state / "holder").partition(" ")[0]
            process = f" (process {pid})" if pid else ""
            raise PlatformError(
                f"another run{process} holds platform {state.name!r}; wait for it to end, or end it first"
            ) from None


def _held_for_us(written: Path) -> bool:
    holder = os.environ.get(HOLDER)
    if not holder or _text(written) != holder:
        return False
    pid, tick, _ = holder.split()
    return str(processes.started(int(pid))) == tick


def _text(file: Path) -> str:
    try:
        return file.read_text()
    except FileNotFoundError:
        return ""
