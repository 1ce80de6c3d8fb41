"""Writes events into ZITADEL's `eventstore.events2`, in the same statement as the change that they describe.

The stand-in keeps its state in plain tables, but writes ZITADEL's events too, because the event relay reads them.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

import msgspec

INSTANCE_ID = "310716990375453665"
"""The one virtual instance this stand-in is; ZITADEL's ids are decimal strings of 18 digits."""
ORGANISATION_ID = "310716990375519201"
"""Owner of every user, session and token."""

_WITH_EVENTS = """
WITH {change},
clock AS MATERIALIZED (SELECT clock_timestamp() AS at),
given AS (
    SELECT g.*, changed.creator
    FROM changed,
         unnest(%(aggregate_types)s::text[], %(aggregate_ids)s::text[], %(event_types)s::text[], %(payloads)s::jsonb[])
         WITH ORDINALITY AS g (aggregate_type, aggregate_id, event_type, payload, place)
),
pushed AS (
    INSERT INTO eventstore.events2
        (instance_id, aggregate_type, aggregate_id, event_type, "sequence", revision, created_at, payload, creator,
         "owner", "position", in_tx_order)
    SELECT %(instance)s, g.aggregate_type, g.aggregate_id, g.event_type,
           coalesce(latest."sequence", 0)
               + row_number() OVER (PARTITION BY g.aggregate_type, g.aggregate_id ORDER BY g.place),
           1, clock.at, g.payload, g.creator, %(owner)s, extract(epoch FROM clock.at), g.place
    FROM clock, given g
    LEFT JOIN LATERAL (
        SELECT e."sequence" FROM eventstore.events2 e
        WHERE e.instance_id = %(instance)s AND e.aggregate_type = g.aggregate_type AND e.aggregate_id = g.aggregate_id
        ORDER BY e."sequence" DESC LIMIT 1
    ) latest ON true
    RETURNING "sequence", in_tx_order
)
SELECT changed.*, clock.at AS event_at, newest."sequence" AS event_sequence
FROM changed, clock, (SELECT "sequence" FROM pushed ORDER BY in_tx_order DESC LIMIT 1) AS newest
"""


@dataclass(frozen=True, slots=True)
class Event:
    """One event to write."""

    aggregate_type: str
    aggregate_id: str
    event_type: str
    payload: dict[str, Any] = field(default_factory=dict)


def with_events(change: str) -> str:
    """Return a statement that makes a change and writes its events, both or neither, in one round trip.

    `change` is a list of common table expressions. The last is named `changed` and returns one row with a column
    `creator` (the cause of the events), or none, and then no event is written. The result is that row, with `event_at`
    and `event_sequence` of the last event. Use it once per transaction: (position, in_tx_order) is unique only there.

    All events have one clock reading from the insert, as ZITADEL's do since its setup step 81. So a transaction that
    commits late has a position below what a reader may already have seen: readers must lag behind.
    """
    return _WITH_EVENTS.format(change=change)


EVENTS_ONLY = with_events("changed AS (SELECT %(creator)s::text AS creator)")
"""A statement that writes events without changing anything else."""


def parameters(events: list[Event]) -> dict[str, Any]:
    """Return a `with_events` statement's parameters for its events (at least one)."""
    return {
        "instance": INSTANCE_ID,
        "owner": ORGANISATION_ID,
        "aggregate_types": [event.aggregate_type for event in events],
        "aggregate_ids": [event.aggregate_id for event in events],
        "event_types": [event.event_type for event in events],
        "payloads": [msgspec.json.encode(event.payload).decode() for event in events],
    }
