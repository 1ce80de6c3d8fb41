"""Answers two questions about a promise that was not kept, for the rules in `late_rules`.

Would it be kept with the allowance that a slow machine gets? And would it be kept with unlimited time?
Both are answered by calling its checker again, with a higher bound or with some timeouts counted as successes.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf

from chaosblink.judgement import timeouts
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.finding import Finding, Kind, milliseconds
from chaosblink.judgement.checkers.maintenance import interruptions
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.slowness import MOST_LATE, extended, slow_stretches, untimed
from chaosblink.judgement.checkers.windows import LONGEST_NS, SHORTEST_NS, Span, joined, overlap
from chaosblink.judgement.promises import Promise

Check = Callable[[Round, float | None], Finding]
"""Calls the promise's checker with a round and a bound."""


def bounds_a_time(promise: Promise) -> bool:
    """Return whether a promise's bound is a time. A time of 0 is not: it means that no operation may fail."""
    judge = checker(promise.checker)
    return bool(promise.bound) and judge.TIMING and judge.kind is not Kind.FAILURES


def when_speed_mattered(recorded: Round, kind: Kind, found: Finding) -> list[Span]:
    """Return the spans in which a slow machine could have caused a finding; none if speed has no bearing on it."""
    t0, end, measured_ns = recorded.hit_at, recorded.events[-1].at, int((found.measured or 0) * 1e6)
    never_back = kind in (Kind.OUTAGE, Kind.RECOVERY) and found.measured is None
    if never_back or kind is Kind.LEADER_CHANGES:
        return [(t0, end)]
    if kind in (Kind.OUTAGE, Kind.RECOVERY, Kind.FAILURES, Kind.SERVICE):
        bad = [(op.start, op.end) for each in recorded.clients.values() for op in each.operations if op.outcome != "ok"]
        if recorded.rules.held_is_down and kind in (Kind.OUTAGE, Kind.RECOVERY):
            bad += interruptions(list(recorded.clients.values()), t0)
        return joined([(t0, t0 + measured_ns if kind is Kind.OUTAGE else t0), *bad], SHORTEST_NS)
    if kind is Kind.TIME and found.measured is not None:  # without a figure, it never happened, or two servers led
        return [(recorded.undone_at or t0, (recorded.reverted or t0) + measured_ns)]
    if kind is Kind.LATENCY:  # it is measured in each client's last window
        lasts = (client.operations[-1].start for client in recorded.clients.values() if client.operations)
        return joined((last - LONGEST_NS, last) for last in lasts)
    return []


def with_allowance(recorded: Round, promise: Promise, found: Finding, check: Check, mattered: list[Span]) -> Finding:
    """Return the finding with a slow machine's allowance. `mattered` comes from `when_speed_mattered`."""
    judge, slow = checker(promise.checker), slow_stretches(recorded)
    factor = MOST_LATE if overlap(slow, mattered) else 1

    # 1. Whether service returns at all does not depend on time.
    if judge.kind is Kind.SERVICE:
        return found
    # 2. A leader that answers too late is replaced, so twice as many changes are allowed.
    if judge.kind is Kind.LEADER_CHANGES:
        return check(recorded, factor * (promise.bound or 0))
    # 3. A bound on a time grows by as long as the machine was slow. That cannot help if the time never ended.
    if found.verdict == "fail" and promise.bound and bounds_a_time(promise):
        slow_ms = milliseconds(overlap(untimed(recorded), mattered))
        return found if found.measured is None else check(recorded, extended(promise.bound, slow_ms))
    # 4. Nothing is allowed if the round has no figure, and never returned to normal service.
    if found.measured is None and not recorded.settings.get("normal_again"):
        return found
    # 5. Latency may rise twice as much. The wait for the failover has its own bound, so it is not excused here.
    if judge.kind is Kind.LATENCY:
        return judge.check(timeouts.excused(recorded, slow, except_outage=True), promise.bound, margin=factor)
    # 6. Any other promise allows some timeouts.
    return check(timeouts.excused(recorded, slow), promise.bound)


def only_late(recorded: Round, promise: Promise, check: Check) -> bool:
    """Return whether a broken promise would not be broken with unlimited time."""
    judge, patient = checker(promise.checker), timeouts.all_excused(recorded)
    if judge.kind is Kind.LATENCY:
        return judge.check(patient, promise.bound, margin=inf).verdict != "fail"
    return check(patient, inf if bounds_a_time(promise) else promise.bound).verdict != "fail"
