"""Works out what a fault did to writes and to logins, over all rounds of its experiment.

Both have one main figure, the worst round's time without service. The other fields say what that figure would hide.

Three kinds of clients write: our probers, stock client libraries with their usual settings, and the user's own
applications. Logins come from our login prober and from Locust, whose simulated people retry.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from chaosblink.history import LOCUST_PATH, USER_PATH_PREFIX, store_of
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.logins import Logins
from chaosblink.judgement.checkers.outage import Outage
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.downtime import (
    AFTER_HEAL,
    EACH,
    Downtime,
    covers_a_writer,
    downtimes,
    judged,
    of_servers,
)
from chaosblink.judgement.impact.measured import MeasuredRound, has_a_store
from chaosblink.judgement.impact.served import SLOW
from chaosblink.recording.files import HISTORY
from chaosblink.recording.verdicts import FAIL, NOT_RUN, NOT_TIMED, ORDER, PASS, UNKNOWN, Verdict, worst_word

STALL_MS = 1000
"""The shortest extra outage of a client library that is reported."""

# The names of checkers.
NO_FAILED_WRITES = ("steady", "bystanders")
NO_FAILED_LOGINS, LOGINS_AFTER_WAVE = "logins", "storm_logins"
_ABOUT_LIBRARIES = ("applications", "each_stock_outage")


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
        if self.checker == EACH:
            return max((each.longest_ms for each in self.by_round.values()), default=None)
        return self.judged_ms if self.checker in (AFTER_HEAL, LOGINS_AFTER_WAVE) else self.ms


def worst_of(verdicts: Iterable[Verdict]) -> Verdict | None:
    """Return the worst verdict. Among equals, a time comes before a count, and then the highest figure."""

    def rank(each: Verdict) -> tuple[int, bool, float]:
        return ORDER.index(each.verdict), each.checker in NO_FAILED_WRITES, -(each.worst or 0)

    return min(verdicts, key=rank, default=None)


def _word_of(checker: str, verdicts: Iterable[Verdict]) -> str:
    """Return the worst word that a checker gave."""
    return worst_word(*(each.verdict for each in verdicts if each.checker == checker))


class Aftermath(NamedTuple):
    """What went wrong for some clients besides their outage."""

    verdict: str
    worse: list[str]
    """How they were served worse than before the fault: `stayed slow`, `kept failing`, or both."""
    needed_undo: set[str]
    """The paths whose service returned only after we undid the fault."""


def aftermath(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound], chosen: Callable[[str], bool]) -> Aftermath:
    """Return the aftermath for the `chosen` paths.

    Failures near a round's end count only if they broke the promise of normal service. Runs without that promise ended
    soon after the outage, so such failures are part of it.
    """
    normal_service = _word_of("normal_service", verdicts)
    ways = {how for one in rounds for path, how in one.served.worse.items() if chosen(path)}
    worse = sorted(ways if normal_service == FAIL else ways & {SLOW})
    needed_undo = {path for one in rounds for path in one.served.aided if chosen(path)}
    if needed_undo:
        return Aftermath(FAIL, worse, needed_undo)
    return Aftermath(normal_service if worse else NOT_RUN, worse, needed_undo)


# Writes


class LibraryOutage(NamedTuple):
    """The time for which a stock client library could not write."""

    ms: float
    path: str


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteImpact:
    """What happened to our own writers. The user's applications count only if we wrote to no store ourselves."""

    verdict: str
    time: OutageTime
    downtime: Downtime[MeasuredRound]
    """The rounds behind `time`."""
    other_store_ms: float
    """The longest time without writes under any other promise."""
    no_failures: Verdict | None
    """The worst verdict on a promise that no write fails."""
    failed: float
    """How many writes failed under that promise, in all rounds."""
    worse: list[str]
    """As in `Aftermath`."""
    prober_needed_undo: bool
    library_needed_undo: bool
    needs_victims: bool
    """Whether the fault hit most of the store's servers, so that writes had to wait for one of them."""
    late_library: Verdict | None
    """The worst verdict on client libraries, if one of them was late."""
    unlimited_library: LibraryOutage | None
    """A client library that was down clearly longer than our probers, and that no promise limits."""


def writes_of(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> WriteImpact:
    """Return what happened to writes in an experiment with these verdicts and rounds."""
    # 1. The main figure comes from the most important promise about our own writers.
    our_verdicts, our_rounds = verdicts, rounds
    if has_a_store(rounds):
        our_verdicts, our_rounds = of_servers(verdicts), [*map(_without_applications, rounds)]
    downtime, *other_downtimes = downtimes(our_verdicts, our_rounds)
    no_failures = worst_of(filter(_forbids_failed_writes, our_verdicts))
    time = _time_without_writes(downtime, no_failures)

    # 2. Writers may have stayed slow, or a client library may have needed longer than our probers.
    after = aftermath(verdicts, rounds, _is_our_writer)
    probers = {path.path for one in rounds for path in one.paths}
    late_library = None if after.needed_undo else worst_of(filter(_is_late_library, verdicts))

    return WriteImpact(
        verdict=worst_word(time.verdict, after.verdict, late_library.verdict if late_library else NOT_RUN),
        time=time,
        downtime=downtime,
        other_store_ms=_longest_of_a_store(other_downtimes),
        no_failures=no_failures,
        failed=_sum_of_rounds(no_failures) if no_failures else 0,
        worse=after.worse,
        prober_needed_undo=bool(after.needed_undo & probers),
        library_needed_undo=bool(after.needed_undo - probers),
        needs_victims=bool(time.ms) and any(one.served.needs_victims for one in rounds),
        late_library=late_library,
        unlimited_library=_unlimited_library(verdicts, rounds, at_least_ms=(time.ms or 0) + STALL_MS),
    )


def _without_applications(one: MeasuredRound) -> MeasuredRound:
    return replace(one, paths=[each for each in one.paths if not each.path.startswith(USER_PATH_PREFIX)])


def _is_our_writer(path: str) -> bool:
    return path not in (LOGIN, LOCUST_PATH) and not path.endswith("/read") and not path.startswith(USER_PATH_PREFIX)


def _forbids_failed_writes(verdict: Verdict) -> bool:
    return verdict.checker in NO_FAILED_WRITES and covers_a_writer(verdict.terms.paths) and verdict.verdict != NOT_RUN


def _time_without_writes(downtime: Downtime[MeasuredRound], no_failures: Verdict | None) -> OutageTime:
    """Return the worst round's time, together with what is promised about it."""
    worst, ms = downtime.worst, None
    if worst and (worst.ms or (worst.complete and downtime.verdict != UNKNOWN)):
        ms = worst.ms  # only a complete recording can prove a time of 0

    if downtime.checker:
        allows_no_failure = not downtime.bound
    elif no_failures:
        # If writes failed and the promise was kept all the same, it must be about other stores.
        is_about_other_stores = no_failures.verdict == PASS and any(each.ms for each in downtime.rounds)
        allows_no_failure = not is_about_other_stores
    else:
        allows_no_failure = False

    return OutageTime(
        ms=ms,
        ended=bool(worst and worst.complete),
        verdict=worst_word(downtime.verdict, no_failures.verdict if no_failures else NOT_RUN),
        checker=downtime.checker,
        bound=downtime.bound,
        judged_ms=downtime.judged_ms,
        allows_no_failure=allows_no_failure,
        by_older_rule=bool(worst and not worst.round.recorded.rules.held_is_down),
        by_round={each.round.recorded.number: each.outage for each in downtime.rounds},
    )


def _longest_of_a_store(others: Sequence[Downtime[MeasuredRound]]) -> float:
    worst_rounds = [each.worst for each in others if each.worst]
    return max((each.ms for each in worst_rounds if not each.outage.path.startswith(USER_PATH_PREFIX)), default=0)


def _sum_of_rounds(verdict: Verdict) -> float:
    return sum(figure for figure in verdict.measured.rounds or [verdict.worst] if figure)


def _is_late_library(verdict: Verdict) -> bool:
    """Return whether a library was late. A good time can be `not timed` too, if our own clients were late."""
    is_above_bound = (verdict.worst or 0) > (verdict.bound or 0)
    is_late = verdict.verdict == FAIL or (verdict.verdict == NOT_TIMED and is_above_bound)
    return verdict.checker in _ABOUT_LIBRARIES and is_late


def _unlimited_library(
    verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound], at_least_ms: float
) -> LibraryOutage | None:
    """Return the longest outage of a library on a store for which libraries have no promise."""
    selectors = [each.terms.stores or "under-fault" for each in verdicts if each.checker in _ABOUT_LIBRARIES]
    outages = []
    for one in rounds:
        limited = {store for selector in selectors for store in one.recorded.stores(selector)}
        outages += [LibraryOutage(ms, path) for path, ms in one.libraries.items() if store_of(path) not in limited]
    return max((each for each in outages if each.ms >= at_least_ms), default=None)


# Logins


class Tries(NamedTuple):
    """One client's logins or requests in all rounds. Those that failed `in_flight` are among the `failed`."""

    tried: int
    failed: int
    in_flight: int


@dataclass(frozen=True, slots=True, kw_only=True)
class LoginImpact:
    """What happened to the logins of our prober, to Locust's requests, and to Locust's people."""

    verdict: str
    time: OutageTime
    promise: Verdict | None
    """The worst verdict about logins. Its figure leaves out the writes that its promise may also cover."""
    probed: Tries
    background: Tries
    never_back: int | None
    """In how many rounds logins were down at the end; None if none was tried after the fault."""
    slowest_ms: float
    worse: list[str]
    """As in `Aftermath`."""
    needed_undo: bool
    locked_out: int
    """The people who never got in, from the fault on."""
    locked_out_before: int
    excused: bool
    """Whether an outage of logins excuses those people."""


def is_about_logins(verdict: Verdict) -> bool:
    """Return whether a verdict's promise covers logins."""
    return verdict.checker in (NO_FAILED_LOGINS, LOGINS_AFTER_WAVE) or LOGIN in verdict.terms.paths


def logins_of(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> LoginImpact:
    """Return the failed logins of all rounds, and the time without logins in the worst."""
    about_logins = [*filter(is_about_logins, verdicts)]
    promise = worst_of(about_logins)
    time = time_without_service(promise, [(one.recorded, each) for one in rounds for each in one.served.login_outages])
    only_locust_is_known = any(one.served.login_outages and HISTORY in one.recorded.problems for one in rounds)
    if only_locust_is_known:  # the prober may have been down for longer
        time = replace(time, ended=False)
    down_at_end = [any(each.down_at_end for each in one.served.login_outages) for one in rounds]
    never_back = None if time.ms is None else sum(down_at_end)
    after = aftermath(verdicts, rounds, lambda path: path in (LOGIN, LOCUST_PATH))

    # The time before a round's fault also belongs to the previous round, so a visit may be in both.
    visits = [one.locked_out for one in rounds]
    before = {visit for one in visits for visit in one.before}.difference(*(one.after for one in visits))
    locked_out = sum(one.people["gave up"] + one.people["crowded"] for one in rounds)
    about_people = _word_of("people", verdicts)
    locks_people_out = about_people == FAIL and (locked_out or before)

    return LoginImpact(
        verdict=worst_word(time.verdict, after.verdict, FAIL if locks_people_out else NOT_RUN),
        time=time,
        promise=_with_figure_of_logins(promise, time),
        probed=_tries(one.logins for one in rounds),
        background=_tries(one.served.locust for one in rounds),
        never_back=never_back,
        slowest_ms=max((one.served.slowest_login_ms or 0 for one in rounds), default=0),
        worse=after.worse,
        needed_undo=bool(after.needed_undo),
        locked_out=locked_out,
        locked_out_before=len(before),
        excused=about_people == PASS,
    )


def _with_figure_of_logins(verdict: Verdict | None, time: OutageTime) -> Verdict | None:
    """Give a promise about each interruption the figure of the logins, if it also covers writes."""
    if not (verdict and verdict.checker == EACH and verdict.worst and covers_a_writer(verdict.terms.paths)):
        return verdict
    longest = verdict.worst if time.judged_ms is None else min(verdict.worst, time.judged_ms)
    return replace(verdict, measured=replace(verdict.measured, max=longest))


def time_without_service(promise: Verdict | None, outages: Iterable[tuple[Round, Outage]]) -> OutageTime:
    """Return the worst of the outages that some clients had in some rounds, and what is promised about it."""
    measured = sorted((each for each in outages if each[1].operations), key=lambda each: each[1].ms)
    time = OutageTime(
        ms=measured[-1][1].ms if measured else None,
        ended=all(outage.ended or not outage.failed for _, outage in measured),
        by_older_rule=any(not recorded.rules.held_is_down for recorded, _ in measured),
        by_round={recorded.number: outage for recorded, outage in measured},  # a round's longest comes last
    )
    if promise is None:
        return time
    time = replace(time, verdict=promise.verdict, checker=promise.checker, allows_no_failure=True)
    if promise.checker == NO_FAILED_LOGINS:
        return time
    if promise.checker in (AFTER_HEAL, LOGINS_AFTER_WAVE):
        judged_ms = promise.worst
    else:
        judged_ms = max((judged(outage, recorded, promise) for recorded, outage in measured), default=None)
    return replace(time, bound=promise.bound, judged_ms=judged_ms, allows_no_failure=not promise.bound)


def _tries(rounds: Iterable[Logins | None]) -> Tries:
    recorded = [one for one in rounds if one]
    failed, in_flight = sum(len(one.failed) for one in recorded), sum(len(one.in_flight) for one in recorded)
    return Tries(sum(one.attempted for one in recorded), failed + in_flight, in_flight)
