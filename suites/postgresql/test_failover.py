"""The PostgreSQL primary is killed while users log in. The bounds are in platform/promises.yaml."""

import pytest

from chaosblink.testing import Chaos, Result


@pytest.fixture(scope="module")
def kill(chaos: Chaos) -> Result:
    return chaos.run("postgresql-primary-kill")


def test_writes_are_back_in_time(kill: Result) -> None:
    assert kill.outage_s <= kill.promised_s("postgresql-writes-back")
    kill.keeps("postgresql-writes-back")


def test_no_acknowledged_commit_is_lost(kill: Result) -> None:
    assert kill.lost_writes == []
    kill.keeps("nothing-acknowledged-is-lost")


def test_logins_are_back_in_time(kill: Result) -> None:
    kill.keeps("logins-recover-with-postgresql")
