"""`--from` on real servers, and what a cron job needs of `chaosblink conformance`."""

import os
import re
import shutil
import signal
import xml.etree.ElementTree as ElementTree
from contextlib import contextmanager

import psycopg
import pytest
import redis
from prometheus_client.parser import text_string_to_metric_families

from chaosblink.cli import conformance_reading
from chaosblink.discovery.member_addresses import reachable_host, server_list_for_file
from chaosblink.discovery.members import Member
from chaosblink.system.environment import CALLERS_ENVIRONMENT
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.hosts.from_address import answer, command, described, refusal
from tests.support.servers import moving_servers, patroni_servers, postgresql_servers, redis_servers, vault_servers
from tests.support.servers.declared_servers import HOST, SentinelSet
from tests.support.servers.patroni_servers import MISSING
from tests.support.servers.redis_servers import PASSWORD
from tests.support.user_commands import holds, written


def metric(folder, name):
    families = text_string_to_metric_families((folder / "out/conformance.prom").read_text())
    samples = [one for each in families for one in each.samples if one.name == f"chaosblink_conformance_{name}"]
    return {one.labels["cluster"]: one.value for one in samples}


@contextmanager
def frozen(pid_file):
    os.kill(pid := int(pid_file.read_text().split()[0]), signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@pytest.fixture(scope="module")
def sound(tmp_path_factory):
    if not shutil.which("redis-server"):
        pytest.skip("needs redis-server")
    folder = tmp_path_factory.mktemp("redis")
    with redis_servers.on_loopback(folder, "appendonly yes\nmin-replicas-to-write 1") as (content, sentinels):
        redis_servers.until_steady(sentinels)
        for address in sentinels:  # no failover on a busy machine
            with redis.Redis(*address) as link:
                link.sentinel_set("mymaster", "down-after-milliseconds", 25000)
        yield content, sentinels[0][1], folder


@pytest.fixture
def sentinel(sound, caller):
    caller("REDISCLI_AUTH", PASSWORD)
    return f"redis://127.0.0.1:{sound[1]}"


def test_one_sentinel_leads_to_every_server_and_its_file_needs_no_unit(sound, sentinel, tmp_path):
    content = described(sentinel.replace("//", f"//127.0.0.1:{free_port()},"))
    for kind, entry in sound[0].items():
        assert sorted(content[kind]["processes"].values()) == sorted(entry["processes"].values())
    found = answer(tmp_path, "--from", sentinel)
    assert (found["cluster"], found["verdict"], len(found["servers"])) == ("mymaster", "READY", 6)
    assert "This assumes that the clients do not depend on 127.0.0.1:" in found["answer"]
    assert answer(tmp_path, "--platform", written(tmp_path, content))["verdict"] == "READY"
    assert "`unit`" in command("check", "--platform", tmp_path / "servers.yaml").output
    assert not holds(tmp_path, PASSWORD)


def test_a_password_in_a_url_reaches_no_file_and_no_other_cluster(sound, caller, tmp_path):
    caller("CACHE_URL", f"redis://:{PASSWORD}@127.0.0.1:{sound[1]}/0")
    found = answer(tmp_path, "--from", "env:CACHE_URL", "--from", f"redis://127.0.0.1:{sound[1]}")
    assert [each["exit_code"] for each in found["clusters"]] == [0, 2]
    assert "needs a password; export the right one as REDISCLI_AUTH" in found["said"]
    assert "REDISCLI_AUTH" not in CALLERS_ENVIRONMENT
    assert not holds(tmp_path, PASSWORD)


def test_a_wrong_server_or_master_gets_the_next_step(sound, sentinel):
    assert "it is no Sentinel" in refusal(f"redis://{sound[0]['redis']['processes']['r1']}")
    assert "the Sentinel watches mymaster" in refusal(f"{sentinel}/other")


def test_each_master_of_a_sentinel_is_a_cluster(sound, sentinel, tmp_path):
    with redis.Redis(port=sound[1]) as link:
        link.sentinel_monitor("dead", "127.0.0.1", free_port(), 2)
        try:
            assert answer(tmp_path, "--from", sentinel)["exit_code"] == 1
            assert "there are dead, mymaster" in refusal(sentinel)
        finally:
            link.sentinel_remove("dead")
    assert metric(tmp_path, "ready") == {"dead": 0, "mymaster": 1}


def test_a_master_that_only_a_later_host_knows_is_found(sound, sentinel):
    later = sound[0]["sentinel"]["processes"]["r3"]
    assert described(f"{sentinel},{later}") == described(sentinel)
    with redis.Redis.from_url(f"redis://{later}") as link:
        link.sentinel_monitor("dead", "127.0.0.1", free_port(), 2)
        try:
            assert "there are mymaster, dead" in refusal(f"{sentinel},{later}")
        finally:
            link.sentinel_remove("dead")


@pytest.mark.long
def test_hosts_of_two_sets_with_one_name_give_two_answers(sentinel, tmp_path):
    with SentinelSet(tmp_path, servers=2, sentinels=1).running() as other:
        found = answer(tmp_path, "--from", f"{sentinel},{HOST}:{other.ports['s1']}")
    assert [each["verdict"] for each in found["clusters"]] == ["READY", "NOT READY"]
    assert metric(tmp_path, "ready") == {"mymaster": 0}


def test_several_files_give_one_table_and_the_worst_exit_code(sound, tmp_path):
    files = [written(tmp_path, sound[0]), tmp_path / '<b>"lost\\.yaml']
    found = answer(tmp_path, *(word for file in files for word in ("--platform", file)))
    assert (found["exit_code"], found["verdict"]) == (2, "UNKNOWN")
    rows = [line.split()[:2] for line in found["said"].splitlines()[1:3]]
    assert rows == [["servers", "READY"], [files[1].stem, "UNKNOWN"]]
    assert metric(tmp_path, "ready") == {"servers": 1, files[1].stem: 0}
    assert ElementTree.parse(tmp_path / "out/junit.xml").getroot().get("errors") == "1"
    assert "&lt;b&gt;" in (tmp_path / "out/index.html").read_text()


@pytest.mark.parametrize("words", [("--platform", "lost.yaml"), ("--no-such-option",), (), ("--from", "interrupted")])
def test_a_failed_call_leaves_no_ready_behind(sentinel, tmp_path, monkeypatch, words):
    assert answer(tmp_path, "--from", sentinel)["verdict"] == "READY"
    if "interrupted" in words:
        monkeypatch.setattr(conformance_reading, "read_clusters", lambda *_: signal.raise_signal(signal.SIGTERM))
    assert command("conformance", *words, f"--output={tmp_path}/out").exit_code >= 2
    assert [file.name for file in holds(tmp_path / "out", "READY")] == ["conformance.prom"]  # in its help text
    assert not any(metric(tmp_path, "ready").values())


def test_a_failed_call_leaves_other_files_alone(tmp_path):
    (tmp_path / "index.html").write_text("mine")
    assert "lost.yaml" in command("conformance", "--platform", "lost.yaml", "--output", tmp_path).output
    assert [file.read_text() for file in tmp_path.iterdir()] == ["mine"]


@pytest.mark.parametrize("kind", ["sentinel", "redis"])
def test_a_frozen_member_that_the_file_lacks_is_named(sound, tmp_path, kind):
    content, _, folder = sound
    lacking = (listed := dict(content[kind]["processes"])).pop("r3")
    with frozen(folder / f"r3/{kind}.pid"):
        file = written(tmp_path, content | {kind: content[kind] | {"processes": listed}})
        assert answer(tmp_path, "--platform", file)["rules"][f"{kind}-members"]["why"].endswith(f"lacks {lacking}")
    file = written(tmp_path, content | {kind: content[kind] | {"processes": listed, "unlisted": 1}})
    assert f"{kind}-members" not in answer(tmp_path, "--platform", file)["rules"]


@pytest.mark.parametrize(
    ("address", "line"),
    [
        ("127.0.0.1:{port}", "starts with"),
        ("postgresql://app:Hunter22@127.0.0.1:{port}/shop", "--from env:VARIABLE"),
        ("postgresql://app:Hun/ter22@127.0.0.1:{port}/shop", "percent-encode"),
        ("postgresql://127.0.0.1:{port}", "no PostgreSQL answers"),
        ("http://127.0.0.1:{port}", "no Vault answers"),
        ("redis://127.0.0.1:{port}", "no Sentinel answers"),
        ("env:NO_SUCH_VARIABLE", "is not set"),
    ],
)
def test_a_bad_address_gets_one_line_and_no_folder(address, line, tmp_path):
    done = command("conformance", "--from", address.format(port=free_port()), "--output", tmp_path / "out")
    assert (done.exit_code, done.output.count("\n"), (tmp_path / "out").exists()) == (2, 1, False)
    assert line in done.output
    assert "ter22" not in done.output


def test_what_servers_announce_is_made_safe():
    assert reachable_host("127.0.0.1", "192.0.2.1") == "192.0.2.1"
    found = [Member("-o x", "192.0.2.1", 1), Member("-o;x", "192.0.2.2", 1), Member("", "2001:db8::1", 1)]
    assert list(server_list_for_file(found)["machines"]) == ["2001_db8__1", "_o_x", "_o_x-1"]


@pytest.mark.long
@pytest.mark.skipif("postgres" in MISSING, reason="needs PostgreSQL")
def test_postgresql_is_found_along_its_replication_or_in_repmgrs_table(tmp_path, caller):
    with postgresql_servers.on_loopback() as servers:
        primary, standby = both = list(servers.entry["processes"].values())
        servers.sql("db1", "ALTER USER postgres PASSWORD 'Hunter22'", "CREATE USER app")
        until(lambda: servers.sql("db2", "SELECT 1 FROM pg_user WHERE usename = 'app'"), 30, "the standby follows")
        assert "list every server" in refusal(f"postgresql://postgres@{primary}")
        assert "GRANT pg_read_all_stats TO app" in refusal(f"postgresql://app@{standby}/postgres")
        for url in (f"postgresql://postgres@{standby}", f"postgresql://app@{primary},{standby}/postgres"):
            assert sorted(described(url)["postgresql"]["processes"].values()) == sorted(both)

        if (patroni_servers.BIN / "repmgr").exists():
            servers.sql("db1", "CREATE EXTENSION repmgr")
            for name, port in servers.ports.items():
                columns = "node_id, node_name, type, conninfo, repluser, config_file"
                row = f"{port}, '{name}', 'standby', 'host=127.0.0.1 port={port}', '', ''"
                servers.sql("db1", f"INSERT INTO repmgr.nodes ({columns}) VALUES ({row})")
            with psycopg.connect(url := f"postgresql://postgres@{primary}", application_name="repmgr"):
                assert described(url)["postgresql"]["processes"] == servers.entry["processes"]

        for name in servers.ports:
            (servers.folder / name / "pg_hba.conf").write_text("host all all all scram-sha-256")
            servers.control(name, "reload")
        caller("PGUSER", "postgres")
        assert "PGPASSWORD or ~/.pgpass" in refusal(f"postgresql://{standby}")
        (tmp_path / "pgpass").touch(0o600)
        (tmp_path / "pgpass").write_text(f"{standby}:*:postgres:Hunter22\n")
        caller("PGPASSFILE", tmp_path / "pgpass")
        before = (servers.folder / "db1.log").stat().st_size
        assert (
            answer(tmp_path, "--from", f"postgresql://{standby}")["rules"]["postgresql-in-service"]["status"] == "pass"
        )
        logged = (servers.folder / "db1.log").read_text()[before:]
        verbs = set(re.findall(r"\[chaosblink\] (?:LOG|ERROR): +[^:]+:\s+(\w+)", logged))
        assert verbs == {"BEGIN", "SELECT", "ROLLBACK"}
        assert not holds(tmp_path / "out", "Hunter22")


@pytest.mark.long
@pytest.mark.skipif(bool({"patroni", "etcd"} & {*MISSING}), reason="needs Patroni and etcd")
def test_patronis_api_leads_to_every_server(tmp_path):
    with patroni_servers.on_loopback(synchronous_mode=True) as servers:
        servers.until_synchronous()
        address = f"http://127.0.0.1:{servers.apis['db2']}"
        assert described(address)["postgresql"]["processes"] == servers.entry["processes"]
        found = answer(tmp_path, "--from", address)
    assert (found["cluster"], found["rules"]["postgresql-manager"]["status"]) == ("test", "pass")


@pytest.mark.long
@pytest.mark.skipif(not vault_servers.BAO, reason="needs OpenBao")
def test_a_standby_of_vault_leads_to_every_server(tmp_path, caller):
    with vault_servers.Vaults(tmp_path).running() as vaults:
        address = f"http://{vaults.addresses['v2']}"
        caller("HOME", tmp_path)
        assert "export VAULT_TOKEN" in refusal(address)
        shutil.copy(tmp_path / "token", tmp_path / ".vault-token")
        assert described(address)["vault"]["processes"] == vaults.addresses
        assert answer(tmp_path, "--from", address)["rules"]["vault-in-service"]["status"] == "pass"
        with frozen(tmp_path / "v3.pid"):
            assert "v3 is silent" in answer(tmp_path, "--from", address)["said"]
            file = written(tmp_path, vaults.content(("v1", "v2")))
            assert "lacks v3" in answer(tmp_path, "--platform", file)["rules"]["vault-members"]["why"]
        caller("VAULT_TOKEN", "wrong")
        assert "may not list the members" in refusal(address)


@pytest.mark.long
@pytest.mark.skipif(not vault_servers.BAO, reason="needs OpenBao")
def test_each_server_of_vault_may_have_its_own_port_and_certificate(tmp_path, caller):
    with moving_servers.vault(tmp_path, vault_servers.BAO) as running:
        address = "https://{}:{}".format(*running.places["v3"])
        caller("VAULT_TOKEN", (tmp_path / "token").read_text())
        assert "name its CA" in refusal(address)
        caller("VAULT_CACERT", running.bundle)
        found = answer(tmp_path, "--from", address)
    assert (found["servers"], found["rules"]["vault-in-service"]["status"]) == (["v1", "v2", "v3"], "pass")


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server")
def test_a_sentinel_that_demands_a_client_certificate(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with SentinelSet(tmp_path, tls=True).running() as servers:
        address = f"rediss://{HOST}:{servers.ports['s2']}"
        assert "name its CA" in refusal(address)
        files = "ssl_ca_certs=ca.crt&ssl_certfile=client.crt&ssl_keyfile=client.key"
        assert answer(tmp_path, "--from", f"{address}?{files}")["verdict"] == "READY"
