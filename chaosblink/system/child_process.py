"""Starts and stops a child process of the run (clients, observer, Locust, Chaos Toolkit), which never outlives it.

The run is the process that executes the fault experiments, and `ChildProcess` is its side. A child with clients prints
counts for each of its paths (kinds of client, such as `etcd/fresh`), from which the run learns that they work.
`watch_for_stop`, `raise_priority` and `silence_tls_aborts` are for use inside a child.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import re
import signal
import stat
import subprocess
import sys
import textwrap
import threading
from pathlib import Path
from typing import Any

from chaosblink.instances import PlatformError
from chaosblink.system.forked import Forked

_ERROR_PREFIX = re.compile(r"(?:\x1b\[\d*m)*\[[\d: -]+ (ERROR|CRITICAL)\] ")
"""The beginning of an error line in the Chaos Toolkit's log: colour, time, level."""


def errors_in_log(log: str) -> str:
    """Return the Chaos Toolkit's errors from a log in one line, or the log's end if there are none."""
    errors = [_ERROR_PREFIX.sub("", line) for line in log.splitlines() if _ERROR_PREFIX.match(line)]
    return textwrap.shorten(" ".join(errors or log.splitlines()[-5:]), 1000, placeholder=" ...")


def _start(command: list[str], log: Path, env: dict[str, str]) -> subprocess.Popen[bytes] | Forked:
    with log.open("ab") as errors:
        if command[:2] == [sys.executable, "-m"]:
            return Forked(module=command[2], arguments=command[3:], errors=errors, env=env)
        return subprocess.Popen(
            ["setpriv", "--pdeathsig", "TERM", *command],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=errors,
            env=env,
            start_new_session=True,
        )


class ChildProcess:
    """A child in its own session, so that Ctrl-C reaches only the run, which then ends its children in order.

    When the run dies, the child gets SIGTERM: from the kernel (PR_SET_PDEATHSIG), or from its own thread if it was
    forked. Standard error goes to `log`. A line of JSON on standard output becomes `status`. As a context manager it
    is stopped at the end.

    `command` is a program with its arguments. This Python with `-m MODULE` is forked, which saves the imports.
    With `may_exit`, it is expected to end by itself.
    """

    def __init__(
        self, name: str, command: list[str], log: Path, env: dict[str, str] | None = None, *, may_exit: bool = False
    ) -> None:
        self.name = name
        self.log = log
        self._may_exit = may_exit
        self.status: dict[str, dict[str, int]] = {}
        """For each client path, the child's latest count of operations that were `due`, `ok`, `fail` or `unknown`."""
        self._sent_signals: set[int] = set()
        """The signals with which we have stopped it."""
        self._process = _start(command, log, {**os.environ, **(env or {})})
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __enter__(self) -> ChildProcess:
        return self

    def __exit__(self, *_error: object) -> None:
        self.stop()

    def _read(self) -> None:
        """Keep the child's latest line of JSON as `status`, and copy its other output to the log."""
        assert self._process.stdout is not None
        for line in self._process.stdout:
            with contextlib.suppress(ValueError):  # a user's own step may print anything
                if line.startswith(b"{"):
                    self.status = json.loads(line)
                    continue
            with contextlib.suppress(OSError), self.log.open("ab") as log:  # the disk may be full
                log.write(line)

    def succeeded(self, path: str) -> int:
        """Return a path's successful operations so far; PlatformError if the process has died."""
        self.check()
        return self.status.get(path, {}).get("ok", 0)

    def failed(self, path: str) -> int:
        """Return a path's other operations so far, including unknown ones."""
        counts = self.status.get(path, {})
        return counts.get("fail", 0) + counts.get("unknown", 0)

    def in_flight(self, path: str) -> int:
        """Return a path's operations that have begun and not ended."""
        counts = self.status.get(path, {})
        return max(0, counts.get("due", 0) - sum(counts.get(outcome, 0) for outcome in ("ok", "fail", "unknown")))

    def check(self) -> None:
        """Raise PlatformError if the process has ended unexpectedly."""
        if self.ended:
            raise PlatformError(f"{self.name} {self.last_words}")

    @property
    def last_words(self) -> str:
        """How the process has ended, as words that follow its name."""
        code = self._process.poll()
        if code == -signal.SIGKILL:
            return "was killed (SIGKILL), as happens when memory runs out"
        return f"exited unexpectedly with code {code}: {errors_in_log(self.log.read_text(errors='replace'))}"

    @property
    def died(self) -> bool:
        """Whether the process has ended in a way that we neither expected nor caused."""
        if (code := self._process.poll()) is None:
            return False
        if self._sent_signals or self._may_exit:  # then only a signal from elsewhere is a surprise
            return code < 0 and -code not in self._sent_signals
        return True

    @property
    def ended(self) -> bool:
        """Whether the process has ended."""
        return self._process.poll() is not None

    def cpu_s(self) -> float:
        """Return the CPU seconds that the process itself has used; PlatformError if it has ended."""
        import psutil  # the programs that only import `watch_for_stop` from here do not need it

        self.check()
        times = psutil.Process(self._process.pid).cpu_times()
        return float(times.user + times.system)

    def wait(self, within: float) -> int:
        """Wait until it exits and return the exit code; subprocess.TimeoutExpired if it does not."""
        code = self._process.wait(timeout=within)
        self._reader.join(timeout=5)
        return code

    def stop(self, within: float = 15) -> None:
        """Send SIGTERM and wait, then SIGKILL; no error if it has already ended."""
        if self._process.poll() is None:
            self._sent_signals.add(signal.SIGTERM)
            self._process.send_signal(signal.SIGTERM)
        try:
            self.wait(within)
        except subprocess.TimeoutExpired:
            self._sent_signals.add(signal.SIGKILL)
            self._process.kill()
            self.wait(5)


async def watch_for_stop(stopping: asyncio.Event) -> None:
    """Inside a child, set `stopping` at SIGTERM or SIGINT, or when the parent is gone. It runs until it is cancelled.

    The parent is gone if standard input ends, or if the parent's pid changes. This does not rely on PR_SET_PDEATHSIG,
    which fires as soon as the *thread* that started us ends.
    """
    loop = asyncio.get_running_loop()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, stopping.set)
    mode = os.fstat(sys.stdin.fileno()).st_mode if sys.stdin else 0
    # only a pipe or socket shows that the parent is gone
    if stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode):
        loop.add_reader(sys.stdin.fileno(), _stop_at_end_of_input, loop, stopping)
    parent = os.getppid()
    while True:
        await asyncio.sleep(0.5)
        if os.getppid() != parent:
            stopping.set()


def raise_priority() -> None:
    """Give this process priority over the servers it measures (SCHED_RR), if allowed: root, or CAP_SYS_NICE.

    On a busy machine, its own delays would look like theirs. The kernel limits real-time processes to 95 % of a core.
    A nice value is not enough, because with sched_autogroup it only counts within one session (sched(7)).

    In a pod, the control group may have no real-time share (cgroup v1, cpu.rt_runtime_us 0). There a nice value counts
    among the pod's processes; between pods, the node's CPU shares decide.
    """
    try:
        os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(1))
    except PermissionError:
        with contextlib.suppress(PermissionError):
            os.setpriority(os.PRIO_PROCESS, 0, -15)


def silence_tls_aborts(loop: asyncio.AbstractEventLoop) -> None:
    """Keep uvloop from printing a traceback for every TLS connection that is aborted during a write."""

    def report(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        if not str(context.get("message", "")).startswith("Fatal error on SSL protocol"):
            loop.default_exception_handler(context)

    loop.set_exception_handler(report)


def _stop_at_end_of_input(loop: asyncio.AbstractEventLoop, stopping: asyncio.Event) -> None:
    if not os.read(sys.stdin.fileno(), 4096):
        loop.remove_reader(sys.stdin.fileno())
        stopping.set()
