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
    """The same, unless an application stayed down: that says nothing about its store."""


def impact_of(verdicts: Sequence[Verdict], rounds: Sequence[RoundT]) -> Impact[RoundT]:
    """Return the impact of an experiment with these rounds, and these verdicts on its promises."""
    rounds = _with_valid_times(verdicts, rounds)
    downtime = downtimes_worst_first(verdicts, rounds)[0]
    stays_down = downtime.worst and not downtime.worst.complete
    return Impact(
        writes=write_impact(verdicts, rounds),
        logins=login_impact(verdicts, rounds),
        data=data_impact(verdicts, rounds),
        applications=application_impacts(verdicts, rounds),
        downtime=downtime,
        to_explain=downtimes_worst_first(without_application_verdicts(verdicts), rounds)[0] if stays_down else downtime,
    )


def _with_valid_times(verdicts: Sequence[Verdict], rounds: Sequence[RoundT]) -> list[RoundT]:
    """Remove the times of each attempt that does not count, unless it proves that a time was late."""
    late_times = [each for each in verdicts if each.verdict == FAIL and get_checker(each.checker).TIMING]
    numbers_proving_lateness = {fact.round for each in late_times for fact in each.facts}
    not_counted = (
        attempts.numbers_not_counted(
            [*filter(is_about_logins, verdicts)], [measured_round.recorded for measured_round in rounds]
        )
        - numbers_proving_lateness
    )
    return [
        _without_times(measured_round) if measured_round.recorded.number in not_counted else measured_round
        for measured_round in rounds
    ]


def _without_times(measured_round: RoundT) -> RoundT:
    """Keep the stores' figures. If the recording is whole, also keep its outages, which are shown as not counted."""
    paths = [] if "own_trouble" in measured_round.recorded.settings else measured_round.paths
    return replace(
        measured_round,
        paths=paths,
        logins=None,
        served=ServiceFigures(),
        people=Counter(),
        libraries={},
        locked_out=LockedOut(),
    )
