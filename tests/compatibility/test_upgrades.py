"""What an earlier release stored in another shape is upgraded when it is read."""

from dataclasses import asdict

import pytest

from chaosblink.recording import stored_promises
from chaosblink.recording.round_rules import CURRENT_RELEASE, RoundRules

SINCE_0_2 = {"slow_stretches"}
SINCE_0_5 = SINCE_0_2 | {"total_loss_fails", "staying_down_fails", "failed_baseline_excuses", "confined_to_its_set"}


@pytest.mark.parametrize(
    ("facts", "rules"),
    [
        ({}, set()),
        ({"machine_watched": True}, SINCE_0_2),
        ({"machine_watched": True, "locust_rate": 0}, SINCE_0_5),
        ({"locust_rate": 0, "rules": [0, 6]}, SINCE_0_5),
        ({"locust_rate": 0, "rules": [0, 7]}, SINCE_0_5 | {"refusing_is_down"}),
    ],
)
def test_a_round_is_judged_by_the_rules_of_its_release(facts, rules):
    assert {name for name, applies in asdict(RoundRules.of(facts)).items() if applies} == rules


@pytest.mark.parametrize("release", [list(CURRENT_RELEASE), [0, 10]])
def test_every_rule_applies_to_a_new_round(release):
    assert all(asdict(RoundRules.of({"rules": release})).values())


def test_a_stored_promise_gets_the_keys_that_it_lacks():
    early = {"reason": "vault.back_within. It counts from the kill.", "in_cluster": 9}
    assert stored_promises.upgrade_entry(early) == early | {"on_hosts": 9, "bound_key": "vault.back_within"}
    today = early | {"on_hosts": None, "bound_key": None}
    assert stored_promises.upgrade_entry(today) == today
