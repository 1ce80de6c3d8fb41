"""Says how a round's outage is measured, and whether a run is from before today's rules for times."""

from __future__ import annotations

import re
from dataclasses import dataclass

from chaosblink.recording.round_facts import RoundFacts
from chaosblink.recording.run_facts import RunFacts

CURRENT_RELEASE = (0, 9)
"""The last release that changed how times are judged. A new round states it as `rules` in round.json."""
_FIRST_WITH_HELD_REQUESTS = (0, 8)


@dataclass(frozen=True, slots=True, kw_only=True)
class RoundRules:
    counts_held_requests: bool = False
    """Without it, an outage is only the time with failures. A comparison with an old baseline needs that figure."""

    @classmethod
    def of(cls, facts: RoundFacts) -> RoundRules:
        return cls(counts_held_requests=_release_of_round(facts) >= _FIRST_WITH_HELD_REQUESTS)


def predates_current_rules(run: RunFacts, rounds: list[RoundFacts]) -> bool:
    """Return whether the run and each of these rounds say so. In any doubt, today's rules apply."""
    version = re.match(r"(\d+)\.(\d+)", str(run.get("chaosblink")))
    if not version or (int(version[1]), int(version[2])) >= CURRENT_RELEASE:
        return False
    return all(facts and _release_of_round(facts) < CURRENT_RELEASE for facts in rounds)


def _release_of_round(facts: RoundFacts) -> tuple[int, int]:
    match facts.get("rules", (0, 0)):
        case [int(major), int(minor)]:
            return major, minor
    return CURRENT_RELEASE  # a damaged value must not choose laxer rules
