"""Checks that everybody gets in, when Locust's simulated people arrive at a fixed rate.

A person retries a failed login for a few seconds and then gives up. A person is also turned away if too many others are
waiting. Each `Arrival` lasts from `due` to `end`. Its outcome is `in`, one of FATES, or `behind` if Locust itself was
too busy to start the visit.
"""

from __future__ import annotations

from collections import Counter

from chaosblink.history import Arrival
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.failures import on_the_clock
from chaosblink.judgement.checkers.finding import Finding, checks, unknown
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.sent_load import missing_arrivals
from chaosblink.judgement.checkers.windows import Span, covered, joined
from chaosblink.recording.files import ARRIVALS, HISTORY, LOAD, TIMELINE

FATES = {"gave up": "gave up", "crowded": "found too many others waiting"}
"""The outcomes of people who never got in, each with its words in a finding."""


@checks(ARRIVALS, HISTORY, LOAD, TIMELINE, T0, sampled=False)
def check(recorded: Round, bound: float, in_outage: bool = False) -> Finding:
    """Check that at most `bound` people never got in. Only `in_outage` counts those in an outage.

    A person gives up within seconds, so counting those would overrule the promise that says how long it may last.
    """
    arrived = [each for each in recorded.arrivals if each.end > recorded.hit_at and each.outcome != "behind"]
    locked_out = [each for each in arrived if each.outcome in FATES]
    before_fault = _before_the_fault(recorded)
    after_fault = locked_out
    if locked_out and not in_outage:
        after_fault = _outside(login_outages(recorded), locked_out)
    counted = before_fault + after_fault

    if len(counted) > bound:
        fates = Counter(FATES[each.outcome] for each in counted)
        detail = ": " if in_outage else " while logins were up: "
        detail += ", ".join(f"{count} {fate}" for fate, count in fates.items())
        if before_fault:
            detail += f" ({len(before_fault)} before the fault)"
        fact = Fact(What.LOCKED_OUT, count=len(counted), of=len(arrived) + len(before_fault), detail=detail)
        return Finding.of("fail", len(counted), fact)
    if not any(each.outcome == "in" for each in arrived):
        return unknown("no arriving person was seen to get in after the fault")
    if incomplete := missing_arrivals(recorded):
        return unknown(incomplete)

    why = f"{len(arrived) - len(locked_out)} of {len(arrived)} people got in"
    if excused := len(locked_out) - len(after_fault):
        why += f"; {excused} came while logins were down"
    return Finding("pass", len(counted), why)


def login_outages(recorded: Round) -> list[Span]:
    """Return when logins were down after the fault, for the login prober or for Locust (ns).

    An interruption without a failure excuses nobody, because a promise that no login fails does not limit it.
    """
    t0 = recorded.hit_at
    spans: list[Span] = []
    for client in recorded.users_of(LOGIN):
        outage = outage_of(client, t0)
        without_service = on_the_clock(outage.spans, t0)
        failing = on_the_clock(outage.failures.spans, t0)
        spans += [(start, end) for start, end in without_service if covered(failing, start, end)]
    return joined(spans)


def _before_the_fault(recorded: Round) -> list[Arrival]:
    """Return the people who never got in before the fault, although no login failed meanwhile.

    Failed logins at that time have their own promises, or belong to the previous round.
    """
    locked_out = [each for each in recorded.arrivals if each.end <= recorded.hit_at and each.outcome in FATES]
    if not locked_out:
        return []
    histories = [client.operations for client in recorded.users_of(LOGIN) if client.operations]
    all_recording_since = max((operations[0].start for operations in histories), default=0)
    failing = joined((op.start, op.end) for operations in histories for op in operations if op.outcome != "ok")
    return _outside(failing, [each for each in locked_out if each.due >= all_recording_since])


def _outside(spans: list[Span], people: list[Arrival]) -> list[Arrival]:
    """Return the people whose whole visit lay outside the spans."""
    return [each for each in people if not any(start <= each.end and each.due <= end for start, end in spans)]
