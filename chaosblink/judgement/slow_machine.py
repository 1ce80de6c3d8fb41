"""Extends a bound by the time for which our machine was slow, or excuses timeouts; `late_rules` then decides."""

from __future__ import annotations

import sys
from collections.abc import Callable
from dataclasses import replace
from math import inf

from chaosblink.history import Operation, store_of
from chaosblink.judgement import late_rules
from chaosblink.judgement.checkers import get_checker, slowness
from chaosblink.judgement.checkers.client_outage import outage_of
from chaosblink.judgement.checkers.facts import Fact, What, format_duration
from chaosblink.judgement.checkers.finding import Finding, Kind, ns_to_ms
from chaosblink.judgement.checkers.late_clients import client_stalls
from chaosblink.judgement.checkers.maintenance import interruption_spans
from chaosblink.judgement.checkers.spans import Span, merge_spans, ns_covered_by, ns_in_common
from chaosblink.judgement.checkers.windows import MAX_WINDOW_NS, MIN_WINDOW_NS, last_window
from chaosblink.judgement.late_rules import LateRule, Timing
from chaosblink.judgement.promises import Promise
from chaosblink.recording.rounds import Round

Recheck = Callable[[Round, float | None], Finding]

_MAX_SLOWDOWN_AT_END = 1.25
_END_OF_ROUND_NS = 30_000_000_000
_MAX_PROMPT_ERROR_NS = 1_000_000_000
"""An error is prompt, and no timeout, if it comes sooner than this and within half of its path's limit."""
_MAX_EXCUSED_NS = 10_000_000_000
"""Where no operation may fail, a client's timeouts are excused if together they last at most this long."""
_REASONS = {
    LateRule.WITHIN_ALLOWANCE: "{machine}",
    LateRule.STAYED_DOWN: "service did not return by itself, although the machine was as quick as before the fault",
    LateRule.ALLOWANCE_UNPROVEN: "{machine}, and {with_allowance}",
    LateRule.MACHINE_TOO_SMALL: slowness.MACHINE_TOO_SMALL_TEXT,
    LateRule.CORES_WERE_FULL: "{machine}",
    LateRule.BEYOND_ALLOWANCE: "{machine}",
}


def judge(recorded: Round, promise: Promise, finding: Finding, recheck: Recheck) -> Finding:
    kind = get_checker(promise.checker).kind
    critical_spans = _spans_where_speed_mattered(recorded, kind, finding)
    if not critical_spans or not (trouble := _describe_machine(recorded, plain=False)):
        return finding
    with_allowance = _judge_with_allowance(recorded, promise, finding, recheck, critical_spans)
    time_could_help = finding.verdict == "fail" and kind is not Kind.LEADER_CHANGES
    timing = Timing(
        finding.verdict,
        with_allowance=with_allowance.verdict,
        no_idle_cpu=slowness.had_no_idle_cpu(recorded, critical_spans),
        full_before=slowness.cores_full_before_fault(recorded),
        only_late=time_could_help and kept_with_unlimited_time(recorded, promise, recheck),
        stayed_down=_stayed_down(recorded, kind, finding),
    )
    rule, verdict = late_rules.decide(timing)
    if rule not in _REASONS:
        return finding
    plain_trouble = _describe_machine(recorded, plain=True)
    reason = Fact(
        What.NO_EXCUSE if rule is LateRule.BEYOND_ALLOWANCE else What.NOTE,
        detail=_REASONS[rule].format(machine=trouble, with_allowance=with_allowance.why),
        plain_detail=_REASONS[rule].format(machine=plain_trouble, with_allowance=with_allowance.why),
    )
    finding = finding.plus(reason)
    if verdict == finding.verdict:
        return finding
    return replace(finding, verdict=verdict, only_late=True, too_small=rule is LateRule.MACHINE_TOO_SMALL)


def _describe_machine(recorded: Round, *, plain: bool) -> str:
    speed = slowness.Slowness(recorded.events)
    clauses = []
    if slowness.cores_full_before_fault(recorded):
        clauses.append(f"{slowness.CORES_WERE_FULL_TEXT} ({slowness.idle_share_before_fault(recorded):.0%} idle)")
    if slow_ns := sum(end - start for start, end in speed.stretches(drains_ns=0)):
        worst = max(factor for _, factor in speed.curve())
        clauses.append(f"the machine was slow for {slow_ns / 1e9:.0f} s (work took up to {worst:.1f} times as long)")
    if stalled_ns := sum(end - start for start, end in client_stalls(recorded)):
        ms = ns_to_ms(stalled_ns)
        clauses.append(f"our clients stood still for {format_duration(ms) if plain else f'{ms:g} ms'}")
    return " and ".join(clauses)


def _stayed_down(recorded: Round, kind: Kind, finding: Finding) -> bool:
    if recorded.hold_ended_at and any(fact.needed_undo for fact in finding.facts):
        return _as_quick_as_before(recorded, until=recorded.hold_ended_at)
    return _service_never_returned(recorded, kind, finding) and _as_quick_as_before(recorded, recorded.events[-1].at)


def _service_never_returned(recorded: Round, kind: Kind, finding: Finding) -> bool:
    has_a_time = finding.measured is not None and kind not in (Kind.FAILURES, Kind.LATENCY, Kind.SERVICE)
    if has_a_time or recorded.settings.get("normal_again", True):
        return False
    windows = (last_window(client.operations) for client in recorded.clients.values())
    return any(2 * sum(op.outcome != "ok" for op in window) > len(window) for window in windows)


def _as_quick_as_before(recorded: Round, until: int) -> bool:
    speed = slowness.Slowness(recorded.events)
    at_the_end = speed.between(max(recorded.fault_at, until - _END_OF_ROUND_NS), until)
    return 0 < at_the_end <= _MAX_SLOWDOWN_AT_END * speed.between(0, recorded.fault_at)


def bounds_a_time(promise: Promise) -> bool:
    """A bound of 0 is no time: it means that no operation may fail."""
    checker = get_checker(promise.checker)
    return bool(promise.bound) and checker.TIMING and checker.kind is not Kind.FAILURES


def _spans_where_speed_mattered(recorded: Round, kind: Kind, finding: Finding) -> list[Span]:
    t0 = recorded.fault_at
    measured_ns = int((finding.measured or 0) * 1e6)
    is_about_outage = kind in (Kind.OUTAGE, Kind.RECOVERY)
    if (is_about_outage and finding.measured is None) or kind is Kind.LEADER_CHANGES:
        return [(t0, recorded.events[-1].at)]

    if is_about_outage or kind in (Kind.FAILURES, Kind.SERVICE):
        clients = list(recorded.clients.values())
        bad = [(op.start, op.end) for client in clients for op in client.operations if op.outcome != "ok"]
        held = interruption_spans(clients, t0) if is_about_outage else []
        outage_end = t0 + measured_ns if kind is Kind.OUTAGE else t0  # only the figure of an OUTAGE counts from t0
        return merge_spans([(t0, outage_end), *bad, *held], gap_ns=MIN_WINDOW_NS)

    # Without a figure, the event never happened or two servers led, and speed explains neither.
    if kind is Kind.TIME and finding.measured is not None:
        # Such a time counts from t0 or from the fault's end, so the span allows for both.
        return [(recorded.hold_ended_at or t0, (recorded.reverted_at or t0) + measured_ns)]

    if kind is Kind.LATENCY:
        last_starts = (client.operations[-1].start for client in recorded.clients.values() if client.operations)
        return merge_spans((last - MAX_WINDOW_NS, last) for last in last_starts)
    return []


def _judge_with_allowance(
    recorded: Round, promise: Promise, finding: Finding, recheck: Recheck, critical_spans: list[Span]
) -> Finding:
    checker = get_checker(promise.checker)
    slow_spans = slowness.slow_stretches(recorded)
    factor = slowness.MAX_BOUND_FACTOR if ns_in_common(slow_spans, critical_spans) > 0 else 1
    if checker.kind is Kind.SERVICE:  # whether service returns at all does not depend on time
        return finding
    if checker.kind is Kind.LEADER_CHANGES:  # a leader that answers too late is replaced
        return recheck(recorded, factor * (promise.bound or 0))
    if finding.verdict == "fail" and promise.bound and bounds_a_time(promise):
        if finding.measured is None:
            return finding
        slow_ms = ns_to_ms(ns_in_common(slowness.slow_or_stalled_spans(recorded), critical_spans))
        return recheck(recorded, slowness.extended_bound_ms(promise.bound, slow_ms))
    if finding.measured is None and not recorded.settings.get("normal_again"):
        return finding
    if checker.kind is Kind.LATENCY:  # the wait for the failover has its own bound, and is not excused
        excused = _with_timeouts_excused(recorded, slow_spans, except_outage=True)
        return checker.check(excused, promise.bound, margin=factor)
    return recheck(_with_timeouts_excused(recorded, slow_spans), promise.bound)


def kept_with_unlimited_time(recorded: Round, promise: Promise, recheck: Recheck) -> bool:
    checker = get_checker(promise.checker)
    without_timeouts = _with_timeouts_excused(recorded, [(0, sys.maxsize)], most_ns=inf)
    if checker.kind is Kind.LATENCY:
        finding = checker.check(without_timeouts, promise.bound, margin=inf)
    else:
        finding = recheck(without_timeouts, inf if bounds_a_time(promise) else promise.bound)
    return finding.verdict != "fail"


def _with_timeouts_excused(
    recorded: Round, slow_spans: list[Span], most_ns: float = _MAX_EXCUSED_NS, except_outage: bool = False
) -> Round:
    """Excuse the timeouts in `slow_spans` or in a stall of our clients, unless a client has over `most_ns` of them."""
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
            prompt_ns = min(_MAX_PROMPT_ERROR_NS, half_limit_ns)
            timeouts += [op for op in explained if op.end - op.start >= prompt_ns]
            prompt_errors += [op for op in explained if op.end - op.start < prompt_ns]
    side_effects = _close_to_timeouts(recorded, timeouts, prompt_errors)
    return replace(recorded, excused=frozenset(op.id for op in (*timeouts, *side_effects)))


def _touches(spans: list[Span], op: Operation) -> bool:
    return ns_covered_by(spans, op.start, op.end + 1) > 0


def _close_to_timeouts(recorded: Round, timeouts: list[Operation], prompt_errors: list[Operation]) -> list[Operation]:
    """Return the prompt errors during or soon after a timeout: servers then time out on each other, and refuse clients.

    The clients of the store under fault time out even on a fast machine, so they excuse no errors of other clients.
    """
    t0 = recorded.fault_at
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
