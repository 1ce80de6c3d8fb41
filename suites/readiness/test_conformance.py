"""Applies the conformance rules for users' servers to BlinkChamber's own stores."""

from __future__ import annotations

import pytest

from chaosblink import components
from chaosblink.conformance.live import apply_rules
from chaosblink.judgement.forecast import WORKS, forecasts
from chaosblink.platforms import Target
from chaosblink.recording.rule_results import OFF, PASS, RuleResult
from chaosblink.waiting import until

SETTLES_WITHIN_S = 90
"""An earlier test may have taken a server away, and a Sentinel that has stalled stays in TILT mode for 30 s."""


@pytest.mark.parametrize("store", ["postgresql", "redis", "vault"])
def test_every_rule_holds_and_each_leader_has_a_successor(target: Target, store: str) -> None:
    """{store} meets every conformance rule, and another server is ready to take over."""
    kinds = [name for name in target.components() if components.store_served_by(name) == store]

    def all_hold() -> list[RuleResult]:
        results = apply_rules(target, kinds)
        wrong = [f"{each.rule} is {each.status}: {each.why}" for each in results if each.status not in (PASS, OFF)]
        assert not wrong, "; ".join(wrong)
        return results

    results = until(all_hold, SETTLES_WITHIN_S, f"the rules of {store} hold", every=3)
    [forecast] = forecasts(results)
    assert forecast.outcome == WORKS, forecast.answer
    assert {each.leader for each in forecast.successors} == {name for each in results for name in each.leaders}
