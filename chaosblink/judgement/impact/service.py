"""Defines the two records that the impact on writes, on logins and on the user's applications all have.

`OutageTime` is the main figure: the worst round's time without service. `Aftermath` is what that figure would hide.

An experiment injects one fault in several rounds, and a `MeasuredRound` has the figures of one. A `Verdict` is the
result of one promise (a checker function with a bound) over all rounds. A client is known by its path, such as
`postgresql/fresh`.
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
    """Return the worst of one checker's verdicts, such as `fail`."""
    return worst_judgement(*(each.verdict for each in verdicts if each.checker == checker))


class Aftermath(NamedTuple):
    """What went wrong for some clients besides their outage."""

    verdict: str
    worse: list[str]
    """How they were served worse than before the fault: `stayed slow`, `kept failing`, or both."""
    needed_undo: set[str]
    """The paths whose service returned only after we undid the fault."""


def aftermath_for(
    verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound], is_chosen: Callable[[str], bool]
) -> Aftermath:
    """Return the aftermath for the paths that `is_chosen` accepts.

    Failures near a round's end count only if they broke the promise of normal service. Runs without that promise ended
    soon after the outage, so such failures are part of it.
    """
    normal_service = worst_judgement_by("normal_service", verdicts)
    degradations = {
        degradation
        for measured_round in rounds
        for path, degradation in measured_round.served.worse.items()
        if is_chosen(path)
    }
    worse = sorted(degradations if normal_service == FAIL else degradations & {STAYED_SLOW})
    needed_undo = {path for measured_round in rounds for path in measured_round.served.aided if is_chosen(path)}
    if needed_undo:
        return Aftermath(FAIL, worse, needed_undo)
    return Aftermath(normal_service if worse else NOT_RUN, worse, needed_undo)


def time_without_service(promise: Verdict | None, outages: Iterable[tuple[Round, Outage]]) -> OutageTime:
    """Return the worst of the outages that some clients had in some rounds, and what is promised about it."""
    with_operations = [(recorded, outage) for recorded, outage in outages if outage.operations]
    shortest_first = sorted(with_operations, key=lambda round_and_outage: round_and_outage[1].ms)
    time = OutageTime(
        ms=max((outage.ms for _, outage in shortest_first), default=None),
        ended=all(outage.ended or not outage.failed for _, outage in shortest_first),
        by_older_rule=any(not recorded.rules.counts_held_requests for recorded, _ in shortest_first),
        by_round={recorded.number: outage for recorded, outage in shortest_first},  # a round's longest one stays
    )
    if promise is None:
        return time
    time = replace(time, verdict=promise.verdict, checker=promise.checker)
    if promise.checker == NO_FAILED_LOGINS_CHECKER:  # its bound is a count, and limits no time
        return replace(time, allows_no_failure=True)
    if promise.checker in (AFTER_HEAL_CHECKER, LOGINS_AFTER_WAVE_CHECKER):  # these count from the fault's end
        judged_ms = promise.worst
    else:
        judged_times = (judged_outage_ms(outage, recorded, promise) for recorded, outage in shortest_first)
        judged_ms = max(judged_times, default=None)
    return replace(time, bound=promise.bound, judged_ms=judged_ms, allows_no_failure=not promise.bound)
