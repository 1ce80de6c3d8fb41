"""Identity's tokens revoked by the API: Vault is seen to refuse them, and every pod gets another."""

from __future__ import annotations

from typing import Any

import hvac
import pytest

from blinkchamber.cluster.target import ReleaseTarget
from blinkchamber.faults import token_revoke
from chaosblink.faults.effect import FaultError
from chaosblink.injection import journal
from chaosblink.injection.driver import residue, rollback
from chaosblink.injection.injection import inject
from chaosblink.judgement.checkers.proof import proven_victims
from chaosblink.platforms import PlatformError
from tests.support.kubernetes.fake_account import FakeAccount
from tests.support.kubernetes.fake_cluster import FakeCluster
from tests.support.kubernetes.fake_deployment import FakeDeployment


@pytest.fixture
def account(identity: FakeDeployment, monkeypatch: pytest.MonkeyPatch) -> FakeAccount:
    made = FakeAccount(identity.api, identity)
    monkeypatch.setattr(token_revoke, "vault_accepts", made.admits)
    return made


def test_revoked_tokens_are_seen_refused_and_every_pod_gets_another(
    identity: FakeDeployment, account: FakeAccount, target: ReleaseTarget
) -> None:
    old, body = identity.uids(), account.body
    effect = inject(target, "token-revoke", "identity/*")
    assert identity.uids() == old
    assert account.rehearsed == 1
    assert effect.proof["account"] == {"revoked": "account-life-1", "now": "account-life-2"}
    assert proven_victims(effect.proof) == ["zitadel-1", "zitadel-2"]
    assert {pod for _, pod in account.tokens.values()} == old
    assert account.body["metadata"] == body["metadata"]
    assert any("zitadel-1 holds a revoked token" in line for line in residue(target))
    rollback(target)
    assert not old & identity.uids()
    assert len(identity.pods) == 2
    assert identity.restarts == 1
    assert residue(target) == []


def test_no_token_reaches_the_journal(account: FakeAccount, target: ReleaseTarget) -> None:
    inject(target, "token-revoke", "identity/*")
    (place,) = journal.open_faults(target)
    assert len(account.tokens) == 2
    assert not [token for token in account.tokens if token in place.read_text()]


def test_the_fault_fails_if_vault_still_accepts_the_tokens(
    identity: FakeDeployment, account: FakeAccount, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("blinkchamber.faults.token_revoke.REFUSED_WITHIN_S", 0.7)
    account.forgetful, old = True, identity.uids()
    with pytest.raises(FaultError, match=r"Vault refuses every revoked token: not within.*undone, nothing is left"):
        inject(target, "token-revoke", "identity/*")
    assert not old & identity.uids()  # they are revoked, whatever Vault says


def test_a_vault_that_accepts_no_token_leaves_nothing_to_revoke(
    identity: FakeDeployment, account: FakeAccount, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(token_revoke, "vault_accepts", lambda *_: False)
    with pytest.raises(FaultError, match="there is nothing to revoke"):
        inject(target, "token-revoke", "identity/*")
    assert (account.lives, account.there, identity.restarts) == (1, True, 0)


def test_an_unreachable_vault_does_not_count_as_a_refusal(account: FakeAccount, target: ReleaseTarget) -> None:
    account.away = True
    with pytest.raises(FaultError, match="neither accepted nor refused"):
        inject(target, "token-revoke", "identity/*")
    assert account.lives == 1


def test_a_missing_account_is_residue_until_it_is_recreated(
    identity: FakeDeployment, account: FakeAccount, target: ReleaseTarget
) -> None:
    account.lost = True
    with pytest.raises(FaultError, match="the service account identity/zitadel is gone"):
        inject(target, "token-revoke", "identity/*")
    account.lost = False
    rollback(target)
    assert account.there
    assert identity.restarts == 1
    assert residue(target) == []


def test_an_account_that_was_not_touched_replaces_no_pod_when_it_is_undone(
    identity: FakeDeployment, account: FakeAccount, target: ReleaseTarget
) -> None:
    """A run that died between the journal and the fault."""
    victims = token_revoke.TokenRevoke(target).victims("identity/*")
    journal.plan(target, "token-revoke", {}, "identity/*", victims, 10)
    rollback(target)
    assert (account.lives, identity.restarts) == (1, 0)


def test_the_victims_must_be_exactly_the_pods_of_identity(account: FakeAccount, target: ReleaseTarget) -> None:
    with pytest.raises(FaultError, match="all are victims"):
        inject(target, "token-revoke", "identity/any", seed=1)
    with pytest.raises(FaultError, match="only identity logs in"):
        inject(target, "token-revoke", "postgresql/*")
    assert account.lives == 1


@pytest.mark.parametrize(("status", "admitted"), [(200, True), (403, False), (500, None), (400, None)])
def test_only_a_403_is_a_refusal(
    cluster: FakeCluster, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch, status: int, admitted: bool | None
) -> None:
    shown: list[dict[str, Any]] = []

    def answer(body: dict[str, Any]) -> tuple[int, Any]:
        shown.append(body)
        return status, {"auth": {"client_token": "x"}} if status == 200 else {"errors": ["the-token is bad"]}

    cluster.api.acts["POST", "/v1/auth/kubernetes/login"] = answer
    monkeypatch.setattr("blinkchamber.components.vault.Vault.client", lambda _: hvac.Client(cluster.api.address))
    if admitted is None:
        with pytest.raises(PlatformError, match="neither accepted nor refused") as raised:
            token_revoke.vault_accepts(target, "the-token")
        assert "the-token" not in str(raised.value)
    else:
        assert token_revoke.vault_accepts(target, "the-token") is admitted
    assert shown == [{"role": "app-role", "jwt": "the-token"}]
