"""Gives the command of `chaosblink watch` a pseudo-terminal, and relays the real one's keys, size and hang-up.

We record the command's output, so it cannot write to the real terminal directly. But pagers and editors read keys from
the terminal of their output, so the pseudo-terminal must serve for both. The command runs below `session_leader.py`,
the `leader`, which stops and ends as the command does. `command.py` copies the output from `master`.
"""

from __future__ import annotations

import fcntl
import os
import select
import signal
import subprocess
import sys
import termios
import threading
import tty
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

_LOOK_EVERY_S = 0.05
"""Seconds between two looks at the window's size, the foreground job and whether the command has stopped."""


class PseudoTerminal:
    """A pseudo-terminal that stands in for the one behind our descriptor `real`. The caller closes `slave`."""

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
        """Connect the real terminal to the command during the block, and then restore its settings."""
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
        """Pass on keys, the window's size, Ctrl-Z and a hang-up, until the command has ended."""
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
        """Wait briefly for keys and pass them on; False if the command has no room for more."""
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
