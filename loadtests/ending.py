"""Ends Locust without leaving worker processes or open sessions behind.

While a load shape runs, SIGTERM would kill Locust at once, even in the middle of a login.
"""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import gevent
import psutil
from gevent.event import Event

FINISH_WITHIN_S = 3.0
LOOK_EVERY_S = 0.25
_FIRST_PROCESS = os.getpid()
"""Locust imports this before it forks."""
_ending = Event()
_open: set[Event] = set()


@contextmanager
def finished_first() -> Iterator[None]:
    """Delay the process's end for a login, because a session that was opened but not noted could not be ended."""
    while _ending.is_set():  # the process is about to exit, so no new login begins
        gevent.sleep(LOOK_EVERY_S)
    _open.add(done := Event())
    try:
        yield
    finally:
        _open.remove(done)
        done.set()


def end_on_sigterm() -> None:
    """Let SIGTERM wait for the open logins."""
    signal.signal(signal.SIGTERM, lambda *_: gevent.spawn(_end))


def _end() -> None:
    _ending.set()
    gevent.wait(list(_open), FINISH_WITHIN_S)
    os._exit(0)


def end_together(runner: Any, options: Any) -> None:
    """End a forked worker with its master, and the master with any worker, whose share of the load would be missing."""
    if options.worker:
        while not options.processes or os.getppid() == _FIRST_PROCESS:
            gevent.sleep(LOOK_EVERY_S)
        _end()
    forked = psutil.Process().children()
    while all(each.is_running() for each in forked) if forked else runner.worker_count >= options.expect_workers:
        gevent.sleep(LOOK_EVERY_S)
    print("a worker of Locust has ended", file=sys.stderr, flush=True)
    os._exit(1)
