"""The building blocks of a product's clients: their interface, an operation in flight, and a connection pool.

A `Path` is one kind of client of one store, like a Jepsen client. The prober (`prober.py`) calls it at a fixed rate,
with an `Attempt` for each operation, and records the outcome as `ok`, `fail` (certainly no effect) or `unknown`.
"""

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
    """One operation in flight. The prober creates it, and the client fills in what happens."""

    id: str
    """The unique value that a write stores."""
    due: int
    """When it should have started, in monotonic ns."""
    start: int
    """When it did start, in monotonic ns."""
    deadline_s: float
    sent: bool = False
    """The client sets it before the first byte that could have an effect leaves this process."""
    server: str = ""
    """The server that answered, if the client can tell."""
    warning: str = ""
    """A warning that the server sent with its success. Any warning makes the outcome unknown."""
    step: str = ""
    """The current request of an operation that has several. It appears in the reason for a failure."""
    abort: Callable[[], None] | None = None
    """Makes the pending call fail soon. A client sets it if its task must not be cancelled at the deadline."""
    recorded: bool = False
    """Whether the prober has written the outcome to the history."""
    said: str = ""
    """The error in the server's own words. The report quotes it, so a client applies `quotes.without_secrets`."""

    def __setattr__(self, name: str, value: object) -> None:
        """Stop a client from sending an operation that the history already has as never sent.

        At the deadline, the prober records an unsent operation as failed, and cancels its task. A library may swallow
        that cancellation and go on. The client then gets Refused when it sets `sent`, so the history stays true.
        """
        if name == "sent" and value and getattr(self, "recorded", False) and not self.sent:
            raise Refused("deadline-before-sending")
        object.__setattr__(self, name, value)


class Refused(Exception):
    """The operation was never sent, for the reason in the message (`no-token`, `no-master`): a certain failure."""


class Path(Protocol):
    """One kind of client of one store, as the prober drives it. A subclass may leave out `open` and `close`."""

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


CERTIFICATE_NOT_TRUSTED = "certificate-not-trusted"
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
        return "fail", CERTIFICATE_NOT_TRUSTED
    return ("fail" if certain or not attempt.sent else "unknown"), reason


def rotate_addresses(addresses: str) -> Iterator[list[str]]:
    """Yield the addresses of `a,b` (libpq's notation) forever, with a different one first each time.

    A client takes one list for each new connection, and tries it in order. The rotation spreads the connections over
    all addresses, so that each carries traffic when one of them dies.
    """
    every = [address for address in addresses.split(",") if address]
    if not every:
        raise ValueError("no address to connect to")
    return cycle([every[first:] + every[:first] for first in range(len(every))])


C = TypeVar("C")


class Pool(Generic[C]):
    """A pool of at most `limit` connections.

    If all are in use, an operation waits in line. If its deadline comes first, it was never sent: the prober records it
    as a certain failure (`deadline-before-sending`), just as a user's request fails when an application's pool is
    exhausted by requests that hang.

    The newest operation in line goes first. After an outage the oldest has no time left: it would give up on a server
    that answers, and close the connection. The next would do the same, and the pool would prolong the outage.
    """

    def __init__(self, connect: Callable[[], Awaitable[C]], limit: int, apart_s: float = 0, full: bool = False) -> None:
        """`connect` opens one connection or raises.

        `apart_s` is for a server whose logins are expensive. After a failure, connects start at random intervals of
        about this many seconds, so that we do not overload a server that has just returned. An outage may then seem
        longer by up to 1.5 times `apart_s`.

        A `full` pool opens all its connections and uses them in turn, even if one would be enough.
        """
        self._connect = connect
        self._apart_s = apart_s
        self._uses_all = full
        self._last_connect_failed = False
        self._backoff_lock = asyncio.Lock()
        self._idle: list[C] = []
        self._unopened = limit
        """How many more connections the pool may open."""
        self._waiters: list[asyncio.Future[None]] = []

    async def take(self) -> C:
        """Return a connection for one operation; the caller then calls `give`, or `drop` if it broke."""
        while not self._idle and not self._unopened:
            wakeup: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._waiters.append(wakeup)
            try:
                await wakeup
            except asyncio.CancelledError:
                if wakeup.done() and not wakeup.cancelled():  # woken and cancelled at once: pass the wake-up on
                    self._wake_newest()
                raise
        still_filling = self._uses_all and self._unopened
        if self._idle and not still_filling:
            return self._idle.pop(0 if self._uses_all else -1)  # the least recently used one, or the most
        self._unopened -= 1
        connecting = asyncio.ensure_future(self._try_to_connect())
        try:
            return await asyncio.shield(connecting)
        except asyncio.CancelledError:
            # The operation has timed out. An expensive login goes on, and the next operation gets the connection.
            connecting.add_done_callback(self._adopt_late_connection)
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
        self._unopened += 1
        self._wake_newest()

    def take_all_idle(self) -> list[C]:
        """Remove and return all idle connections, so that the caller can close them."""
        connections = self._idle
        self._idle = []
        self._unopened += len(connections)
        return connections

    def _adopt_late_connection(self, connecting: asyncio.Future[C]) -> None:
        """Take the result of a connect whose operation has given up on it."""
        if connecting.cancelled() or connecting.exception():
            self.drop()
        else:
            self.give(connecting.result())

    async def _try_to_connect(self) -> C:
        """Open a connection. After a failure, the callers back off one after the other, which spaces their logins."""
        async with self._backoff_lock:
            if self._last_connect_failed and self._apart_s:
                await asyncio.sleep(self._apart_s * random.uniform(0.5, 1.5))
        try:
            connection = await self._connect()
        except BaseException:
            self._last_connect_failed = True
            raise
        self._last_connect_failed = False
        return connection

    def _wake_newest(self) -> None:
        while self._waiters:
            wakeup = self._waiters.pop()
            if not wakeup.done():
                wakeup.set_result(None)
                return
