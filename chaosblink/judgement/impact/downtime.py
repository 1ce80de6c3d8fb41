"""Finds how long writes were down in each round of an experiment, for the report. Logins are left out.

A round is one injection of a fault, and a path is one measuring client, such as `postgresql/fresh` or `login`. A
promise says "these paths are back within `bound` ms". Its checker has already given it a `Verdict` for all rounds.

The verdict is not enough, because one promise may cover writers and logins. Say that its bound is 6 s, two writers are
down for 3 s and 4 s, and logins for 9 s. The verdict is `fail` with 9 s. This module finds the downtime of 4 s, which
is that of the worst writer, and notes that only the logins were late.

`downtimes_worst_first` returns a `Downtime` for each promise, which holds a `RoundDowntime` for each round.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from math import inf
from typing import Generic, TypeVar

from chaosblink.judgement.checkers.client_outage import Outage
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.measured import MeasuredRound
from chaosblink.recording.verdicts import DISPLAY_ORDER, FAIL, NOT_RUN, NOT_TIMED, PASS, Verdict

WHOLE_OUTAGE_CHECKER, EACH_OUTAGE_CHECKER, AFTER_HEAL_CHECKER = "outage", "each_outage", "after_heal"
OUTAGE_CHECKERS = (WHOLE_OUTAGE_CHECKER, EACH_OUTAGE_CHECKER, AFTER_HEAL_CHECKER)
"""Checkers that limit a path's whole time without service, each interruption, or the time after the fault's end."""

RoundT = TypeVar("RoundT", bound=MeasuredRound)
"""A round with its recording (`recorded`) and each path's outage (`paths`). The report passes a subclass."""


@dataclass(frozen=True, slots=True)
class RoundDowntime(Generic[RoundT]):
    """One round's longest time without writes, and the outage of the path that had it."""

    round: RoundT
    outage: Outage

    @property
    def ms(self) -> float:
        """The time without writes."""
        return self.outage.ms

    @property
    def complete(self) -> bool:
        """Whether writes were back at the end, or never failed; otherwise `ms` is only a lower bound."""
        return self.outage.ended or not self.outage.failed


@dataclass(frozen=True, slots=True)
class Downtime(Generic[RoundT]):
    """The times without writes in all rounds, for the writers that one promise covers."""

    checker: str
    """The name of the promise's checker; empty if no promise limits the time without writes."""
    bound: float | None
    verdict: str
    """The promise's own verdict, which the logins may have decided."""
    rounds: list[RoundDowntime[RoundT]]
    """The rounds on which the verdict rests."""
    not_counted: list[RoundDowntime[RoundT]]
    """The rounds that the verdict ignores, because they were repeated, for example after our own clients were late."""
    judged_ms: float | None
    """The time to compare with the bound. It may differ from `worst.ms`; see `judged_outage_ms`."""
    only_logins_late: bool = False
    """Whether the writes were in time, under a promise that was not kept and also covers logins."""

    @property
    def worst(self) -> RoundDowntime[RoundT] | None:
        """The round with the longest time; one in which writes never came back is the worst."""
        return max(self.rounds, key=lambda each: (each.outage.down_at_end, each.ms), default=None)

    @property
    def in_time(self) -> bool:
        """Whether the writes themselves were back within the bound."""
        return self.verdict == PASS or self.only_logins_late


def downtimes_worst_first(verdicts: Sequence[Verdict], rounds: Sequence[RoundT]) -> list[Downtime[RoundT]]:
    """Return the times under each promise about writes, the worst verdict and the longest time first.

    Without such a promise, there is one entry for all writers.
    """
    about_writes = [each for each in verdicts if _limits_time_without_writes(each)]
    if not about_writes:
        return [_downtime_without_promise(rounds)]
    return sorted((_downtime_under_promise(each, rounds) for each in about_writes), key=_importance)


def _limits_time_without_writes(verdict: Verdict) -> bool:
    """Return whether a verdict's promise is about a writer's outage, and was checked. `terms` describe the promise."""
    return verdict.checker in OUTAGE_CHECKERS and covers_a_writer(verdict.terms.paths) and verdict.verdict != NOT_RUN


def covers_a_writer(paths: Sequence[str]) -> bool:
    """Return whether a promise's paths include a writer; one without paths covers the stores that were not attacked."""
    return not paths or any(path != LOGIN_PATH and not path.endswith("/read") for path in paths)


def without_application_verdicts(verdicts: Iterable[Verdict]) -> list[Verdict]:
    """Leave out the verdicts about the user's applications, which have their own rows."""
    return [each for each in verdicts if not each.is_about_application]


def _importance(downtime: Downtime[RoundT]) -> tuple[int, bool, float]:
    """Return the key that sorts by the worse verdict, then late writes before late logins, then the longer time."""
    longest = downtime.worst.ms if downtime.worst else downtime.judged_ms or 0
    return DISPLAY_ORDER.index(downtime.verdict), downtime.only_logins_late, -longest


def _downtime_without_promise(rounds: Sequence[RoundT]) -> Downtime[RoundT]:
    """Return the downtimes of all writers, with no bound and no verdict."""
    longest = (_longest_downtime(measured, [path.path for path in measured.paths]) for measured in rounds)
    with_writes = [downtime for downtime in longest if downtime]
    return Downtime(checker="", bound=None, verdict=NOT_RUN, rounds=with_writes, not_counted=[], judged_ms=None)


def _downtime_under_promise(verdict: Verdict, rounds: Sequence[RoundT]) -> Downtime[RoundT]:
    """Return the downtimes of the writers that one promise covers."""
    counted: list[RoundDowntime[RoundT]] = []
    not_counted: list[RoundDowntime[RoundT]] = []
    for measured in rounds:
        longest = _longest_downtime(measured, verdict.terms.paths)
        if longest is None:
            continue
        if verdict.counts_round(measured.recorded.number):
            counted.append(longest)
        else:
            not_counted.append(longest)
    checkers_ms = verdict.worst  # the longest time that the checker found, which may be that of the logins
    downtime = Downtime(verdict.checker, verdict.bound, verdict.verdict, counted, not_counted, judged_ms=checkers_ms)
    # Our outages count from the fault's start, so they cannot replace a time that counts from its end.
    if not counted or verdict.checker == AFTER_HEAL_CHECKER:
        return downtime
    return _judged_without_logins(downtime, verdict)


def _judged_without_logins(downtime: Downtime[RoundT], verdict: Verdict) -> Downtime[RoundT]:
    """Take `judged_ms` from the writers alone, and note whether only the logins missed the bound."""
    paths = verdict.terms.paths
    writers_ms = max(
        judged_outage_ms(outage, each.round.recorded, verdict)
        for each in downtime.rounds
        for outage in _outages_of_writers(each.round, paths)
    )
    is_within_bound = bool(verdict.bound and writers_ms <= verdict.bound)
    writes_in_time = is_within_bound and all(each.complete for each in downtime.rounds)
    missed_its_bound = verdict.verdict in (FAIL, NOT_TIMED)  # "not timed": our own slow machine may be to blame
    only_logins_late = writes_in_time and missed_its_bound and LOGIN_PATH in paths
    return replace(downtime, judged_ms=writers_ms, only_logins_late=only_logins_late)


def judged_outage_ms(outage: Outage, recorded: Round, verdict: Verdict) -> float:
    """Return the time that a verdict's promise compares with its bound.

    For interruptions of 3 s and 2 s, that is 3 s if it limits each of them, and 5 s if it limits the whole outage.
    If operations kept failing beyond the bound although the outage was within it, that longer time counts.
    """
    bound = inf if verdict.bound is None else verdict.bound
    return (
        outage.longest_ms_for_bound(recorded, bound)
        if verdict.checker == EACH_OUTAGE_CHECKER
        else outage.total_ms_for_bound(recorded, bound)
    )


def _longest_downtime(measured: RoundT, paths: Sequence[str]) -> RoundDowntime[RoundT] | None:
    """Return the longest time of the writers among `paths`; None if none wrote after the fault."""
    longest = max(_outages_of_writers(measured, paths), key=lambda each: (each.down_at_end, each.ms), default=None)
    return RoundDowntime(measured, longest) if longest else None


def _outages_of_writers(measured: MeasuredRound, paths: Sequence[str]) -> list[Outage]:
    """Return the outage of each of a promise's `paths` that wrote after the fault."""
    named = [measured.recorded.fill_placeholders(path) for path in paths]  # fills in placeholders such as `{store}`
    outages = [path.outage for path in measured.paths if path.path in named and path.writes and path.outage]
    return [each for each in outages if each.operations]
