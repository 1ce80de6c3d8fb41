"""An identity node is killed while users log in. The bounds are in platform/promises.yaml."""

import pytest

from chaosblink.testing import Chaos, Result


@pytest.fixture(scope="module")
def kill(chaos: Chaos) -> Result:
    return chaos.run("identity-node-kill")


def test_both_nodes_are_back_in_time(kill: Result) -> None:
    kill.keeps("identity-redundant-again")


def test_no_write_and_no_session_is_lost(kill: Result) -> None:
    assert kill.lost_writes == []
    kill.keeps("bystanders-lose-nothing")
    kill.keeps("sessions-last")


def test_only_logins_in_flight_fail(kill: Result) -> None:
    assert kill.failed_logins == 0
