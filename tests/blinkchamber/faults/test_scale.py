"""A Deployment scaled out and in by the API: the fault takes effect and is proven gone."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest

from blinkchamber.cluster.target import ReleaseTarget
from blinkchamber.cluster.values import with_one_manager
from blinkchamber.faults.scale import Scale
from chaosblink.faults.effect import FaultError
from chaosblink.injection import journal
from chaosblink.injection.driver import residue, rollback, undo
from chaosblink.injection.injection import inject
from chaosblink.judgement.checkers.proof import proven_victims
from chaosblink.platforms.kubernetes.api import api_for_context
from chaosblink.waiting import Timeout, until
from tests.support.kubernetes.fake_api import CONTEXT
from tests.support.kubernetes.fake_deployment import FakeDeployment


def ten_polls(condition: Callable[[], Any], _within: float, what: str, every: float) -> Any:
    """Wait like `until`, but for a number of polls: they advance the fake controllers, and time does not."""
    for _ in range(9):
        with suppress(Timeout):
            return until(condition, 0, what, every)
    return until(condition, 0, what, every)


def test_the_added_pod_is_proven_by_its_new_uid(identity: FakeDeployment, target: ReleaseTarget) -> None:
    old, before = identity.uids(), time.monotonic_ns()
    effect = inject(target, "scale", "identity/*")
    (new,) = identity.uids() - old
    assert old < identity.uids()
    assert {entry["uid"] for entry in effect.proof["victims"]} == old
    assert {entry["beside"] for entry in effect.proof["victims"]} == {new}
    assert (effect.proof["ready_before"], effect.proof["ready_after"]) == (2, 3)
    assert proven_victims(effect.proof) == ["zitadel-1", "zitadel-2"]
    assert before <= effect.t0 == effect.proof["bracket"]["earliest"] <= effect.proof["bracket"]["latest"]
    assert any("is set to 3 pods instead of 2" in line for line in residue(target))
    assert rollback(target) == ["scale of identity/* (zitadel-1, zitadel-2): undone, nothing is left"]
    assert identity.scaled == [3, 2]
    assert len(identity.pods) == 2
    assert residue(target) == []


def test_an_upgrade_resets_a_scaled_number(identity: FakeDeployment, target: ReleaseTarget) -> None:
    inject(target, "scale", "identity/*")
    record = identity.item["metadata"]["managedFields"]
    assert [one["manager"] for one in record] == ["helm", "chaosblink-run"]
    assert with_one_manager(record, "helm") == record[:1]


@pytest.mark.parametrize("broken", [{"obeys": False}, {"controls": False}, {"starts_after": 10**6}])
def test_scaling_that_creates_no_pod_fails(
    identity: FakeDeployment, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch, broken: dict[str, Any]
) -> None:
    monkeypatch.setattr("blinkchamber.faults.scale.until", ten_polls)
    monkeypatch.setattr("chaosblink.injection.driver.HEAL_TIMEOUT_S", 0.5)
    for name, value in broken.items():
        setattr(identity, name, value)
    with pytest.raises(FaultError, match="zitadel has one more ready pod: not within"):
        inject(target, "scale", "identity/*")
    assert identity.item["spec"]["replicas"] == 2


def test_a_replacement_does_not_count_as_the_added_pod(
    identity: FakeDeployment, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Three are ready in the end, and one of them took the place of one that was there before."""
    monkeypatch.setattr("blinkchamber.faults.scale.until", ten_polls)
    monkeypatch.setattr("chaosblink.injection.driver.HEAL_TIMEOUT_S", 0.5)
    fault = Scale(target)
    victims = fault.victims("identity/*")
    identity.end("zitadel-1")
    with pytest.raises(Timeout, match="has one more ready pod"):
        fault.inject(victims)
    assert len(identity.pods) == 3


def test_a_number_that_is_not_restored_is_residue(
    identity: FakeDeployment, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    inject(target, "scale", "identity/*")
    monkeypatch.setattr("blinkchamber.faults.scale.until", ten_polls)
    identity.obeys = False
    with pytest.raises(FaultError, match="zitadel is set to 3 pods instead of 2"):
        rollback(target)
    assert [journal.load(place).status for place in journal.open_faults(target)] == ["failed"]
    identity.obeys = True
    rollback(target)
    assert residue(target) == []


def test_the_journal_is_enough_to_undo_it_without_the_run(identity: FakeDeployment, target: ReleaseTarget) -> None:
    """As a guardian does: nothing but the entry on disk says what the number was."""
    inject(target, "scale", "identity/*")
    (place,) = journal.open_faults(target)
    another = ReleaseTarget(api_for_context(CONTEXT), "blinkchamber", "")
    assert "nothing is left" in undo(another, place)
    assert identity.item["spec"]["replicas"] == 2


def test_a_deployment_that_is_already_changing_is_not_scaled(identity: FakeDeployment, target: ReleaseTarget) -> None:
    identity.item["spec"]["replicas"] = 3
    identity.controls = False
    with pytest.raises(FaultError, match="another change is in progress"):
        inject(target, "scale", "identity/*")
    assert identity.scaled == []
    assert journal.open_faults(target) == []


def test_only_a_deployment_is_scaled(identity: FakeDeployment, target: ReleaseTarget) -> None:
    with pytest.raises(FaultError, match="one Deployment at a time, not postgresql"):
        inject(target, "scale", "postgresql/*")
    assert identity.scaled == []
