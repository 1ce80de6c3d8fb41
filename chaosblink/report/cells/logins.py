"""Words the failed logins, and the time without logins."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from chaosblink.judgement.checkers.facts import ONLY_AFTER_UNDO, seconds
from chaosblink.judgement.impact.downtime import AFTER_HEAL
from chaosblink.judgement.impact.logins import COUNTED, LoginImpact
from chaosblink.judgement.impact.rulings import PASS
from chaosblink.report.cells.answer import AFTER, NOT_MEASURED, Answer, Numbers, but, promised, time_figure, with_time


def logins_cell(logins: LoginImpact) -> Answer:
    """Return how many logins failed in all rounds, and for how long."""
    time, early = logins.time, logins.probed.in_flight
    details = [f"{early:,} of the failed logins began before the fault"] if early and time.checker == COUNTED else []
    terms = promised(time, "no new login fails")
    answer = Answer(_share(logins), terms, logins.verdict, _numbers(logins), details, [*_failures(logins)])
    bound, judged = time.bound, time.judged_ms or 0
    is_named = time.checker == AFTER_HEAL or (time.checker not in AFTER and judged > (bound or 0))
    if bound and is_named and 0 < (time.ms or 0) < judged:  # the limit was held against more than the cell shows
        took = seconds(judged) + AFTER.get(time.checker, "")
        answer = replace(answer, figure=time_figure(time.ms, time.ended))
        answer = but(answer, f"logins needed {took} to recover for good (limit {seconds(bound)})")
    else:
        answer = with_time(answer, time, "logins")
    undo = [ONLY_AFTER_UNDO] if logins.needed_undo else []
    return but(answer, *(f"logins {how}" for how in (*logins.worse, *undo)), *_people(logins))


def _share(logins: LoginImpact) -> str:
    """Count the bad logins, or Locust's bad requests if their share is higher."""
    probed, load = logins.probed, logins.background
    if load.failed and load.failed / load.tried > probed.failed / (probed.tried or 1):
        return f"{load.failed:,} of {load.tried:,} Locust requests"
    return f"{probed.failed:,} of {probed.tried:,}" if probed.failed else "none" if probed.tried else NOT_MEASURED


def _numbers(logins: LoginImpact) -> Numbers:
    probed, load, time = logins.probed, logins.background, logins.time
    numbers: Numbers = {"tried": probed.tried, "failed": probed.failed, "under_way": probed.in_flight}
    numbers |= {"locust_tried": load.tried, "locust_failed": load.failed} if load.tried else {}
    numbers |= {} if time.ms is None else {"down": time.ms}
    numbers |= {} if logins.never_back is None else {"never_back": logins.never_back, "slowest": logins.slowest_ms}
    if logins.promise and time.checker != COUNTED:
        numbers |= {"worst": logins.promise.worst, "promised": time.bound, "judged": time.judged_ms}
    return numbers


def _failures(logins: LoginImpact) -> Iterator[str]:
    clients = {"logins": logins.probed, "background requests": logins.background}
    if told := [f"{each.failed:,} of {each.tried:,} {what}" for what, each in clients.items() if each.failed]:
        promise = logins.promise
        all_in_flight = promise and (promise.checker, promise.verdict) == (COUNTED, PASS) and not promise.worst
        yield f"{' and '.join(told)} failed{' in flight, as the fault hit' if all_in_flight else ''}"


def _people(logins: LoginImpact) -> Iterator[str]:
    when = "" if logins.excused_ms is None else " while logins were down"
    if (logins.excused_ms or 0) > (logins.time.ms or 0) + 100:  # a row rounds to 0.1 s
        when += f" ({seconds(logins.excused_ms)} with all failed logins and background requests)"
    for count, time in ((logins.locked_out, when), (logins.locked_out_before, " before the fault")):
        if count:
            yield f"{'1 person' if count == 1 else f'{count:,} people'} never got in{time}"
