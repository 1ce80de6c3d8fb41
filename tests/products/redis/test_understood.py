"""A setting or state of Redis or Sentinel that no rule judges is named, and an ordinary set stays READY."""

import shutil

import pytest

from chaosblink.products.redis import failover
from chaosblink.waiting import until
from tests.support.hosts.redis_fixes import HARDENED, PATIENT, paste
from tests.support.rule_checks import Rules
from tests.support.servers.declared_servers import SentinelSet

pytestmark = [pytest.mark.long, pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server")]
TUNED = [
    "maxmemory 200mb\nmaxmemory-policy allkeys-lfu\ntimeout 300\nhz 20\nappendfsync always\nsave 900 1",
    "lazyfree-lazy-eviction yes\nslowlog-max-len 1000\nrepl-backlog-size 64mb\nrepl-timeout 20\nloglevel warning",
    "replica-serve-stale-data no\nclient-output-buffer-limit replica 32mb 16mb 60\nrepl-diskless-load swapdb",
]


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with SentinelSet(tmp_path_factory.mktemp("set"), settings={"sentinel": [PATIENT]}).running() as made:
        yield made


def named(rules):
    return [text for result in rules.results().values() for text in result.not_understood]


def test_a_tuned_set_is_ready_says_that_it_is_asynchronous_and_fails_over(tmp_path):
    with SentinelSet(tmp_path, settings={"redis": TUNED}).running() as servers:
        rules = Rules(tmp_path, servers.content())
        rules.until("redis-redirection", "pass")
        said = rules.command(0)[0]
        assert "lose about 10 s of confirmed writes (min-replicas-max-lag): Redis is always asynchronous" in said
        assert said.count("whether") == 1
        servers.do("r1: kill")
        until(servers.write, 60, "a replica takes over", every=0.5)


@pytest.mark.parametrize(
    ("command", "bad", "good", "name"),
    [
        ("r1: CONFIG SET replica-read-only", "no", "yes", "replica-read-only on r1"),
        ("r2: CONFIG SET replica-ignore-maxmemory", "no", "yes", "replica-ignore-maxmemory on r2"),
        ("r2: CONFIG SET aof-load-truncated", "no", "yes", "aof-load-truncated on r2"),
        ("r3: CONFIG SET repl-timeout", 4, 60, "repl-timeout on r3"),
        ("r3: CONFIG SET repl-diskless-sync-delay", 600, 0, "repl-diskless-sync-delay on r3"),
        ("r3: CONFIG SET client-output-buffer-limit", "'replica 1kb 0 0'", "'replica 0 0 0'", "client-output-buffer"),
        ("r3: CONFIG SET tls-auth-clients", "no", "yes", "tls-auth-clients (it differs"),
        ("redis: CONFIG SET maxclients", 14, 1000, "connected_clients on r2, r3"),
        ("s1: SENTINEL SET mymaster failover-timeout", 100, 4000, "failover-timeout on s1"),
        ("s2: SENTINEL SIMULATE-FAILURE", "crash-after-election", "help", "simulate-failure on s2"),
        ("s3: SENTINEL DEBUG TILT-PERIOD", 600_000, 30_000, "tilt-period on s3"),
        ("s3: SENTINEL CONFIG SET resolve-hostnames", "yes", "no", "resolve-hostnames on s3"),
    ],
)
def test_it_is_named_until_it_is_put_back(servers, tmp_path, command, bad, good, name):
    rules = Rules(tmp_path, servers.content())
    servers.do(f"{command} {bad}")
    try:
        until(lambda: any(text.startswith(name) for text in named(rules)), 20, f"{name} is named", every=0.3)
    finally:
        servers.do(f"{command} {good}")
    until(lambda: not named(rules), 20, "nothing is named", every=0.3)


def test_the_verdict_is_inconclusive_until_the_name_is_turned_off(servers, tmp_path):
    rules = Rules(tmp_path, servers.content())
    servers.do("redis: CONFIG SET replica-read-only no")
    try:
        assert "it is not known whether a server takes over. INCONCLUSIVE" in rules.command(2)[0]
        rules.content["rules_off"] = {"redis-understood/replica-read-only": "Reports keep scratch keys there."}
        assert "Reports keep scratch keys there." in rules.command(0)[0]
    finally:
        servers.do("redis: CONFIG SET replica-read-only yes")


def test_a_hand_over_that_hangs_is_named(tmp_path):
    with SentinelSet(tmp_path, sentinels=0, then=["r3: freeze", "r1: SET order 1"]).running() as servers:
        servers.do("r1: FAILOVER TO 127.0.0.1 $r3")
        assert named(Rules(tmp_path, servers.content()))[0].startswith("master_failover_state on r1")


def test_what_only_some_sentinels_have_or_know(tmp_path):
    lines = ["sentinel client-reconfig-script mymaster /bin/true", "sentinel parallel-syncs mymaster 0"]
    settings = {"s1": lines, "s2 s3": [f"sentinel myid {'a' * 40}"]}
    with SentinelSet(tmp_path, settings=settings).running() as servers:
        found = {text.split()[0] for text in named(Rules(tmp_path, servers.content()))}
        assert found == {"client-reconfig-script", "parallel-syncs", "num-other-sentinels"}


def test_the_sentinels_of_valkey_9_0_0_need_one_more_right(tmp_path, monkeypatch):
    """Only the version is pretended."""

    def of_that_version(component, server):
        views = watched(component, server)
        views["mymaster"].own_info["valkey_version"] = "9.0.0"
        return views

    watched = failover.read_views
    with SentinelSet(tmp_path, **HARDENED).running() as servers:
        rules = Rules(tmp_path, servers.content())
        rules.until("redis-promotion", "pass")
        monkeypatch.setattr(failover, "read_views", of_that_version)
        found = rules.until("redis-promotion", "fail")
        assert "watcher lacks +failover on r2" in found.why
        paste(servers, found.fix)
        rules.until("redis-promotion", "pass")
