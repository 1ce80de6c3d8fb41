"""Patient writers against real servers: they wait as long as it takes, and find the leader themselves."""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace
from pathlib import Path

import pytest
import redis

from chaosblink.clients.paths import make_client
from chaosblink.clients.patient_prober import PatientProber
from chaosblink.clients.recorder import Recorder
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.clients.workload import focus_paths, patient_paths
from chaosblink.instances import Service
from chaosblink.platforms import Instance
from chaosblink.products.postgresql.route import PostgresqlRoute
from chaosblink.products.postgresql.writer import CREATE_OPS_TABLE
from chaosblink.products.redis.route import RedisRoute
from chaosblink.waiting import until
from tests.support.clients.patient import LAST_ANSWER_MS, succeed, write
from tests.support.servers.loopback import HERE, PASSWORD


@pytest.fixture
def database(postgresql, password_file, tmp_path, administrator):
    administrator.execute(CREATE_OPS_TABLE)
    servers = [Instance(f"postgresql-{n}", "postgresql", n, *at, "") for n, at in enumerate([("127.0.0.2", 1)] * 2)]
    servers[1] = replace(servers[1], address=HERE, port=postgresql.port)
    return Spec("patient", str(tmp_path), [], servers).using(PostgresqlRoute(HERE, postgresql.port, str(password_file)))


def three_wait(administrator):
    query = "SELECT count(*) FROM pg_locks WHERE NOT granted"
    until(lambda: administrator.execute(query).fetchone()[0] == 3, 20, "three writes wait", every=0.02)


@pytest.mark.parametrize("name", ["postgresql/patient", "postgresql/patient-direct"])
def test_a_late_acknowledgement_is_recorded(database, administrator, name):
    released = []

    def hold_up(counts):
        with administrator.transaction():
            administrator.execute("LOCK TABLE chaos_ops")
            three_wait(administrator)
            administrator.execute("SELECT pg_sleep(%s)", [2 * LAST_ANSWER_MS / 1000])
            released.append(time.monotonic_ns())
        succeed(counts)

    operations = write(database, name, hold_up)
    late = [op for op in operations if op.start < released[0] and op.end - op.start > 2 * LAST_ANSWER_MS * 1e6]
    assert len(late) >= 3
    assert {(op.outcome, op.server) for op in late} == {("ok", "postgresql-1")}


def test_a_late_answer_starts_a_burst_at_any_rate(database, administrator):
    async def run():
        path = PathSpec("postgresql/patient-direct", 3_600_000, 30_000, connections=1)
        recorder, stopping = Recorder(Path(database.folder), [path.path]), asyncio.Event()
        prober = PatientProber(path, make_client(database, path), recorder, "t")
        waits = "SELECT count(*) FROM pg_locks WHERE NOT granted"
        with administrator.transaction():
            administrator.execute("LOCK TABLE chaos_ops")
            writing = asyncio.create_task(prober.run(time.monotonic_ns(), stopping))
            await asyncio.to_thread(until, lambda: administrator.execute(waits).fetchone()[0], 20, "a write waits")
            await asyncio.sleep(2)  # the time after which an answer is late
        await asyncio.to_thread(until, lambda: recorder.counts[path.path]["ok"] > 1, 20, "it writes again at once")
        stopping.set()
        await writing
        return recorder.counts[path.path]

    assert asyncio.run(run())["ok"] > 1


def test_all_connections_are_open_before_a_fault_although_one_would_do(database, administrator):
    def three_are_open(counts):
        until(lambda: counts["ok"] >= 3, 20, "three writes", every=0.02)
        query = "SELECT count(*) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND query ~ 'INSERT'"
        until(lambda: administrator.execute(query).fetchone()[0] == 3, 20, "three sessions", every=0.02)

    operations = write(database, "postgresql/patient-direct", three_are_open, every_ms=600, last_answer_ms=30_000)
    assert {op.outcome for op in operations} == {"ok"}


def test_a_write_that_is_still_open_at_the_end_is_unknown(database, administrator):
    with administrator.transaction():
        administrator.execute("LOCK TABLE chaos_ops")
        operations = write(database, "postgresql/patient-direct", lambda _: three_wait(administrator))
    assert [op.outcome for op in operations] == ["unknown"] * 3


@pytest.fixture
def lists(redis_server, sentinel, password_file, tmp_path, monkeypatch):
    monkeypatch.setattr("chaosblink.products.redis.writer.ANSWER_WITHIN_S", 30)
    servers = [
        Instance("redis-master-0", "redis", 0, HERE, redis_server.port, ""),
        Instance("sentinel-0", "sentinel", 0, HERE, sentinel.port, ""),
    ]
    return Spec("run-1", str(tmp_path), [], servers).using(RedisRoute(str(password_file), "", HERE, redis_server.port))


@pytest.mark.parametrize("name", ["redis-master/patient", "redis-1/patient-direct", "redis-1/patient-confirmed"])
def test_a_redis_write_waits_for_a_frozen_replica(lists, redis_server, replica, name):
    master = redis.Redis(HERE, redis_server.port, password=PASSWORD)

    def thaw_late(counts):
        until(lambda: master.info("clients")["blocked_clients"] == 3, 20, "three writes wait", every=0.02)
        master.blpop(["nothing"], 2 * LAST_ANSWER_MS / 1000)
        assert (counts["ok"], counts["unknown"], counts["due"] - counts["fail"]) == (0, 0, 3)
        replica.resume()
        succeed(counts)

    replica.pause()
    # The path's short deadline also limits connecting, so a busy machine can fail a write before it is sent.
    sent = [op for op in write(lists, name, thaw_late) if (op.outcome, op.reason) != ("fail", "timeout")]
    assert {(op.outcome, op.server) for op in sent[:6]} == {("ok", "redis-master-0")}


def test_a_plain_write_needs_no_replica_although_the_others_wait(lists):
    waiting = lists.using(replace(RedisRoute.of(lists), wait=True))
    assert "ok" in {op.outcome for op in write(waiting, "redis-1/patient-plain", succeed)}


@pytest.mark.parametrize(
    ("component", "number", "wait", "expected"),
    [
        ("pooler", 1, False, ["postgresql/patient", "postgresql/patient-direct"]),
        ("vault", 1, True, ["vault/patient", "vault/patient-direct"]),
        ("redis", 1, False, ["redis-master/patient", "redis-1/patient-direct"]),
        ("redis", 2, True, ["redis-2/patient-direct", "redis-2/patient-confirmed"]),
        ("identity", 1, False, []),
        ("dovecot", 1, False, []),
    ],
)
def test_the_store_under_fault_has_patient_paths(component, number, wait, expected):
    edge = Service(HERE, 1, {"administrator": "yes"}, {"password": ""})
    spec = Spec("run", "", [], [], services={"redis": edge, "vault": edge}, confirmed=wait)
    assert [path.path for path in patient_paths(spec, focus_paths(component, number))] == expected


@pytest.mark.parametrize(("rights", "expected"), [("+wait", "patient-direct"), ("-wait", "patient-plain")])
def test_an_applications_account_gets_the_patient_writer_that_it_allows(
    lists, redis_server, replica, password_file, rights, expected
):
    master = redis.Redis(HERE, redis_server.port, password=PASSWORD)
    master.execute_command("ACL", "SETUSER", "app", "on", f">{PASSWORD}", "~chaos:*", "+rpush", rights)
    account = Service(settings={"username": "app"}, files={"password": str(password_file)})
    servers = [Instance("redis-replica-0", "redis", 0, HERE, replica.port, ""), *lists.instances]
    described = Spec("run-1", lists.folder, [], servers, services={"redis": account})
    [path] = patient_paths(described, focus_paths("redis", 1))
    assert path.path == f"redis-1/{expected}"
    assert "ok" in {op.outcome for op in write(described, path.path, succeed)}
