"""PgPool, healthy: each instance sees all servers and sends everything to the real primary."""

from __future__ import annotations

import secrets
import time
from typing import Any

import psycopg
import pytest
from psycopg.rows import dict_row

from blinkchamber.components.pgpool import UP_STATUSES, Pgpool
from blinkchamber.components.postgresql import Postgresql
from blinkchamber.conformance.exposure import instances_or_skip
from chaosblink.platforms import Target, server_name_at

NOTICED_WITHIN_S = 1.0
"""If PgPool mistakes an ended session for a dead server, it restarts its children immediately."""

pytestmark = pytest.mark.unaffected_by("events", "redis", "sentinel", "storage")


def primary_address(target: Target) -> str:
    """Return the address of the server that reports to be primary."""
    postgresql = Postgresql(target)
    found = [instance.address for instance in postgresql.instances() if postgresql.role(instance) == "primary"]
    assert len(found) == 1, found
    return found[0]


def served_by(client: psycopg.Connection[Any]) -> str:
    """Return the address of the server that answers a statement sent through PgPool."""
    row = client.execute("SELECT host(inet_server_addr())").fetchone()
    return str(row[0]) if row else ""


def test_there_are_at_least_two(target: Target) -> None:
    """There are at least two PgPool servers."""
    assert len(target.instances("pgpool")) >= 2


def test_every_pgpool_has_a_follower_that_looks_for_the_primary(target: Target) -> None:
    """Every PgPool has a working helper that looks for a new primary.

    PgPool itself would miss the next primary.
    """
    assert Pgpool(target).hanging() == []


def test_every_pgpool_sees_every_server(target: Target) -> None:
    """Every PgPool sees every PostgreSQL server.

    This includes the standbys: PgPool does not use them, but finds the next primary among them.
    """
    servers = target.instances("postgresql")
    for instance in instances_or_skip(target, "pgpool"):
        with Pgpool(target).client(instance) as asked:
            nodes = asked.cursor(row_factory=dict_row).execute("SHOW pool_nodes").fetchall()
        seen = {server_name_at(servers, node["hostname"]) for node in nodes if node["pg_status"] == "up"}
        assert seen == {server.name for server in servers}, f"{instance.name}: {nodes}"


def test_every_pgpool_uses_the_primary_alone(target: Target) -> None:
    """Every PgPool uses only the primary.

    PgPool 4.3 ends all sessions whenever a server that it uses is lost or returns.
    """
    for instance in instances_or_skip(target, "pgpool"):
        used = [node["hostname"] for node in Pgpool(target).nodes(instance) if node["status"] in UP_STATUSES]
        assert [server_name_at(target.instances("postgresql"), host) for host in used] == [
            server_name_at(target.instances("postgresql"), primary_address(target))
        ], instance.name


def test_every_pgpool_takes_the_real_primary_for_the_primary(target: Target) -> None:
    """Every PgPool knows which server is the primary."""
    real = primary_address(target)
    for instance in instances_or_skip(target, "pgpool"):
        nodes = Pgpool(target).nodes(instance)
        taken = [
            server_name_at(target.instances("postgresql"), node["hostname"])
            for node in nodes
            if node["role"] == "primary"
        ]
        assert taken == [server_name_at(target.instances("postgresql"), real)], f"{instance.name}: {nodes}"


def test_writes_through_every_pgpool_reach_the_primary(target: Target) -> None:
    """Writes through every PgPool reach the primary."""
    real = primary_address(target)
    for instance in instances_or_skip(target, "pgpool"):
        table = f"conformance_{secrets.token_hex(4)}"
        with Pgpool(target).client(instance) as client:
            client.execute(f"CREATE TABLE {table} AS SELECT host(inet_server_addr()) AS wrote".encode())
            try:
                assert client.execute(f"SELECT wrote FROM {table}".encode()).fetchone() == (real,), instance.name
            finally:
                client.execute(f"DROP TABLE {table}".encode())


def test_reads_through_every_pgpool_are_answered_by_the_primary(target: Target) -> None:
    """Reads through every PgPool are answered by the primary."""
    real = primary_address(target)
    for instance in instances_or_skip(target, "pgpool"):
        with Pgpool(target).client(instance) as client:
            assert {served_by(client) for _ in range(20)} == {real}, instance.name


def test_the_entrance_leads_to_the_primary(target: Target) -> None:
    """The address that database clients use leads to the primary."""
    with Pgpool(target).client() as client:
        assert served_by(client) == primary_address(target)


def test_no_pgpool_lets_anybody_in_without_the_right_password(target: Target) -> None:
    """Every PgPool refuses a wrong password."""
    for instance in instances_or_skip(target, "pgpool"):
        with pytest.raises(psycopg.OperationalError, match="password"):
            psycopg.connect(
                host=instance.address,
                port=instance.port,
                user="chaos",
                dbname="chaos",
                password="wrong",
                connect_timeout=5,
            )


def test_no_pgpool_decides_on_a_failover(target: Target) -> None:
    """No PgPool can start a failover by itself.

    repmgr promotes standbys; a failover command in PgPool could promote a second one.
    """
    for instance in instances_or_skip(target, "pgpool"):
        with Pgpool(target).client(instance) as client:
            assert client.execute("PGPOOL SHOW failover_command").fetchone() == ("",), instance.name


def test_a_session_an_administrator_ends_disturbs_no_other(target: Target) -> None:
    """Ending one database session does not disturb another.

    Such an end (57P01, also after DROP DATABASE with FORCE) does not mean that the primary is down.
    """
    postgresql = Postgresql(target)
    (primary,) = [server for server in postgresql.instances() if server.address == primary_address(target)]
    for instance in instances_or_skip(target, "pgpool"):
        with Pgpool(target).client(instance) as other:
            with Pgpool(target).client(instance) as ended, postgresql.client(primary) as administrator:
                row = ended.execute("SELECT pg_backend_pid()").fetchone()
                assert administrator.execute("SELECT pg_terminate_backend(%s, 1000)", row).fetchone() == (True,)
                with pytest.raises(psycopg.Error):
                    ended.execute("SELECT 1")
            noticed = time.monotonic() + NOTICED_WITHIN_S
            while time.monotonic() < noticed:
                assert served_by(other) == primary.address
