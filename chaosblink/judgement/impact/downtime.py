"""Finds the time without writes in each round of an experiment, and the promise that limits it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.outage import Outage
from chaosblink.judgement.impact.measured import Measured
from chaosblink.judgement.impact.rulings import (
    FAIL,
    NOT_RUN,
    NOT_TIMED,
    ORDER,
    PASS,
    Judged,
    Ruling,
    covers_a_writer,
    ruling,
)

WHOLE, EACH, AFTER_HEAL = "outage", "each_outage", "after_heal"
TIMED = (WHOLE, EACH, AFTER_HEAL)
"""Checkers that limit a path's whole time without service, each interruption, or the time after the fault's end."""

R = TypeVar("R", bound=Measured)
"""The class of the rounds. The report's has more fields, which explain an outage."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Time:
    """A time without service, and the promise about it. Unless it has `ended`, `ms` is only a lower bound."""

    ms: float | None
    ended: bool = True
    verdict: str = NOT_RUN
    checker: str = ""
    bound: float | None = None
    judged_ms: float | None = None
    """The figure that is compared with the bound."""
    allows_no_failure: bool = False


@dataclass(frozen=True, slots=True)
class Away(Generic[R]):
    """One round's longest time without writes, and the outage of the path that had it."""

    round: R
    outage: Outage
    ms: float

    @property
    def complete(self) -> bool:
        """Whether writes were back at the end; otherwise `ms` is only the part that is certain."""
        return self.outage.whole_ms is not None or not self.outage.failed


@dataclass(frozen=True, slots=True)
class Downtime(Generic[R]):
    """The times without writes under one promise, or under none (`checker` is then empty)."""

    checker: str
    bound: float | None
    verdict: str
    """The promise's own verdict."""
    rounds: list[Away[R]]
    aside: list[Away[R]]
    """The attempts whose place another one has taken."""
    judged_ms: float | None
    """The figure that is compared with the bound."""
    only_logins_late: bool = False
    """Whether the writes were in time, under a promise that was not kept and also covers logins."""

    @property
    def worst(self) -> Away[R] | None:
        """The round with the longest time; one in which writes never came back is the worst."""
        return max(self.rounds, key=lambda each: (each.outage.down_at_end, each.ms), default=None)

    @property
    def in_time(self) -> bool:
        """Whether the writes themselves were back within the bound."""
        return self.verdict == PASS or self.only_logins_late


def downtimes(judged: Sequence[Judged], rounds: Sequence[R]) -> list[Downtime[R]]:
    """Return the times under each promise about writes, the worst verdict and the longest time first.

    Without such a promise, there is one entry for all writers.
    """
    about = [each for each in map(ruling, judged) if each.checker in TIMED and covers_a_writer(each.paths)]
    if found := [_promised(each, rounds) for each in about if each.verdict != NOT_RUN]:
        return sorted(found, key=_importance)
    every = [away for one in rounds if (away := _away(one, [path.path for path in one.paths], ""))]
    return [Downtime("", None, NOT_RUN, every, [], None)]


def _importance(downtime: Downtime[R]) -> tuple[int, bool, float]:
    longest = downtime.worst.ms if downtime.worst else downtime.judged_ms or 0
    return ORDER.index(downtime.verdict), downtime.only_logins_late, -longest


def _promised(promise: Ruling, rounds: Sequence[R]) -> Downtime[R]:
    counted: list[Away[R]] = []
    aside: list[Away[R]] = []
    for one in rounds:
        if away := _away(one, [one.recorded.named(path) for path in promise.paths], promise.checker):
            (aside if str(one.recorded.number) in promise.not_counted else counted).append(away)
    if not counted or promise.checker == AFTER_HEAL:
        return Downtime(promise.checker, promise.bound, promise.verdict, counted, aside, promise.worst)
    # The promise's own figure may be that of the logins.
    judged_ms = max(each.outage.longest_downtime_ms if promise.checker == EACH else each.ms for each in counted)
    in_time = bool(promise.bound and judged_ms <= promise.bound) and all(each.complete for each in counted)
    only_logins_late = in_time and LOGIN in promise.paths and promise.verdict in (FAIL, NOT_TIMED)
    return Downtime(promise.checker, promise.bound, promise.verdict, counted, aside, judged_ms, only_logins_late)


def _away(one: R, paths: Sequence[str], checker: str) -> Away[R] | None:
    """Return the longest time of the writers among `paths`; None if none wrote after the fault.

    Between faults in a row a path never stays up long enough to count as back, so only its interruptions add up.
    """
    outages = [path.outage for path in one.paths if path.path in paths and path.writes and path.outage]
    found = [
        Away(one, outage, outage.downtime_ms if checker == EACH else outage.whole_at_least_ms)
        for outage in outages
        if outage.operations
    ]
    return max(found, key=lambda each: (each.outage.down_at_end, each.ms, each.outage.longest_gap_ms), default=None)
