"""Event relay, healthy: one active relay, the owner's queues, and each event once, on time and compressed."""

from __future__ import annotations

import contextlib
import hashlib
import json
import time
import zlib
from collections import Counter
from collections.abc import Callable
from decimal import Decimal
from typing import Any

import pytest

from blinkchamber.components.eventrelay import CONSUMER, Eventrelay
from blinkchamber.components.redis import Redis
from blinkchamber.conformance.exposure import inspect_instance, run_in_instance
from blinkchamber.conformance.timing import require_in_time, watched_machine
from chaosblink.platforms import Target
from chaosblink.waiting import until
from suites.eventrelay import story
from suites.eventrelay.numbers import by_queue, less, more, number, page, still
from suites.eventrelay.queues import (
    CURSOR,
    DATABASE,
    EVERY_KEY,
    LEASE,
    QUEUES,
    SET,
    consumer_key,
    held,
    key_of,
    queues,
)
from suites.eventrelay.roles import active, asked, consumers, is_consumer, relays

BATCH_SIZE, BATCH_MS = 100, 1000
"""The owner's `batchSize` and `batchTimeout`."""
OWNERS = {
    "auth.login": "high",
    "auth.logout": "high",
    "auth.failed": "high",
    "user.created": "normal",
    "org.created": "normal",
    "project.created": "normal",
    "user.profile_viewed": "low",
    "analytics.page_viewed": "low",
}
"""The owner's events and their queues."""
TOLD = {
    "user.human.added": ("normal", "user.created"),
    "user.human.password.check.failed": ("high", "auth.failed"),
    "oidc_session.added": ("high", "auth.login"),
    "session.terminated": ("high", "auth.logout"),
    "session.added": ("low", "session.added"),
}
"""ZITADEL's events for a user's actions, and the queue and name with which a consumer must get them."""
PASSWORDS = {"relay": ("zitadel-password", "redis-password"), CONSUMER: ("chaos-password", "redis-password")}
TIMELINE = b"SELECT ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int"
SEEN_WITHIN_S = 5.0
"""Deadline for a metric to change: depths are updated every second, all others four times a second."""


_STORIES: dict[str, story.Story] = {}


@pytest.fixture
def history(target: Target, request: pytest.FixtureRequest) -> story.Story:
    """Return one user's story, which tests share because its events wait a second; `--confirm` retries on a new one."""
    if target.name not in _STORIES or getattr(request.node, "execution_count", 1) > 1:
        _STORIES[target.name] = story.lived(target)
    return _STORIES[target.name]


pytestmark = pytest.mark.unaffected_by("sentinel", "storage", "redis")
one_story = pytest.mark.xdist_group("event-story")


def test_one_relay_is_active_and_every_other_stands_by(target: Target) -> None:
    """One event relay is active, and the others stand by."""
    roles = relays(target)
    assert len(roles) >= 2, roles
    assert Counter(roles.values()) == {"active": 1, "standby": len(roles) - 1}, roles


def test_the_active_relay_is_the_one_that_has_the_lease_in_redis(target: Target) -> None:
    """The active event relay holds the lease in Redis."""
    with queues(target) as lists:
        holder, remaining_ms = lists.client.get(LEASE), lists.client.pttl(LEASE)
    name, _, life = str(holder).partition("@")
    assert (name, bool(life)) == (active(target).name, True), holder
    settings = Eventrelay(target).status(active(target))["settings"]
    assert 0 < remaining_ms <= settings["lease_ms"], "a lease without an end would outlive its holder"


def test_a_consumer_works_and_has_every_list(target: Target) -> None:
    """Every event queue has a running consumer."""
    names = {instance.name for instance in consumers(target)}
    with queues(target) as lists:
        having = {queue: lists.client.get(consumer_key(queue)) for queue in QUEUES}
    assert set(having.values()) <= names, f"{having}, consumers are {sorted(names)}"


def test_every_instance_is_healthy_and_in_no_trouble(target: Target) -> None:
    """Every event relay and consumer reports that it is healthy."""
    for instance, _ in asked(target).values():
        reported = json.loads(page(target, instance, "/status"))
        assert (reported["healthy"], reported["trouble"]) == (True, ""), f"{instance.name}: {reported}"
        assert page(target, instance, "/healthz") == "ok", instance.name


def test_batches_are_of_100_events_or_1_s_by_what_every_instance_has_in_force(target: Target) -> None:
    """Events are sent in batches of 100, or after 1 s."""
    for instance, _ in asked(target).values():
        settings = json.loads(page(target, instance, "/status"))["settings"]
        assert (settings["batch_size"], settings["batch_ms"]) == (BATCH_SIZE, BATCH_MS), instance.name


@pytest.mark.unaffected_by("sentinel", "storage")  # it asks every Redis set
def test_the_queues_are_in_database_1_of_set_1_and_nowhere_else(target: Target) -> None:
    """The event queues are only in database 1 of the first Redis set."""
    found: dict[tuple[int, int], set[str]] = {}
    for number_of_set, masters in Redis(target).masters().items():
        assert len(masters) == 1, f"set {number_of_set}"
        with Redis(target).client(masters[0]) as client:
            keyspace: Any = client.info("keyspace")
            for name in keyspace:
                database = int(str(name).removeprefix("db"))
                client.select(database)
                if keys := set(client.scan_iter(EVERY_KEY, count=1000)):
                    found[number_of_set, database] = keys
    assert set(found) == {(SET, DATABASE)}, {place: sorted(keys) for place, keys in found.items()}
    assert {CURSOR, LEASE, *map(consumer_key, QUEUES)} <= found[SET, DATABASE]


def test_database_1_of_set_1_holds_nothing_but_events(target: Target) -> None:
    """The Redis database of the event queues holds nothing else.

    The cache uses another database; keys that other tests leave for a minute have their name.
    """
    with queues(target) as lists:
        keys = {str(key) for key in lists.client.scan_iter("*", count=1000)}
    assert {key for key in keys if not key.startswith(("zitadel:events", "conformance:"))} == set()


def test_no_element_was_put_aside_as_unreadable(target: Target) -> None:
    """No batch of events was set aside as unreadable."""
    with queues(target) as lists:
        assert lists.put_aside() == dict.fromkeys(QUEUES, 0)


@one_story
@pytest.mark.parametrize("kind", TOLD)
def test_an_event_made_through_the_api_arrives_once_in_the_queue_of_its_class(history: story.Story, kind: str) -> None:
    """An event arrives once, in the queue for its priority."""
    queue, name = TOLD[kind]
    written = [event.id for event in history.written if event.type == kind]
    assert written, f"the user's actions wrote no event {kind}"
    arrived = [(row.id, row.queue, row.name) for row in history.delivered if row.id in written]
    # the login and its session are two sessions, of which one is ended
    assert sorted(arrived) == sorted((identity, queue, name) for identity in written)


@one_story
def test_every_event_of_a_login_arrives_once_and_in_its_order(history: story.Story) -> None:
    """All events of a login arrive once and in order.

    At least ten events of several transactions; each list must have the store's order.
    """
    assert len(history.written) >= 10, history.written
    sent_to = {row.id: row.queue for row in history.delivered}
    expected = {queue: [e.id for e in history.written if sent_to.get(e.id) == queue] for queue in QUEUES}
    assert {queue: [r.id for r in history.delivered if r.queue == queue] for queue in QUEUES} == expected
    assert {event.type for event in history.written if event.id not in sent_to} == set(), "not delivered"


@one_story
def test_no_event_had_to_be_removed_as_a_duplicate(history: story.Story) -> None:
    """Without a fault, no event is sent twice.

    Without a fault nothing is sent twice: the inbox has each id exactly once.
    """
    assert history.delivered
    assert {row.id: row.arrivals for row in history.delivered if row.arrivals != 1} == {}


@one_story
def test_a_login_is_told_by_the_owners_names_once_and_the_rest_by_zitadels_in_the_low_queue(
    history: story.Story,
) -> None:
    """Login events get their documented names, and all other events go to the low-priority queue."""
    types = {event.id: event.type for event in history.written}
    owners = Counter(row.name for row in history.delivered if row.name in OWNERS)
    assert owners == {"user.created": 1, "auth.login": 1, "auth.failed": 1, "auth.logout": 1}
    for row in history.delivered:
        expected = (OWNERS[row.name], row.name) if row.name in OWNERS else ("low", types[row.id])
        assert (row.queue, row.name) == expected, types[row.id]


@pytest.mark.disturbs  # the load of other tests would be part of the time
def test_events_arrive_within_the_bound(target: Target, record_property: Callable[[str, object], None]) -> None:
    """Events arrive within the time that the settings allow.

    Measured by the database's clock, from the event's write to the consumer's commit.
    """
    with watched_machine() as machine:
        history = story.lived(target)
    assert {event.id for event in history.written} == {row.id for row in history.delivered}, "some never arrived"
    bound, slowest = Eventrelay(target).bound(), float(max(row.late_s for row in history.delivered)) * 1000
    for name, value in {"measured": round(slowest, 1), "bound": bound.ms, "unit": "ms"}.items():
        record_property(name, value)
    assert slowest > 0
    offset = time.monotonic_ns() - time.time_ns()
    written = {event.id: int(event.position * 10**9) + offset for event in history.written}
    waits = [(written[row.id], written[row.id] + int(row.late_s * 10**9)) for row in history.delivered]
    require_in_time(waits, bound.ms, machine)


@one_story
def test_the_cursor_has_reached_the_last_event_that_was_delivered(target: Target, history: story.Story) -> None:
    """The event relay's saved position covers every delivered event."""
    with queues(target) as lists, story.database(target, "zitadel") as store:
        timeline, position, _ = str(lists.client.get(CURSOR)).split("/")
        row = store.execute(TIMELINE).fetchone()
    arrived = {row.id for row in history.delivered}
    assert Decimal(position) >= max(event.position for event in history.written if event.id in arrived)
    assert row is not None
    assert int(timeline) == row[0], "the cursor and the primary have different timelines"


def test_who_is_active_is_told_in_the_metrics(target: Target) -> None:
    """The metrics show which event relay is active."""
    roles = relays(target)
    gauges = {name: number(target, asked(target)[name][0], "eventrelay_active") for name in roles}
    assert gauges == {name: float(role == "active") for name, role in roles.items()}
    for name in (name for name, role in roles.items() if role == "standby"):
        assert number(target, asked(target)[name][0], "eventrelay_lag_seconds") == 0, f"{name} sends nothing"


@pytest.mark.disturbs("events")
def test_the_depth_and_the_events_told_are_those_of_the_lists(target: Target) -> None:
    """The metrics report the true numbers of waiting, sent and delivered events.

    Count the paused lists in Redis; the active relay and the consumer must report the same numbers.
    """
    relay, takers = active(target), consumers(target)

    def sent() -> dict[str, float]:
        return by_queue(target, [relay], "eventrelay_events_sent_total")

    def delivered() -> dict[str, float]:
        return by_queue(target, takers, "eventrelay_events_delivered_total")

    with held(target) as lists:
        sent_before, waited = until(lambda: still(sent, lists.events), SEEN_WITHIN_S, "nothing is being sent")
        delivered_before = delivered()
        with story.api(target) as client:
            story.one_event_of_each_class(target, client)
        until(lambda: all(lists.depths().values()), SEEN_WITHIN_S, "every list has an element")
        until(
            lambda: by_queue(target, [relay], "eventrelay_queue_depth") == lists.depths(),
            SEEN_WITHIN_S,
            "the reported depth is that of the lists",
        )
        until(
            lambda: less(lists.events(), waited) == less(sent(), sent_before),
            SEEN_WITHIN_S,
            "the reported number of sent events is that in the lists",
        )
    until(
        lambda: less(delivered(), delivered_before) == more(waited, less(sent(), sent_before)),
        SEEN_WITHIN_S,
        "the reported number of delivered events is that of waiting and sent ones",
    )


@pytest.mark.disturbs("events")
def test_what_waits_is_delivered_by_priority(target: Target) -> None:
    """Waiting events are delivered in order of priority.

    An event of each class waits, the low one written first; high must be emptied first, then normal, then low.
    """
    with story.database(target, "chaos") as consumer:
        with held(target) as lists:
            with story.api(target) as client:
                story.one_event_of_each_class(target, client)
            until(lambda: all(lists.depths().values()), SEEN_WITHIN_S, "every list has an element")
            waiting = [event["id"] for queue in QUEUES for batch in lists.batches(queue) for event in batch]
        order = [row.queue for row in story.delivered(consumer, waiting)]
    assert list(dict.fromkeys(order)) == list(QUEUES), order
    assert order == sorted(order, key=QUEUES.index), "a list was left before it was empty"


@pytest.mark.disturbs("events")
def test_an_element_is_one_compressed_batch(target: Target) -> None:
    """Events are queued in compressed batches.

    End twelve sessions in quick succession: their events must share elements, which must be compressed.
    """
    with held(target) as lists, story.api(target) as client, story.added(target, client) as (person, _):
        began = time.monotonic()
        sessions = [story.opened(client, person.login_name) for _ in range(12)]
        for session in sessions:
            story.ended(client, session)
        took = time.monotonic() - began
        until(lambda: _ended(lists.batches("high")) >= set(sessions), SEEN_WITHIN_S, "their ends are in the list")
        assert lists.client.type(key_of("high")) == "list"
        batches, elements = lists.batches("high"), lists.elements("high")
    names = [(event["name"], event["aggregate_id"]) for batch in batches for event in batch]
    assert sorted(one for one in names if one[1] in sessions) == sorted(("auth.logout", one) for one in sessions)
    assert len(batches) <= took * 1000 / BATCH_MS + 2, f"{len(batches)} elements for the events of {took:.1f} s"
    assert max(map(len, batches)) <= BATCH_SIZE
    positions = [(Decimal(event["position"]), event["order"]) for batch in batches for event in batch]
    assert positions == sorted(positions)
    for element in elements:
        with pytest.raises(ValueError, match=r"."):
            json.loads(element)
        assert len(element) < len(zlib.decompress(element))


def _ended(batches: list[list[dict[str, object]]]) -> set[object]:
    return {event["aggregate_id"] for batch in batches for event in batch if event["name"] == "auth.logout"}


@pytest.mark.disturbs("events")
def test_the_lag_is_told_while_an_event_waits_for_its_batch_and_is_gone_afterwards(target: Target) -> None:
    """The lag metric rises while an event waits, and returns to zero afterwards."""
    relay, bound = active(target), Eventrelay(target).bound()

    def lag() -> float:
        return number(target, relay, "eventrelay_lag_seconds")

    until(lambda: lag() == 0, bound.ms / 1000 + SEEN_WITHIN_S, "the events of other tests are delivered")
    with watched_machine() as machine, story.api(target) as client:

        def lag_of_new_events() -> float:
            story.one_event_of_each_class(target, client)
            return until(lag, SEEN_WITHIN_S, "the lag is reported", every=0.05)

        # A batch may leave between two looks.
        seen_lag, now = until(lag_of_new_events, 2 * SEEN_WITHIN_S, "a batch is seen waiting"), time.monotonic_ns()
    until(lambda: lag() == 0, SEEN_WITHIN_S, "the lag is gone")
    require_in_time([(now - int(seen_lag * 1e9), now)], bound.ms, machine)


@pytest.mark.disturbs("events")
def test_events_wait_behind_an_open_transaction_and_go_when_it_ends(target: Target) -> None:
    """Events are held back while an older transaction is open, and are sent when it ends.

    An open transaction may commit an event below visible ones, which a reader that went past it would miss.
    """
    relay = active(target)
    settings = Eventrelay(target).status(relay)["settings"]
    due_s = (settings["batch_ms"] + 2 * settings["poll_ms"]) / 1000 + 0.5
    with story.database(target, "chaos") as consumer, story.api(target) as client, contextlib.ExitStack() as opened:
        person = opened.enter_context(story.added(target, client))[0]
        late = opened.enter_context(story.database(target, "zitadel", autocommit=False))
        late.execute("SELECT pg_current_xact_id()")
        session = story.opened(client, person.login_name)
        story.ended(client, session)
        until(
            lambda: number(target, relay, "eventrelay_held_back_seconds") > due_s,
            due_s + SEEN_WITHIN_S,
            f"the relay reports events held back for more than {due_s:g} s",
        )
        assert story.logout_arrived(consumer, session) == 0, "sent although an older transaction was open"
        late.rollback()
        until(lambda: story.logout_arrived(consumer, session) == 1, story.WATCHED_S, "delivered, once")


@pytest.mark.xdist_group("look-eventrelay")
def test_every_program_reads_its_passwords_from_files_and_was_handed_no_other(target: Target) -> None:
    """Event relays and consumers read their passwords from files, and get no others.

    The suite `secrets` checks for all components that no password is in an environment, an argument or a log.
    """
    for name, (instance, _) in asked(target).items():
        expected = PASSWORDS[CONSUMER if is_consumer(name) else "relay"]
        seen = inspect_instance(target, instance)
        assert seen.secret_files == set(expected), name
        places = _places(seen.environments)
        read = [places["DATABASE_PASSWORD_FILE"], places["REDIS_PASSWORD_FILE"]]
        content = run_in_instance(
            target, instance, ["sh", "-c", 'cat "$1"; printf "\\0"; cat "$2"', "sh", *read]
        ).split("\0")
        held = [_digest(target.secret(secret)) for secret in expected]
        assert [_digest(text.strip()) for text in content] == held, name


def _places(environments: dict[str, bytes]) -> dict[str, str]:
    """Return the program's variables that name files; other processes of the instance may have none."""
    pairs = [line.partition(b"=") for content in environments.values() for line in content.split(b"\0")]
    return {name.decode(): value.decode() for name, _, value in pairs if name.endswith(b"_PASSWORD_FILE")}


def _digest(secret: str) -> str:
    """Return a digest that may be shown when two secrets differ."""
    return hashlib.sha256(secret.encode()).hexdigest()[:12]
