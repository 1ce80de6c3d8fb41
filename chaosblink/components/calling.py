"""Runs a driver's blocking functions in a thread, so that one hung server delays nothing else."""

from __future__ import annotations

import asyncio
import queue
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

from chaosblink.components.questions import PATIENCE_S, Call
from chaosblink.instances import Instance, Service

STUCK_S = 2.0
"""A connection whose call has taken this long is left to its own timeout, and the next question opens another."""
MOST_THREADS = 8
"""For one server. It is only reached if the driver ignores its timeout; the server then counts as silent."""


class CallLink:
    """One call after the other on a kept client."""

    abort: Callable[[], None] | None = None

    def __init__(self, question: Call, instance: Instance, service: Service) -> None:
        self._connect, self._ask = (lambda: question.connect(instance, service, PATIENCE_S)), question.ask
        self._current: _Caller | None = None
        self._callers: list[_Caller] = []

    async def reply(self) -> Any:
        """Return what the function returns, or raise what it raises."""
        if self._current and self._current.is_stuck():
            await self.close()
        if self._current is None:
            self._callers = [each for each in self._callers if each.is_alive()]
            if len(self._callers) >= MOST_THREADS:
                raise TimeoutError("timed out, and the driver's earlier calls have not ended")
            self._current = _Caller(self._connect, self._ask)
            self._callers.append(self._current)
            self._current.start()
        reply: Future[Any] = Future()
        self._current.wanted.put(reply)
        return await asyncio.wrap_future(reply)

    async def close(self) -> None:
        """Close the client as soon as its last call has ended."""
        if self._current:
            self._current.wanted.put(None)
            self._current = None


class _Caller(threading.Thread):
    """The thread of one client. It is a daemon, because a process must end even if a driver hangs."""

    def __init__(self, connect: Callable[[], Any], ask: Callable[[Any], Any]) -> None:
        super().__init__(daemon=True)
        self.wanted: queue.SimpleQueue[Future[Any] | None] = queue.SimpleQueue()
        self._connect, self._ask = connect, ask
        self._busy_since: float | None = None

    def is_stuck(self) -> bool:
        since = self._busy_since
        return since is not None and time.monotonic() - since > STUCK_S

    def run(self) -> None:
        client = None
        while reply := self.wanted.get():
            if not reply.set_running_or_notify_cancel():
                continue
            self._busy_since = time.monotonic()
            try:
                client = self._connect() if client is None else client
                reply.set_result(self._ask(client))
            except Exception as error:  # a driver raises its own types
                reply.set_exception(error)
            self._busy_since = None
        with suppress(Exception):  # it may have no `close`, or have lost its server
            client.close()  # type: ignore[union-attr]
