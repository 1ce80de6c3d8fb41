"""Which settings, states and host names of Redis and Vault are named, where no local server can have them."""

from types import SimpleNamespace

import pytest

from chaosblink.components.rules import Assumed, NotUnderstood
from chaosblink.products.redis import settings as of_redis
from chaosblink.products.redis import understood
from chaosblink.products.redis.readings import ServerState
from chaosblink.products.redis.sentinel_readings import SentinelView
from chaosblink.products.vault import settings as of_vault


@pytest.mark.parametrize(
    ("version", "settings", "names"),
    [
        ("7.2.4", {"primaryauth": "secret", "slave-priority": "5", "search-timeout": "500", "bf.size": "9"}, []),
        ("7.2.4", {"import-mode": "no", "cluster-node-timeout": "100", "a-later-switch": "off"}, []),
        ("7.2.4", {"import-mode": "yes", "cluster-enabled": "yes"}, ["import-mode", "cluster-enabled"]),
        ("6.3.4", {"active-replica": "yes", "multi-master": "yes"}, ["active-replica", "multi-master"]),
        ("8.2.0", {"repl-diskless-load": "flushdb"}, ["repl-diskless-load"]),
        ("5.0.7", {"slave-serve-stale-data": "no"}, ["replica-serve-stale-data"]),
    ],
)
def test_settings_of_other_versions_of_redis(version, settings, names):
    assert (
        list(of_redis.doubtful_settings(ServerState({"INFO": {"redis_version": version}, "CONFIG GET": settings})))
        == names
    )


def test_only_a_foreign_module_is_named():
    info = {"modules": [{"name": "ReJSON"}, {"name": "raft"}]}
    assert list(understood._unusual_states("r1", info)) == [NotUnderstood("module raft", "r1")]


@pytest.mark.parametrize(
    ("watched", "followed", "place", "kinds"),
    [
        ("10.0.0.1", "fd00::1", "machines", []),
        ("localhost", "?", "processes", []),
        ("cache1", "10.0.0.1", "machines", [NotUnderstood]),
        ("10.0.0.1", "cache1", "machines", [NotUnderstood]),
        ("cache1.shop.internal", "10.0.0.1", "containers", [NotUnderstood]),
        ("cache-0.cache.shop.svc.cluster.local", "10.0.0.1", "selector", [Assumed]),
    ],
)
def test_a_name_that_may_vanish_with_its_server(watched, followed, place, kinds):
    servers = SimpleNamespace(parts={"redis": SimpleNamespace(written={place: []})})
    views = {"s1": SentinelView({"ip": watched}, [{"ip": "10.0.0.2", "master-host": followed}])}
    assert [type(each) for each in understood._dependence_on_dns(servers, views, {})] == kinds


@pytest.mark.parametrize(
    ("settings", "names"),
    [
        ({"disable_mlock": True, "experiments": None, "service_registration": {"type": "kubernetes"}}, []),
        ({"storage": {"type": "raft", "raft": {"performance_multiplier": "1", "raft_wal": "false"}}}, []),
        ({"storage": {"raft": {"performance_multiplier": "60"}}}, ["storage.raft.performance_multiplier"]),
        ({"storage": {"raft": {"apply_delay": "1m"}}}, ["storage.raft.apply_delay"]),
        ({"disable_clustering": True, "ha_storage": {"type": "consul"}}, ["disable_clustering", "ha_storage.type"]),
        ({"seals": [{"type": "transit", "disabled": True}]}, ["seals"]),
    ],
)
def test_settings_of_vault(settings, names):
    assert list(of_vault.doubts_in_configuration(of_vault.flatten(settings))) == names


@pytest.mark.parametrize(
    ("status", "is_named"),
    [
        ({"migration": False}, False),
        ({"migration": True}, True),
        ({"removed_from_cluster": True}, True),
        ({"ha_connection_healthy": True}, False),
        ({"ha_connection_healthy": False}, True),
        ({"replication_performance_mode": "primary"}, False),
        ({"replication_dr_mode": "secondary"}, True),
        ({"license": {"terminated": True}}, True),
    ],
)
def test_states_of_vault(status, is_named):
    assert list(of_vault.doubts_in_status(status)) == list(status) * is_named


def test_a_server_that_has_been_dead_for_a_day_may_be_removed():
    assert not of_vault.doubts_in_autopilot(
        {"cleanup_dead_servers": True, "dead_server_last_contact_threshold": "24h0m0s"}
    )
