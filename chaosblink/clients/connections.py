"""What all clients share: an operation in flight, the choice of an address, and a pool of kept connections."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from itertools import cycle
from typing import Generic, Protocol, TypeVar

from chaosblink.history import Outcome


@dataclass(slots=True)
class Attempt:
    """One operation. A path sets `sent` before the first byte that could have an effect leaves this process.

    `abort` (set by a path whose client cannot be cancelled) makes the pending call fail soon; without it the prober
    cancels the task. `warning` is a warning that the server sent with its success; any warning makes the outcome
    unknown. `step` names the current request of an operation with several, and appears in the reason if it fails.
    """

    id: str
    due: int
    start: int
    deadline_s: float
    sent: bool = False
    server: str = ""
    warning: str = ""
    step: str = ""
    abort: Callable[[], None] | None = None
    recorded: bool = False
    said: str = ""
    """The error in the server's own words. The report quotes it, so a path removes its secrets with `quotes.safe`."""

    def __setattr__(self, name: str, value: object) -> None:
        """Refuse to send an operation that was recorded as never sent: a library may swallow its cancellation."""
        if name == "sent" and value and getattr(self, "recorded", False) and not self.sent:
            raise Refused("deadline-before-sending")
        object.__setattr__(self, name, value)


class Refused(Exception):
    """The operation was never sent, for the reason in the message (`no-token`, `no-master`): a certain failure."""


class Path(Protocol):
    """A client and its route, as the prober drives it. A subclass may leave out `open` and `close`."""

    op: str
    """What an operation does, for the history: `insert`, `kv-write`, `rpush`, `login`."""

    async def open(self) -> None:
        """Prepare what operations need (table, token). Called once; retries until it succeeds or is cancelled."""
        return

    async def operate(self, attempt: Attempt) -> None:
        """Do the operation once; returning is success, any exception is judged by `verdict`."""

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """Return the outcome and reason of a failed operation; TimeoutError stands for its deadline."""

    async def close(self) -> None:
        """Close every connection."""
        return


UNTRUSTED = "certificate-not-trusted"
"""The reason of an operation whose client did not trust the server's certificate."""


def judge(error: BaseException, attempt: Attempt, certain: bool, reason: str) -> tuple[Outcome, str]:
    """Return `fail` if nothing was sent, or if the error makes it `certain` that nothing was written; else `unknown`.

    A write that has failed must be on no server afterwards, while an unknown one may be there or not.
    """
    if isinstance(error, TimeoutError) and not attempt.sent:
        return "fail", "deadline-before-sending"
    if isinstance(error, Refused):
        return "fail", str(error)
    if not attempt.sent and "certificate verify failed" in str(error):
        return "fail", UNTRUSTED
    return ("fail" if certain or not attempt.sent else "unknown"), reason


def turns(addresses: str) -> Iterator[list[str]]:
    """Yield the addresses of `a,b` (libpq's notation) forever, with a different one first each time.

    A client tries them in order until one accepts. The rotation spreads new connections over all entrances, so that
    each carries traffic when one of them dies.
    """
    every = [address for address in addresses.split(",") if address]
    if not every:
        raise ValueError("no address to connect to")
    return cycle([every[first:] + every[:first] for first in range(len(every))])


C = TypeVar("C")


class Kept(Generic[C]):
    """A pool of at most `limit` connections.

    If all are in use, an operation waits in line. If its deadline comes first, it was never sent: the prober records it
    as a certain failure (`deadline-before-sending`), just as a user's request fails when an application's pool is
    exhausted by requests that hang.

    The newest operation in line goes first. After an outage the oldest has no time left: it would give up on a server
    that answers, and close the connection. The next would do the same, and the pool would prolong the outage.
    """

    def __init__(self, connect: Callable[[], Awaitable[C]], limit: int, apart_s: float = 0, full: bool = False) -> None:
        """`connect` opens one connection or raises.

        `apart_s` is for a server whose logins are expensive. After a failure, attempts start at random intervals of
        about this many seconds, so that clients do not overload a server that has just returned. An attempt continues
        even if its operation times out, and the next operation uses it. An outage is then measured to within 1.5 times
        `apart_s`.

        A `full` pool opens all its connections and uses them in turn, even if one would be enough.
        """
        self._connect, self._full = connect, full
        self._apart_s, self._failed, self._connect_lock = apart_s, False, asyncio.Lock()
        self._idle: list[C] = []
        self._free = limit
        self._waiters: list[asyncio.Future[None]] = []

    async def take(self) -> C:
        """Return a connection for one operation; the caller then calls `give`, or `drop` if it broke."""
        while not self._idle and not self._free:
            turn: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._waiters.append(turn)
            try:
                await turn
            except asyncio.CancelledError:
                if turn.done() and not turn.cancelled():
                    self._wake_newest()
                raise
        if self._idle and not (self._full and self._free):
            return self._idle.pop(0 if self._full else -1)
        self._free -= 1
        connecting = asyncio.ensure_future(self._try_to_connect())
        try:
            return await asyncio.shield(connecting)
        except asyncio.CancelledError:
            connecting.add_done_callback(self._connected_late)
            if not self._apart_s:
                connecting.cancel()
            raise
        except BaseException:
            self.drop()
            raise

    def give(self, connection: C) -> None:
        """Put a working connection back into the pool."""
        self._idle.append(connection)
        self._wake_newest()

    def drop(self) -> None:
        """Make room for a new connection in place of a broken one (which the caller closes)."""
        self._free += 1
        self._wake_newest()

    def idle(self) -> list[C]:
        """Remove and return all idle connections, so that the caller can close them."""
        out, self._idle = self._idle, []
        self._free += len(out)
        return out

    def _connected_late(self, connecting: asyncio.Future[C]) -> None:
        if connecting.cancelled() or connecting.exception():
            self.drop()
        else:
            self.give(connecting.result())

    async def _try_to_connect(self) -> C:
        async with self._connect_lock:
            if self._failed and self._apart_s:
                await asyncio.sleep(self._apart_s * random.uniform(0.5, 1.5))
        try:
            connection = await self._connect()
        except BaseException:
            self._failed = True
            raise
        self._failed = False
        return connection

    def _wake_newest(self) -> None:
        while self._waiters:
            turn = self._waiters.pop()
            if not turn.done():
                turn.set_result(None)
                return
