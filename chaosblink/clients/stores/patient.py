"""Turns a store's ordinary writer into a patient one, which waits for each answer however long that takes.

An ordinary writer gives up at its deadline. Only a patient one can receive a late acknowledgement from a leader that
was frozen or cut off, and so show that such a write is lost. `Store.patient_writer` puts these classes together.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from chaosblink.clients.connections import Attempt, Path, Pool, Refused
from chaosblink.clients.prober import RECONNECT_AFTER_S
from chaosblink.history import Outcome

NO_DEADLINE_S = 3600.0
"""The deadline that the ordinary writer gets, in seconds: longer than any round."""
LEADER_WITHIN_S = 2.0
"""Seconds for a server to say whether it leads, and for a writer to get ready there."""


class PatientWriter:
    """An ordinary writer without its deadline."""

    def __init__(self, writer: Path) -> None:
        self._writer = writer
        self.op = writer.op

    async def open(self) -> None:
        await self._writer.open()

    async def operate(self, attempt: Attempt) -> None:
        attempt.deadline_s = NO_DEADLINE_S
        await self._writer.operate(attempt)

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        return self._writer.verdict(error, attempt)

    async def close(self) -> None:
        await self._writer.close()


class DirectWriters(Path):
    """A pool of patient writers that bypass any proxy. Each stays with the leader that it found until a write fails."""

    def __init__(self, writer_at_leader: Callable[[], Awaitable[Path]], connections: int, judge: Path) -> None:
        """`judge` is a writer of the same store that never writes. It only classifies the errors of the others."""
        self._writer_at_leader = writer_at_leader
        self._judge = judge
        self.op = judge.op
        self._pool = Pool(self._connect, limit=connections, apart_s=RECONNECT_AFTER_S, full=True)

    async def operate(self, attempt: Attempt) -> None:
        """Write, and search for the leader again after any error."""
        writer = await self._pool.take()
        try:
            await writer.operate(attempt)
        except BaseException:
            self._pool.drop()
            await _close(writer)
            raise
        self._pool.give(writer)

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        if isinstance(error, Refused):
            return "fail", str(error)
        return self._judge.verdict(error, attempt)

    async def close(self) -> None:
        for writer in (self._judge, *self._pool.take_all_idle()):
            await _close(writer)

    async def _connect(self) -> Path:
        writer = await self._writer_at_leader()
        try:
            await asyncio.wait_for(writer.open(), LEADER_WITHIN_S)
        except Exception:  # client libraries raise their own types
            await _close(writer)
            raise Refused("leader-not-ready") from None
        return writer


async def _close(writer: Path) -> None:
    """Close a writer whose server may be gone; its last write's own error is what counts."""
    with suppress(Exception):  # client libraries raise their own types
        await asyncio.wait_for(writer.close(), LEADER_WITHIN_S)
