"""Reads ZITADEL's event store in order of position, up to the first position that an open transaction may write."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, NamedTuple

import psycopg

from eventrelay.connect import Connection
from eventrelay.element import Event
from eventrelay.table import classify

# A transaction takes its events' position after its start (xact_start). So all uncommitted events lie above the start
# of the oldest open transaction. A transaction that begins after this query writes positions above the query's own
# time (statement_timestamp), which the server takes first. A transaction that has just ended is fully visible to the
# next statement, because a server process clears xact_start only after its commit is visible. PostgreSQL hides other
# users' sessions, but only ZITADEL's user, which is also ours, writes to the store.
# pg_current_wal_lsn fails on a standby, so a reader that PgPool sent to a demoted primary gets an error, not old data.
_HORIZON = """
SELECT ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int,
       extract(epoch FROM statement_timestamp()),
       extract(epoch FROM least(statement_timestamp(), min(xact_start)))
FROM pg_stat_activity
WHERE datname = current_database() AND usename = current_user AND pid <> pg_backend_pid()
"""

# WITH TIES: (position, in_tx_order) is unique only within a transaction, and a cursor between two equal rows would lose
# the second. `in_tx_order >= 0` always holds. It selects our partial index, which ZITADEL's own queries must not use:
# a projection of rare events would walk through all newer events in it.
_READ = """
SELECT instance_id, aggregate_type, aggregate_id, event_type, "sequence", creator, "owner", created_at, "position",
       in_tx_order
FROM eventstore.events2
WHERE ("position", in_tx_order) > (%(position)s, %(order)s) AND "position" < %(horizon)s AND in_tx_order >= 0
ORDER BY "position", in_tx_order
FETCH FIRST %(limit)s ROWS WITH TIES
"""


class SourceError(Exception):
    """The store cannot be read in order at the moment; the message says why."""


@dataclass(frozen=True, slots=True)
class Cursor:
    """The last event that was sent; `timeline` is the database server's (each failover adds 1)."""

    timeline: int
    position: Decimal
    order: int

    def __str__(self) -> str:
        return f"{self.timeline}/{self.position}/{self.order}"

    @classmethod
    def parse(cls, text: str) -> Cursor:
        """Return the cursor of a text made by `str`; ValueError for anything else."""
        timeline, position, order = text.split("/")
        try:
            return cls(int(timeline), Decimal(position), int(order))
        except ArithmeticError:
            raise ValueError(f"{position!r} is not a position") from None

    def set_back(self, timeline: int, now: Decimal, skew: Decimal) -> Cursor:
        """Return a cursor `skew` seconds earlier, for a new primary or a clock that went back.

        Events committed since then have positions from the new clock, which may be below this cursor by the clocks'
        difference. As a consequence, some events are sent twice.
        """
        return Cursor(timeline, max(Decimal(0), min(self.position, now) - skew), 0)


START = Cursor(0, Decimal(0), 0)
"""Before the first event of the store; no server has timeline 0."""


class Horizon(NamedTuple):
    """The server's timeline, its clock, and the position below which no new event can appear."""

    timeline: int
    now: Decimal
    below: Decimal


class Source:
    """Reads through one connection, opened at first use and closed by `reset`."""

    def __init__(self, connect: Callable[[], Connection]) -> None:
        self._connect = connect
        self._connection: Connection | None = None

    def horizon(self) -> Horizon:
        """Query the horizon; must be a separate statement before `read`. psycopg.Error if no primary answers."""
        row = self._connected().execute(_HORIZON).fetchone()
        if row is None:
            raise SourceError("the server did not return its time")
        return Horizon(*row)

    def read(self, after: Cursor, horizon: Horizon, limit: int) -> list[Event]:
        """Return the events between cursor and horizon in order: at most `limit`, more only if the last are equal.

        Empty if there is no table yet, because ZITADEL creates it and may be installed after the relay.
        """
        asked = {"position": after.position, "order": after.order, "horizon": horizon.below, "limit": limit}
        try:
            rows = self._connected().execute(_READ, asked).fetchall()
        except psycopg.errors.UndefinedTable:
            if after != START:
                raise
            return []
        return sorted(map(_event, rows), key=place)

    def reset(self) -> None:
        """Close the connection; the next query reconnects."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _connected(self) -> Connection:
        if self._connection is None:
            self._connection = self._connect()
        return self._connection


def place(event: Event) -> tuple[Decimal, int, str]:
    """Return the sort key of the store's order; the id decides between equal positions in two transactions."""
    return Decimal(event.position), event.order, event.id


def list_of(event: Event) -> str:
    """Return the list that an event goes to."""
    return classify(event.type)[0]


def _event(row: tuple[Any, ...]) -> Event:
    instance, aggregate, identity, kind, sequence, creator, owner, created_at, position, order = row
    key = f"{instance}/{aggregate}/{identity}/{sequence}"
    name = classify(kind)[1]
    at = created_at.isoformat()
    return Event(key, name, kind, aggregate, identity, sequence, creator, owner, at, str(position), order)


def one_line(error: BaseException) -> str:
    """Return an error as one line; neither psycopg nor redis-py puts passwords into messages."""
    return " ".join(f"{type(error).__name__}: {error}".split())[:300]


DATABASE_ERRORS = (psycopg.Error, SourceError)
