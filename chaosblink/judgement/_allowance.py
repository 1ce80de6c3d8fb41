"""Judges a round again with the extra time that a slow machine is allowed."""

from __future__ import annotations

import sys
from collections.abc import Callable
from dataclasses import replace
from math import inf

from chaosblink.history import Operation, store_of
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.coverage import stalls
from chaosblink.judgement.checkers.finding import Finding, Kind, milliseconds
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.windows import LONGEST_NS, SHORTEST_NS, Span, covered, joined, overlap
from chaosblink.judgement.promises import Promise
from chaosblink.judgement.slowness import MOST_LATE, extended, slow_stretches, untimed

Check = Callable[[Round, float | None], Finding]
"""Judges a round by one promise, with another bound."""
PROMPT_MS = 1000.0
"""An error is prompt if it comes sooner than this, and within half of its path's limit."""
TIMEOUTS_NS = 10_000_000_000
"""Where no operation may fail, a slow machine excuses a client's timeouts if together they last at most this long."""


def late_time(recorded: Round, kind: Kind, found: Finding) -> list[Span]:
    """Return the time that a finding is about; nothing if the machine's speed has no bearing on it."""
    t0, end = recorded.hit_at, recorded.events[-1].at
    match kind:
        case Kind.OUTAGE | Kind.RECOVERY if found.measured is None:  # service never returned
            return [(t0, end)]
        case Kind.OUTAGE | Kind.RECOVERY | Kind.FAILURES | Kind.SERVICE:
            bad = (op for client in recorded.clients.values() for op in client.operations if op.outcome != "ok")
            at_least = int((found.measured or 0) * 1e6) if kind is Kind.OUTAGE else 0
            return joined([(t0, t0 + at_least), *((op.start, op.end) for op in bad)], SHORTEST_NS)
        case Kind.TIME if found.measured is not None:  # without a figure, it never happened, or two servers led
            return [(recorded.undone_at or t0, (recorded.reverted or t0) + int(found.measured * 1e6))]
        case Kind.LEADER_CHANGES:
            return [(t0, end)]
        case Kind.LATENCY:
            lasts = (client.operations[-1].start for client in recorded.clients.values() if client.operations)
            return joined((last - LONGEST_NS, last) for last in lasts)
    return []


def with_allowance(recorded: Round, promise: Promise, found: Finding, check: Check, late: list[Span]) -> Finding:
    """Judge the round again with what a slow machine is allowed: twice the bound, or 10 s of timeouts."""
    judge, slow = checker(promise.checker), slow_stretches(recorded)
    factor = MOST_LATE if overlap(slow, late) else 1
    if judge.kind is Kind.SERVICE:
        return found
    if judge.kind is Kind.LEADER_CHANGES:  # a leader that answers too late is replaced too
        return check(recorded, factor * (promise.bound or 0))
    if found.verdict == "fail" and promise.bound and bounds_a_time(promise):
        allowed = extended(promise.bound, milliseconds(overlap(untimed(recorded), late)))
        return found if found.measured is None else check(recorded, allowed)
    if found.measured is None and not recorded.settings.get("normal_again"):
        return found
    if judge.kind is Kind.LATENCY:
        punctual = _without_timeouts(recorded, slow, TIMEOUTS_NS, besides_outage=True)
        return judge.check(punctual, promise.bound, margin=factor)
    return check(_without_timeouts(recorded, slow, TIMEOUTS_NS), promise.bound)


def only_late(recorded: Round, promise: Promise, check: Check) -> bool:
    """Return whether a broken promise would not be broken with unlimited time."""
    punctual = _without_timeouts(recorded, [(0, sys.maxsize)], inf)
    if (judge := checker(promise.checker)).kind is Kind.LATENCY:
        return judge.check(punctual, promise.bound, margin=inf).verdict != "fail"
    return check(punctual, inf if bounds_a_time(promise) else promise.bound).verdict != "fail"


def bounds_a_time(promise: Promise) -> bool:
    """Return false for a count, and for a time of 0, which means that no operation may fail."""
    judge = checker(promise.checker)
    return bool(promise.bound) and judge.TIMING and judge.kind is not Kind.FAILURES


def _without_timeouts(recorded: Round, slow: list[Span], most_ns: float, besides_outage: bool = False) -> Round:
    """Return the round as if the timeouts in `slow` or in a stall were good, unless a client's last over `most_ns`.

    A prompt error stays bad, unless other operations timed out at that moment. Servers then time out on each other
    too, and refuse their clients. `besides_outage` leaves out the wait for the failover, which has its own bound.
    """
    stalled = stalls(recorded)
    late: list[Operation] = []
    prompt: list[Operation] = []
    for client in recorded.clients.values():
        half_ns = client.limit_ms * 1e6 / 2
        bad = [op for op in client.operations if op.outcome != "ok"]
        bad = [op for op in bad if covered(slow, op.start, op.end + 1) or covered(stalled, op.start, op.end) >= half_ns]
        if besides_outage and (back := outage_of(client, recorded.hit_at).recovered_at):
            bad = [op for op in bad if op.end < recorded.hit_at or op.start > back]
        if sum(end - start for start, end in joined((op.start, op.end) for op in bad)) <= most_ns:
            for op in bad:
                (late if op.end - op.start >= min(PROMPT_MS * 1e6, half_ns) else prompt).append(op)
    return replace(recorded, excused=frozenset(op.id for op in (*late, *_beside(recorded, late, prompt))))


def _beside(recorded: Round, late: list[Operation], prompt: list[Operation]) -> list[Operation]:
    """Return the prompt errors that came while an operation was late.

    Clients of the store under fault wait for its failover on any machine, so that wait excuses no other client.
    """
    served_at = {
        path: next((op.start for op in client.operations if op.outcome == "ok" and op.start > recorded.hit_at), inf)
        for path, client in recorded.clients.items()
        if store_of(path) == recorded.store
    }
    unexpected = [op for op in late if not (op.end > recorded.hit_at and op.start < served_at.get(op.path, -inf))]
    own, others = (joined((op.start, op.end + SHORTEST_NS) for op in each) for each in (late, unexpected))
    return [op for op in prompt if covered(own if op.path in served_at else others, op.start, op.end + 1)]
