"""Removes the injector through the API: the proof shows whether a new pod was refused, and the injector returns."""

from __future__ import annotations

import pytest

from blinkchamber.cluster.target import ReleaseTarget
from chaosblink.faults.effect import FaultError
from chaosblink.injection.driver import residue, rollback
from chaosblink.injection.injection import inject
from chaosblink.judgement.checkers.proof import proven_victims
from tests.support.kubernetes.fake_deployment import FakeDeployment

REFUSED = 'failed calling webhook "vault.hashicorp.com": connection refused'
SLICES = "/apis/discovery.k8s.io/v1/namespaces/blinkchamber/endpointslices"


@pytest.fixture
def injector(identity: FakeDeployment) -> FakeDeployment:
    made = FakeDeployment(identity.api, "blinkchamber", "vault-agent-injector", "injector", 2)
    identity.api.objects[SLICES] = made.endpoints
    identity.refusal = lambda: "" if made.pods else REFUSED
    return made


def test_without_the_injector_a_replacement_pod_is_refused(
    identity: FakeDeployment, injector: FakeDeployment, target: ReleaseTarget
) -> None:
    old, injectors = identity.uids(), injector.uids()
    effect = inject(target, "injector-down", "identity/any", seed=1)
    (gone,) = effect.proof["victims"]
    assert identity.uids() == old - {gone["uid"]}
    assert injector.pods == {}
    assert set(effect.proof["gone"]) == injectors
    assert (effect.proof["refused"], effect.proof["made"], effect.proof["endpoints"]) == (REFUSED, [], 0)
    assert effect.proof["begun_at"] <= effect.t0 <= gone["gone_before"]
    assert proven_victims(effect.proof) == [gone["instance"]]
    assert any("vault-agent-injector is set to 0 pods instead of 2" in line for line in residue(target))
    rollback(target)
    assert injector.scaled == [0, 2]
    assert residue(target) == []


def test_a_pod_created_without_the_injector_is_reported(
    identity: FakeDeployment, injector: FakeDeployment, target: ReleaseTarget
) -> None:
    identity.refusal = str
    effect = inject(target, "injector-down", "identity/any", seed=1)
    assert (effect.proof["refused"], len(effect.proof["made"])) == ("", 1)
    assert injector.pods == {}


def test_if_the_injector_stays_the_fault_fails_and_deletes_no_pod(
    identity: FakeDeployment, injector: FakeDeployment, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("blinkchamber.faults.scale.SCALED_WITHIN_S", 2.0)
    injector.obeys, old = False, identity.uids()
    with pytest.raises(FaultError, match="vault-agent-injector has no pod and no endpoint left: not within"):
        inject(target, "injector-down", "identity/any", seed=1)
    assert identity.uids() == old


def test_without_an_attempt_to_create_a_pod_nothing_was_refused(
    identity: FakeDeployment, injector: FakeDeployment, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("blinkchamber.faults.injector_down.REPLACEMENT_S", 0.5)
    identity.controls = False
    with pytest.raises(FaultError, match=r"another pod is refused or made: not within.*undone, nothing is left"):
        inject(target, "injector-down", "identity/any", seed=1)
    assert injector.scaled == [0, 2]


def test_pods_refused_for_another_reason_prove_nothing(
    identity: FakeDeployment, injector: FakeDeployment, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("blinkchamber.faults.injector_down.REPLACEMENT_S", 0.5)
    identity.refusal = lambda: "exceeded quota"
    with pytest.raises(FaultError, match="another pod is refused or made: not within"):
        inject(target, "injector-down", "identity/any", seed=1)
    assert injector.scaled == [0, 2]


def test_only_identity_is_injected(injector: FakeDeployment, target: ReleaseTarget) -> None:
    with pytest.raises(FaultError, match="only identity's pods use the injector"):
        inject(target, "injector-down", "postgresql/any", seed=1)
    assert injector.scaled == []
