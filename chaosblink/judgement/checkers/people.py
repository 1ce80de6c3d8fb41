"""Does everybody get in? Counts the arriving people who gave up, or found too many others waiting."""

from __future__ import annotations

from collections import Counter

from chaosblink.history import ARRIVALS, Arrival
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, unknown
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import HISTORY, LOAD, T0, TIMELINE, Round

_FATES = {"gave up": "gave up", "crowded": "found too many others waiting"}


@checks(ARRIVALS, HISTORY, LOAD, TIMELINE, T0, sampled=False)
def check(recorded: Round, bound: float, in_outage: bool = False) -> Finding:
    """Check that at most `bound` people never got in from the fault on. Only `in_outage` counts those in an outage.

    A person gives up within seconds, so counting those would overrule the promise that says how long it may last.
    """
    arrived = [each for each in recorded.arrivals if each.end > recorded.hit_at and each.outcome != "behind"]
    out = [each for each in arrived if each.outcome in _FATES]
    counted = out if in_outage else _beside_outages(recorded, out)
    if len(counted) > bound:
        fates = Counter(_FATES[each.outcome] for each in counted)
        detail = ("" if in_outage else " while logins were up") + ": "
        detail += ", ".join(f"{count} {fate}" for fate, count in fates.items())
        return Finding.of(
            "fail", len(counted), Fact(What.LOCKED_OUT, count=len(counted), of=len(arrived), detail=detail)
        )
    if not any(each.outcome == "in" for each in arrived):
        return unknown("no arriving person was seen to get in after the fault")
    excused = f"; {len(out) - len(counted)} came while logins were down" if len(out) > len(counted) else ""
    return Finding("pass", len(counted), f"{len(arrived) - len(out)} of {len(arrived)} people got in{excused}")


def _beside_outages(recorded: Round, people: list[Arrival]) -> list[Arrival]:
    """Return the people whose whole visit lay outside the interruptions of the login prober and of Locust."""
    t0 = recorded.hit_at
    outages = [outage_of(client, t0) for client in recorded.users_of(LOGIN)] if people else []
    spans = [*(span for each in outages for span in each.spans), *((0.0, each.ms) for each in outages if each.ms)]
    return [
        each
        for each in people
        if not any(start <= milliseconds(each.end - t0) and milliseconds(each.due - t0) <= end for start, end in spans)
    ]
