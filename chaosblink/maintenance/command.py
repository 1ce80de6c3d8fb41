"""Runs the command of `chaosblink watch` in a thread once the round is ready, and tells the round of its start and end.

The round, which measures our clients meanwhile, listens in another process through a folder (`mailbox`). `words` are
the command's program and arguments.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import signal
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from math import inf
from pathlib import Path
from types import FrameType

from chaosblink.instances import PlatformError
from chaosblink.maintenance import mailbox
from chaosblink.maintenance.tapped_process import run_and_transcribe
from chaosblink.system import environment
from chaosblink.waiting import until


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


class MaintenanceCommand:
    """The user's command beside a run. Make the run inside a `when_ready` block, and read `succeeded` after it."""

    def __init__(self, words: Sequence[str], folder: Path) -> None:
        self._words = words
        self._folder = folder
        self._run_is_over = threading.Event()
        self._done = threading.Event()
        """Set when the command has ended, or will never start."""
        self._started = threading.Event()
        self.failure: str | None = None
        """How it failed; None until it has ended, and empty if it succeeded."""

    @property
    def succeeded(self) -> bool:
        """Whether it has run and ended well."""
        return self.failure == ""

    @contextmanager
    def when_ready(self, say: Callable[[str], None]) -> Iterator[None]:
        """Start the command when the run inside this block is ready. However the run ends, wait for the command."""
        previous_handler = signal.getsignal(signal.SIGINT)

        def interrupt(number: int, frame: FrameType | None) -> None:
            if callable(previous_handler) and not self._is_running:  # Ctrl-C reaches the command, and it decides
                previous_handler(number, frame)

        if callable(previous_handler):
            signal.signal(signal.SIGINT, interrupt)
        threading.Thread(target=self._run_once, daemon=True).start()
        try:
            yield
        finally:
            self._run_is_over.set()
            if self._is_running:
                say("the watch has ended, but your command goes on; waiting for it")
            self._done.wait()
            signal.signal(signal.SIGINT, previous_handler)
            if not self._started.is_set():
                say("your command was not run")

    @property
    def _is_running(self) -> bool:
        return self._started.is_set() and not self._done.is_set()

    def _run_once(self) -> None:
        try:
            ready = self._folder / mailbox.READY
            until(lambda: self._run_is_over.is_set() or ready.exists(), inf, "the round is ready", every=0.05)
            if not self._run_is_over.is_set():
                mailbox.send(
                    self._folder, begins=shlex.join(without_secret_arguments(self._words)), wall=time.time_ns()
                )
                ending = run_and_transcribe(self._words, self._folder, on_start=self._started.set)
                self.failure = ending.failure
                mailbox.send(self._folder, ends=self.failure, at=ending.at_ns)
        finally:
            self._done.set()
