"""The platform's own consumer, and an example: writes every event to a table in its database, once and in order."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Sequence

import psycopg
from redis.exceptions import RedisError

from eventrelay import inbox, metrics
from eventrelay.connect import Connection
from eventrelay.consumer import Consumer, ElementError, Event, Taken
from eventrelay.status import Status

log = logging.getLogger("eventrelay")

RETRY_AFTER_S = 0.25
KEPT_S = 7 * 24 * 3600.0
"""Seconds for which deliveries and their ids are kept."""
FORGET_EVERY_S = 3600.0

# No unique constraint, so that an event that is processed twice shows up twice.
TABLE = """
CREATE TABLE IF NOT EXISTS events_delivered (
    serial BIGSERIAL PRIMARY KEY, queue TEXT NOT NULL, id TEXT NOT NULL, name TEXT NOT NULL,
    aggregate_id TEXT NOT NULL, "position" NUMERIC NOT NULL, delivered_at TIMESTAMPTZ NOT NULL DEFAULT clock_timestamp()
);
CREATE INDEX IF NOT EXISTS events_delivered_aggregate ON events_delivered (aggregate_id);
CREATE INDEX IF NOT EXISTS events_delivered_position ON events_delivered ("position");
"""
_WRITE = """
INSERT INTO events_delivered (queue, id, name, aggregate_id, "position")
SELECT %(queue)s, id, name, aggregate_id, "position"
FROM unnest(%(ids)s::text[], %(names)s::text[], %(aggregates)s::text[], %(positions)s::numeric[]) WITH ORDINALITY
AS given (id, name, aggregate_id, "position", place) ORDER BY place
"""
_FORGET = "DELETE FROM events_delivered WHERE delivered_at < now() - make_interval(secs => %s)"


class Delivery:
    """In each turn, takes an element, writes its new events and removes it. A crash repeats at most one element."""

    def __init__(self, consumer: Consumer, connect: Callable[[], Connection], status: Status) -> None:
        self._consumer, self._connect, self._status = consumer, connect, status
        self._connection: Connection | None = None
        self._forgot_at = time.monotonic()

    def run(self, stopping: threading.Event) -> None:
        """Deliver until `stopping` is set; an element in hand stays in its processing list for the next consumer."""
        while not stopping.is_set():
            stopping.wait(self._guarded_turn())

    def turn(self) -> float:
        """Process one element, if there is one, and return the seconds until the next turn."""
        connection = self._connected()
        taken = self._consumer.take()
        if taken:
            self._work(connection, taken)
        elif time.monotonic() - self._forgot_at > FORGET_EVERY_S:
            forget(connection, KEPT_S)
            self._forgot_at = time.monotonic()
        self._status.good("consumer")
        return 0.0 if taken else self._status.settings.poll_ms / 1000

    def _work(self, connection: Connection, taken: Taken) -> None:
        try:
            events = taken.events()
        except ElementError as error:
            log.error("an element of %s was put aside: %s", taken.queue, error)
            metrics.UNREADABLE.labels(taken.queue).inc()
            self._consumer.put_aside(taken)
            return
        fresh = inbox.deliver(connection, events, writing(taken.queue))
        self._consumer.done(taken)
        metrics.DELIVERED.labels(taken.queue).inc(len(fresh))
        metrics.DUPLICATES.labels(taken.queue).inc(len(events) - len(fresh))

    def _connected(self) -> Connection:
        """Return the open connection, or a new one after creating missing tables."""
        if self._connection is None:
            connection = self._connect()
            try:
                prepare(connection)
            except BaseException:
                connection.close()
                raise
            self._connection = connection
        return self._connection

    def _guarded_turn(self) -> float:
        try:
            return self.turn()
        except psycopg.Error as error:
            self._status.failed("postgresql", error)
            if self._connection is not None:
                self._connection.close()
                self._connection = None
        except (RedisError, OSError) as error:
            self._status.failed("redis", error)
        return RETRY_AFTER_S


def prepare(connection: Connection) -> None:
    """Create the inbox and the table of deliveries if missing; two consumers may start at the same time."""
    with connection.transaction():
        connection.execute("SELECT pg_advisory_xact_lock(7105220712)")
        connection.execute(inbox.TABLE)
        connection.execute(TABLE)


def writing(queue: str) -> inbox.Work:
    """Return the work itself: insert one row per event."""

    def work(connection: Connection, events: Sequence[Event]) -> None:
        columns = {
            "ids": [event.id for event in events],
            "names": [event.name for event in events],
            "aggregates": [event.aggregate_id for event in events],
            "positions": [event.position for event in events],
        }
        connection.execute(_WRITE, {"queue": queue, **columns})

    return work


def forget(connection: Connection, older_than_s: float) -> None:
    """Delete older deliveries and ids."""
    connection.execute(_FORGET, (older_than_s,))
    inbox.forget(connection, older_than_s)
