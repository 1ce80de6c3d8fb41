"""Performs one user's actions through the identity API, and reads the written events and the delivered ones."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import Iterator
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Any, NamedTuple

import httpx
import psycopg

from blinkchamber.clients.routes import login_route
from blinkchamber.components.identity import HOST
from chaosblink.clients.connections import Attempt, rotate_addresses
from chaosblink.clients.https import context_trusting
from chaosblink.clients.spec import read_secret_file
from chaosblink.components import https
from chaosblink.platforms import Target
from chaosblink.products.identity.login import Person
from chaosblink.products.identity.login_path import log_in, seeded_people
from chaosblink.waiting import Timeout, until

WATCHED_S = 30.0
"""Time to wait for an event: longer than promised (8 s), so that a late event is measured instead of missed."""
LOGIN_S = 10.0
DATABASES = {"zitadel": "zitadel-password", "chaos": "chaos-password"}
"""Name of the database and its user -> file of the password."""

# This order is unique here: equal positions need simultaneous transactions, and one user's actions are sequential.
_WRITTEN = b"""
SELECT concat_ws('/', instance_id, aggregate_type, aggregate_id, "sequence"), event_type, "position"
FROM eventstore.events2
WHERE "position" >= %(since)s AND (
    creator = %(person)s OR aggregate_id = ANY(%(aggregates)s)
    -- ZITADEL itself does not name the user as the creator of this event
    OR event_type = 'oidc_session.added' AND payload->>'userID' = %(person)s
)
ORDER BY "position", in_tx_order
"""
_DELIVERED = b"""
SELECT id, queue, name, extract(epoch FROM delivered_at) - "position", coalesce(times, 0)
FROM events_delivered LEFT JOIN eventrelay_inbox USING (id) WHERE id = ANY(%s) ORDER BY serial
"""
_LOGOUT = b"SELECT count(*) FROM events_delivered WHERE aggregate_id = %s AND name = 'auth.logout'"


class Written(NamedTuple):
    """An event of the store: the relay's id for it, ZITADEL's type, position."""

    id: str
    type: str
    position: Decimal


class Delivered(NamedTuple):
    """A row that the consumer committed, its delay in seconds, and how often the event arrived."""

    id: str
    queue: str
    name: str
    late_s: Decimal
    arrivals: int


@dataclass(frozen=True, slots=True)
class Story:
    """All written events, and those delivered within WATCHED_S, each in order."""

    written: list[Written]
    delivered: list[Delivered]


def database(target: Target, name: str, **more: Any) -> psycopg.Connection[Any]:
    """Connect to `zitadel` or `chaos` as its owner, through the edge; psycopg.Error on failure."""
    host, port = target.endpoint("postgresql")
    return psycopg.connect(
        host=host,
        port=port,
        user=name,
        dbname=name,
        password=target.secret(DATABASES[name]),
        connect_timeout=5,
        prepare_threshold=None,
        **{"autocommit": True, **more},
    )


def lived(target: Target) -> Story:
    """Add a user who logs in, mistypes the password in a second session and ends that; then remove the user.

    Only the events remain, like all events of ZITADEL. Raises the exceptions of the identity's or PostgreSQL's client
    on failure; missing deliveries are a result, not an error.
    """
    with database(target, "zitadel") as store, database(target, "chaos") as consumer:
        since = _value(store, b"SELECT extract(epoch FROM clock_timestamp())")
        with api(target) as client, added(target, client) as (person, user_id):
            asyncio.run(_logs_in(target, person))
            session = opened(client, person.login_name)
            _mistypes(client, session)
            ended(client, session)
        parameters = {"since": since, "person": user_id, "aggregates": [user_id, session]}
        written = [Written(*row) for row in store.execute(_WRITTEN, parameters).fetchall()]
        return Story(written, _awaited(consumer, [event.id for event in written]))


@contextlib.contextmanager
def api(target: Target) -> Iterator[httpx.Client]:
    """Yield a client of the identity API with the login page's credentials."""
    with https.client(target, *target.endpoint("identity"), host=HOST) as client:
        client.headers["authorization"] = f"Bearer {read_secret_file(login_route(target).login_client_token_file)}"
        yield client


@contextlib.contextmanager
def added(target: Target, client: httpx.Client) -> Iterator[tuple[Person, str]]:
    """Add a user who can log in, yield user and id, and remove the user at the end."""
    name, password = f"conformance-{secrets.token_hex(6)}@blinkchamber.test", f"Aa1!{secrets.token_hex(12)}"
    body = {
        "username": name,
        "profile": {"givenName": "Ada", "familyName": "Lovelace"},
        "email": {"email": name, "isVerified": True},
        "password": {"password": password},
    }
    user_id = str(client.post("/v2/users/human", json=body).raise_for_status().json()["userId"])
    try:
        # This read updates ZITADEL's projection of login names, which a login takes as it is.
        until(lambda: client.get(f"/v2/users/{user_id}").is_success, LOGIN_S, "the new user is found")
        yield replace(seeded_people(login_route(target))[0], login_name=name, password=password), user_id
    finally:
        client.delete(f"/v2/users/{user_id}").raise_for_status()


def opened(client: httpx.Client, login_name: str) -> str:
    """Open a session for a user and return its id."""
    body = {"checks": {"user": {"loginName": login_name}}}
    return str(client.post("/v2/sessions", json=body).raise_for_status().json()["sessionId"])


def ended(client: httpx.Client, session: str) -> None:
    """End a session, which writes `session.terminated`."""
    client.request("DELETE", f"/v2/sessions/{session}", json={}).raise_for_status()


def one_event_of_each_class(target: Target, client: httpx.Client) -> None:
    """Add a user (normal), open a session (low) and end it (high), and remove the user (low)."""
    with added(target, client) as (person, _):
        ended(client, opened(client, person.login_name))


def logout_arrived(consumer: psycopg.Connection[Any], session: str) -> int:
    """Return how often the consumer committed the end of a session."""
    return int(_value(consumer, _LOGOUT, (session,)))


def delivered(consumer: psycopg.Connection[Any], ids: list[str]) -> list[Delivered]:
    """Return all rows that the consumer committed for these events, in order of delivery."""
    return [Delivered(*row) for row in consumer.execute(_DELIVERED, (ids,)).fetchall()]


def _mistypes(client: httpx.Client, session: str) -> None:
    wrong = {"checks": {"password": {"password": "not the password"}}}
    answer = client.patch(f"/v2/sessions/{session}", json=wrong)
    assert answer.status_code == 400, f"a wrong password was answered {answer.status_code}"


async def _logs_in(target: Target, person: Person) -> None:
    route = replace(login_route(target), way="api")
    async with asyncio.timeout(LOGIN_S):
        attempt = Attempt("conformance", 0, 0, LOGIN_S)
        await log_in(route, rotate_addresses(route.address), context_trusting(route.ca_file), person, attempt)


def _awaited(consumer: psycopg.Connection[Any], ids: list[str]) -> list[Delivered]:
    with contextlib.suppress(Timeout):  # the tests report missing events
        until(lambda: {row.id for row in delivered(consumer, ids)} >= set(ids), WATCHED_S, "every event is delivered")
    return delivered(consumer, ids)


def _value(connection: psycopg.Connection[Any], question: bytes, given: tuple[Any, ...] = ()) -> Any:
    row = connection.execute(question, given).fetchone()
    assert row is not None
    return row[0]
