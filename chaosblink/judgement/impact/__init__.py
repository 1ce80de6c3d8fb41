"""Works out what users noticed of one fault, over all its rounds. The report only words and draws this result.

`measured` has the figures of one round. `writes`, `logins` and `data` join them with the verdicts on the promises.
The verdict on each of these three is the worst of the promises that it rests on, and never a better one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Generic

from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.rounds import Round, superseded
from chaosblink.judgement.impact.applications import OwnPath, own_paths
from chaosblink.judgement.impact.data import Data, data_of
from chaosblink.judgement.impact.downtime import Downtime, R, downtimes
from chaosblink.judgement.impact.logins import LOGINS, LoginImpact, logins_of
from chaosblink.judgement.impact.rulings import FAIL, Judged, facts_of, of_servers, ruling
from chaosblink.judgement.impact.served import LockedOut, Served
from chaosblink.judgement.impact.writes import Writes, writes_of


@dataclass(frozen=True, slots=True)
class Impact(Generic[R]):
    """One fault's result."""

    writes: Writes
    logins: LoginImpact
    data: Data
    applications: list[OwnPath]
    downtime: Downtime[R]
    """The worst time of any writer, including the user's applications."""
    to_explain: Downtime[R]
    """The same, unless an application stayed down: that says nothing about its store."""


def impact_of(judged: Sequence[Judged], rounds: Sequence[R]) -> Impact[R]:
    """Return the result of an experiment with these verdicts and rounds."""
    rounds = _with_valid_times(judged, rounds)
    downtime = downtimes(judged, rounds)[0]
    stays_down = downtime.worst and not downtime.worst.complete
    return Impact(
        writes_of(judged, rounds),
        logins_of(judged, rounds),
        data_of(judged, rounds),
        own_paths(judged, rounds),
        downtime,
        downtimes(of_servers(judged), rounds)[0] if stays_down else downtime,
    )


def _with_valid_times(judged: Sequence[Judged], rounds: Sequence[R]) -> list[R]:
    """Return the rounds. One that is superseded keeps only its stores' figures, unless it proves a late time."""
    late = [each for each in map(ruling, judged) if each.verdict == FAIL and checker(each.checker).TIMING]
    left_out = _left_out(judged, [one.recorded for one in rounds])

    def valid(one: R) -> R:
        number, is_spoilt = one.recorded.number, "own_trouble" in one.recorded.settings
        proves_late = any(fact.get("round") == number for each in late for fact in facts_of(each.source[0]))
        if number not in left_out or proves_late:
            return one
        paths = [] if is_spoilt else one.paths  # an untimed outage is shown as one that did not count
        return replace(
            one, paths=paths, logins=None, served=Served(), people=Counter(), libraries={}, locked_out=LockedOut()
        )

    return [*map(valid, rounds)]


def _left_out(judged: Sequence[Judged], rounds: Sequence[Round]) -> set[int]:
    """Return the attempts whose logins do not count. A repeat may itself be untimed, so the verdicts decide."""
    about_logins = [each for each in map(ruling, judged) if each.checker in LOGINS or LOGIN in each.paths]
    if not (about_logins and any(each.settings.get("retimes") for each in rounds)):
        return superseded(rounds)
    spoilt = {each.number for each in rounds if "own_trouble" in each.settings}
    return spoilt | {int(number) for each in about_logins for number in each.not_counted}
