"""Pods deleted, rolled and drained by the API: each fault takes effect and is proven gone."""

from __future__ import annotations

import time
from typing import Any

import pytest

from blinkchamber.cluster.target import ReleaseTarget
from chaosblink import components
from chaosblink.faults import pods
from chaosblink.faults.effect import Effect, FaultError, Victim
from chaosblink.injection import driver, injection, journal
from chaosblink.injection.driver import residue, rollback
from chaosblink.injection.injection import inject
from chaosblink.instances import Service
from chaosblink.judgement.checkers.proof import proven_victims
from chaosblink.platforms import PlatformError
from tests.support.kubernetes import fake_api
from tests.support.kubernetes.fake_cluster import FakeCluster


def told(effect: Effect) -> dict[str, Any]:
    """A proof's entries by instance."""
    return {entry["instance"]: entry for entry in effect.proof["victims"]}


# --- pods deleted


def test_a_deleted_pod_is_proven_gone_by_its_uid(cluster: FakeCluster, target: ReleaseTarget) -> None:
    old, before = cluster.uid("postgresql-0"), time.monotonic_ns()
    effect = inject(target, "pod-delete", "postgresql/any", seed=1)
    (name,) = told(effect)
    assert told(effect)[name]["uid"] != cluster.uid(name)
    assert name != "postgresql-0" or told(effect)[name]["uid"] == old
    assert before <= effect.t0 <= told(effect)[name]["ending_before"] <= told(effect)[name]["gone_before"]
    assert proven_victims(effect.proof) == [name]
    assert cluster.grace == [30]
    assert rollback(target) == [f"pod-delete of postgresql/any ({name}): undone, nothing is left"]
    assert residue(target) == []


def test_a_forced_deletion_has_no_grace_period(cluster: FakeCluster, target: ReleaseTarget) -> None:
    effect = inject(target, "pod-delete", "postgresql/*", force=True)
    assert cluster.grace == [0, 0, 0]
    assert effect.proof["force"] is True
    assert proven_victims(effect.proof) == ["postgresql-0", "postgresql-1", "postgresql-2"]


def test_a_pod_that_took_over_a_name_is_not_deleted(cluster: FakeCluster, target: ReleaseTarget) -> None:
    fault = pods.PodDelete(target)
    victims = fault.victims("postgresql/*")
    cluster._replace("postgresql-0")
    with pytest.raises(PlatformError, match="conflict"):
        fault.inject(victims)
    assert cluster.grace == []


def test_a_pod_that_is_not_replaced_is_residue(
    cluster: FakeCluster, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("chaosblink.injection.driver.HEAL_TIMEOUT_S", 0.3)
    cluster.replaces = False
    inject(target, "pod-delete", "postgresql/*")
    with pytest.raises(FaultError, match=r"something is left: postgresql-0 is down; postgresql-1 is down"):
        rollback(target)
    assert [journal.load(place).status for place in journal.open_faults(target)] == ["failed"]


def test_the_fault_fails_if_the_pod_does_not_end(
    cluster: FakeCluster, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("chaosblink.faults.pods.GONE_TIMEOUT_S", 0.3)
    monkeypatch.setattr("chaosblink.injection.driver.HEAL_TIMEOUT_S", 0.3)
    cluster.ends_after = 10**6
    with pytest.raises(FaultError, match="the old pod postgresql-0 is still ending"):
        inject(target, "pod-delete", "postgresql/*")


def test_an_instance_without_a_pod_is_no_victim(cluster: FakeCluster, target: ReleaseTarget) -> None:
    cluster.pods["postgresql-1"]["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    with pytest.raises(FaultError, match="postgresql-1 is already down"):
        inject(target, "pod-delete", "postgresql/*")
    assert journal.open_faults(target) == []


# --- rolling restarts


def test_every_pod_is_replaced_and_the_rollout_seen_to_end(cluster: FakeCluster, target: ReleaseTarget) -> None:
    old = {name: cluster.uid(name) for name in cluster.pods}
    effect = inject(target, "rolling-restart", "postgresql/*")
    assert {name: entry["uid"] for name, entry in told(effect).items()} == old
    assert not set(old.values()) & {cluster.uid(name) for name in cluster.pods}
    assert effect.proof["rolled_out"] == ["postgresql"]
    rollback(target)


def test_old_pods_that_outlive_the_rollout_are_awaited(cluster: FakeCluster, target: ReleaseTarget) -> None:
    cluster.lingers, cluster.ends_after = True, 4
    old = {name: cluster.uid(name) for name in cluster.pods}
    effect = inject(target, "rolling-restart", "postgresql/*")
    assert {name: entry["uid"] for name, entry in told(effect).items()} == old
    assert proven_victims(effect.proof) == ["postgresql-0", "postgresql-1", "postgresql-2"]


def test_a_rollout_that_replaces_no_pod_fails(
    cluster: FakeCluster, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("chaosblink.injection.driver.HEAL_TIMEOUT_S", 0.3)
    monkeypatch.setattr("chaosblink.faults.pods.GONE_TIMEOUT_S", 0.3)
    cluster.replaces = False
    with pytest.raises(FaultError, match="postgresql-0, postgresql-1, postgresql-2 was not replaced"):
        inject(target, "rolling-restart", "postgresql/*")


def test_a_rollout_that_does_not_end_is_residue(cluster: FakeCluster, target: ReleaseTarget) -> None:
    inject(target, "rolling-restart", "postgresql/*")
    cluster.set["status"]["updatedReplicas"] = 2
    victims = journal.load(journal.open_faults(target)[0]).victims
    left = driver.create_fault(target, "rolling-restart", {}).residue(victims)
    assert left == ["postgresql is not rolled out"]


# --- a node drained


def test_a_drained_node_is_cordoned_emptied_and_uncordoned(cluster: FakeCluster, target: ReleaseTarget) -> None:
    cluster.budget = 3
    effect = inject(target, "drain", "postgresql/* without postgresql/any:2", seed=2)
    (name,) = told(effect)
    number = int(effect.proof["node"][-1])
    assert (name, cluster.node(number)["spec"]["unschedulable"]) == (f"postgresql-{number}", True)
    assert cluster.pods[name] == {}
    assert effect.proof["refused_by_budgets"] == 3
    left = residue(target)
    assert any(f"worker{number} is still cordoned" in line for line in left)
    assert any(f"{name} is down" in line for line in left)
    rollback(target)
    assert cluster.cordoned == [True, False]
    assert residue(target) == []


def test_an_undo_gives_pods_twice_the_minute_that_redundancy_may_take(
    cluster: FakeCluster, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    inject(target, "drain", "postgresql/any", seed=2)
    patience = []
    monkeypatch.setattr(driver, "until", lambda _check, within, _what: patience.append(within))
    rollback(target)
    assert (cluster.cordoned, patience) == ([True, False], [120])


def test_the_platforms_other_pods_are_evicted_too(cluster: FakeCluster, target: ReleaseTarget) -> None:
    extra = fake_api.pod("injector-x", "injector", "10.1.0.20", owner="ReplicaSet")
    extra["spec"]["nodeName"] = "worker0"
    cluster.pods["injector-x"] = extra
    cluster._serve("/api/v1/namespaces/database/pods/injector-x", "injector-x")
    over = fake_api.pod("setup-x", "setup", "10.1.0.21", owner="Job")
    over["spec"]["nodeName"] = "worker0"
    cluster.pods["setup-x"] = over
    victims = [v for v in pods.PodFault(target).victims("postgresql/*") if v.place["node"] == "worker0"]
    effect = driver.create_fault(target, "drain", {}).inject(victims)
    assert list(told(effect)) == ["postgresql-0", "injector-x"]
    assert cluster.pods["setup-x"] == over


def test_a_blocking_budget_ends_the_drain_and_the_node_is_uncordoned(
    cluster: FakeCluster, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("chaosblink.faults.drain.DRAIN_TIMEOUT_S", 0.5)
    cluster.budget = 10**6
    with pytest.raises(FaultError, match=r"is drained: not within.*undone, nothing is left"):
        inject(target, "drain", "postgresql/any", seed=1)
    assert cluster.cordoned == [True, False]


def test_the_suites_node_is_never_drained(cluster: FakeCluster, target: ReleaseTarget) -> None:
    for found in cluster.pods.values():
        found["spec"]["nodeName"] = "worker3"
    with pytest.raises(FaultError, match="worker3 hosts the suite itself"):
        inject(target, "drain", "postgresql/any", seed=1)
    assert cluster.cordoned == []


def test_an_already_cordoned_node_is_not_drained(cluster: FakeCluster, target: ReleaseTarget) -> None:
    for number in range(3):
        cluster.node(number)["spec"]["unschedulable"] = True
    with pytest.raises(FaultError, match="is already cordoned"):
        inject(target, "drain", "postgresql/any", seed=1)
    rollback(target)
    assert cluster.cordoned == []  # neither cordoned again nor uncordoned by an undo
    assert journal.open_faults(target) == []
    assert cluster.grace == []


def test_a_selector_without_a_matching_node_is_an_error(cluster: FakeCluster, target: ReleaseTarget) -> None:
    assert cluster
    with pytest.raises(FaultError, match="matches no node now"):
        inject(target, "drain", "postgresql/* without postgresql/*")


# --- where there is no cluster


def test_without_a_cluster_there_are_no_such_faults(target: ReleaseTarget) -> None:
    class Local:
        kind = "local"

    for fault in ("drain", "injector-down", "pod-delete", "rolling-restart", "scale", "token-revoke"):
        assert driver.create_fault(target, fault, {})
        with pytest.raises(FaultError, match=f"{fault} needs a cluster"):
            driver.create_fault(Local(), fault, {})
    assert injection.DEFAULT_TTL_S > 0


def test_a_fault_with_only_the_three_verbs_hits_pods(target: ReleaseTarget) -> None:
    """As docs/extending.md describes one."""
    victims = injection.victims_of(object(), target, "postgresql/*")  # type: ignore[arg-type]
    assert victims == pods.PodFault(target).victims("postgresql/*")


def test_victims_survive_the_journal(target: ReleaseTarget) -> None:
    victims = pods.PodFault(target).victims("postgresql/*")
    entry = journal.plan(target, "pod-delete", {}, "postgresql/*", victims, 10)
    read = journal.load(journal.entry_path(target, entry.id)).victims
    assert read == victims
    assert pods.workloads_of(read) == [("StatefulSet", "database", "postgresql")]
    assert all(isinstance(victim, Victim) for victim in read)


def test_a_hand_over_by_command_runs_in_the_leaders_pod(target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch) -> None:
    ran, way = [], Service(settings={"hand_over": "promote {follower} 'not {leader}'"})
    monkeypatch.setattr(target, "services", lambda: {"postgresql": way})
    monkeypatch.setattr(target, "output_of", lambda leader, words, **_: ran.append((leader.name, words)))
    monkeypatch.setattr(type(components.for_target(target, "postgresql")), "healthy", lambda *_: True)
    injection.inject(target, "switchover", "postgresql/=postgresql-0")
    assert ran == [("postgresql-0", ["promote", "postgresql-1", "not postgresql-0"])]
    assert "nothing is left" in driver.undo_all(target)[0]
