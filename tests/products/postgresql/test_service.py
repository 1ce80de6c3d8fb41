"""The clients' address is broken if it is tied to the primary, and an assumption if no reading can tell."""

import shutil
import socket

import pytest

from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.hosts.from_address import answer
from tests.support.hosts.postgresql_fixes import running
from tests.support.rule_checks import Rules
from tests.support.servers.patroni_servers import MISSING, PATH
from tests.support.servers.postgresql_clusters import Patroni

PGBOUNCER, HAPROXY = (shutil.which(name, path=PATH) for name in ("pgbouncer", "haproxy"))
HAS_ALL = PGBOUNCER and HAPROXY and not MISSING
pytestmark = [pytest.mark.long, pytest.mark.skipif(not HAS_ALL, reason="needs Patroni, PgBouncer and HAProxy")]
RULE, FOLLOWS = "postgresql-service", ("the clients' address follows a new primary",)
POOLER = """[databases]
* = host={0} port={1}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = trust
auth_file = users
stats_users = {reader}
"""


@pytest.fixture(scope="module")
def cluster():
    with running(Patroni("", servers=3)) as it:
        (it.folder / "users").write_text('"postgres" ""\n')
        Rules(it.folder, it.content).until("postgresql-candidate", "pass")
        yield it


def own(cluster, name="db1"):
    return cluster.host(name), cluster.port


def started(cluster, command, settings, port):
    (cluster.folder / f"{port}.conf").write_text(settings)
    cluster.spawn(f"front-{port}", f"{command} {port}.conf")
    until(lambda: not socket.create_connection(("127.0.0.1", port)).close(), 30, "it listens")
    return "127.0.0.1", port


def pooler(cluster, behind, reader="postgres"):
    port = free_port()
    return started(cluster, PGBOUNCER, POOLER.format(*behind, port=port, reader=reader), port)


def proxy(cluster, behind):
    port = free_port()
    settings = f"listen a\n bind 127.0.0.1:{port}\n server b {behind[0]}:{behind[1]}\n"
    return started(cluster, f"{HAPROXY} -db -n 50 -f", settings, port)


def judged(cluster, folder, *places):
    entry = cluster.entry | {"service": [f"{host}:{port}" for host, port in places]}
    return Rules(folder, {"postgresql": entry}).results()[RULE]


def test_the_primarys_own_address_is_broken(cluster, tmp_path):
    found = judged(cluster, tmp_path, own(cluster))
    assert (found.status, found.why) == ("fail", "the service is the address of db1 itself")


def test_a_pgbouncer_with_the_primarys_address_is_broken(cluster, tmp_path):
    found = judged(cluster, tmp_path, pooler(cluster, own(cluster)))
    assert (found.status, "connects only to db1" in found.why) == ("fail", True)


def test_a_pgbouncer_that_does_not_tell_is_not_checked(cluster, tmp_path):
    found = judged(cluster, tmp_path, pooler(cluster, own(cluster), reader="another"))
    assert (found.status, found.fix) == ("not checked", "add postgres to its stats_users")


@pytest.mark.parametrize("chain", [[proxy], [proxy, pooler], [pooler, proxy]], ids=["alone", "behind", "in front"])
def test_a_proxy_may_follow_the_primary(cluster, tmp_path, chain):
    place = own(cluster)
    for start in chain:
        place = start(cluster, place)
    found = judged(cluster, tmp_path, place)
    assert (found.status, found.assumed) == ("pass", FOLLOWS)


def test_a_list_of_servers_needs_every_candidate(cluster, tmp_path):
    whole = judged(cluster, tmp_path, *(own(cluster, name) for name in cluster.names))
    assert (whole.status, whole.assumed) == ("pass", ())
    [(standby,)] = cluster.sql(
        "db1", "SELECT min(application_name) FROM pg_stat_replication WHERE sync_state = 'async'"
    )
    part = judged(cluster, tmp_path, own(cluster), own(cluster, standby))
    [lacking] = set(cluster.names) - {"db1", standby}
    assert (part.status, part.assumed) == ("pass", (f"the clients also know {lacking}, which this address lacks",))


def test_an_address_that_only_finds_the_cluster_is_no_finding(cluster, tmp_path, caller):
    caller("ETCDCTL_ENDPOINTS", cluster.entry["etcd"])
    found = answer(tmp_path, "--from", f"postgresql://postgres@{cluster.host('db1')}:{cluster.port}/postgres")
    assert (found["verdict"], RULE in found["rules"]) == ("READY", False)
    assert f"assumes that the clients do not depend on {cluster.host('db1')}:{cluster.port} alone" in found["answer"]
