"""Runs the command of `chaosblink watch` once the round is ready, and sends its output and its end to the round.

The round listens in another process, through a folder (`mailbox`). Nothing here signals the command, because an
interrupted upgrade could do harm. Its output passes through `tee`, which outlives us, so that even our death does not
break its pipe.
"""

from __future__ import annotations

import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from math import inf
from pathlib import Path
from types import FrameType
from typing import NamedTuple

from chaosblink.instances import PlatformError
from chaosblink.maintenance import mailbox
from chaosblink.maintenance.output import LineFilter, Transcript
from chaosblink.maintenance.pseudo_terminal import PseudoTerminal
from chaosblink.system import environment
from chaosblink.system.holder import HOLDER_VARIABLE
from chaosblink.waiting import until

LAST_OUTPUT_S = 1.0
"""Seconds for the last output to arrive. A server that the command has started may keep the pipe open for ever."""
_TEE = "trap '' PIPE; exec tee /dev/fd/$1"
"""Copies its input to its output and to a descriptor, and goes on if that descriptor is closed."""
_STDOUT, _STDERR = 1, 2


class _Tap(NamedTuple):
    """The two descriptors of a `tee` that feeds one of our output streams."""

    for_command: int
    """The command writes its output to this."""
    copy: int
    """We read a copy of that output from this."""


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
    """The user's command beside a run. `failure` is None until it has ended, and then empty if it succeeded."""

    def __init__(self, words: Sequence[str], folder: Path) -> None:
        self._words = words
        self._folder = folder
        self._run_is_over = threading.Event()
        self._done = threading.Event()
        """Set when the command has ended, or will never start."""
        self.started = False
        self.failure: str | None = None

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
            if not self.started:
                say("your command was not run")

    @property
    def _is_running(self) -> bool:
        return self.started and not self._done.is_set()

    def _run_once(self) -> None:
        try:
            ready = self._folder / mailbox.READY
            until(lambda: self._run_is_over.is_set() or ready.exists(), inf, "the round is ready", every=0.05)
            if not self._run_is_over.is_set():
                mailbox.send(
                    self._folder, begins=shlex.join(without_secret_arguments(self._words)), wall=time.time_ns()
                )
                self.failure, ended_ns = self._run()
                mailbox.send(self._folder, ends=self.failure, at=ended_ns)
        finally:
            self._done.set()

    def _run(self) -> tuple[str, int]:
        """Run the command, and return how it failed and when it ended."""
        # With HOLDER, the command may use our own commands, such as `switchover`, on the platform that the run holds.
        variables = environment.CALLERS_ENVIRONMENT | {
            name: os.environ[name] for name in (HOLDER_VARIABLE,) if name in os.environ
        }
        with ExitStack() as until_ended, ExitStack() as copies:
            try:
                process, taps = self._start(variables, until_ended, copies)
            except OSError as error:
                return f"could not be started: {error.strerror}", time.monotonic_ns()
            self.started = True
            ended_ns = 0
            try:
                with suppress(OSError):  # our disk may be full
                    ended_ns = self._follow(process, {tap.copy: LineFilter() for tap in taps})
            finally:
                copies.close()  # or `tee` would block
                code = process.wait()
        return _failure_text(code), ended_ns or time.monotonic_ns()

    def _start(
        self, variables: dict[str, str], until_ended: ExitStack, copies: ExitStack
    ) -> tuple[subprocess.Popen[bytes], list[_Tap]]:
        """Start the command with its output tapped. If ours goes to a terminal, the command gets a terminal too.

        `until_ended` will close that terminal, and `copies` the descriptors from which we read the output.
        """
        with ExitStack() as until_started:
            # If both our streams go to the same place, one pipe for both keeps the lines in order.
            streams = [_STDOUT] if os.path.sameopenfile(_STDOUT, _STDERR) else [_STDOUT, _STDERR]
            on_terminal = next(filter(os.isatty, streams), None)
            terminal = until_ended.enter_context(closing(PseudoTerminal(on_terminal))) if on_terminal else None
            taps = [
                _start_tee(each, terminal if each == on_terminal else None, until_started, copies) for each in streams
            ]
            out = taps[0].for_command
            err = taps[-1].for_command
            if terminal:
                process = terminal.start(self._words, variables, out, err)
                until_ended.enter_context(terminal.attached(process))
            else:
                process = subprocess.Popen(self._words, env=variables, stdout=out, stderr=err)
        return process, taps

    def _follow(self, process: subprocess.Popen[bytes], copies: dict[int, LineFilter]) -> int:
        """Send the command's lines to the round, and return when it ended (ns). `copies` are by their descriptors."""
        transcript = Transcript(self._folder)
        ended_ns = 0
        while not ended_ns or (copies and time.monotonic_ns() < ended_ns + LAST_OUTPUT_S * 1e9):
            readable, _, _ = select.select(list(copies), [], [], 0.1)
            for copy in readable:
                if data := os.read(copy, 65536):
                    transcript.add(copies[copy].feed(data))
                else:  # the stream has ended, and a newline completes its last line
                    transcript.add(copies.pop(copy).feed(b"\n"))
            if not ended_ns and process.poll() is not None:
                ended_ns = time.monotonic_ns()
        transcript.add([line for rest in copies.values() for line in rest.feed(b"\n")])
        transcript.close()
        return ended_ns


def _failure_text(code: int) -> str:
    if code < 0:
        return f"was ended by signal {-code}"
    return f"ended with exit code {code}" if code else ""


def _start_tee(stream: int, terminal: PseudoTerminal | None, until_started: ExitStack, copies: ExitStack) -> _Tap:
    """Start a `tee` that passes the command's output on to one of our streams, and gives us a copy.

    The stack `until_started` closes our ends of the pipes once the command has its own.
    """
    source, inlet = (os.dup(terminal.master), terminal.slave) if terminal else os.pipe()
    copy, copy_inlet = os.pipe()
    copies.callback(os.close, copy)
    for descriptor in (source, inlet, copy_inlet):
        until_started.callback(os.close, descriptor)
    tee = subprocess.Popen(
        ["sh", "-c", _TEE, "sh", str(copy_inlet)],
        stdin=source,
        stdout=stream,
        stderr=subprocess.DEVNULL,
        pass_fds=[copy_inlet],
        env=environment.server_environment(),
        start_new_session=True,  # after Ctrl-C, the command may still have something to say
    )
    threading.Thread(target=tee.wait, daemon=True).start()
    return _Tap(for_command=inlet, copy=copy)
