"""Works out what a fault did to writes and to logins, over all rounds of its experiment.

Both have one main figure, the worst round's time without service. The other fields say what that figure would hide.

Three kinds of clients write: our probers, stock client libraries with their usual settings, and the user's own
applications. Logins come from our login prober and from Locust, whose simulated people retry.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from chaosblink.judgement.checkers.client_outage import Outage
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.downtime import (
    AFTER_HEAL_CHECKER,
    EACH_OUTAGE_CHECKER,
    judged_outage_ms,
)
from chaosblink.judgement.impact.measured import MeasuredRound
from chaosblink.judgement.impact.served import STAYED_SLOW
from chaosblink.recording.verdicts import (
    DISPLAY_ORDER,
    FAIL,
    NOT_RUN,
    Verdict,
    worst_judgement,
)

# The names of checkers.
NO_FAILED_WRITES_CHECKERS = ("steady", "bystanders")
NO_FAILED_LOGINS_CHECKER, LOGINS_AFTER_WAVE_CHECKER = "logins", "storm_logins"


@dataclass(frozen=True, slots=True, kw_only=True)
class OutageTime:
    """A time without service, and the promise about it. Unless it has `ended`, `ms` is only a lower bound."""

    ms: float | None
    ended: bool = True
    verdict: str = NOT_RUN
    checker: str = ""
    bound: float | None = None
    judged_ms: float | None = None
    """The time that the bound was compared with.

    It is `ms`, unless the promise limits only a part of that, failures went on for longer, or `by_older_rule`.
    """
    allows_no_failure: bool = False
    by_older_rule: bool = False
    """Whether the run is from a release that judged the time with failures, and did not count held requests."""
    by_round: dict[int, Outage] = field(default_factory=dict)
    """The outage in each round that counts, by its number."""

    @property
    def limited_ms(self) -> float | None:
        """The part of the outage that the promise limits."""
        if self.checker == EACH_OUTAGE_CHECKER:
            return max((each.longest_ms for each in self.by_round.values()), default=None)
        return self.judged_ms if self.checker in (AFTER_HEAL_CHECKER, LOGINS_AFTER_WAVE_CHECKER) else self.ms


def worst_verdict(verdicts: Iterable[Verdict]) -> Verdict | None:
    """Return the worst verdict. Among equals, a time comes before a count, and then the highest figure."""

    def rank(each: Verdict) -> tuple[int, bool, float]:
        return DISPLAY_ORDER.index(each.verdict), each.checker in NO_FAILED_WRITES_CHECKERS, -(each.worst or 0)

    return min(verdicts, key=rank, default=None)


def worst_judgement_by(checker: str, verdicts: Iterable[Verdict]) -> str:
    """Return the worst word that a checker gave."""
    return worst_judgement(*(each.verdict for each in verdicts if each.checker == checker))


class Aftermath(NamedTuple):
    """What went wrong for some clients besides their outage."""

    verdict: str
    worse: list[str]
    """How they were served worse than before the fault: `stayed slow`, `kept failing`, or both."""
    needed_undo: set[str]
    """The paths whose service returned only after we undid the fault."""


def aftermath_for(
    verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound], chosen: Callable[[str], bool]
) -> Aftermath:
    """Return the aftermath for the `chosen` paths.

    Failures near a round's end count only if they broke the promise of normal service. Runs without that promise ended
    soon after the outage, so such failures are part of it.
    """
    normal_service = worst_judgement_by("normal_service", verdicts)
    ways = {how for one in rounds for path, how in one.served.worse.items() if chosen(path)}
    worse = sorted(ways if normal_service == FAIL else ways & {STAYED_SLOW})
    needed_undo = {path for one in rounds for path in one.served.aided if chosen(path)}
    if needed_undo:
        return Aftermath(FAIL, worse, needed_undo)
    return Aftermath(normal_service if worse else NOT_RUN, worse, needed_undo)


def time_without_service(promise: Verdict | None, outages: Iterable[tuple[Round, Outage]]) -> OutageTime:
    """Return the worst of the outages that some clients had in some rounds, and what is promised about it."""
    measured = sorted((each for each in outages if each[1].operations), key=lambda each: each[1].ms)
    time = OutageTime(
        ms=measured[-1][1].ms if measured else None,
        ended=all(outage.ended or not outage.failed for _, outage in measured),
        by_older_rule=any(not recorded.rules.counts_held_requests for recorded, _ in measured),
        by_round={recorded.number: outage for recorded, outage in measured},  # a round's longest comes last
    )
    if promise is None:
        return time
    time = replace(time, verdict=promise.verdict, checker=promise.checker, allows_no_failure=True)
    if promise.checker == NO_FAILED_LOGINS_CHECKER:
        return time
    if promise.checker in (AFTER_HEAL_CHECKER, LOGINS_AFTER_WAVE_CHECKER):
        judged_ms = promise.worst
    else:
        judged_ms = max((judged_outage_ms(outage, recorded, promise) for recorded, outage in measured), default=None)
    return replace(time, bound=promise.bound, judged_ms=judged_ms, allows_no_failure=not promise.bound)
