"""Every kind of fault, with its undo, on PostgreSQL 18 under Patroni 4 and on Valkey 9."""

import os
from contextlib import contextmanager, suppress

import psycopg
import pytest
import redis

from chaosblink import components
from chaosblink.faults.slow_link import Delay
from chaosblink.injection.on_hosts import fault_names
from chaosblink.injection.stages import peers_of
from chaosblink.platforms.selectors import resolve
from chaosblink.waiting import until
from tests.support import user_commands
from tests.support.servers import newest_servers, patroni_servers, redis_servers
from tests.support.user_commands import in_use, injected, one_round, repeated, written

pytestmark = pytest.mark.long
KEEP_THE_LEADER = ("delay", "lag", "packet-loss", "slow-disk")


@contextmanager
def under_patroni(_folder):
    programs = newest_servers.postgresql()
    settings = {"ttl": 20, "synchronous_mode": True, "primary_start_timeout": 0}
    with patroni_servers.on_loopback(programs=programs, **settings) as servers:
        servers.until_synchronous()
        addresses = list(servers.entry["processes"].values())
        hand_over = f"{programs}/patronictl -c {servers.folder}/db1.yaml switchover --force"
        url = f"postgresql://postgres@{','.join(addresses)}?target_session_attrs=read-write&connect_timeout=2"

        def write():
            with suppress(psycopg.Error), psycopg.connect(url, autocommit=True, tcp_user_timeout=2000) as link:
                return link.execute("SELECT pg_logical_emit_message(true, 'test', '')")

        entry = servers.entry | {"service": addresses, "hand_over": hand_over}
        yield {"postgresql": entry}, write, servers.until_synchronous


@contextmanager
def under_sentinels(folder):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(programs := newest_servers.valkey()), prepend=os.pathsep)
        with redis_servers.on_loopback(folder, "appendonly yes") as (content, sentinels):
            content["redis"]["hand_over"] = f"{programs}/valkey-cli -p {sentinels[0][1]} sentinel failover mymaster"
            asked = redis.Sentinel(sentinels, socket_timeout=2)

            def write():
                with suppress(redis.RedisError), asked.master_for("mymaster", password=redis_servers.PASSWORD) as link:
                    return link.incr("counter")

            yield content, write, lambda: redis_servers.until_steady(sentinels)


@pytest.fixture(scope="module", params=[under_patroni, under_sentinels])
def servers(request, tmp_path_factory):
    """Yield a platform file's content, a function that writes once, and one that waits until a failover is possible."""
    with request.param(tmp_path_factory.mktemp("newest")) as made:
        yield made


@pytest.mark.parametrize("fault", fault_names())
def test_a_fault_hits_the_leader_and_all_servers_work_after_its_undo(servers, fault, tmp_path):
    content, write, until_steady = servers
    until_steady()
    with in_use(written(tmp_path, content)) as target, repeated(write):
        store = components.for_target(target, next(iter(content)))
        until(lambda: store.redundant().ok, 120, "all servers work", every=1)
        [leader] = resolve(target, selector := f"{store.name}/{store.leading}")
        if fault == Delay.name and (why := Delay.host_lacks(target.server(leader))):
            pytest.skip(why)
        peers = peers_of(target, leader)
        arguments = {"kill": {"stays_down": True}, "lag": {"followers": [each.name for each in peers]}}
        with injected(target, fault, selector, ttl=300, **arguments.get(fault, {})):
            if fault not in KEEP_THE_LEADER:
                until(lambda: store.leading in map(store.role, peers), 180, "another server leads", every=1)
        until(lambda: store.redundant().ok and write(), 180, "all servers work again", every=1)


def test_a_round_is_judged_and_names_the_versions(servers, tmp_path):
    content, _, until_steady = servers
    until_steady()
    file, store = written(tmp_path, content), next(iter(content))
    with in_use(file) as target:
        assert all(components.for_target(target, kind).version().startswith(("18.", "Valkey 9.")) for kind in content)
    done, _, verdicts = one_round(file, f"{store}-{components.SERVER_CLASSES[store].leading}-kill")
    assert user_commands.is_proven(verdicts), done.stdout
