"""Answers two questions about a promise that was not kept in a round, for the rules in `late_rules`.

Would it be kept with the allowance that a slow machine gets? And would it be kept with unlimited time?
Both are answered by calling its checker again, with a higher bound or with some timeouts counted as successes.

A promise is a release gate such as "writes are back within 8 s": a checker with a bound. The checker's `Kind` says what
it measures, and the finding's `measured` is that figure. A round (`recorded`) is the recording of one fault, and t0 is
the moment at which that took effect. A span is a start and an end in ns.

For example, writes must be back within 8 s, but took 10 s. If the machine was slow for 3 s of that outage, the bound
grows to 11 s. No bound grows beyond MAX_BOUND_FACTOR times its value.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf

from chaosblink.judgement import timeouts
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.finding import Finding, Kind, ns_to_ms
from chaosblink.judgement.checkers.maintenance import interruption_spans
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.slowness import (
    MAX_BOUND_FACTOR,
    extended_bound_ms,
    slow_or_stalled_spans,
    slow_stretches,
)
from chaosblink.judgement.checkers.spans import Span, merge_spans, ns_in_common
from chaosblink.judgement.checkers.windows import MAX_WINDOW_NS, MIN_WINDOW_NS
from chaosblink.judgement.promises import Promise

Recheck = Callable[[Round, float | None], Finding]
"""Calls the promise's checker with a round and a bound."""


def bounds_a_time(promise: Promise) -> bool:
    """Return whether a promise's bound is a time. A time of 0 is not: it means that no operation may fail."""
    checker = get_checker(promise.checker)
    return bool(promise.bound) and checker.TIMING and checker.kind is not Kind.FAILURES


def spans_where_speed_mattered(recorded: Round, kind: Kind, finding: Finding) -> list[Span]:
    """Return the spans (ns) in which a slow machine could have caused a finding; none if speed has no bearing on it."""
    t0 = recorded.fault_at
    round_end = recorded.events[-1].at
    measured_ns = int((finding.measured or 0) * 1e6)
    is_about_outage = kind in (Kind.OUTAGE, Kind.RECOVERY)
    never_recovered = is_about_outage and finding.measured is None
    if never_recovered or kind is Kind.LEADER_CHANGES:
        return [(t0, round_end)]

    if is_about_outage or kind in (Kind.FAILURES, Kind.SERVICE):  # speed mattered while clients were not served
        clients = list(recorded.clients.values())
        bad = [(op.start, op.end) for client in clients for op in client.operations if op.outcome != "ok"]
        # Requests that hang without failing count too, except in the rounds of older releases.
        if is_about_outage and recorded.rules.counts_held_requests:
            bad += interruption_spans(clients, t0)
        outage_end = t0 + measured_ns if kind is Kind.OUTAGE else t0  # only the figure of an OUTAGE counts from t0
        return merge_spans([(t0, outage_end), *bad], gap_ns=MIN_WINDOW_NS)  # this bridges gaps of up to 3 s

    # Any other time, such as that to rejoin. If it has no figure, the event never happened or two servers led, and
    # speed explains neither.
    if kind is Kind.TIME and finding.measured is not None:
        # Such a time counts from t0 or from the fault's end, so the span allows for both. If we held the fault until
        # the clients were served, the end of that hold takes the place of t0.
        earliest_start = recorded.hold_ended_at or t0
        latest_start = recorded.reverted_at or t0
        return [(earliest_start, latest_start + measured_ns)]

    if kind is Kind.LATENCY:  # it is measured in each client's last 10 s at most
        last_starts = (client.operations[-1].start for client in recorded.clients.values() if client.operations)
        return merge_spans((last - MAX_WINDOW_NS, last) for last in last_starts)
    return []


def judge_with_allowance(
    recorded: Round, promise: Promise, finding: Finding, recheck: Recheck, critical_spans: list[Span]
) -> Finding:
    """Judge again, with a slow machine's allowance. `critical_spans` comes from `spans_where_speed_mattered`."""
    checker = get_checker(promise.checker)
    slow_spans = slow_stretches(recorded)
    was_slow_when_it_mattered = ns_in_common(slow_spans, critical_spans) > 0
    factor = MAX_BOUND_FACTOR if was_slow_when_it_mattered else 1

    # 1. Whether service returns at all does not depend on time.
    if checker.kind is Kind.SERVICE:
        return finding
    # 2. A leader that answers too late is replaced, so `factor` times as many changes are allowed.
    if checker.kind is Kind.LEADER_CHANGES:
        return recheck(recorded, factor * (promise.bound or 0))
    # 3. A bound on a time grows by as long as the machine was slow. That cannot help if the time never ended.
    if finding.verdict == "fail" and promise.bound and bounds_a_time(promise):
        if finding.measured is None:
            return finding
        slow_ms = ns_to_ms(ns_in_common(slow_or_stalled_spans(recorded), critical_spans))
        return recheck(recorded, extended_bound_ms(promise.bound, slow_ms))
    # 4. Nothing is allowed if the round has no figure, and never returned to normal service.
    if finding.measured is None and not recorded.settings.get("normal_again"):
        return finding
    # 5. Latency may rise `factor` times as much. The wait for the failover has its own bound, and is not excused.
    if checker.kind is Kind.LATENCY:
        return checker.check(
            timeouts.with_timeouts_excused(recorded, slow_spans, except_outage=True), promise.bound, margin=factor
        )
    # 6. For any other promise, timeouts in the slow spans count as successes, up to a limit for each client.
    return recheck(timeouts.with_timeouts_excused(recorded, slow_spans), promise.bound)


def kept_with_unlimited_time(recorded: Round, promise: Promise, recheck: Recheck) -> bool:
    """Return whether a broken promise would not be broken with unlimited time."""
    checker = get_checker(promise.checker)
    without_timeouts = timeouts.with_all_timeouts_excused(recorded)
    if checker.kind is Kind.LATENCY:
        finding = checker.check(without_timeouts, promise.bound, margin=inf)
    else:
        finding = recheck(without_timeouts, inf if bounds_a_time(promise) else promise.bound)
    return finding.verdict != "fail"
