"""`python session_leader.py TERMINAL COMMAND...`: lead the session of a pseudo-terminal, as a shell does for one job.

The command cannot lead it. A leader ignores Ctrl-Z, and its end would hang up the servers that it has started.
This program stops and ends as its command does. It imports only the standard library.
"""

from __future__ import annotations

import fcntl
import os
import resource
import signal
import subprocess
import sys
import termios
from contextlib import suppress
from pathlib import Path


def _to_foreground(terminal: int) -> None:
    usual = signal.signal(signal.SIGTTOU, signal.SIG_IGN)
    with suppress(OSError):  # the terminal was closed
        os.tcsetpgrp(terminal, os.getpgrp())
    signal.signal(signal.SIGTTOU, usual)


def _lead(terminal: int, words: list[str]) -> int:
    given = Path("/proc/self/environ").read_bytes().split(b"\0")  # Python may have added a locale to os.environ
    variables = dict(each.split(b"=", 1) for each in given if b"=" in each)
    fcntl.ioctl(terminal, termios.TIOCSCTTY, 0)
    try:
        job = subprocess.Popen(words, env=variables, process_group=0, preexec_fn=lambda: _to_foreground(terminal))
    except OSError as error:
        print(f"chaosblink: {words[0]} could not be started: {error.strerror}", file=sys.stderr)
        return 126
    while os.WIFSTOPPED(status := os.waitpid(job.pid, os.WUNTRACED)[1]):
        signal.raise_signal(signal.SIGSTOP)
        os.killpg(job.pid, signal.SIGCONT)
    _to_foreground(terminal)
    if os.WIFSIGNALED(status):
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        with suppress(OSError):  # SIGKILL has no handler
            signal.signal(os.WTERMSIG(status), signal.SIG_DFL)
        signal.raise_signal(os.WTERMSIG(status))
    return os.waitstatus_to_exitcode(status)


if __name__ == "__main__":
    sys.exit(_lead(int(sys.argv[1]), sys.argv[2:]))
