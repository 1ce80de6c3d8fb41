"""Checks that the platform recovers by itself: no client may still be without service when we undo the fault.

The run keeps the fault in place until every client is served again, or until the promised time has clearly passed.
"""

from __future__ import annotations

from collections.abc import Sequence

from chaosblink.history import Operation
from chaosblink.judgement.checkers.facts import NEVER, ONLY_AFTER_UNDO, Fact, What, names
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, milliseconds, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.windows import LONGEST_NS
from chaosblink.recording.clients import Client
from chaosblink.recording.files import HISTORY, HOLD, TIMELINE

INTERVALS = 3
"""A sparse prober is without service if this many operations in a row were bad."""


@checks(HISTORY, TIMELINE, HOLD, T0, kind=Kind.SERVICE)
def recovers_unaided(recorded: Round, bound: float) -> Finding:
    """Check that at most `bound` clients were without service when the fault was undone, and all others were served."""
    if (undone := recorded.undone_at) is None:
        return unknown("it was not recorded that the fault lasted until the clients were served")
    clients, held = recorded.clients.values(), milliseconds(undone - recorded.hit_at)
    waiting = {client.title: what for client in clients if (what := waited_for_undo(recorded, client))}
    if len(waiting) > bound:
        titles_by_fate: dict[str, list[str]] = {}
        for title, fate in waiting.items():
            titles_by_fate.setdefault(fate, []).append(title)
        facts = (
            Fact(What.NO_FAILOVER, titles, ms=held, needed_undo=fate == ONLY_AFTER_UNDO)
            for fate, titles in titles_by_fate.items()
        )
        return Finding.of("fail", len(waiting), *facts)
    if silent := [each.title for each in clients if not _served(each.operations, _since(recorded, each), undone)]:
        return unknown(f"no operation of {names(silent)} succeeded shortly before we undid the fault")
    return Finding("pass", len(waiting), f"{len(clients)} clients were served while the fault lasted ({held:g} ms)")


def waited_for_undo(recorded: Round, client: Client) -> str:
    """Return ONLY_AFTER_UNDO or NEVER if any kind of the client's requests was failing when we undid the fault."""
    if (undone := recorded.undone_at) is None:
        return ""
    since = _since(recorded, client)
    for operations in client.by_request().values():
        tried = [op for op in operations if op.start < undone and op.end > since]
        if any(op.outcome != "ok" for op in tried) and not _served(tried, since, undone):
            return ONLY_AFTER_UNDO if any(op.outcome == "ok" and op.end > undone for op in operations) else NEVER
    return ""


def _since(recorded: Round, client: Client) -> int:
    """Return the time (ns) after which a client needs a success to count as served at the undo."""
    assert recorded.undone_at is not None
    stretch = max(LONGEST_NS, 1e6 * client.pause_ms, 1e6 * INTERVALS * client.interval_ms)
    return max(recorded.hit_at, recorded.undone_at - int(stretch))


def _served(operations: Sequence[Operation], since: int, until: int) -> bool:
    return any(op.outcome == "ok" and since < op.start and op.end <= until for op in operations)
