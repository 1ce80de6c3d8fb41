"""Sums up how a fault affected some clients, for the report's figures on writes, logins and the user's applications.

`time_without_service` returns the main figure, an `OutageTime`: the worst round's time without service. `aftermath_for`
returns what that figure would hide, such as a service that stayed slow.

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

# The names of checkers. The bounds of `steady`, `bystanders` and `logins` are counts of failed operations, not times.
# `storm_logins` limits the time until logins are back after each wave of random faults.
NO_FAILED_WRITES_CHECKERS = ("steady", "bystanders")
NO_FAILED_LOGINS_CHECKER, LOGINS_AFTER_WAVE_CHECKER = "logins", "storm_logins"


@dataclass(frozen=True, slots=True, kw_only=True)
class OutageTime:
    """A time without service, and the promise about it. Without a promise, `verdict`, `checker` and `bound` are unset.

    `ms`, `limited_ms` and `judged_ms` are usually equal. Two examples in which they differ, with a bound of 5 s:

    - A client was down for 3 s and later for 4 s, and the promise limits each interruption. `ms` is 7 s, and the other
      two are 4 s.
    - A client was down for 2 s, but single requests kept failing until 9 s. `judged_ms` is 9 s, and the other two
      are 2 s.
    """

    ms: float | None
    """The worst round's total time without service; None if no client was measured."""
    ended: bool = True
    """Whether service was back in every round. Otherwise `ms` is only a lower bound."""
    verdict: str = NOT_RUN
    checker: str = ""
    bound: float | None = None
    judged_ms: float | None = None
    """The time that the bound was compared with."""
    allows_no_failure: bool = False
    """Whether the promise is that no request fails at all."""
    by_older_rule: bool = False
    """Whether an older release recorded the run. Its `judged_ms` then counts failed requests, but no hanging ones."""
    by_round: dict[int, Outage] = field(default_factory=dict)
    """The outage in each round that counts, by its number."""

    @property
    def limited_ms(self) -> float | None:
        """The part of the outage that the promise limits."""
        if self.checker == EACH_OUTAGE_CHECKER:
            return max((each.longest_ms for each in self.by_round.values()), default=None)
        counts_from_end_of_fault = self.checker in (AFTER_HEAL_CHECKER, LOGINS_AFTER_WAVE_CHECKER)
        return self.judged_ms if counts_from_end_of_fault else self.ms


def worst_verdict(verdicts: Iterable[Verdict]) -> Verdict | None:
    """Return the worst verdict. Among equals, a time comes before a count, and then the highest figure."""

    def rank(each: Verdict) -> tuple[int, bool, float]:
        is_a_count = each.checker in NO_FAILED_WRITES_CHECKERS
        worst_figure = each.worst or 0
        return DISPLAY_ORDER.index(each.verdict), is_a_count, -worst_figure  # DISPLAY_ORDER begins with the worst

    return min(verdicts, key=rank, default=None)


def worst_judgement_by(checker: str, verdicts: Iterable[Verdict]) -> str:
    """Return the worst of one checker's verdicts, such as `fail`."""
    return worst_judgement(*(each.verdict for each in verdicts if each.checker == checker))


class Aftermath(NamedTuple):
    """What went wrong for some clients besides their outage."""

    verdict: str
    """NOT_RUN if nothing went wrong."""
    worse: list[str]
    """How they were served worse than before the fault: `stayed slow`, `kept failing`, or both."""
    needed_undo: set[str]
    """The paths whose service returned only after we undid the fault."""


def aftermath_for(
    verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound], is_chosen: Callable[[str], bool]
) -> Aftermath:
    """Return the aftermath for the paths that `is_chosen` accepts.

    A client that `stayed slow` is always reported. One that `kept failing` is reported only if the promise of normal
    service is broken. Runs without that promise ended soon after the outage, so their last failures are part of it.
    """
    degradations: set[str] = set()
    needed_undo: set[str] = set()
    for measured in rounds:
        degradations.update(degradation for path, degradation in measured.served.worse.items() if is_chosen(path))
        needed_undo.update(path for path in measured.served.aided if is_chosen(path))

    normal_service = worst_judgement_by("normal_service", verdicts)
    worse = sorted(degradations if normal_service == FAIL else degradations & {STAYED_SLOW})
    if needed_undo:
        return Aftermath(FAIL, worse, needed_undo)
    return Aftermath(normal_service if worse else NOT_RUN, worse, needed_undo)


def time_without_service(promise: Verdict | None, outages: Iterable[tuple[Round, Outage]]) -> OutageTime:
    """Return the worst outage, and what is promised about it. `outages` has one entry for each client in each round."""
    with_operations = [(recorded, outage) for recorded, outage in outages if outage.operations]
    shortest_first = sorted(with_operations, key=lambda round_and_outage: round_and_outage[1].ms)
    time = OutageTime(
        ms=max((outage.ms for _, outage in shortest_first), default=None),
        ended=all(outage.ended or not outage.failed for _, outage in shortest_first),
        by_older_rule=any(not recorded.rules.counts_held_requests for recorded, _ in shortest_first),
        # A later entry overwrites an earlier one, so each round keeps its longest outage.
        by_round={recorded.number: outage for recorded, outage in shortest_first},
    )
    if promise is None:
        return time
    time = replace(time, verdict=promise.verdict, checker=promise.checker)
    if promise.checker == NO_FAILED_LOGINS_CHECKER:  # its bound is a count, and limits no time
        return replace(time, allows_no_failure=True)
    if promise.checker in (AFTER_HEAL_CHECKER, LOGINS_AFTER_WAVE_CHECKER):  # these count from the fault's end
        judged_ms = promise.worst  # the checker's own figure in the worst round
    else:
        judged_times = (judged_outage_ms(outage, recorded, promise) for recorded, outage in shortest_first)
        judged_ms = max(judged_times, default=None)
    return replace(time, bound=promise.bound, judged_ms=judged_ms, allows_no_failure=not promise.bound)
