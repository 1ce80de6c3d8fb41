"""Finds the time without writes in each round of an experiment, and the promise that limits it."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median
from typing import Any

from chaosblink.history import OWN_PATH
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.facts import seconds
from chaosblink.judgement.checkers.outage import Outage
from chaosblink.judgement.promises import Promise
from chaosblink.report.figures import RoundFigures
from chaosblink.report.staged import in_rounds
from chaosblink.report.verdict_view import FAIL, NOT_RUN, NOT_TIMED, ORDER, PASS, word_of

Judged = tuple[dict[str, Any], Promise]
"""A verdict and the promise it is about."""
STALL_MS = 1000
"""A pause of this length between successful writes is reported, although no write failed."""
WHOLE, EACH, AFTER_HEAL = "outage", "each_outage", "after_heal"
TIMED = (WHOLE, EACH, AFTER_HEAL)
"""Checkers that limit a path's whole time without service, each interruption, or the time after the fault's end."""


@dataclass(frozen=True, slots=True)
class Away:
    """One round's longest time without writes, and the outage of the path that had it."""

    round: RoundFigures
    outage: Outage
    ms: float

    @property
    def complete(self) -> bool:
        """Whether writes were back at the end; otherwise `ms` is only the part that is certain."""
        return self.outage.whole_ms is not None or not self.outage.failed


@dataclass(frozen=True, slots=True)
class Downtime:
    """The times without writes under one promise, or under none (`checker` is then empty).

    `aside` are the rounds that were in time but had late clients.
    `judged_ms` is the figure that is compared with the bound.
    """

    checker: str
    bound: float | None
    verdict: str
    rounds: list[Away]
    aside: list[Away]
    judged_ms: float | None

    @property
    def worst(self) -> Away | None:
        """The round with the longest time; one in which writes never came back is the worst."""
        return max(self.rounds, key=lambda each: (each.outage.down_at_end, each.ms), default=None)


def downtimes(judged: Sequence[Judged], rounds: Sequence[RoundFigures]) -> list[Downtime]:
    """Return the times under each promise about writes, the worst verdict and the longest time first.

    Without such a promise, there is one entry for all writers.
    """
    found = [
        _promised(verdict, promise, rounds)
        for verdict, promise in judged
        if promise.checker in TIMED and about_writes(promise) and word_of(verdict) != NOT_RUN
    ]
    found.sort(key=lambda each: (ORDER.index(each.verdict), -(each.worst.ms if each.worst else each.judged_ms or 0)))
    if found:
        return found
    every = [away for one in rounds if (away := _away(one, [path.path for path in one.paths], ""))]
    return [Downtime("", None, NOT_RUN, every, [], None)]


def _about_application(promise: Promise) -> bool:
    """Return whether a promise is about one of the user's own paths."""
    named = [*promise.arguments.get("paths", ()), str(promise.arguments.get("stores", ""))]
    return any(each.startswith(OWN_PATH) for each in named)


def _of_servers(judged: Sequence[Judged]) -> list[Judged]:
    """Leave out the promises about the user's application, which has its own row."""
    return [pair for pair in judged if not _about_application(pair[1])]


def about_writes(promise: Promise) -> bool:
    """Return whether a promise covers a writer; one without paths covers the stores that were not attacked."""
    paths = promise.arguments.get("paths", [])
    return not paths or any(path != LOGIN and not path.endswith("/read") for path in paths)


def _promised(verdict: dict[str, Any], promise: Promise, rounds: Sequence[RoundFigures]) -> Downtime:
    """Return the times of a promise's writers. If it also covers logins, late logins do not make the writes late."""
    paths, bound, word = promise.arguments.get("paths", []), verdict.get("bound"), word_of(verdict)
    counted: list[Away] = []
    aside: list[Away] = []
    for one in rounds:
        if away := _away(one, [one.recorded.named(path) for path in paths], promise.checker):
            passed_over = str(one.recorded.number) in (verdict.get("not_counted") or {})
            (aside if passed_over else counted).append(away)
    judged_ms = (verdict.get("measured") or {}).get("max")
    if counted and promise.checker != AFTER_HEAL:
        judged_ms = max(each.outage.longest_downtime_ms if promise.checker == EACH else each.ms for each in counted)
        in_time = bound and judged_ms <= bound and all(each.complete for each in counted)
        word = PASS if LOGIN in paths and in_time and word in (FAIL, NOT_TIMED) else word
    return Downtime(promise.checker, bound, word, counted, aside, judged_ms)


def _away(one: RoundFigures, paths: Sequence[str], checker: str) -> Away | None:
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


def _about_rounds(downtime: Downtime) -> list[str]:
    """Return what the worst round's figure alone would hide."""
    worst, rounds = downtime.worst, downtime.rounds
    if worst is None:
        return []
    said = []
    alike = len({each.round.only_restarted for each in rounds}) == 1  # a median of both kinds describes neither
    if never := sum(each.outage.down_at_end for each in rounds):
        said.append(f"down until the end {in_rounds(never, len(rounds))}")
    elif alike and (middle := seconds(median(each.ms for each in rounds))) != seconds(worst.ms):
        said.append(f"median {middle}")
    if downtime.checker == EACH and worst.outage.interruptions > 1:
        said.append(f"{worst.outage.interruptions} interruptions of up to {seconds(downtime.judged_ms)}")
    elif worst.ms > (worst.outage.ms if worst.outage.ms is not None else math.inf) and worst.outage.ms:
        said.append(f"back after {seconds(worst.outage.ms)}, then failed again")
    elif worst.ms and worst.outage.ms == 0:
        said.append(f"starting {seconds(worst.outage.spans[0][0])} after the fault")
    if downtime.checker == AFTER_HEAL and downtime.judged_ms is not None:
        late = downtime.judged_ms
        said.append(f"back {seconds(late)} after the fault ended" if late else "back before the fault ended")
    if not worst.ms and (stall := max(each.outage.longest_gap_ms for each in rounds)) >= STALL_MS:
        said.append(f"writes waited up to {seconds(stall)}")
    if (aside := max((each.ms for each in downtime.aside), default=0)) > worst.ms:
        said.append(f"{seconds(aside)} in a round that did not count")
    return said
