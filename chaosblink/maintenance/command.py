"""Runs the command of `chaosblink watch` once the round is ready, and leaves Ctrl-C to it.

The round measures our clients meanwhile, in another process. `words` are the command's program and arguments.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import signal
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from types import FrameType

from chaosblink.instances import PlatformError
from chaosblink.maintenance.beside_run import Ending, MaintenanceBesideRun
from chaosblink.maintenance.tapped_process import run_and_transcribe
from chaosblink.system import environment


def check_can_start(words: Sequence[str]) -> None:
    """Raise PlatformError for a command that cannot start, before any server is touched."""
    if not words:
        raise PlatformError("name the command to watch, as in: chaosblink watch --platform FILE -- ./upgrade.sh")
    if not shutil.which(words[0], path=environment.CALLERS_ENVIRONMENT.get("PATH", os.defpath)):
        if re.search(r"[\s=]", words[0]):
            raise PlatformError("the command is not run by a shell: give its words separately, or use sh -c '...'")
        raise PlatformError(f"{words[0]!r} is not an executable program: check its path and its mode")


def without_secret_arguments(words: Sequence[str]) -> list[str]:
    """Return the program and the files that it is given. Any other argument may be a secret."""
    kept = [words[0]]
    for word in words[1:]:
        if os.path.isfile(word):  # noqa: PTH113 - Path raises an error for a long word
            kept.append(word)
        elif kept[-1] != "...":
            kept.append("...")
    return [word.encode(errors="replace").decode() for word in kept]  # a file's name may not be valid UTF-8


class MaintenanceCommand(MaintenanceBesideRun):
    """The user's command beside a run. Make the run inside a `when_ready` block, and read `succeeded` after it."""

    def __init__(self, words: Sequence[str], folder: Path) -> None:
        super().__init__(shlex.join(without_secret_arguments(words)), folder)
        self._words = words
        self._started = threading.Event()

    @contextmanager
    def when_ready(self, say: Callable[[str], None]) -> Iterator[None]:
        """Start the command when the run inside this block is ready. However the run ends, wait for the command."""
        previous_handler = signal.getsignal(signal.SIGINT)

        def interrupt(number: int, frame: FrameType | None) -> None:
            if callable(previous_handler) and not self._is_running:  # Ctrl-C reaches the command, and it decides
                previous_handler(number, frame)

        if callable(previous_handler):
            signal.signal(signal.SIGINT, interrupt)
        try:
            with self.waiting_for_round():
                try:
                    yield
                finally:
                    if self._is_running:
                        say("the watch has ended, but your command goes on; waiting for it")
        finally:
            signal.signal(signal.SIGINT, previous_handler)
            if not self._started.is_set():
                say("your command was not run")

    @property
    def _is_running(self) -> bool:
        return self._started.is_set() and not self._done.is_set()

    def _carry_out(self) -> Ending:
        return run_and_transcribe(self._words, self._folder, on_start=self._started.set)
