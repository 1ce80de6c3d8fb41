"""Redis and Sentinel on real servers: roles, redundancy, selectors and the bound."""

from __future__ import annotations

import pytest

from chaosblink.components import for_target
from chaosblink.faults import FaultError
from chaosblink.faults.effect import snapshot_victim
from chaosblink.faults.pause import Pause
from chaosblink.injection import driver
from chaosblink.platforms import PlatformError
from chaosblink.platforms.selectors import SelectorError, resolve
from chaosblink.waiting import until
from tests.support.process_target import ProcessTarget
from tests.support.servers.process_redis import redis_set as redis_set


def test_each_server_reports_its_role(redis_set: ProcessTarget) -> None:
    redis = for_target(redis_set, "redis")
    assert {i.name: redis.role(i) for i in redis.instances()} == {
        "redis-master-0": "master",
        "redis-replica-0": "replica",
    }


def test_a_complete_set_the_sentinels_agree_on_is_redundant(redis_set: ProcessTarget) -> None:
    until(lambda: for_target(redis_set, "redis").redundant().ok, 60, "redis is redundant")
    until(lambda: for_target(redis_set, "sentinel").redundant().ok, 60, "sentinel is redundant")


def test_a_selector_finds_the_current_holder_of_a_role(redis_set: ProcessTarget) -> None:
    assert [i.name for i in resolve(redis_set, "redis/master@1")] == ["redis-master-0"]
    assert [i.name for i in resolve(redis_set, "redis/replica")] == ["redis-replica-0"]
    assert len(resolve(redis_set, "sentinel/*")) == 3


def test_any_is_drawn_by_the_seed(redis_set: ProcessTarget) -> None:
    drawn = [resolve(redis_set, "sentinel/any", seed)[0].name for seed in range(20)]
    assert drawn == [resolve(redis_set, "sentinel/any", seed)[0].name for seed in range(20)]
    assert len(set(drawn)) == 3


def test_a_selector_picks_the_requested_number(redis_set: ProcessTarget) -> None:
    drawn = [[instance.name for instance in resolve(redis_set, "sentinel/any:2", seed)] for seed in range(20)]
    assert {len(set(two)) for two in drawn} == {2}
    assert len({tuple(two) for two in drawn}) == 3
    assert all(two == sorted(two) for two in drawn)


@pytest.mark.parametrize(
    ("selector", "why"),
    [
        ("sentinel/any:4", "there are only 3"),
        ("redis/master@2", "no set 2"),
        ("sentinel/any@1", "only redis has sets"),
        ("redis/leader", "redis-master-0 master, redis-replica-0 replica"),
        ("redis", "not a selector"),
        ("kafka/any", "no component is called"),
        ("vault/any", "matches nothing"),
    ],
)
def test_a_selector_without_a_match_lists_the_choices(redis_set: ProcessTarget, selector: str, why: str) -> None:
    with pytest.raises(PlatformError, match=why):
        resolve(redis_set, selector)


def test_a_set_with_two_masters_yields_no_victim(redis_set: ProcessTarget, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chaosblink.products.redis.server.Redis.role", lambda *_: "master")
    with pytest.raises(SelectorError, match="both claim"):
        resolve(redis_set, "redis/master@1")


def test_a_name_selects_one_server_or_lists_the_others(redis_set: ProcessTarget) -> None:
    assert [each.name for each in resolve(redis_set, "redis/=redis-master-0")] == ["redis-master-0"]
    with pytest.raises(SelectorError, match="redis/=redis-9 names no server; there are redis/=redis-master-0, "):
        resolve(redis_set, "redis/=redis-master-0 and redis/=redis-9")


def test_the_bound_comes_from_the_live_settings(redis_set: ProcessTarget) -> None:
    bound = for_target(redis_set, "redis").bound()
    assert bound.inputs["down_after_ms"] == 60_000
    assert bound.inputs["a_lost_election_adds_ms"] == 6000
    assert bound.ms == 60_000 + 500 + 1000 + 2000


def test_the_bound_waits_for_a_quorum_of_sentinels(redis_set: ProcessTarget) -> None:
    sentinel = for_target(redis_set, "sentinel")
    waits = []
    for instance in sentinel.instances()[1:]:
        with sentinel.client(instance) as client:
            client.execute_command("SENTINEL SET", "set-1", "down-after-milliseconds", 65_000)
        waits.append(for_target(redis_set, "redis").bound().inputs["down_after_ms"])
    for instance in sentinel.instances():
        with sentinel.client(instance) as client:
            client.execute_command("SENTINEL SET", "set-1", "down-after-milliseconds", 60_000)
    assert waits == [60_000, 65_000]


def test_versions_come_from_the_servers(redis_set: ProcessTarget) -> None:
    assert for_target(redis_set, "redis").version() == for_target(redis_set, "sentinel").version() != ""


def test_a_paused_replica_has_no_role_and_breaks_redundancy(redis_set: ProcessTarget) -> None:
    redis, pause = for_target(redis_set, "redis"), Pause(redis_set)
    effect = pause.inject([snapshot_victim(redis_set, redis_set.named("redis-replica-0"))])
    try:
        assert redis.role(redis_set.named("redis-replica-0")) == ""
        answer = redis.redundant()
        assert not answer.ok
        assert answer.why.startswith("redis-replica-0 is silent")
    finally:
        pause.revert(effect)
    until(lambda: redis.redundant().ok, 60, "redis is redundant")
    assert driver.residue(redis_set) == []


def test_a_silent_sentinel_makes_the_bound_unknown(redis_set: ProcessTarget) -> None:
    redis_set.stop(redis_set.named("sentinel-2"))
    with pytest.raises(PlatformError, match="sentinel-2 did not report"):
        for_target(redis_set, "redis").bound()
    assert "sentinel-2" in for_target(redis_set, "sentinel").redundant().why
    with pytest.raises(FaultError, match="already down"):
        snapshot_victim(redis_set, redis_set.named("sentinel-2"))
    redis_set.start(redis_set.named("sentinel-2"))
