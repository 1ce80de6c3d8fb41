"""The client that tests the event relay, and the final read that shows whether every event was delivered.

ZITADEL writes events to PostgreSQL. The relay copies them to three Redis lists, from which a consumer writes them to
the table `events_delivered`. During a round, `EventrelayPath` causes events and times their delivery. Afterwards,
`read_written_and_delivered` lists the written and the delivered ones for the checkers.

A `Path` is the engine's name for one kind of client: the engine calls `operate` for each operation, and `verdict` if
that fails. A route holds the address and the account of a server.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import time
from collections.abc import Iterable
from decimal import Decimal
from typing import Any

import aiohttp
import psycopg

from blinkchamber.clients.routes import EventsRoute, events_route
from chaosblink.clients.connections import Attempt, Path
from chaosblink.clients.https import session
from chaosblink.clients.paths import PathKind
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import EventRead, Outcome
from chaosblink.platforms import Target
from chaosblink.products.identity.login import LoginFailed
from chaosblink.products.identity.login_path import seeded_people
from chaosblink.products.identity.route import LoginRoute
from chaosblink.products.postgresql.libpq import connect, connect_async
from chaosblink.products.postgresql.route import PostgresqlRoute
from chaosblink.products.postgresql.writer import parameters_with_password_file
from chaosblink.waiting import Timeout, until

POLL_EVERY_S = 0.1
"""The interval at which the consumer's table is queried, and so the resolution of arrival times."""
_SELECT_ARRIVED_LOGOUTS = (
    b"SELECT aggregate_id FROM events_delivered WHERE aggregate_id = ANY(%s) AND name = 'auth.logout'"
)
AWAITING_DELIVERY_STEP = "delivery"
"""The step after which the event is certainly written. Reasons that begin with it concern the relay or consumer."""


class EventrelayPath(Path):
    """`eventrelay/persistent`: a session is opened and ended, which writes `session.terminated`, an `auth.logout`."""

    op = "deliver"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the spec lacks a route to the identity or to the consumer's database."""
        self._login = LoginRoute.of(spec)
        self._connection_limit = path.connections
        self._people = itertools.cycle(seeded_people(self._login))
        self._tls_context = self._login.trust()
        route = PostgresqlRoute.of(spec)
        self._options = route.options(route.address, route.port)
        self._client: aiohttp.ClientSession | None = None
        self._awaited: dict[str, asyncio.Future[None]] = {}
        self._polling: asyncio.Task[None] | None = None

    async def operate(self, attempt: Attempt) -> None:
        """Cause one event and return once it was delivered."""
        if self._polling is None:
            self._polling = asyncio.create_task(self._poll())
        attempt.sent = True  # from here on, the operation may have taken effect
        session_id = await self._cause_event(attempt)
        attempt.step = AWAITING_DELIVERY_STEP
        arrived: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._awaited[session_id] = arrived
        try:
            await arrived
        finally:
            self._awaited.pop(session_id, None)

    async def close(self) -> None:
        """Stop polling and close the kept connections."""
        if self._polling is not None:
            self._polling.cancel()
            await asyncio.gather(self._polling, return_exceptions=True)
        if self._client is not None:
            await self._client.close()

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """Call every failure unknown: an event may be written though its request failed, and may arrive late."""
        step = attempt.step or "session"
        if isinstance(error, LoginFailed):
            return "unknown", str(error)
        return "unknown", f"{step}:{'deadline' if isinstance(error, TimeoutError) else type(error).__name__}"

    async def _cause_event(self, attempt: Attempt) -> str:
        """Open a session and end it again, and return its id."""
        person = next(self._people)
        headers = {"authorization": f"Bearer {person.login_client_token}"}
        user = {"checks": {"user": {"loginName": person.login_name}}}
        attempt.step = "session"
        session_id = str((await self._call("POST", "/v2/sessions", headers, user))["sessionId"])
        attempt.step = "logout"
        await self._call("DELETE", f"/v2/sessions/{session_id}", headers, {})
        return session_id

    async def _call(self, method: str, target: str, headers: dict[str, str], body: dict[str, Any]) -> dict[str, Any]:
        if self._client is None:
            self._client = session(self._login.address, self._tls_context, limit=self._connection_limit)
        address = f"https://{self._login.host}:{self._login.port}{target}"
        async with self._client.request(method, address, headers=headers, json=body) as answer:
            if answer.status >= 300:
                raise LoginFailed(f"{'session' if method == 'POST' else 'logout'}:{answer.status}")
            parsed: dict[str, Any] = await answer.json()
            return parsed

    async def _poll(self) -> None:
        """Query for all awaited events forever, over one connection that is reopened when it breaks."""
        while True:
            with contextlib.suppress(psycopg.Error, OSError):
                async with await connect_async(**self._options) as connection:
                    await self._poll_with(connection)
            await asyncio.sleep(POLL_EVERY_S)

    async def _poll_with(self, connection: psycopg.AsyncConnection[Any]) -> None:
        while True:
            if self._awaited:
                cursor = await connection.execute(_SELECT_ARRIVED_LOGOUTS, (list(self._awaited),))
                for (session_id,) in await cursor.fetchall():
                    if (arrived := self._awaited.get(session_id)) and not arrived.done():
                        arrived.set_result(None)
            await asyncio.sleep(POLL_EVERY_S)


class Deliveries(PathKind):
    """Registers the event relay's client with the engine."""

    client = EventrelayPath


QUEUES = ("high", "normal", "low")

# An event's position is the time at which it was written. Events that are not committed yet may lie anywhere after the
# start of the oldest open transaction, so only the positions before that horizon are final.
_SELECT_HORIZON = b"""
SELECT extract(epoch FROM least(statement_timestamp(), min(xact_start))) FROM pg_stat_activity
WHERE datname = current_database() AND usename = current_user AND pid <> pg_backend_pid()
"""
_SELECT_WRITTEN = b"""
SELECT event_type, concat_ws('/', instance_id, aggregate_type, aggregate_id, "sequence"), "position", in_tx_order
FROM eventstore.events2 WHERE "position" >= %s AND "position" < %s
"""
_COUNT_DELIVERED = b'SELECT count(DISTINCT id) FROM events_delivered WHERE "position" >= %s AND "position" < %s'
_SELECT_DELIVERED = b"""
SELECT queue, d.id, i.times FROM events_delivered d LEFT JOIN eventrelay_inbox i USING (id)
WHERE "position" >= %s AND "position" < %s ORDER BY serial
"""

PositionRange = tuple[Decimal, Decimal]
"""The positions in ZITADEL's event store from which, and below which, events are read."""


def read_written_and_delivered(store: EventsRoute, consumer: PostgresqlRoute, within_s: float) -> list[EventRead]:
    """Return both sides of each list since `store.since`; a failed read is included as incomplete.

    Waits at most `within_s` until all written events were delivered; the missing ones are then lost.
    """
    try:
        span, written = _read_written(store)
    except (psycopg.Error, OSError) as error:
        return [_failed_read(source, queue, error) for source in ("store", "consumer") for queue in QUEUES]
    store_reads = [EventRead("store", queue, time.monotonic_ns(), ids) for queue, ids in written.items()]
    expected = sum(map(len, written.values()))
    try:
        with contextlib.suppress(Timeout):  # a checker names the missing ones
            until(lambda: _count_delivered(consumer, span) >= expected, within_s, "all is delivered", 0.3)
        return store_reads + _read_delivered(consumer, span)
    except (psycopg.Error, OSError) as error:
        return store_reads + [_failed_read("consumer", queue, error) for queue in QUEUES]


def read_events_of_round(target: Target, spec: Spec, since: float) -> list[EventRead]:
    """Return the events since then, as the event store and the consumer have them."""
    return read_written_and_delivered(events_route(target, since), PostgresqlRoute.of(spec), spec.final_read_deadline_s)


def _read_written(store: EventsRoute) -> tuple[PositionRange, dict[str, list[str]]]:
    """Return the span of the events that are certainly committed, and their ids in order, by list."""
    from eventrelay.table import classify  # the relay's own table, installed where a relay runs

    lists: dict[str, list[str]] = {queue: [] for queue in QUEUES}
    with _connect(store) as connection:
        row = connection.execute(_SELECT_HORIZON).fetchone()
        span = (Decimal(str(store.since)), row[0] if row else Decimal(0))
        rows = connection.execute(_SELECT_WRITTEN, span).fetchall()
    # In the relay's order: by position, then by the order within a transaction, then by id.
    for event_type, event_id, _position, _order in sorted(rows, key=lambda row: (row[2], row[3], row[1])):
        queue = classify(event_type)[0]
        lists[queue].append(event_id)
    return span, lists


def _count_delivered(consumer: PostgresqlRoute, span: PositionRange) -> int:
    with _connect(consumer) as connection:
        row = connection.execute(_COUNT_DELIVERED, span).fetchone()
    return int(row[0]) if row else 0


def _read_delivered(consumer: PostgresqlRoute, span: PositionRange) -> list[EventRead]:
    with _connect(consumer) as connection:
        rows: list[tuple[str, str, int | None]] = connection.execute(_SELECT_DELIVERED, span).fetchall()
    return [
        _consumer_read(queue, [(event_id, times) for name, event_id, times in rows if name == queue])
        for queue in QUEUES
    ]


def _consumer_read(queue: str, rows: Iterable[tuple[str, int | None]]) -> EventRead:
    """Return the consumer's side of a list; each row has an event's id and how often it has arrived."""
    rows = list(rows)
    duplicates = sum((times or 1) - 1 for times in dict(rows).values())
    return EventRead("consumer", queue, time.monotonic_ns(), [event_id for event_id, _ in rows], duplicates)


def _connect(route: EventsRoute | PostgresqlRoute) -> psycopg.Connection[Any]:
    parameters = parameters_with_password_file(
        route.address, route.port, route.user, route.database, route.password_file
    )
    return connect(**parameters)


def _failed_read(source: str, queue: str, error: Exception) -> EventRead:
    why = " ".join(str(error).split())[:200]
    return EventRead(source, queue, time.monotonic_ns(), ids=[], removed=0, complete=False, why=why)
