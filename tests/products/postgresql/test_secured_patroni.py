"""Reads a real Patroni and etcd that demand TLS and client certificates, and a proxy that demands a login."""

import shutil
import socket

import pytest

from chaosblink import components
from chaosblink.cli import conformance_reading
from chaosblink.waiting import until
from tests.support.hosts.from_address import answer, refusal
from tests.support.hosts.postgresql_fixes import running
from tests.support.rule_checks import Rules
from tests.support.servers.patroni_servers import MISSING
from tests.support.servers.postgresql_clusters import Patroni
from tests.support.user_commands import holds

HAPROXY, PASSWORD = shutil.which("haproxy"), "only-for-the-api"
pytestmark = [pytest.mark.long, pytest.mark.skipif(bool(MISSING) or not HAPROXY, reason="needs Patroni and HAProxy")]
GUARD = """
listen {host}
  bind {host}:9443 ssl crt both.pem
  mode http
  http-request auth unless {{ http_auth(readers) }}
  server patroni {host}:8443 ssl crt both.pem ca-file patroni.crt
"""
"""Patroni itself asks for its login only before a change, so only a proxy demands one for reading."""


@pytest.fixture(scope="module")
def cluster():
    with running(Patroni("", tls=True, api_port=8443, etcd_tls=True, etcd=("db1", "db2", "other1"))) as it:
        it.run("sh -c 'cat patroni.crt patroni.key > both.pem'")
        guards = "".join(GUARD.format(host=it.host(name)) for name in it.names)
        users = f"userlist readers\n  user reader insecure-password {PASSWORD}"
        (it.folder / "haproxy.cfg").write_text(f"global\n  maxconn 50\n{users}{guards}")
        it.spawn("proxy", f"{HAPROXY} -db -f haproxy.cfg")
        until(lambda: not socket.create_connection((it.host("db2"), 9443)).close(), 30, "the proxy listens")
        Rules(it.folder, it.content).until("postgresql-candidate", "pass")
        yield it


def rules_without(cluster, folder, *keys, **more):
    account = {key: value for key, value in cluster.entry["account"].items() if key not in keys}
    return Rules(folder, {"postgresql": cluster.entry | {"account": account} | more})


@pytest.mark.parametrize("keys", ["etcd_ca.crt", "etcd_cert etcd_key", "patroni_ca.crt", "patroni_cert patroni_key"])
def test_a_missing_file_is_named(cluster, tmp_path, keys):
    said, found = rules_without(cluster, tmp_path, *keys.split()).command(2)
    assert "it is not known whether a server takes over. INCONCLUSIVE" in said
    assert all(key in found["postgresql-quorum"]["fix"] for key in keys.split())


def test_a_login_in_the_platform_file(cluster, tmp_path, caller):
    rules = rules_without(cluster, tmp_path, "patroni_cert", "patroni_key", patroni_api=9443)
    rules.content["postgresql"]["account"] |= {"patroni_username": "env:READER", "patroni_password": "env:SECRET"}
    caller("READER", "reader")
    caller("SECRET", "a-wrong-password")
    assert "refuses the login" in rules.command(2)[0]
    caller("SECRET", PASSWORD)
    assert rules.command(0)[0].startswith("If db1 dies, db2 takes over and loses nothing. READY")
    assert not holds(tmp_path, PASSWORD)


def test_one_address_and_the_usual_variables(cluster, tmp_path, caller):
    for prefix, product, names in ("PATRONI_CTL", "patroni", "CERTFILE KEYFILE"), ("ETCDCTL", "etcd", "CERT KEY"):
        for name in ("CACERT", *names.split()):
            caller(f"{prefix}_{name}", f"{cluster.folder}/{product}.{'key' if 'KEY' in name else 'crt'}")
    caller("ETCDCTL_ENDPOINTS", f"https://{cluster.host('other1')}:2379")
    assert "PATRONI_CTL_PASSWORD" in refusal(address := f"https://{cluster.host('db2')}:9443")
    caller("PATRONI_CTL_USERNAME", "reader")
    caller("PATRONI_CTL_PASSWORD", PASSWORD)
    assert answer(tmp_path, "--from", address)["verdict"] == "READY"
    assert not holds(tmp_path, PASSWORD)


def test_a_run_learns_the_ttl_without_a_superuser(cluster, tmp_path):
    cluster.sql("db1", "CREATE ROLE app LOGIN")
    cluster.wait_for("db2", "SELECT to_regrole('app') IS NOT NULL")
    file = rules_without(cluster, tmp_path, username="app").file
    with conformance_reading._open_read_only("test", file, conformance_reading._entries_with_rules(file)) as (
        target,
        _,
    ):
        assert components.for_target(target, "postgresql").waits()[0].most_ms == 20_000


def test_a_dead_member_of_etcd_is_noticed(cluster, tmp_path):
    cluster.kill("other1")
    rules = rules_without(cluster, tmp_path)
    assert "other1 is down" in rules.until("postgresql-quorum", "fail").why
