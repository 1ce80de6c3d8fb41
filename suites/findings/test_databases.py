"""Contradictions between the owner's document and databases or ZITADEL: docs/findings.md 9, 10, 14, 15, 17, 18, 20.

The owner runs the real platform, and docs/platform.md condenses the owner's architecture document.
"""

from __future__ import annotations

import secrets
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import psycopg
import pytest
from psycopg import errors
from redis.exceptions import AuthenticationError, ResponseError

from blinkchamber.clients.routes import login_route
from blinkchamber.components.pgpool import Pgpool
from blinkchamber.components.postgresql import Postgresql, pg_bin
from blinkchamber.components.redis import Redis, Sentinel
from blinkchamber.conformance.exposure import does_not_apply, instances_or_skip
from blinkchamber.conformance.scratch import ScratchProcess, random_loopback_address
from chaosblink.components.tls import TRUSTED_CA_VARIABLE
from chaosblink.platforms import Instance, Target
from chaosblink.products.identity.login_path import login_once
from chaosblink.products.redis.server import connect
from chaosblink.system.state import write_private
from chaosblink.waiting import until
from suites.eventrelay.queues import EVERY_KEY, held, without_relay

NOT_ZITADELS = ("user.profile_viewed", "analytics.page_viewed")


def primary_of(target: Target) -> Instance:
    """Return the server that reports to be primary."""
    postgresql = Postgresql(target)
    return next(instance for instance in postgresql.instances() if postgresql.role(instance) == "primary")


def standbys_of(target: Target) -> list[Instance]:
    """Return all other servers, at least one."""
    found = [instance for instance in target.instances("postgresql") if instance != primary_of(target)]
    assert found
    return found


@pytest.fixture
def lonely_master(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[str, str]]:
    """Start a Redis master without a replica and a Sentinel that watches it as `set-4`; yield their addresses."""
    if shutil.which("redis-server", path="/usr/bin:/bin") is None:
        pytest.skip("redis-server is not installed here")
    monkeypatch.setenv(TRUSTED_CA_VARIABLE, "")  # these two do not use TLS
    master, sentinel = random_loopback_address(), random_loopback_address()
    (tmp_path / "master.conf").write_text(f"bind {master}\nport 6379\nsave ''\ndir {tmp_path}\n")
    (tmp_path / "sentinel.conf").write_text(
        f"bind {sentinel}\nport 26379\ndir {tmp_path}\nsentinel monitor set-4 {master} 6379 1\n"
        "sentinel down-after-milliseconds set-4 500\n"
    )
    started = [
        ScratchProcess(
            ["redis-server", str(tmp_path / "master.conf")], tmp_path / "master.log", {"PATH": "/usr/bin:/bin"}
        ),
        ScratchProcess(
            ["redis-server", str(tmp_path / "sentinel.conf"), "--sentinel"],
            tmp_path / "sentinel.log",
            {"PATH": "/usr/bin:/bin"},
        ),
    ]
    try:
        for place, port in ((master, 6379), (sentinel, 26379)):
            until(lambda: _pings(place, port), 10, f"the server on port {port} answers")  # noqa: B023
        yield master, sentinel
    finally:
        for process in started:
            process.stop()


def _pings(place: str, port: int) -> bool:
    with connect(place, port, password=None) as client:
        return bool(client.ping())


def test_9_three_masters_are_three_sets_with_a_third_of_the_data_each(target: Target) -> None:
    """The Redis masters form separate sets, each with its own part of the data."""
    sets = Redis(target).sets()
    for instance in instances_or_skip(target, "sentinel"):
        assert len(Sentinel(target).masters(instance)) == len(sets) >= 3, instance.name
    key = f"conformance:{secrets.token_hex(4)}"
    held = {}
    for number in sets:
        (master,) = Redis(target).masters()[number]
        with Redis(target).client(master) as client:
            if number == sets[0]:
                client.set(key, "here", ex=60)
            held[number] = client.get(key)
    assert [number for number, value in held.items() if value] == [sets[0]]


@pytest.mark.confirms_defect(9)
def test_9_a_master_without_replica_cannot_fail_over(lonely_master: tuple[str, str]) -> None:
    """Known defect of the design: a Redis master that was added without a replica cannot fail over.

    With `master.replicaCount=5` and three replicas, this is the state of the fourth and fifth set.
    """
    _, sentinel = lonely_master
    with connect(sentinel, 26379, password=None) as asked, pytest.raises(ResponseError, match="NOGOODSLAVE"):
        asked.execute_command("SENTINEL", "FAILOVER", "set-4")


def test_9_every_set_of_the_platform_has_a_replica_to_promote(target: Target) -> None:
    """Every Redis set has a replica that can be promoted."""
    redis = Redis(target)
    assert {number: len(redis.members(number)) for number in redis.sets() if len(redis.members(number)) < 2} == {}


def test_10_one_address_follows_the_master(target: Target) -> None:
    """The address of ZITADEL's cache leads to the current Redis master.

    ZITADEL's cache uses one address and no Sentinel, so the platform's address must lead to the current master.
    """
    (master,) = Redis(target).masters()[1]
    with Redis(target).client() as through, Redis(target).client(master) as direct:
        assert through.execute_command("ROLE")[0] == "master"
        identities: list[Any] = [client.info("server") for client in (through, direct)]
    assert identities[0]["run_id"] == identities[1]["run_id"]


@pytest.mark.disturbs("events")
@pytest.mark.unaffected_by("redis", "sentinel", "storage")
@pytest.mark.confirms_defect(10)
def test_10_identity_writes_its_events_into_the_database_alone(target: Target) -> None:
    """Known defect of the design: without an event relay, no login event reaches the queues in Redis.

    A login's events are rows in `eventstore.events2`. They reach Redis only when an event relay is active again.
    """
    with held(target) as lists, Redis(target).client() as cache:
        with without_relay(target, lists):
            in_database, in_lists = events_of(target), lists.events()
            login_once(replace(login_route(target), way="api"))
            until(lambda: events_of(target) > in_database, 5, "the login's events are in the database")
            assert lists.events() == in_lists
            assert list(cache.scan_iter(EVERY_KEY, count=1000)) == []
        until(lambda: lists.events() != in_lists, 10, "the relay has copied the login's events")


def events_of(target: Target) -> int:
    """Return the number of events in the database."""
    with zitadels(target) as client:
        row = client.execute("SELECT count(*) FROM eventstore.events2").fetchone()
    return int(row[0]) if row else 0


def zitadels(target: Target, **more: Any) -> psycopg.Connection[Any]:
    """Return a connection to the identity's database as its owner, through the edge."""
    host, port = target.endpoint("postgresql")
    given = {"host": host, "port": port, "user": "zitadel", "dbname": "zitadel", "connect_timeout": 5}
    return psycopg.connect(**{**given, "password": target.secret("zitadel-password"), **more})


DIGEST = "SELECT count(*), md5(coalesce(string_agg(md5(t::text), '' ORDER BY md5(t::text)), '')) FROM {} t"


def digests(client: psycopg.Connection[Any]) -> dict[str, tuple[int, str]]:
    """Return each table's number of rows and a digest of them."""
    tables = client.execute(
        "SELECT quote_ident(schemaname) || '.' || quote_ident(tablename) FROM pg_tables "
        "WHERE schemaname NOT IN ('pg_catalog', 'information_schema') ORDER BY 1"
    ).fetchall()
    found = {}
    for (table,) in tables:
        row = client.execute(DIGEST.format(table).encode()).fetchone()
        assert row is not None
        found[table] = (int(row[0]), str(row[1]))
    return found


def program(name: str) -> str:
    """Return the path of a PostgreSQL program; skip the test if it is missing."""
    place = Path(pg_bin() or "/nowhere", name)
    if not place.exists():
        pytest.skip(f"{name} is not installed here")
    return str(place)


def has_database(target: Target, server: Instance, name: str) -> bool:
    """Return whether a server has the database yet; PgPool accepts clients only when all have it."""
    with Postgresql(target).client(server) as client:
        return client.execute("SELECT 1 FROM pg_database WHERE datname = %s", (name,)).fetchone() is not None


def drop(administrator: psycopg.Connection[Any], database: str) -> None:
    """Remove a database after PgPool has reset its sessions.

    If a session ends during its reset, PgPool 4.3 assumes that the primary has shut down, regardless of
    failover_on_backend_shutdown (read_packets_and_process).
    """
    busy = "SELECT count(*) FROM pg_stat_activity WHERE datname = %s AND NOT (state = 'idle' AND query = 'DISCARD ALL')"
    until(lambda: administrator.execute(busy, (database,)).fetchone() == (0,), 10, "PgPool's sessions are reset")
    administrator.execute(f"DROP DATABASE {database} WITH (FORCE)".encode())


@pytest.mark.unaffected_by("redis", "sentinel", "storage")  # its transaction holds events back
def test_14_a_dump_restores_row_for_row(target: Target, tmp_path: Path) -> None:
    """A PostgreSQL dump is restored without any difference.

    Run the document's two commands, corrected by findings 14 and 15, with a fresh database.
    """
    fresh = f"restored_{secrets.token_hex(4)}"
    host, port = target.endpoint("postgresql")
    write_private(tmp_path / "pgpass", f"*:*:*:zitadel:{target.secret('zitadel-password')}\n".encode())
    variables = {"PGPASSFILE": str(tmp_path / "pgpass"), "PATH": "/usr/bin:/bin"}
    where = ["-h", host, "-p", str(port), "-U", "zitadel", "-w"]
    with Postgresql(target).administrator(primary_of(target)) as administrator:
        administrator.execute(f"CREATE DATABASE {fresh} OWNER zitadel".encode())
        try:
            until(
                lambda: all(has_database(target, each, fresh) for each in standbys_of(target)), 10, "it is replicated"
            )
            with zitadels(target) as client:
                client.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
                (snapshot,) = client.execute("SELECT pg_export_snapshot()").fetchone() or ("",)
                dump = [program("pg_dump"), *where, "-d", "zitadel", f"--snapshot={snapshot}"]
                dumped = subprocess.run(dump, env=variables, capture_output=True, check=True, timeout=60).stdout
                wanted = digests(client)
            restore = [program("psql"), *where, "-d", fresh, "-v", "ON_ERROR_STOP=1", "-q"]
            subprocess.run(restore, env=variables, input=dumped, capture_output=True, check=True, timeout=60)
            with zitadels(target, dbname=fresh) as client:
                assert digests(client) == wanted
        finally:
            drop(administrator, fresh)
    assert sum(count for count, _ in wanted.values()) > 0, "there was nothing to restore"


def test_14_backups_are_automatic_and_restored_again_and_again(target: Target, request: pytest.FixtureRequest) -> None:
    """PostgreSQL has made a full backup automatically.

    Backups record their runs in the cluster; suites/backup restores the newest one.
    """
    if not target.instances("backup"):
        request.node.user_properties.append(("switched_off", "backup.enabled"))
        does_not_apply("backups are not deployed")
    with Postgresql(target).administrator(primary_of(target)) as administrator:
        assert "full" in {row[0] for row in administrator.execute("SELECT kind FROM backups").fetchall()}


@pytest.mark.confirms_defect(15)
def test_15_a_restore_through_a_standbys_address_fails(target: Target) -> None:
    """Known defect of the design: the documented restore address includes standbys, which refuse writes.

    The document's host name resolves to all three servers, of which two refuse writes.
    """
    assert len(standbys_of(target)) >= len(target.instances("postgresql")) / 2
    for standby in standbys_of(target):
        with Postgresql(target).client(standby) as client, pytest.raises(errors.ReadOnlySqlTransaction):
            client.execute("CREATE TABLE conformance_restore (id int)")


def test_15_the_platforms_address_always_takes_writes(target: Target) -> None:
    """The platform's PostgreSQL address always accepts writes."""
    for _ in range(6):
        table = f"conformance_{secrets.token_hex(4)}"
        with Postgresql(target).client() as client:
            client.execute(f"CREATE TABLE {table} (id int)".encode())
            client.execute(f"DROP TABLE {table}".encode())


def test_17_what_is_read_is_what_was_written(target: Target) -> None:
    """A read through PgPool sees the write just before it.

    Write and immediately read a hundred times through PgPool; a standby would sometimes lag behind.
    """
    table = f"conformance_{secrets.token_hex(4)}"
    with Pgpool(target).client() as client:
        client.execute(f"CREATE TABLE {table} (id int)".encode())
        try:
            for number in range(100):
                client.execute(f"INSERT INTO {table} VALUES (%s)".encode(), (number,))
                found = client.execute(f"SELECT max(id) FROM {table}".encode()).fetchone()
                assert found == (number,)
        finally:
            client.execute(f"DROP TABLE {table}".encode())


def test_17_connections_are_balanced_and_statements_are_not(target: Target) -> None:
    """PgPool sends every statement to the primary, and none to a standby."""
    real = primary_of(target).address
    for instance in instances_or_skip(target, "pgpool"):
        with Pgpool(target).client(instance) as client:
            assert client.execute("PGPOOL SHOW load_balance_mode").fetchone() == ("off",), instance.name
            answered = {client.execute("SELECT host(inet_server_addr())").fetchone() for _ in range(10)}
            assert answered == {(real,)}, instance.name


@pytest.mark.confirms_defect(20)
def test_20_redis_says_nothing_to_whoever_shows_no_password(target: Target) -> None:
    """Known defect of the design: the documented Redis health check fails, because it sends no password."""
    for instance in instances_or_skip(target, "redis"):
        with pytest.raises(AuthenticationError), connect(instance.address, instance.port, password=None) as asked:
            asked.ping()
        with Redis(target).client(instance) as knows:
            assert knows.ping() is True, instance.name


@pytest.mark.confirms_defect(18)
def test_18_no_event_of_identity_feeds_the_low_queue(target: Target) -> None:
    """Known defect of the design: ZITADEL never emits the events planned for the low-priority queue.

    After a login, the database has ZITADEL's event types, but neither of the document's two for `low`.
    """
    login_once(login_route(target))
    with zitadels(target) as client:
        types = {row[0] for row in client.execute("SELECT DISTINCT event_type FROM eventstore.events2").fetchall()}
    assert {"user.human.added", "session.added"} <= types, types
    assert set(NOT_ZITADELS) & types == set()
