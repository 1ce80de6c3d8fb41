"""Works out how many logins a fault failed, for how long, and how many people never got in."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from chaosblink.history import LOCUST
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.logins import Logins
from chaosblink.judgement.checkers.outage import Outage
from chaosblink.judgement.impact import rulings
from chaosblink.judgement.impact.aftermath import aftermath
from chaosblink.judgement.impact.downtime import AFTER_HEAL, EACH, Time
from chaosblink.judgement.impact.measured import Measured
from chaosblink.judgement.impact.rulings import FAIL, NOT_RUN, PASS, Judged, Ruling

LOGINS = COUNTED, IN_WAVES = ("logins", "storm_logins")
"""The checkers that are about logins without naming that path: one counts failures, and one times each wave."""


class Tries(NamedTuple):
    """One client's logins or requests in all rounds. Those that failed `in_flight` are among the `failed`."""

    tried: int
    failed: int
    in_flight: int


@dataclass(frozen=True, slots=True, kw_only=True)
class LoginImpact:
    """The logins of the prober, of Locust, and of Locust's people, who retry."""

    verdict: str
    time: Time
    promise: Ruling | None
    """The worst promise about logins. Its figure leaves out the writes that it may also cover."""
    probed: Tries
    background: Tries
    never_back: int | None
    """In how many rounds logins were down at the end; None if none was tried after the fault."""
    slowest_ms: float
    worse: list[str]
    needed_undo: bool
    locked_out: int
    """The people who never got in, from the fault on."""
    locked_out_before: int
    excused_ms: float | None
    """If an outage of logins excuses those people, its length."""


def logins_of(judged: Sequence[Judged], rounds: Sequence[Measured]) -> LoginImpact:
    """Return the failed logins of all rounds, and the time without logins in the worst."""
    about = [each for each in map(rulings.ruling, judged) if each.checker in LOGINS or LOGIN in each.paths]
    promise = _own_figure(rulings.worst_of(about), rounds)
    outages = [each for one in rounds for each in one.served.login_outages if each.operations]
    never_back = sum(any(each.down_at_end for each in one.served.login_outages) for one in rounds) if outages else None
    time = _time(promise, outages, in_a_row=any(each.checker in (EACH, IN_WAVES) for each in about))
    after = aftermath(judged, rounds, lambda path: path in (LOGIN, LOCUST))
    people, out = rulings.verdict_by("people", judged), [one.locked_out for one in rounds]
    locked_out = sum(one.people["gave up"] + one.people["crowded"] for one in rounds)
    before = {visit for one in out for visit in one.before}.difference(*(one.after for one in out))
    locks_out = people == FAIL and (locked_out or before)
    return LoginImpact(
        verdict=rulings.worst_word(time.verdict, after.verdict, FAIL if locks_out else NOT_RUN),
        time=replace(time, ended=not never_back),
        promise=promise,
        probed=_tries(one.logins for one in rounds),
        background=_tries(one.served.locust for one in rounds),
        never_back=never_back,
        slowest_ms=max((one.served.slowest_login_ms or 0 for one in rounds), default=0),
        worse=after.worse,
        needed_undo=bool(after.needed_undo),
        locked_out=locked_out,
        locked_out_before=len(before),
        excused_ms=max((one.down_ms for one in out), default=0) if people == PASS else None,
    )


def _own_figure(promise: Ruling | None, rounds: Sequence[Measured]) -> Ruling | None:
    if not (promise and promise.checker == EACH and promise.worst and rulings.covers_a_writer(promise.paths)):
        return promise
    own = (each.longest_downtime_ms for one in rounds for each in one.served.login_outages)
    return replace(promise, worst=min(promise.worst, max(own, default=promise.worst)))


def _time(promise: Ruling | None, outages: list[Outage], in_a_row: bool) -> Time:
    """Return the worst round's time. Between faults `in_a_row`, only the interruptions add up."""
    ms = max((each.downtime_ms if in_a_row else each.down_ms for each in outages), default=None)
    if promise is None:
        return Time(ms=ms)
    verdict, checker, bound = promise.verdict, promise.checker, promise.bound
    if checker == COUNTED:  # the logins that fail in flight are no outage
        return Time(ms=0 if verdict == PASS else ms, verdict=verdict, checker=checker, allows_no_failure=True)
    whole_ms = max((each.downtime_ms if in_a_row else each.whole_at_least_ms for each in outages), default=None)
    judged_ms = promise.worst if checker in (EACH, AFTER_HEAL, IN_WAVES) else whole_ms
    return Time(ms=ms, verdict=verdict, checker=checker, bound=bound, judged_ms=judged_ms, allows_no_failure=not bound)


def _tries(rounds: Iterable[Logins | None]) -> Tries:
    found = [one for one in rounds if one]
    failed, in_flight = sum(len(one.failed) for one in found), sum(len(one.in_flight) for one in found)
    return Tries(sum(one.attempted for one in found), failed + in_flight, in_flight)
