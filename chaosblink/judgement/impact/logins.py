"""Works out what a fault did to logins, over all rounds of its experiment."""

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
    return verdict.checker in (NO_FAILED_LOGINS_CHECKER, LOGINS_AFTER_WAVE_CHECKER) or LOGIN_PATH in verdict.terms.paths


def login_impact(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> LoginImpact:
    """Return the failed logins of all rounds, and the time without logins in the worst."""
    about_logins = [*filter(is_about_logins, verdicts)]
    promise = worst_verdict(about_logins)
    time = time_without_service(promise, [(one.recorded, each) for one in rounds for each in one.served.login_outages])
    only_locust_is_known = any(one.served.login_outages and HISTORY in one.recorded.problems for one in rounds)
    if only_locust_is_known:  # the prober may have been down for longer
        time = replace(time, ended=False)
    down_at_end = [any(each.down_at_end for each in one.served.login_outages) for one in rounds]
    never_back = None if time.ms is None else sum(down_at_end)
    after = aftermath_for(verdicts, rounds, lambda path: path in (LOGIN_PATH, LOCUST_PATH))

    # The time before a round's fault also belongs to the previous round, so a visit may be in both.
    visits = [one.locked_out for one in rounds]
    before = {visit for one in visits for visit in one.before}.difference(*(one.after for one in visits))
    locked_out = sum(one.people["gave up"] + one.people["crowded"] for one in rounds)
    about_people = worst_judgement_by("people", verdicts)
    locks_people_out = about_people == FAIL and (locked_out or before)

    return LoginImpact(
        verdict=worst_judgement(time.verdict, after.verdict, FAIL if locks_people_out else NOT_RUN),
        time=time,
        promise=_with_figure_of_logins(promise, time),
        probed=_sum_tries(one.logins for one in rounds),
        background=_sum_tries(one.served.locust for one in rounds),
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
    if not (
        verdict and verdict.checker == EACH_OUTAGE_CHECKER and verdict.worst and covers_a_writer(verdict.terms.paths)
    ):
        return verdict
    longest = verdict.worst if time.judged_ms is None else min(verdict.worst, time.judged_ms)
    return replace(verdict, measured=replace(verdict.measured, max=longest))


def _sum_tries(rounds: Iterable[LoginCounts | None]) -> Tries:
    recorded = [one for one in rounds if one]
    failed, in_flight = sum(len(one.failed) for one in recorded), sum(len(one.in_flight) for one in recorded)
    return Tries(sum(one.attempted for one in recorded), failed + in_flight, in_flight)
