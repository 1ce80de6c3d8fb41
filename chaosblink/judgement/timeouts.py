"""Finds the bad operations that a slow machine explains, and returns the round as if they had succeeded.

A *timeout* is a bad operation that took long. A *prompt error* is excused only beside a timeout, because servers then
time out on each other too, and refuse their clients.

A checker then judges that round again. If it passes, the machine explains the broken promise.
"""

from __future__ import annotations

import sys
from dataclasses import replace
from math import inf

from chaosblink.history import Operation, store_of
from chaosblink.judgement.checkers.coverage import stalls
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.windows import SHORTEST_NS, Span, covered, joined

PROMPT_MS = 1000.0
"""An error is prompt if it comes sooner than this, and within half of its path's limit."""
TIMEOUTS_NS = 10_000_000_000
"""Where no operation may fail, a slow machine excuses a client's timeouts if together they last at most this long."""


def excused(recorded: Round, slow: list[Span], most_ns: float = TIMEOUTS_NS, except_outage: bool = False) -> Round:
    """Excuse the timeouts while the machine was `slow` or our clients stood still, up to `most_ns` for each client."""
    stalled, timeouts, prompt = stalls(recorded), list[Operation](), list[Operation]()
    for client in recorded.clients.values():
        half_limit_ns = client.limit_ms * 1e6 / 2
        bad = [
            op
            for op in client.operations
            if op.outcome != "ok"
            if covered(slow, op.start, op.end + 1) or covered(stalled, op.start, op.end) >= half_limit_ns
        ]
        if except_outage and (back := outage_of(client, recorded.hit_at).failures.recovered_at):
            bad = [op for op in bad if op.end < recorded.hit_at or op.start > back]
        if sum(end - start for start, end in joined((op.start, op.end) for op in bad)) <= most_ns:
            prompt_ns = min(PROMPT_MS * 1e6, half_limit_ns)
            timeouts += [op for op in bad if op.end - op.start >= prompt_ns]
            prompt += [op for op in bad if op.end - op.start < prompt_ns]
    return replace(recorded, excused=frozenset(op.id for op in (*timeouts, *_beside(recorded, timeouts, prompt))))


def all_excused(recorded: Round) -> Round:
    """Excuse every timeout, whatever the machine did."""
    return excused(recorded, [(0, sys.maxsize)], most_ns=inf)


def _beside(recorded: Round, timeouts: list[Operation], prompt: list[Operation]) -> list[Operation]:
    """Return the prompt errors that came during a timeout, or up to 3 s after it.

    The clients of the store under fault wait for its failover on any machine, so that wait excuses no other client.
    """
    t0 = recorded.hit_at
    served_again = {
        path: next((op.start for op in client.operations if op.outcome == "ok" and op.start > t0), inf)
        for path, client in recorded.clients.items()
        if store_of(path) == recorded.store
    }
    not_for_failover = [op for op in timeouts if op.end <= t0 or op.start >= served_again.get(op.path, -inf)]
    for_that_store = joined((op.start, op.end + SHORTEST_NS) for op in timeouts)
    for_others = joined((op.start, op.end + SHORTEST_NS) for op in not_for_failover)
    return [
        op for op in prompt if covered(for_that_store if op.path in served_again else for_others, op.start, op.end + 1)
    ]
