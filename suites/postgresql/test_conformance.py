"""PostgreSQL, healthy: one primary, streaming standbys counted by name, slots, roles, tested permissions."""

from __future__ import annotations

import secrets
from typing import Any

import psycopg
import pytest
from psycopg import errors

from blinkchamber.components.postgresql import Postgresql
from blinkchamber.conformance.exposure import does_not_apply, instances_or_skip
from chaosblink.platforms import Instance, Target

ROLES = {
    # superuser, createdb, createrole, replication
    "postgres": (True, True, True, True),
    "repmgr": (True, False, False, False),
    "zitadel": (False, False, True, False),
    "chaos": (False, False, False, False),
    "pgpool": (False, False, False, False),
    "mail": (False, False, False, False),
    "videoapp": (False, False, False, False),
}

NAMED = "WHERE application_name LIKE 'postgresql-%'"
"""Excludes the backups' own standby."""

pytestmark = pytest.mark.unaffected_by("events", "redis", "sentinel", "storage")


def primary_of(target: Target) -> Instance:
    """Return the only server that reports to be primary."""
    postgresql = Postgresql(target)
    return next(instance for instance in postgresql.instances() if postgresql.role(instance) == "primary")


def standbys_of(target: Target) -> list[Instance]:
    """Return all other servers."""
    primary = primary_of(target)
    return [instance for instance in target.instances("postgresql") if instance != primary]


def rows(target: Target, instance: Instance, question: str) -> list[tuple[Any, ...]]:
    """Query one server as superuser."""
    with Postgresql(target).administrator(instance) as asked:
        return asked.execute(question.encode()).fetchall()


def logged_in(target: Target, instance: Instance, user: str, database: str) -> psycopg.Connection[Any]:
    """Connect to one server with another role than the suite's own."""
    return psycopg.connect(
        host=instance.address,
        port=instance.port,
        user=user,
        dbname=database,
        password=target.secret(f"{user}-password"),
        autocommit=True,
        connect_timeout=5,
    )


def test_every_server_hears_its_repmgrd_and_its_guard(target: Target) -> None:
    """The failover manager and its guard respond on every PostgreSQL server.

    A hanging one would otherwise be noticed only when a server fails.
    """
    assert Postgresql(target).hanging() == []


def test_one_server_is_primary_and_every_other_a_standby(target: Target) -> None:
    """One PostgreSQL server is the primary, and at least two are standbys."""
    postgresql = Postgresql(target)
    roles = {instance.name: postgresql.role(instance) for instance in postgresql.instances()}
    assert sorted(roles.values()) == ["primary"] + ["standby"] * (len(roles) - 1), roles
    assert len(roles) >= 3


def test_every_standby_streams(target: Target) -> None:
    """Every PostgreSQL standby streams from the primary."""
    states = dict(rows(target, primary_of(target), f"SELECT application_name, state FROM pg_stat_replication {NAMED}"))
    assert states == {instance.name: "streaming" for instance in standbys_of(target)}


def test_every_standby_counts_for_synchronous_commits_by_name(target: Target) -> None:
    """Every PostgreSQL standby can confirm a synchronous commit."""
    primary = primary_of(target)
    named = rows(target, primary, "SHOW synchronous_standby_names")[0][0]
    needed = max(1, len(standbys_of(target)) // 2)  # so that every majority has each commit
    assert named.startswith(f"ANY {needed} ("), named
    assert all(f'"{instance.name}"' in named for instance in standbys_of(target)), named
    states = dict(rows(target, primary, f"SELECT application_name, sync_state FROM pg_stat_replication {NAMED}"))
    assert states == {instance.name: "quorum" for instance in standbys_of(target)}


def test_a_commit_waits_for_a_standby(target: Target) -> None:
    """A PostgreSQL commit is acknowledged only after a standby has stored it.

    An acknowledged commit is already flushed on a standby, for the suite's user and for ZITADEL's.
    """
    primary = primary_of(target)
    for user in ("chaos", "zitadel"):
        with logged_in(target, primary, user, user) as client:
            assert client.execute("SHOW synchronous_commit").fetchone() == ("on",), user
            table = _scratch(client)
            try:
                insert = f"INSERT INTO {table} VALUES (1) RETURNING pg_current_wal_insert_lsn()::text"
                [(written,)] = client.execute(insert.encode()).fetchall()
                ahead = f"SELECT max(flush_lsn) > '{written}'::pg_lsn FROM pg_stat_replication {NAMED}"
                flushed = rows(target, primary, ahead)
                committed = client.execute(f"SELECT count(*) FROM {table}".encode()).fetchone()
            finally:
                client.execute(f"DROP TABLE {table}".encode())
            assert committed == (1,)
            assert flushed == [(True,)], f"no standby had flushed the commit of {user} when it was acknowledged"


def _scratch(client: psycopg.Connection[Any]) -> str:
    table = f"conformance_{secrets.token_hex(4)}"
    client.execute(f"CREATE TABLE {table} (id int PRIMARY KEY)".encode())
    return table


def test_every_standby_holds_its_slot_and_no_slot_is_left_over(target: Target) -> None:
    """Every PostgreSQL standby uses its replication slot, and no slot is unused.

    An unused slot keeps WAL until the disk is full.
    """
    slots = rows(
        target,
        primary_of(target),
        "SELECT s.slot_name, s.active, r.application_name FROM pg_replication_slots s "
        "LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid",
    )
    held = {name for _, active, name in slots if active}
    assert held == {instance.name for instance in standbys_of(target)}, slots
    assert [slot for slot, active, _ in slots if not active] == []


def test_a_standby_refuses_to_write(target: Target) -> None:
    """PostgreSQL standbys refuse writes."""
    standbys = standbys_of(target)
    if not standbys:
        does_not_apply("this platform has no standby")
    for instance in standbys:
        with Postgresql(target).client(instance) as client, pytest.raises(errors.ReadOnlySqlTransaction):
            client.execute("CREATE TABLE conformance_on_a_standby (id int)")


def test_roles_have_the_attributes_they_need_and_no_more(target: Target) -> None:
    """PostgreSQL roles have only the privileges that they need."""
    found = rows(
        target,
        primary_of(target),
        "SELECT rolname, rolsuper, rolcreatedb, rolcreaterole, rolreplication FROM pg_roles WHERE rolcanlogin",
    )
    assert {name: tuple(rest) for name, *rest in found} == ROLES


FORBIDDEN_TO_CHAOS = {
    "read other roles' passwords": "SELECT rolpassword FROM pg_authid",
    "read files of the server": "SELECT pg_read_file('postgresql.conf')",
    "run programs": "COPY (SELECT 1) TO PROGRAM 'true'",
    "change the configuration": "ALTER SYSTEM SET work_mem = '4MB'",
    "make roles": "CREATE ROLE conformance_intruder",
    "make databases": "CREATE DATABASE conformance_intruder",
    "become superuser": "ALTER ROLE chaos SUPERUSER",
    "become another role": "SET ROLE postgres",
    "end other sessions": "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'postgres' LIMIT 1",
    "promote a server": "SELECT pg_promote()",
    "drop slots": "SELECT pg_drop_replication_slot('conformance_none')",
}


@pytest.mark.parametrize("what", FORBIDDEN_TO_CHAOS)
def test_chaos_may_not(target: Target, what: str) -> None:
    """Our test user in PostgreSQL may not {what}."""
    postgresql, primary = Postgresql(target), primary_of(target)
    # opens a superuser's session that the role could try to end
    with (
        postgresql.administrator(primary),
        postgresql.client(primary) as client,
        pytest.raises(errors.InsufficientPrivilege),
    ):
        client.execute(FORBIDDEN_TO_CHAOS[what].encode())


EVERY_TABLE = b"""SELECT format('%I.%I', schemaname, tablename) FROM pg_tables
    WHERE schemaname NOT IN ('pg_catalog', 'information_schema')"""


@pytest.mark.parametrize("user", ["chaos", "pgpool"])
def test_zitadels_data_is_closed_to(target: Target, user: str) -> None:
    """The PostgreSQL user "{user}" cannot read ZITADEL's tables or add to them."""
    with logged_in(target, primary_of(target), user, "zitadel") as client:
        tables = [name for (name,) in client.execute(EVERY_TABLE)]
        assert "eventstore.events2" in tables
        for table in tables:
            with pytest.raises(errors.InsufficientPrivilege):
                client.execute(f"SELECT * FROM {table} LIMIT 1".encode())
        with pytest.raises(errors.InsufficientPrivilege):
            client.execute("CREATE TABLE conformance_intruder (id int)")


def test_pgpool_sees_replication_and_no_data(target: Target) -> None:
    """PgPool's database user can see the replication status, but no passwords.

    Its role can only read statistics (pg_monitor), which it needs to follow the primary.
    """
    with logged_in(target, primary_of(target), "pgpool", "postgres") as client:
        states = client.execute(f"SELECT state FROM pg_stat_replication {NAMED}".encode()).fetchall()
        assert states == [("streaming",)] * len(standbys_of(target))
        with pytest.raises(errors.InsufficientPrivilege):
            client.execute("SELECT rolpassword FROM pg_authid")


@pytest.mark.parametrize(
    ("user", "password"), [("chaos", "wrong"), ("chaos", None), ("postgres", None), ("nobody", "wrong")]
)
def test_no_server_lets_anybody_in_without_the_right_password(target: Target, user: str, password: str | None) -> None:
    """PostgreSQL refuses a wrong or missing password (user {user}, password {password})."""
    for instance in instances_or_skip(target, "postgresql"):
        with pytest.raises(psycopg.OperationalError, match=r"password authentication failed|no password supplied"):
            psycopg.connect(
                host=instance.address,
                port=instance.port,
                user=user,
                dbname="chaos",
                password=password,
                passfile="/dev/null",
                connect_timeout=5,
            )


def test_passwords_are_stored_as_hashes(target: Target) -> None:
    """PostgreSQL stores passwords only as hashes."""
    found = rows(
        target,
        primary_of(target),
        "SELECT rolname, left(rolpassword, 3) FROM pg_authid WHERE rolcanlogin AND rolpassword IS NOT NULL",
    )
    assert {name for name, _ in found} == set(ROLES)
    assert {kind for _, kind in found} <= {"SCR", "md5"}, found


def test_no_data_is_thrown_away_by_a_crash(target: Target) -> None:
    """Every PostgreSQL server is set to keep committed data through a crash.

    Durable commits depend on fsync, full_page_writes and synchronous_commit.
    """
    for instance in instances_or_skip(target, "postgresql"):
        settings = dict(
            rows(
                target,
                instance,
                "SELECT name, setting FROM pg_settings "
                "WHERE name IN ('fsync', 'full_page_writes', 'synchronous_commit', 'wal_log_hints')",
            )
        )
        assert set(settings.values()) == {"on"}, f"{instance.name}: {settings}"
