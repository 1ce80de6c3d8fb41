"""Judges a late time by the machine's speed before the fault, in rounds without `rules.slow_stretches`.

Such a round has no samples of the machine during its fault. The bound grows by the factor by which the machine was
slow, plus the time for which our own clients stood still. A time within that bound is not timed, rather than broken.
For example, a bound of 5 s becomes 10.3 s if the machine ran at half speed and our clients stood still for 0.3 s. An
outage of 8 s is then `not timed`, and one of 12 s still fails.

Only older releases recorded such rounds. A round is one injection of a fault, which took effect at t0. A promise is a
checker function with a bound. `late` is its failed finding about a time, and `recheck` calls the checker again with
another round and bound.
"""

from __future__ import annotations

from dataclasses import replace
from math import inf

from chaosblink.history import Operation
from chaosblink.judgement.allowance import Recheck
from chaosblink.judgement.checkers import machine
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.finding import Finding, ns_to_ms
from chaosblink.judgement.checkers.late_clients import client_stalls
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.spans import Span, merge_spans, ns_covered_by
from chaosblink.judgement.promises import Promise
from chaosblink.recording.clients import TOO_SLOW, Client

MAX_FACTOR = 3.0
"""However slow a machine is, it extends a bound to at most this multiple."""


def excuse_slow_machine(recorded: Round, promise: Promise, late: Finding, recheck: Recheck) -> Finding:
    """Return a late finding as not timed if the machine explains it, and otherwise as a failure."""
    factor, machine_state_text = machine_factor(recorded)
    bound = promise.bound
    if bound is None or late.measured is None:  # without a figure, service never returned
        return late
    # With a bound of 0, the figure is a count and no duration, so every stall after t0 counts.
    stalled = stalled_ms(recorded, late.measured if bound else inf)
    stall = f"our clients stood still for {stalled:g} ms" if stalled else ""
    reasons = " and ".join(reason for reason in (machine_state_text, stall) if reason)
    if not reasons:
        return late

    if bound:
        extended_bound = bound * factor + stalled
        with_allowance = recheck(recorded, extended_bound)
        explained = f"up to {extended_bound:.0f} {promise.unit}"
    else:  # a bound of 0 counts failed operations, so we extend each operation's time limit instead
        with_allowance = recheck(with_slowdown_excused(recorded, factor), 0)
        explained = "one moment of missed deadlines"
    if with_allowance.verdict != "pass":
        return late.plus(Fact(What.NO_EXCUSE, detail=reasons))
    not_timed = Finding("not timed", late.measured, late.why, facts=late.facts)
    return not_timed.plus(f"{reasons}, which explains {explained}")


def machine_factor(recorded: Round) -> tuple[float, str]:
    """Return the factor by which a slow or busy machine extends a bound, and the reason; else 1 and no text."""
    state = machine.machine_state(recorded)
    return (_factor(state), str(state)) if state else (1.0, "")


def with_slowdown_excused(recorded: Round, factor: float) -> Round:
    """Return the round with the operations excused that timed out during one brief slowdown of the machine."""
    stalled = client_stalls(recorded)
    excused = [
        op.id for client in recorded.clients.values() for op in _operations_slowed_by_machine(client, factor, stalled)
    ]
    return replace(recorded, excused=frozenset(excused))


def _operations_slowed_by_machine(client: Client, factor: float, stalled: list[Span]) -> list[Operation]:
    """Return the late operations of a client that the machine explains.

    None is excused if together they took longer than the limit times `factor`, not counting stalls. Otherwise an
    operation is excused if it overlaps a slow but answered operation, or if stalls took half of its limit. Without
    either sign of a slow machine, the server is to blame.
    """
    limit_ns = client.limit_ms * 1e6  # the longest time that one operation may take
    # A late operation was answered after that limit (TOO_SLOW), or not at all before its deadline.
    late = [op for op in client.operations if op.reason == TOO_SLOW or "deadline" in op.reason]
    late_spans = merge_spans((op.start, op.end) for op in late)
    late_ns = sum(end - start - ns_covered_by(stalled, start, end) for start, end in late_spans)
    if not late or late_ns > limit_ns * factor:
        return []
    answered = [op for op in client.operations if op.outcome == "ok" or op.reason == TOO_SLOW]
    slow = merge_spans((op.start, op.end) for op in answered if op.end - op.start >= limit_ns / factor)
    return [
        op
        for op in late
        if ns_covered_by(slow, op.start, op.end) or ns_covered_by(stalled, op.start, op.end) >= limit_ns / 2
    ]


def stalled_ms(recorded: Round, outage_ms: float) -> float:
    """Return how long our own clients stalled during an outage that began at t0 and lasted `outage_ms`."""
    t0 = recorded.fault_at
    return ns_to_ms(ns_covered_by(client_stalls(recorded), t0, t0 + outage_ms * 1e6))


def _factor(state: machine.MachineState) -> float:
    """Return the factor by which the machine extends promised times, 1 to MAX_FACTOR."""
    times_slower_than_reference = max(1.0, state.pace or 1.0)
    cpu_left_by_other_programs = max(1 - state.others, 1 / MAX_FACTOR)
    return min(MAX_FACTOR, times_slower_than_reference / cpu_left_by_other_programs)
