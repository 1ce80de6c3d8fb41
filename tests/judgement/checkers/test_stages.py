"""A staged fault must prove that it hit its stage, and in time."""

from __future__ import annotations

import pytest

from chaosblink.history import Event
from chaosblink.judgement.checkers.stages import stage_hit
from tests.support.synthetic_history import T0, a_round
from tests.support.synthetic_scenarios import SECOND


def stage(reaction_ms=4.0, then="revert", at=T0 + 9 * SECOND):
    data = {"stage": "promoting", "instance": "postgresql-1", "then": then, "victims": ["postgresql-0"]}
    return Event(at, "stage", data | {"reaction_ms": reaction_ms})


def fault(event, victim="postgresql-0"):
    return Event(T0 + 10 * SECOND, "fault", {"event": event, "victims": [victim]})


@pytest.mark.parametrize(
    ("events", "verdict", "why"),
    [
        ([stage(), fault("healed")], "pass", "postgresql-1 reached the stage promoting after 9000 ms"),
        ([stage(then="kill"), fault("bitten")], "pass", "4 ms later"),
        ([stage(51), fault("healed")], "fail", "51 ms later"),
        ([fault("healed")], "unknown", "not seen to reach"),
        ([stage()], "unknown", "no proof"),
        ([stage(then="kill"), fault("bitten", "postgresql-2")], "unknown", "no proof"),
        ([stage(at=T0 - SECOND), fault("healed")], "unknown", "before the fault"),
    ],
)
def test_a_stage_counts_only_with_a_prompt_and_proven_reaction(events, verdict, why):
    finding = stage_hit(a_round([], events), 50)
    assert (finding.verdict, why in finding.why) == (verdict, True), finding.why
