"""Writers without timeouts, which still receive the acknowledgement of a leader that was frozen or cut off.

Each connection writes, waits for the answer, and stays with its server until the connection breaks or the server
refuses. Only the search for a leader has timeouts, as in a multi-host client.
"""

from __future__ import annotations

import asyncio
import contextlib
import time

from chaosblink.clients.prober import Prober

RETRY_AFTER_S = 0.5
"""Seconds between two attempts to connect during an outage, so that logins take no CPU from the failover."""
BACKLOG = 10
"""The most writes that a connection catches up on after a late answer. A thawed leader gets them without a pause."""


class PatientProber(Prober):
    """Drives a patient path in a closed loop: a connection starts a write only when its last one was answered."""

    async def run(self, first: int, stopping: asyncio.Event) -> None:
        """Write from `first` (monotonic ns) until `stopping` is set; a write that is then still open is unknown."""
        preparing = asyncio.create_task(self._path.open())
        apart = round(self._spec.interval_ms * 1e6) // self._spec.connections
        loops = [asyncio.create_task(self._loop(first + n * apart, stopping)) for n in range(self._spec.connections)]
        await stopping.wait()
        preparing.cancel()
        await asyncio.wait(loops, timeout=self._spec.deadline_ms / 1e3)
        for loop in loops:
            loop.cancel()
        await asyncio.wait(loops)
        if self._open:
            await asyncio.wait(self._open, timeout=1)
        await self._path.close()

    async def _loop(self, due: int, stopping: asyncio.Event) -> None:
        interval = round(self._spec.interval_ms * 1e6)
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout((due - time.monotonic_ns()) / 1e9):
                    await stopping.wait()
            if stopping.is_set():
                return
            if await self._write():
                due = max(due + interval, time.monotonic_ns() - BACKLOG * interval)
            else:
                due = time.monotonic_ns() + round(RETRY_AFTER_S * 1e9)

    async def _write(self) -> bool:
        """Write once, record the outcome and return whether the server answered without an error."""
        attempt = self._attempt(time.monotonic_ns())
        task = asyncio.ensure_future(self._path.operate(attempt))
        self._open.add(task)
        task.add_done_callback(self._open.discard)
        task.add_done_callback(lambda done: self._record_result(attempt, done))
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            if not task.done():
                self._expire(attempt, task)
            raise
        return not task.cancelled() and task.exception() is None
