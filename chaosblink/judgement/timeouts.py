"""Finds the bad operations that a slow machine explains, and returns the round as if they had succeeded.

A round is one injection of a fault, which took effect at t0. When a round breaks a promise on a slow machine,
`allowance` lets the checker judge it again with these operations excused. If it then passes, the machine is to blame.

An operation is bad if it fails or exceeds its client's time limit. There are two kinds:

- A *timeout* took long, such as a write that gives up after 2 s. A slow machine explains it directly.
- A *prompt error* came quickly, such as a refusal after 5 ms. It is excused only close to a timeout, because servers
  then time out on each other too, and refuse their clients.
"""

from __future__ import annotations

import sys
from dataclasses import replace
from math import inf

from chaosblink.history import Operation, store_of
from chaosblink.judgement.checkers.client_outage import outage_of
from chaosblink.judgement.checkers.late_clients import client_stalls
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.spans import Span, merge_spans, ns_covered_by
from chaosblink.judgement.checkers.windows import MIN_WINDOW_NS

MAX_PROMPT_ERROR_MS = 1000.0
"""An error is prompt if it comes sooner than this, and within half of its path's limit."""
MAX_EXCUSED_NS = 10_000_000_000
"""Where no operation may fail, a slow machine excuses a client's timeouts if together they last at most this long."""


def with_timeouts_excused(
    recorded: Round, slow_spans: list[Span], most_ns: float = MAX_EXCUSED_NS, except_outage: bool = False
) -> Round:
    """Return the round with the timeouts excused that slowness explains, and with the prompt errors close to them.

    Slowness explains an operation that overlaps `slow_spans`, the times at which the machine was slow. It also explains
    one during which our own clients stalled for half of its limit. If a client's explained operations together last
    longer than `most_ns`, none of them is excused.

    With `except_outage`, operations between t0 and the client's recovery stay bad.
    """
    stalled = client_stalls(recorded)
    timeouts: list[Operation] = []
    prompt_errors: list[Operation] = []
    for client in recorded.clients.values():
        half_limit_ns = client.limit_ms * 1e6 / 2
        bad = [op for op in client.operations if op.outcome != "ok"]
        explained = [
            op for op in bad if _touches(slow_spans, op) or ns_covered_by(stalled, op.start, op.end) >= half_limit_ns
        ]
        if except_outage and (recovered_at := outage_of(client, recorded.fault_at).failures.recovered_at):
            explained = [op for op in explained if op.end < recorded.fault_at or op.start > recovered_at]
        total_ns = sum(end - start for start, end in merge_spans((op.start, op.end) for op in explained))
        if total_ns <= most_ns:
            prompt_ns = min(MAX_PROMPT_ERROR_MS * 1e6, half_limit_ns)
            timeouts += [op for op in explained if op.end - op.start >= prompt_ns]
            prompt_errors += [op for op in explained if op.end - op.start < prompt_ns]
    side_effects = _close_to_timeouts(recorded, timeouts, prompt_errors)
    return replace(recorded, excused=frozenset(op.id for op in (*timeouts, *side_effects)))


def _touches(spans: list[Span], op: Operation) -> bool:
    """Return whether an operation overlaps any of the spans, even if it took no time."""
    return ns_covered_by(spans, op.start, op.end + 1) > 0


def with_all_timeouts_excused(recorded: Round) -> Round:
    """Excuse every timeout, whatever the machine did."""
    return with_timeouts_excused(recorded, [(0, sys.maxsize)], most_ns=inf)


def _close_to_timeouts(recorded: Round, timeouts: list[Operation], prompt_errors: list[Operation]) -> list[Operation]:
    """Return the prompt errors that came during a timeout, or up to 3 s after it.

    The clients of the database that the fault hit (`recorded.store`) time out during its failover even on a fast
    machine. Those timeouts are no sign of slowness, so they excuse no errors of other databases' clients.
    """
    t0 = recorded.fault_at
    # For each client of that database, by its name (`path`): when its wait for the failover ended.
    served_again_at = {
        path: next((op.start for op in client.operations if op.outcome == "ok" and op.start > t0), inf)
        for path, client in recorded.clients.items()
        if store_of(path) == recorded.store
    }

    def waited_for_failover(op: Operation) -> bool:
        return op.path in served_again_at and op.end > t0 and op.start < served_again_at[op.path]

    around_any_timeout = merge_spans((op.start, op.end + MIN_WINDOW_NS) for op in timeouts)
    around_other_timeouts = merge_spans(
        (op.start, op.end + MIN_WINDOW_NS) for op in timeouts if not waited_for_failover(op)
    )

    def is_excused(op: Operation) -> bool:
        uses_store_under_fault = op.path in served_again_at
        return _touches(around_any_timeout if uses_store_under_fault else around_other_timeouts, op)

    return [op for op in prompt_errors if is_excused(op)]
