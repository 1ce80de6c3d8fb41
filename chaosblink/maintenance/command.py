"""Runs the command of `chaosblink watch` once the round is ready, and passes its output to the user and to the round.

    command -> pipe or pseudo-terminal -> tee -> the user's stdout or stderr
                                           `--> our copy -> LineFilter -> Transcript -> mailbox

The `tee` outlives us, so that even our death does not break the command's pipe. We never end the command, because an
interrupted upgrade could do harm.
"""

from __future__ import annotations

import fcntl
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
import termios
import threading
import time
import tty
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from types import FrameType
from typing import Any, NamedTuple

from chaosblink.instances import PlatformError
from chaosblink.maintenance.beside_run import Ending, MaintenanceBesideRun
from chaosblink.maintenance.output import LineFilter, Transcript
from chaosblink.system import environment
from chaosblink.system.holder import HOLDER_VARIABLE

LAST_OUTPUT_S = 1.0
"""Seconds for the last output to arrive. A server that the command has started may keep the pipe open for ever."""
_TEE = "trap '' PIPE; exec tee /dev/fd/$1"
"""Copies its input to its output and to a descriptor, and goes on if that descriptor is closed."""
_STDOUT, _STDERR = 1, 2
_LOOK_EVERY_S = 0.05


def check_can_start(words: Sequence[str]) -> None:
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
        self._started.set()  # first, because Ctrl-C can reach the command before `Popen` has returned
        return _run_and_transcribe(self._words, self._folder)


class _Tap(NamedTuple):
    for_command: int
    copy: int


def _run_and_transcribe(words: Sequence[str], folder: Path) -> Ending:
    variables = dict(environment.CALLERS_ENVIRONMENT)
    if HOLDER_VARIABLE in os.environ:  # lets the command use ours, such as `switchover`, although the run has the lock
        variables[HOLDER_VARIABLE] = os.environ[HOLDER_VARIABLE]
    with ExitStack() as terminal_closer, ExitStack() as copy_closer:
        try:
            process, taps = _start(words, variables, terminal_closer, copy_closer)
        except OSError as error:
            return Ending(f"could not be started: {error.strerror}", time.monotonic_ns())
        ended_ns = 0  # stays 0 if sending fails
        try:
            with suppress(OSError):  # our disk may be full
                ended_ns = _send_output(process, folder, {tap.copy: LineFilter() for tap in taps})
        finally:
            copy_closer.close()  # or `tee` would block
            code = process.wait()
    return Ending(_failure_text(code), ended_ns or time.monotonic_ns())


def _start(
    words: Sequence[str], variables: dict[str, str], terminal_closer: ExitStack, copy_closer: ExitStack
) -> tuple[subprocess.Popen[bytes], list[_Tap]]:
    """Start the command with its output tapped. If ours goes to a terminal, the command gets a terminal too."""
    with ExitStack() as pipe_closer:
        # If both our streams go to the same place, one pipe for both keeps the lines in order.
        streams = [_STDOUT] if os.path.sameopenfile(_STDOUT, _STDERR) else [_STDOUT, _STDERR]
        terminal_stream = next(filter(os.isatty, streams), None)
        terminal = terminal_closer.enter_context(closing(PseudoTerminal(terminal_stream))) if terminal_stream else None
        taps = [
            _start_tee(each, terminal if each == terminal_stream else None, pipe_closer, copy_closer)
            for each in streams
        ]
        out = taps[0].for_command
        err = taps[-1].for_command
        if terminal:
            process = terminal.start(words, variables, out, err)
            terminal_closer.enter_context(terminal.attached(process))
        else:
            process = subprocess.Popen(words, env=variables, stdout=out, stderr=err)
    return process, taps


def _send_output(process: subprocess.Popen[bytes], folder: Path, filters: dict[int, LineFilter]) -> int:
    transcript = Transcript(folder)
    ended_ns = 0  # 0 while the command runs
    # After its end, go on while a stream is still open, for LAST_OUTPUT_S at most.
    while not ended_ns or (filters and time.monotonic_ns() < ended_ns + LAST_OUTPUT_S * 1e9):
        readable, _, _ = select.select(list(filters), [], [], 0.1)
        for copy in readable:
            if data := os.read(copy, 65536):
                transcript.add(filters[copy].feed(data))
            else:  # the stream has ended, and a newline completes its last line
                transcript.add(filters.pop(copy).feed(b"\n"))
        if not ended_ns and process.poll() is not None:
            ended_ns = time.monotonic_ns()
    transcript.add([line for rest in filters.values() for line in rest.feed(b"\n")])
    transcript.close()
    return ended_ns


def _failure_text(code: int) -> str:
    if code < 0:
        return f"was ended by signal {-code}"
    return f"ended with exit code {code}" if code else ""


def _start_tee(stream: int, terminal: PseudoTerminal | None, pipe_closer: ExitStack, copy_closer: ExitStack) -> _Tap:
    """Start a `tee` that passes the command's output on to one of our streams, and gives us a copy."""
    source, inlet = (os.dup(terminal.master), terminal.slave) if terminal else os.pipe()
    copy, copy_inlet = os.pipe()
    copy_closer.callback(os.close, copy)
    for descriptor in (source, inlet, copy_inlet):
        pipe_closer.callback(os.close, descriptor)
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


class PseudoTerminal:
    """A pseudo-terminal that stands in for the one behind our descriptor `real`. The caller closes `slave`.

    Pagers and editors read keys from the terminal of their output, so it must serve for both. The command runs below
    `session_leader.py`, which stops and ends as the command does.
    """

    def __init__(self, real: int) -> None:
        self._real_fd = real
        self.master, self.slave = os.openpty()
        self._saved_mode: list[Any] | None = None
        """The real terminal's settings, while it is raw."""
        try:
            self._keyboard_fd = os.open("/dev/tty", os.O_RDONLY)  # from which we read the user's keys
        except OSError:  # we have no controlling terminal, as under `su -c`
            self._keyboard_fd = os.dup(0 if os.isatty(0) else real)
        # Copy the real terminal's settings, unless we are a background job: they are then those of the shell's prompt.
        if self._in_foreground():
            termios.tcsetattr(self.slave, termios.TCSANOW, termios.tcgetattr(real))
        self._resize()

    def close(self) -> None:
        """Close our descriptors. The pseudo-terminal lasts for as long as its output is copied."""
        os.close(self.master)
        os.close(self._keyboard_fd)

    def start(self, words: Sequence[str], variables: Mapping[str, str], out: int, err: int) -> subprocess.Popen[bytes]:
        """Start the command with this as its controlling terminal. An input that is no terminal stays as it is."""
        leader = [sys.executable, "-IS", str(Path(__file__).with_name("session_leader.py")), str(self.slave)]
        return subprocess.Popen(
            [*leader, *words],
            env=variables,
            stdin=self.slave if os.isatty(0) else None,
            stdout=out,
            stderr=err,
            pass_fds=[self.slave],
            start_new_session=True,
        )

    @contextmanager
    def attached(self, leader: subprocess.Popen[bytes]) -> Iterator[None]:
        over = threading.Event()
        relay = threading.Thread(target=self._relay, args=(leader, over), daemon=True)
        relay.start()
        try:
            yield
        finally:
            over.set()
            relay.join(1)
            self._restore()

    def _relay(self, leader: subprocess.Popen[bytes], over: threading.Event) -> None:
        try:
            while not over.is_set() and leader.returncode is None:
                self._resize()
                if _has_stopped(leader):
                    self._suspend(leader)
                    continue
                has_waited_for_keys = self._in_foreground() and self._pass_keys()
                if not has_waited_for_keys:
                    over.wait(_LOOK_EVERY_S)
        except (OSError, termios.error):
            with suppress(OSError):
                window_was_closed = not os.isatty(self._real_fd)
                if window_was_closed and (job := os.tcgetpgrp(self.master)) > 0:
                    os.killpg(job, signal.SIGHUP)

    def _pass_keys(self) -> bool:
        if self._saved_mode is None:
            self._make_raw()
        _, has_room, _ = select.select([], [self.master], [], 0)
        if not has_room:
            return False
        has_keys, _, _ = select.select([self._keyboard_fd], [], [], _LOOK_EVERY_S)
        if has_keys:
            os.write(self.master, os.read(self._keyboard_fd, 256))
        return True

    def _make_raw(self) -> None:
        self._saved_mode = termios.tcgetattr(self._keyboard_fd)
        tty.setraw(self._keyboard_fd, termios.TCSANOW)
        if not (os.isatty(1) and os.isatty(2)):  # the rest of a pipeline prints here too, and needs its line ends
            mode = termios.tcgetattr(self._keyboard_fd)
            mode[tty.OFLAG] = self._saved_mode[tty.OFLAG]
            termios.tcsetattr(self._keyboard_fd, termios.TCSANOW, mode)

    def _restore(self) -> None:
        usual = self._saved_mode
        self._saved_mode = None
        if usual:
            with suppress(termios.error):  # the window was closed
                termios.tcsetattr(self._keyboard_fd, termios.TCSANOW, usual)

    def _suspend(self, leader: subprocess.Popen[bytes]) -> None:
        """Stop our own job after Ctrl-Z, and continue the command after `fg`."""
        self._restore()
        # This shell stops our whole process group, and itself with it. So the call returns only after `fg` or `bg`.
        subprocess.run(["/bin/sh", "-c", "kill -TSTP 0"], check=False)
        if self._in_foreground():
            self._make_raw()
        leader.send_signal(signal.SIGCONT)

    def _resize(self) -> None:
        """Copy the window's size. The kernel signals the command only if it has changed."""
        fcntl.ioctl(self.master, termios.TIOCSWINSZ, fcntl.ioctl(self._real_fd, termios.TIOCGWINSZ, bytes(8)))

    def _in_foreground(self) -> bool:
        try:
            return os.tcgetpgrp(self._keyboard_fd) == os.getpgrp()
        except OSError:  # only a controlling terminal has jobs
            return True


def _has_stopped(process: subprocess.Popen[bytes]) -> bool:
    try:
        return os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WNOHANG) is not None
    except ChildProcessError:
        return False
