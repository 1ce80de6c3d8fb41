"""Our clients find the leader as applications do, and ask a managed service only what it allows."""

import asyncio
import json
import os
import re
import shutil
import signal
import socket
import threading
import time
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote

import psutil
import pytest

from chaosblink import components
from chaosblink.clients import final_reads, stores, workload
from chaosblink.clients.connections import Attempt
from chaosblink.clients.spec import PathSpec
from chaosblink.components import dns_cache
from chaosblink.components.tls import BY_ADDRESS_VARIABLE, UNVERIFIED_VARIABLE
from chaosblink.history import read_operations
from chaosblink.instances import PlatformError
from chaosblink.products.postgresql import libpq
from chaosblink.recording.files import STOCK_WRITES
from chaosblink.runs import from_file
from chaosblink.system.environment import server_environment
from chaosblink.waiting import until
from tests.support.servers import moving_servers
from tests.support.servers.managed_services import POSTGRESQL
from tests.support.servers.moving_servers import FIRST, FLOATING, NAME, PASSWORD, SECOND
from tests.support.user_commands import CHAOSBLINK, holds, in_use, written

pytestmark = pytest.mark.skipif(not (POSTGRESQL and shutil.which("redis-server")), reason="needs postgresql and redis")
ENCODED = quote(PASSWORD, safe="")
VAULT = shutil.which("vault") or shutil.which("bao", path=server_environment()["PATH"])


class Resolver:
    """A name server for NAME in this process, which answers only while it is `awake`."""

    def __init__(self):
        self.address, self.awake, self._real = FIRST, threading.Event(), socket.getaddrinfo
        self.awake.set()
        self.asked = False

    def __call__(self, host, *arguments, **options):
        if host in (NAME, NAME.encode()):
            self.asked = True
            self.awake.wait(60)
            host = self.address
        return self._real(host, *arguments, **options)

    def move(self, address):
        self.address = address
        dns_cache.addresses(NAME)  # starts the thread that follows the name
        # Until this resolver is asked, the real one may still answer a question from between two tests.
        until(lambda: self.asked and dns_cache.addresses(NAME) == [address], 60, "the name has moved")


@pytest.fixture
def resolver(monkeypatch):
    monkeypatch.setattr(socket, "getaddrinfo", made := Resolver())
    made.move(FIRST)
    yield made
    made.awake.set()


@pytest.fixture
def pair(tmp_path, caller):
    with moving_servers.redis_pair(tmp_path) as running:
        caller("SSL_CERT_FILE", running.bundle)
        caller("REDIS_URL", f"rediss://app:{ENCODED}@{NAME}:{running.port}/2?health_check_interval=30")
        yield running


@pytest.fixture(scope="module")
def shared():
    with moving_servers.postgresql() as running:
        yield running


def described(running, service):
    """Return the entry of the two PostgreSQL servers as processes."""
    servers = {"first": f"{FIRST}:{running.port}", "second": f"{SECOND}:{running.port}"}
    found = {"pid_file": f"{running.folder}/{{name}}/postmaster.pid", "start": "false", "service": service}
    account = {"username": "app", "dbname": "postgres", "account": {"password": "env:PASSWORD"}}
    return {"processes": servers, "options": "-c search_path=shop"} | found | account


@contextmanager
def writing(folder, kind, entry, path="fresh", **changed):
    """Yield the store, and a function that makes one write and returns its attempt, or raises."""
    with in_use(written(folder, {kind: entry})) as target, asyncio.Runner() as loop:
        name = "redis-1" if kind == "redis" else kind
        spec = workload.client_spec(target, "test", folder, [PathSpec(f"{name}/{path}", 0, 2000)])
        store = stores.store_named(replace(spec, instances=[replace(one, **changed) for one in spec.instances]), name)
        loop.run(asyncio.wait_for((writer := store.writer(spec.paths[0])).open(), 60))

        def write(within=10):
            now = time.monotonic_ns()
            loop.run(asyncio.wait_for(writer.operate(attempt := Attempt(f"id-{now}", now, now, within)), within))
            return attempt

        try:
            yield store, write
        finally:
            loop.run(writer.close())


@contextmanager
def frozen(pid):
    every = [main := psutil.Process(pid), *main.children()]
    try:
        for process in every:
            with suppress(psutil.NoSuchProcess):
                process.send_signal(signal.SIGSTOP)
        yield
    finally:
        for process in every:
            with suppress(psutil.NoSuchProcess):
                process.send_signal(signal.SIGCONT)


def test_redis_writers_follow_a_name_and_never_wait_for_the_resolver(pair, resolver, tmp_path):
    with writing(tmp_path, "redis", {"endpoint": "env:REDIS_URL"}) as (store, write):
        resolver.awake.clear()
        before = write().id
        resolver.awake.set()
        until(lambda: pair.second.info("keyspace"), 10, "the replica has the write")
        pair.second.replicaof("NO", "ONE")
        pair.first.replicaof(SECOND, pair.plain)
        resolver.move(SECOND)
        after = write().id
        [read] = final_reads.read_all_stores(store.spec)
    assert (read.role, read.ids) == ("master", [before, after])
    assert [*pair.second.info("keyspace")] == ["db2"]


@pytest.mark.parametrize(
    ("url", "trusted", "works"),
    [("{address}", True, False), ("{name}", False, False), ("{address}?ssl_cert_reqs=none", False, True)],
)
@pytest.mark.usefixtures("resolver")
def test_rediss_demands_a_trusted_certificate_for_its_host(pair, tmp_path, caller, url, trusted, works):
    place = url.format(address=f"{FIRST}:{pair.port}", name=f"{NAME}:{pair.port}")
    caller("REDIS_URL", f"rediss://app:{ENCODED}@{place}")
    for left_by_another_platform in (BY_ADDRESS_VARIABLE, UNVERIFIED_VARIABLE):
        caller(left_by_another_platform, "yes")
    caller("SSL_CERT_FILE", pair.bundle if trusted else pair.bundle.with_name("second.crt"))
    with writing(tmp_path, "redis", {"endpoint": "env:REDIS_URL"}) as (_, write):
        if works:
            assert write().sent
        else:
            with pytest.raises(Exception, match="certificate verify failed"):
                write()


def test_own_redis_servers_without_role_are_asked_with_info(pair, tmp_path, caller):
    caller("PASSWORD", PASSWORD)
    servers = {"a": f"{FIRST}:{pair.plain}", "b": f"{SECOND}:{pair.plain}"}
    entry = {"processes": servers, "pid_file": "/{name}", "start": "false", "username": "app"}
    with in_use(written(tmp_path, {"redis": entry | {"account": {"password": "env:PASSWORD"}}})) as target:
        answers = components.for_target(target, "redis").answers().values()
    assert [(each.role, each.views, each.trouble) for each in answers] == [
        ("master", {"set-1": "a"}, ""),
        ("replica", {"set-1": "a"}, ""),
    ]


def test_postgresql_writers_never_wait_for_the_resolver(shared, resolver, tmp_path, caller):
    caller("PASSWORD", PASSWORD)
    caller("SSL_CERT_FILE", shared.bundle)
    with writing(tmp_path, "postgresql", described(shared, f"{NAME}:{shared.port}") | {"tls": True}) as (_, write):
        resolver.awake.clear()
        assert write().server == "first"
        resolver.awake.set()
        [position] = shared.ask(FIRST, "SELECT pg_current_wal_flush_lsn() - '0/0'")
        replayed = f"SELECT 1 WHERE pg_last_wal_replay_lsn() - '0/0' >= {position}"
        until(lambda: shared.ask(SECOND, replayed), 60, "the standby has the table")
        resolver.move(SECOND)
        with pytest.raises(Exception, match="read-only transaction"):  # although its certificate is from another CA
            write()


def test_a_floating_address_names_no_server(shared, tmp_path, caller):
    caller("PASSWORD", PASSWORD)
    entry = described(shared, f"{FLOATING}:{shared.port}")
    with writing(tmp_path, "postgresql", entry, known_as=FLOATING) as (_, write):
        assert write().server.startswith("the server started at")


def test_a_list_leads_past_standbys_and_silent_hosts_and_the_reads_need_no_wal_position(
    shared, tmp_path, caller, monkeypatch
):
    parameters = libpq.connection_parameters
    monkeypatch.setattr(libpq, "connection_parameters", lambda *given: parameters(*given) | {"connect_timeout": 20})
    caller("PASSWORD", PASSWORD)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        hosts = [f"{SECOND}:{shared.port}", f"{FIRST}:{shared.port}", f"127.0.0.1:{silent.getsockname()[1]}"]
        with writing(tmp_path, "postgresql", described(shared, hosts)) as (store, write):
            attempts = [write(within=19) for _ in hosts]  # a silent host would take 20 s
            assert store.stock_client("SQLAlchemy")().server
            reads = final_reads.read_all_stores(store.spec)
    assert {each.server for each in attempts} == {"first"}
    assert [read.role for read in reads if {each.id for each in attempts} <= {*read.ids}] == ["primary", "standby"]


@pytest.mark.long
def test_check_says_what_the_servers_refuse_and_rejects_a_stranger_in_the_list(shared, tmp_path, caller):
    caller("PASSWORD", PASSWORD)
    hosts, said = [f"{FIRST}:{shared.port}", f"{SECOND}:{shared.port}"], []
    assert from_file.check("local", written(tmp_path, {"postgresql": described(shared, hosts)}), said.append) == 0
    for what in ("logical replication slots", "whether standbys are attached", "how far standbys lag"):
        assert f"not checked: {what}" in "\n".join(said)
    with moving_servers.postgresql() as other:
        entry = described(shared, [*hosts, f"{FIRST}:{other.port}"])
        with pytest.raises(PlatformError, match="leads to none of the servers"):
            from_file.check("local", written(tmp_path, {"postgresql": entry}), print)


def failover(folder, kind, entry, script, **more):
    """Run a failover after which NAME has the second address; return the run's folder and each promise's verdict."""
    if os.geteuid():
        pytest.skip("needs root to give the run its own /etc/hosts")
    (folder / "hosts").write_text(f"127.0.0.1 localhost\n{FIRST} {NAME}\n")
    (folder / "failover.sh").write_text(f"{script}\nprintf '127.0.0.1 localhost\\n{SECOND} {NAME}\\n' 1<>hosts\n")
    file = written(folder, {kind: entry | {"failover": "sh failover.sh", "failover_within": "60s"}} | more)
    done = moving_servers.with_own_names(folder, CHAOSBLINK, "run", "--platform", file, "--yes", "--slow-machine")
    assert "report: " in done.stdout, done.stdout + done.stderr
    run = Path(done.stdout.rpartition("report: ")[2].splitlines()[0]).parent
    verdicts = {row["promise"]: row["verdict"] for row in json.loads((run / "verdicts.json").read_text())}
    assert not {"fail", "unknown"} & {*verdicts.values()}, done.stdout
    assert verdicts["fault-bites"] == "pass"
    assert not holds(run, PASSWORD)
    assert not holds(run, ENCODED)
    stock = {op.path: op.outcome for file in run.rglob(STOCK_WRITES) for op in read_operations(file)}
    assert {*stock.values()} == {"ok"}
    return run, verdicts


@pytest.mark.long
@pytest.mark.parametrize(
    "place",
    [
        f"{NAME}:{{port}}/postgres?sslmode=verify-full",
        f"{SECOND}:{{port}},{FIRST}:{{port}}/postgres?target_session_attrs=read-write",
    ],
    ids=["a name that moves", "a list of hosts"],
)
def test_a_postgresql_that_refuses_what_aurora_does_fails_over(tmp_path, caller, place):
    with moving_servers.postgresql() as running:
        caller("SSL_CERT_FILE", running.bundle)
        url = f"postgres://app:{ENCODED}@{place.format(port=running.port)}&schema=shop"
        (tmp_path / ".env").write_text(f'PORT=80\nDATABASE_URL="{url}"\n')
        off = {"postgresql-synchronous": "this service builds no new standby"}
        run, verdicts = failover(tmp_path, "postgresql", {"endpoint": "file:.env"}, running.failover, rules_off=off)
        refused = re.findall("permission denied for (.*)", (running.folder / "second.log").read_text())
    assert {*refused} == {"function pg_get_replication_slots"}  # a rule asks for them after the fault; no client does
    assert verdicts["nothing-acknowledged-is-lost"] == "pass"
    assert "not checked: logical replication slots" in (run / "index.html").read_text()


@pytest.mark.long
def test_a_redis_without_role_fails_over_through_dns(pair, tmp_path):
    script = f"kill {pair.master.pid}; redis-cli -h {SECOND} -p {pair.plain} replicaof no one"
    failover(tmp_path, "redis", {"endpoint": "env:REDIS_URL", "may_lose": "5s"}, script)
    assert not pair.second.info("keyspace")


@pytest.mark.long
@pytest.mark.skipif(not VAULT, reason="needs vault or bao")
def test_vault_is_found_through_a_name_that_moves_and_through_any_server_of_a_list(tmp_path, caller, resolver):
    with moving_servers.vault(tmp_path, VAULT) as running:
        caller("SSL_CERT_FILE", running.bundle)
        servers = {name: f"{host}:{port}" for name, (host, port) in running.places.items()}
        entry = {"processes": servers, "pid_file": f"{tmp_path}/{{name}}.pid", "start": "false"}
        entry |= {"account": {"token": "file:token"}}
        caller("VAULT_ADDR", f"https://{NAME}:{running.places['v2'][1]}")
        resolver.move(running.places["v2"][0])
        with writing(tmp_path, "vault", entry | {"service": "env:VAULT_ADDR"}) as (_, write):
            assert write().sent
            resolver.move(FLOATING)
            with pytest.raises(OSError, match=FLOATING):
                write()
        listed = entry | {"service": [*servers.values()], "tls": True}
        assert from_file.check("local", written(tmp_path, {"vault": listed}), print) == 0
        with writing(tmp_path, "vault", listed, "persistent") as (store, write):
            stock, first = store.stock_client("hvac"), write().id
            with frozen(running.servers["v1"].pid):
                until(lambda: write(within=2), 90, "another server takes writes")
                later = [write().id for _ in range(6)]
            running.servers["v1"].kill()
            until(stock, 60, "the stock client finds another server")
            reads = [read for read in final_reads.read_all_stores(store.spec) if read.complete]
    assert [{first, *later} <= {*read.ids} for read in reads] == [True, True]
