"""Works out what a fault did to logins, over all rounds of its experiment, for its row in the report.

The main figure is the worst round's time without logins. The other fields say what that figure would hide. Logins come
from our prober, which tries at a fixed rate, and from Locust's simulated people, who retry until they get in or give
up.

An experiment injects one fault in several rounds, and a `MeasuredRound` has the figures of one. A `Verdict` is the
result of one promise (a checker function with a bound) over all rounds.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from chaosblink.history import LOCUST_PATH
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.checkers.logins import LoginCounts
from chaosblink.judgement.impact.downtime import (
    EACH_OUTAGE_CHECKER,
    covers_a_writer,
)
from chaosblink.judgement.impact.measured import MeasuredRound
from chaosblink.judgement.impact.service import (
    LOGINS_AFTER_WAVE_CHECKER,
    NO_FAILED_LOGINS_CHECKER,
    OutageTime,
    aftermath_for,
    time_without_service,
    worst_judgement_by,
    worst_verdict,
)
from chaosblink.recording.files import HISTORY
from chaosblink.recording.verdicts import (
    FAIL,
    NOT_RUN,
    PASS,
    Verdict,
    worst_judgement,
)


class Tries(NamedTuple):
    """One client's logins or requests in all rounds. `failed` includes those that were `in_flight` at the fault."""

    tried: int
    failed: int
    in_flight: int


@dataclass(frozen=True, slots=True, kw_only=True)
class LoginImpact:
    """What happened to the logins of our prober, to Locust's requests, and to Locust's people."""

    verdict: str
    """The row's result, such as `pass` or `fail`."""
    time: OutageTime
    """The worst round's time without logins, and its bound."""
    promise: Verdict | None
    """The worst verdict about logins. Its figure leaves out the writes that its promise may also cover."""
    probed: Tries
    """Our prober's logins."""
    background: Tries
    """Locust's requests."""
    never_back: int | None
    """In how many rounds logins were down at the end; None if none was tried after the fault."""
    slowest_ms: float
    worse: list[str]
    """How logins were served worse at the end than before: `stayed slow`, `kept failing`, or both."""
    needed_undo: bool
    """Whether logins returned only after we undid the fault."""
    locked_out: int
    """The people who never got in, from the fault on."""
    locked_out_before: int
    """The people who never got in before a fault, and whom `locked_out` does not count."""
    excused: bool
    """Whether an outage of logins excuses those people."""


def is_about_logins(verdict: Verdict) -> bool:
    """Return whether a verdict's promise covers logins."""
    return verdict.checker in (NO_FAILED_LOGINS_CHECKER, LOGINS_AFTER_WAVE_CHECKER) or LOGIN_PATH in verdict.terms.paths


def login_impact(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> LoginImpact:
    """Return the failed logins of all rounds, and the time without logins in the worst."""
    about_logins = [*filter(is_about_logins, verdicts)]
    promise = worst_verdict(about_logins)
    time = _time_without_logins(promise, rounds)
    down_at_end = [any(outage.down_at_end for outage in each.served.login_outages) for each in rounds]
    never_back = None if time.ms is None else sum(down_at_end)

    # Besides the outage, logins may have stayed worse than before, or have returned only after we undid the fault.
    aftermath = aftermath_for(verdicts, rounds, lambda path: path in (LOGIN_PATH, LOCUST_PATH))

    locked_out_before = _count_locked_out_before_faults(rounds)
    # A person is `crowded` out if too many others are waiting.
    locked_out = sum(each.people["gave up"] + each.people["crowded"] for each in rounds)
    judgement_on_people = worst_judgement_by("people", verdicts)  # the checker `people` judges whether they got in
    locks_people_out = judgement_on_people == FAIL and (locked_out or locked_out_before)

    return LoginImpact(
        verdict=worst_judgement(time.verdict, aftermath.verdict, FAIL if locks_people_out else NOT_RUN),
        time=time,
        promise=_with_figure_of_logins(promise, time),
        probed=_sum_tries(each.logins for each in rounds),
        background=_sum_tries(each.served.locust for each in rounds),
        never_back=never_back,
        slowest_ms=max((each.served.slowest_login_ms or 0 for each in rounds), default=0),
        worse=aftermath.worse,
        needed_undo=bool(aftermath.needed_undo),
        locked_out=locked_out,
        locked_out_before=locked_out_before,
        excused=judgement_on_people == PASS,
    )


def _time_without_logins(promise: Verdict | None, rounds: Sequence[MeasuredRound]) -> OutageTime:
    """Return the longest outage of our prober or of Locust in any round. Unless it has `ended`, it is a lower bound."""
    outages = [(each.recorded, outage) for each in rounds for outage in each.served.login_outages]
    time = time_without_service(promise, outages)
    lacks_probers_history = any(each.served.login_outages and HISTORY in each.recorded.problems for each in rounds)
    if lacks_probers_history:  # only Locust's outage is known, and the prober may have been down for longer
        return replace(time, ended=False)
    return time


def _count_locked_out_before_faults(rounds: Sequence[MeasuredRound]) -> int:
    """Count the people who did not get in before a fault.

    The time before one round's fault is also the time after the previous round's. A visit in both counts as after.
    """
    visits_before = {visit for each in rounds for visit in each.locked_out.before}
    visits_after = {visit for each in rounds for visit in each.locked_out.after}
    return len(visits_before - visits_after)


def _with_figure_of_logins(verdict: Verdict | None, time: OutageTime) -> Verdict | None:
    """Return the verdict with the longest interruption of logins as its figure, if its promise also covers writes.

    If writes were interrupted for 9 s and logins for 4 s, the verdict has 9 s, but the row about logins must show 4 s.
    This applies only to a promise that limits each interruption.
    """
    if verdict is None or verdict.checker != EACH_OUTAGE_CHECKER:
        return verdict
    if not verdict.worst or not covers_a_writer(verdict.terms.paths):
        return verdict
    longest = verdict.worst if time.judged_ms is None else min(verdict.worst, time.judged_ms)
    return replace(verdict, measured=replace(verdict.measured, max=longest))


def _sum_tries(by_round: Iterable[LoginCounts | None]) -> Tries:
    counts = [each for each in by_round if each]
    in_flight = sum(len(each.in_flight) for each in counts)
    failed_otherwise = sum(len(each.failed) for each in counts)
    return Tries(tried=sum(each.attempted for each in counts), failed=failed_otherwise + in_flight, in_flight=in_flight)
