"""Keeps a fault from being blamed for failures that the platform already had before it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace

from chaosblink.history import Operation
from chaosblink.judgement.checkers import service
from chaosblink.judgement.checkers.clients import Client
from chaosblink.judgement.checkers.facts import Fact, What, names
from chaosblink.judgement.checkers.finding import Finding, Kind
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.windows import last_window
from chaosblink.judgement.slowness import slow_stretches
from chaosblink.recording.releases import STRICTER_EVIDENCE, applies

UNWELL = "the platform was unwell before the fault"
_ABOUT_SERVICE = (Kind.OUTAGE, Kind.RECOVERY, Kind.FAILURES, Kind.SERVICE, Kind.LATENCY)
_NO_WORSE = 2
"""Failures merely go on if their share after the fault is at most this multiple of their share before it."""


def reconsidered(recorded: Round, kind: Kind, found: Finding, check: Callable[[Round], Finding]) -> Finding:
    """Return unknown in place of a failure that the earlier trouble explains. Any other failure only mentions it."""
    if found.verdict != "fail" or kind not in _ABOUT_SERVICE or recorded.t0 is None:
        return found
    begun = service.fault_begun(recorded)
    try:
        unwell = [(each, why) for each in recorded.clients.values() if (why := _trouble(each, begun))]
    except (AttributeError, KeyError, TypeError, ValueError):  # other checkers report a file in an unexpected format
        return found
    if not unwell:
        return found
    stored_by_earlier_release = not applies(STRICTER_EVIDENCE, recorded.settings)
    may_be_late = kind is not Kind.LATENCY and slow_stretches(recorded)  # the rules for late times have judged it
    excused = frozenset(op.id for client, _ in unwell for op in _not_from_fault(client, begun))
    if stored_by_earlier_release or may_be_late or check(replace(recorded, excused=excused)).verdict != "pass":
        return found.plus(UNWELL)
    where = "the servers' logs" if recorded.number <= 1 else "the servers' logs and the previous round"
    step = f"look for the cause in {where}, then run again"
    exact, plain = (
        f"{UNWELL}, so this round cannot judge it: {names([fact._worded(plain) for _, fact in unwell])}; {step}"
        for plain in (False, True)
    )
    return Finding.of("unknown", None, Fact(What.NOTE, detail=exact, plain_detail=plain))


def _trouble(client: Client, begun: int) -> Fact | None:
    return service._down_before(client, begun) or service._unwell(service.until(client, begun))


def _not_from_fault(client: Client, begun: int) -> Iterator[Operation]:
    """Yield the bad operations before the fault, and later ones if the same errors went on at about the same rate."""
    before = service.until(client, begun)
    yield from (op for op in before.operations if op.outcome != "ok")
    if service.unwell(before):
        window, after = last_window(before.operations), [op for op in client.operations if op.end > begun]
        reasons = [op.reason for op in window if op.outcome != "ok"]
        alike = [op for op in after if op.outcome != "ok" and op.reason in reasons]
        if len(alike) < len(after) * min(1, _NO_WORSE * len(reasons) / len(window)):
            yield from alike
