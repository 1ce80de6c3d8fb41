"""Finds the time without writes in each round of an experiment, and the promise that limits it.

A round is one injection of a fault. A path is one measuring client, such as `postgresql/fresh`, and a round's downtime
is that of its worst writing path. A promise is an assertion such as "these paths are back within `bound` ms". A checker
tests it, and its `Verdict` is the result over all rounds. One promise may cover writers and logins together, so the
report needs this module to tell how the writes alone fared.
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
"""The class of the rounds. The report's has more fields, which explain an outage."""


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
        """Whether writes were back at the end; otherwise `ms` is only a lower bound."""
        return self.outage.ended or not self.outage.failed


@dataclass(frozen=True, slots=True)
class Downtime(Generic[RoundT]):
    """The times without writes under one promise, or under none (`checker` is then empty)."""

    checker: str
    bound: float | None
    verdict: str
    """The promise's own verdict."""
    rounds: list[RoundDowntime[RoundT]]
    not_counted: list[RoundDowntime[RoundT]]
    """The attempts that a repeat has replaced."""
    judged_ms: float | None
    """The figure that is compared with the bound."""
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
    about_writes = [each for each in verdicts if each.checker in OUTAGE_CHECKERS and covers_a_writer(each.terms.paths)]
    if promised := [_downtime_under_promise(each, rounds) for each in about_writes if each.verdict != NOT_RUN]:
        return sorted(promised, key=_importance)
    longest = (_longest_downtime(measured, [path.path for path in measured.paths]) for measured in rounds)
    with_writes = [downtime for downtime in longest if downtime]
    return [Downtime(checker="", bound=None, verdict=NOT_RUN, rounds=with_writes, not_counted=[], judged_ms=None)]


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


def _downtime_under_promise(verdict: Verdict, rounds: Sequence[RoundT]) -> Downtime[RoundT]:
    """Return the downtimes of the writers that one promise covers."""
    paths = verdict.terms.paths
    counted: list[RoundDowntime[RoundT]] = []
    not_counted: list[RoundDowntime[RoundT]] = []
    for measured in rounds:
        if not (longest := _longest_downtime(measured, paths)):
            continue
        if verdict.counts_round(measured.recorded.number):
            counted.append(longest)
        else:
            not_counted.append(longest)
    downtime = Downtime(verdict.checker, verdict.bound, verdict.verdict, counted, not_counted, judged_ms=verdict.worst)
    if not counted or verdict.checker == AFTER_HEAL_CHECKER:
        return downtime

    # The verdict's own figure may be that of the logins, so the writers' is taken from the rounds.
    judged_ms = max(
        judged_outage_ms(outage, each.round.recorded, verdict)
        for each in counted
        for outage in _outages_of_writers(each.round, paths)
    )
    writes_in_time = bool(verdict.bound and judged_ms <= verdict.bound) and all(each.complete for each in counted)
    only_logins_late = writes_in_time and LOGIN_PATH in paths and verdict.verdict in (FAIL, NOT_TIMED)
    return replace(downtime, judged_ms=judged_ms, only_logins_late=only_logins_late)


def judged_outage_ms(outage: Outage, recorded: Round, verdict: Verdict) -> float:
    """Return the time that a promise about the whole outage, or about each interruption, compares with its bound."""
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
