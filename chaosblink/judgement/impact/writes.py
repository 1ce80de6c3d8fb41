"""Works out what a fault did to writes, over all rounds of its experiment, for its row in the report.

The main figure is the worst round's time without writes. The other fields say what that figure would hide. Three kinds
of clients write: our probers, client libraries with their usual settings, and the user's own applications. Each client
is known by its path, such as `postgresql/fresh`.

An experiment injects one fault in several rounds, and a `MeasuredRound` has the figures of one. A `Verdict` is the
result of one promise (a checker function with a bound) over all rounds. Two kinds of promise are about writers: one
limits their time without service (`Downtime`), and the other says that no write fails (`no_failures`).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from chaosblink.history import LOCUST_PATH, USER_PATH_PREFIX, store_of
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.impact.downtime import (
    Downtime,
    covers_a_writer,
    downtimes_worst_first,
    without_application_verdicts,
)
from chaosblink.judgement.impact.measured import MeasuredRound, wrote_to_a_store
from chaosblink.judgement.impact.service import NO_FAILED_WRITES_CHECKERS, OutageTime, aftermath_for, worst_verdict
from chaosblink.recording.verdicts import (
    FAIL,
    NOT_RUN,
    NOT_TIMED,
    PASS,
    UNKNOWN,
    Verdict,
    worst_judgement,
)

MIN_EXTRA_LIBRARY_MS = 1000
"""The shortest extra outage of a client library that is reported."""
_LIBRARY_CHECKERS = ("applications", "each_stock_outage")


class LibraryOutage(NamedTuple):
    """The time for which a stock client library could not write."""

    ms: float
    path: str


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteImpact:
    """What happened to our own writers. The user's applications count only if we wrote to no store ourselves."""

    verdict: str
    """The worst of all verdicts that this row covers."""
    time: OutageTime
    """The main figure, and what is promised about it."""
    downtime: Downtime[MeasuredRound]
    """The rounds behind `time`."""
    other_store_ms: float
    """The longest time without writes under any other promise."""
    no_failures: Verdict | None
    """The worst verdict on a promise that no write fails."""
    failed: float
    """How many writes failed under that promise, in all rounds."""
    worse: list[str]
    """How writers were served worse at the end than before: `stayed slow`, `kept failing`, or both."""
    prober_needed_undo: bool
    """Whether a prober was served again only after we undid the fault; the next field is the same for libraries."""
    library_needed_undo: bool
    needs_victims: bool
    """Whether the fault hit most of the store's servers, so that writes had to wait for one of them."""
    late_library: Verdict | None
    """The worst verdict on client libraries, if one of them was late."""
    unlimited_library: LibraryOutage | None
    """A client library that was down clearly longer than our probers, and that no promise limits."""


def write_impact(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> WriteImpact:
    """Return what happened to writes in an experiment with these verdicts and rounds."""
    # 1. The main figure comes from the most important promise about our own writers.
    our_verdicts = verdicts
    our_rounds = rounds
    if wrote_to_a_store(rounds):
        our_verdicts = without_application_verdicts(verdicts)
        our_rounds = [*map(_without_applications, rounds)]
    downtime, *other_downtimes = downtimes_worst_first(our_verdicts, our_rounds)
    no_failures = worst_verdict(filter(_forbids_failed_writes, our_verdicts))
    time = _time_without_writes(downtime, no_failures)

    # 2. Writers may have stayed slow, or a client library may have needed longer than our probers.
    aftermath = aftermath_for(verdicts, rounds, _is_our_writer)
    paths_that_needed_undo = aftermath.needed_undo  # they were served again only after we undid the fault
    probers = {path.path for measured_round in rounds for path in measured_round.paths}  # libraries are not in `paths`
    late_library = None if paths_that_needed_undo else worst_verdict(filter(_is_late_library, verdicts))

    return WriteImpact(
        verdict=worst_judgement(time.verdict, aftermath.verdict, late_library.verdict if late_library else NOT_RUN),
        time=time,
        downtime=downtime,
        other_store_ms=_longest_of_a_store(other_downtimes),
        no_failures=no_failures,
        failed=_sum_of_rounds(no_failures) if no_failures else 0,
        worse=aftermath.worse,
        prober_needed_undo=bool(paths_that_needed_undo & probers),
        library_needed_undo=bool(paths_that_needed_undo - probers),
        needs_victims=bool(time.ms) and any(measured_round.served.needs_victims for measured_round in rounds),
        late_library=late_library,
        unlimited_library=_unlimited_library(verdicts, rounds, at_least_ms=(time.ms or 0) + MIN_EXTRA_LIBRARY_MS),
    )


def _without_applications(measured_round: MeasuredRound) -> MeasuredRound:
    return replace(
        measured_round, paths=[each for each in measured_round.paths if not each.path.startswith(USER_PATH_PREFIX)]
    )


def _is_our_writer(path: str) -> bool:
    return (
        path not in (LOGIN_PATH, LOCUST_PATH) and not path.endswith("/read") and not path.startswith(USER_PATH_PREFIX)
    )


def _forbids_failed_writes(verdict: Verdict) -> bool:
    return (
        verdict.checker in NO_FAILED_WRITES_CHECKERS
        and covers_a_writer(verdict.terms.paths)
        and verdict.verdict != NOT_RUN
    )


def _time_without_writes(downtime: Downtime[MeasuredRound], no_failures: Verdict | None) -> OutageTime:
    """Return the worst round's time, together with what is promised about it."""
    worst = downtime.worst
    ms = None  # not measured
    if worst:
        proves_zero = worst.complete and downtime.verdict != UNKNOWN  # otherwise a time of 0 may only be missing data
        if worst.ms or proves_zero:
            ms = worst.ms

    return OutageTime(
        ms=ms,
        ended=bool(worst and worst.complete),
        verdict=worst_judgement(downtime.verdict, no_failures.verdict if no_failures else NOT_RUN),
        checker=downtime.checker,
        bound=downtime.bound,
        judged_ms=downtime.judged_ms,
        allows_no_failure=_no_write_may_fail(downtime, no_failures),
        # Older releases counted only failed requests as an outage, and not those that hang (are "held").
        by_older_rule=bool(worst and not worst.round.recorded.rules.counts_held_requests),
        by_round={each.round.recorded.number: each.outage for each in downtime.rounds},
    )


def _no_write_may_fail(downtime: Downtime[MeasuredRound], no_failures: Verdict | None) -> bool:
    """Return whether the writers in `downtime` were promised that none of their writes fails."""
    a_promise_limits_the_time = bool(downtime.checker)
    if a_promise_limits_the_time:
        return not downtime.bound  # a bound of 0 ms
    if no_failures is None:
        return False
    # If writes failed and the promise was kept all the same, it must be about other stores.
    is_about_other_stores = no_failures.verdict == PASS and any(each.ms for each in downtime.rounds)
    return not is_about_other_stores


def _longest_of_a_store(others: Sequence[Downtime[MeasuredRound]]) -> float:
    """Return the longest of these downtimes in ms, without those of the user's applications."""
    worst_rounds = [each.worst for each in others if each.worst]
    return max((each.ms for each in worst_rounds if not each.outage.path.startswith(USER_PATH_PREFIX)), default=0)


def _sum_of_rounds(verdict: Verdict) -> float:
    return sum(figure for figure in verdict.measured.rounds or [verdict.worst] if figure)


def _is_late_library(verdict: Verdict) -> bool:
    """Return whether a library was late. A good time can be `not timed` too, if our own clients were late."""
    is_above_bound = (verdict.worst or 0) > (verdict.bound or 0)
    is_late = verdict.verdict == FAIL or (verdict.verdict == NOT_TIMED and is_above_bound)
    return verdict.checker in _LIBRARY_CHECKERS and is_late


def _unlimited_library(
    verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound], at_least_ms: float
) -> LibraryOutage | None:
    """Return the longest outage of a library on a store for which libraries have no promise."""
    # A promise selects its stores with a word such as `all`. By default, it means the store under fault.
    selectors = [each.terms.stores or "under-fault" for each in verdicts if each.checker in _LIBRARY_CHECKERS]
    outages = []
    for measured_round in rounds:
        limited = {store for selector in selectors for store in measured_round.recorded.stores(selector)}
        outages += [
            LibraryOutage(ms, path) for path, ms in measured_round.libraries.items() if store_of(path) not in limited
        ]
    return max((each for each in outages if each.ms >= at_least_ms), default=None)
