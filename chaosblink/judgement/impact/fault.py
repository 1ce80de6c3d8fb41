"""Works out what users noticed of one fault over all its rounds: writes, logins, data, and their own applications.

An experiment injects one fault in several rounds, and a `MeasuredRound` has the figures of one. A `Verdict` is the
result of one promise (a checker function with a bound) over all rounds. Each part of the impact gets the worst verdict
of the promises that it rests on, and never a better one.

A round is repeated if our machine was too slow to time it, or if our recording broke (`own_trouble` in round.json). The
times of such a replaced *attempt* do not count.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Generic

from chaosblink.judgement import attempts
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.impact.applications import ApplicationImpact, application_impacts
from chaosblink.judgement.impact.downtime import Downtime, RoundT, downtimes_worst_first, without_application_verdicts
from chaosblink.judgement.impact.logins import LoginImpact, is_about_logins, login_impact
from chaosblink.judgement.impact.served import LockedOut, ServiceFigures
from chaosblink.judgement.impact.stored_data import DataImpact, data_impact
from chaosblink.judgement.impact.writes import WriteImpact, write_impact
from chaosblink.recording.verdicts import FAIL, Verdict


@dataclass(frozen=True, slots=True)
class Impact(Generic[RoundT]):
    """The figures of one fault's row."""

    writes: WriteImpact
    logins: LoginImpact
    data: DataImpact
    applications: list[ApplicationImpact]
    downtime: Downtime[RoundT]
    """The worst time of any writer, including the user's applications."""
    to_explain: Downtime[RoundT]
    """The downtime that the row explains. It is `downtime`, unless the worst writer never recovered.

    Then the promises about applications are left out: an application that stays down says nothing about its database.
    """


def impact_of(verdicts: Sequence[Verdict], rounds: Sequence[RoundT]) -> Impact[RoundT]:
    """Return the impact of an experiment with these rounds, and these verdicts on its promises."""
    rounds = _with_valid_times(verdicts, rounds)
    downtime = downtimes_worst_first(verdicts, rounds)[0]
    worst_round = downtime.worst
    stays_down = worst_round and not worst_round.complete  # `complete` means that writes were back at the end
    return Impact(
        writes=write_impact(verdicts, rounds),
        logins=login_impact(verdicts, rounds),
        data=data_impact(verdicts, rounds),
        applications=application_impacts(verdicts, rounds),
        downtime=downtime,
        to_explain=downtimes_worst_first(without_application_verdicts(verdicts), rounds)[0] if stays_down else downtime,
    )


def _with_valid_times(verdicts: Sequence[Verdict], rounds: Sequence[RoundT]) -> list[RoundT]:
    """Return all rounds, but without the times of the replaced attempts.

    An attempt that broke a promise about time keeps its times, because a failure always counts.
    """
    failed_on_time = [each for each in verdicts if each.verdict == FAIL and get_checker(each.checker).TIMING]
    late_numbers = {fact.round for each in failed_on_time for fact in each.facts}  # each fact names its round
    # A repeat may be too slow itself, so only a verdict knows which attempt counted. We follow those about logins.
    login_verdicts = [each for each in verdicts if is_about_logins(each)]
    replaced_numbers = attempts.numbers_not_counted(login_verdicts, [each.recorded for each in rounds])
    not_counted = replaced_numbers - late_numbers
    return [_without_times(each) if each.recorded.number in not_counted else each for each in rounds]


def _without_times(measured_round: RoundT) -> RoundT:
    """Return a round without its figures on how clients were served. Those on stored data stay.

    The outage of each client (`paths`) stays too unless the recording broke. The report shows it as not counted.
    """
    recording_broke = "own_trouble" in measured_round.recorded.settings
    return replace(
        measured_round,
        paths=[] if recording_broke else measured_round.paths,
        logins=None,
        served=ServiceFigures(),
        people=Counter(),
        libraries={},
        locked_out=LockedOut(),
    )
