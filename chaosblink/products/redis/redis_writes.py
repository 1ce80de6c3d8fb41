"""Counts a round's plain writes to Redis, and those that WAIT confirmed, which the report shows side by side.

Redis replicates asynchronously, so a failover may lose plain writes by design. A write that WAIT has confirmed was on a
replica, and should survive. The *patient* writers, which have no deadline, send WAIT unless the server is a managed
service.
"""

from __future__ import annotations

import json
from itertools import pairwise

from chaosblink.history import CONFIRMED, PATIENT_KINDS, kind_of, store_of
from chaosblink.instances import ENDPOINT
from chaosblink.judgement.checkers.durability import LEADERS, Tally, durability, is_plain
from chaosblink.judgement.checkers.finding import milliseconds
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.files import WORKLOAD


def redis_writes(recorded: Round) -> dict[str, Tally]:
    """Count the `plain` writes to the Redis set under fault, and those `confirmed` by WAIT, where there were any."""
    if recorded.led != "redis":
        return {}
    copies = durability(recorded.written, recorded.final_reads, recorded.store)
    lost = {operation for copy in copies for operation in (*copy.lost, *copy.lost_plain)}
    read, all_wait = any(copy.role in LEADERS for copy in copies), only_confirmed_count(recorded)
    kinds: dict[str, set[str]] = {"plain": set(), "confirmed": set()}
    store, confirming = recorded.store, () if ENDPOINT in recorded.proof else PATIENT_KINDS
    for op in recorded.written:
        if op.outcome == "ok" and store_of(op.path) == store:
            waited = not is_plain(op) and (all_wait or kind_of(op.path) in confirming)
            kinds["confirmed" if waited else "plain"].add(op.id)
    waits = {"confirmed": _longest_wait_ms(recorded)}
    return {
        kind: Tally(len(ids), len(ids & lost) if read else None, waits.get(kind)) for kind, ids in kinds.items() if ids
    }


def _longest_wait_ms(recorded: Round) -> float | None:
    """Return the longest time in which WAIT confirmed nothing, up to the end of the last attempt."""
    tried = [op for op in recorded.patient if kind_of(op.path) == CONFIRMED]
    confirmed = sorted(op.end for op in tried if op.outcome == "ok")
    if not confirmed:
        return None
    return milliseconds(max(later - earlier for earlier, later in pairwise([*confirmed, max(op.end for op in tried)])))


def only_confirmed_count(recorded: Round) -> bool:
    """Return whether only confirmed writes must survive, according to the clients' settings."""
    try:
        spec = json.loads((recorded.folder / WORKLOAD).read_text(encoding="utf-8"))
        return bool(spec["confirmed"] if "confirmed" in spec else spec["redis"]["wait"])
    except (OSError, ValueError, LookupError, TypeError):
        return any(map(is_plain, recorded.patient))
