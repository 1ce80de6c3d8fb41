"""Vault's leader is killed while users log in. The bounds are in platform/promises.yaml."""

import pytest

from chaosblink.testing import Chaos, Result


@pytest.fixture(scope="module")
def kill(chaos: Chaos) -> Result:
    return chaos.run("vault-leader-kill")


def test_writes_are_back_in_time(kill: Result) -> None:
    assert kill.outage_s <= kill.promised_s("vault-writes-back")
    kill.keeps("vault-writes-back")


def test_no_acknowledged_secret_is_lost(kill: Result) -> None:
    assert kill.lost_writes == []
    kill.keeps("nothing-acknowledged-is-lost")


def test_no_login_fails(kill: Result) -> None:
    assert kill.failed_logins == 0
