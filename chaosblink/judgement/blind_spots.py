"""Finds the kept promises that could have been broken unseen, because our own clients stood still.

A promise is a checker function with a bound, and `finding` is its result for one round (one injected fault). A checker
with TIMING measures a time, or counts operations that failed.

For example, a promise allows an outage of 8 s, and our clients measured 7 s. If their own process stalled for 2 s after
the fault, the outage may have lasted 9 s.
"""

from __future__ import annotations

from math import inf

from chaosblink.judgement import allowance
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.finding import Finding, Kind, ns_to_ms
from chaosblink.judgement.checkers.late_clients import client_stalls, describe_disturbance
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.spans import ns_covered_by
from chaosblink.judgement.promises import Promise
from chaosblink.recording.clients import MAX_PROBE_INTERVAL_MS


def describe_blind_spot(recorded: Round, promise: Promise, finding: Finding) -> str:
    """Return how our clients stood still if a kept promise could have been broken meanwhile; otherwise nothing."""
    its_checker = get_checker(promise.checker)
    judges_all_rounds_together = its_checker.kind is Kind.COMPARISON  # its figure belongs to no single round
    if finding.verdict != "pass" or not its_checker.TIMING or judges_all_rounds_together:
        return ""
    fault_at = recorded.t0 or 0  # if that moment was not recorded, every stall counts
    stalls_after_fault_ms = [ns_to_ms(ns_covered_by([stall], fault_at, inf)) for stall in client_stalls(recorded)]
    if promise.bound and allowance.bounds_a_time(promise):
        could_hide_a_breach = (finding.measured or 0) + sum(stalls_after_fault_ms) > promise.bound
    else:  # the promise counts failures, and one long stall could hide them
        could_hide_a_breach = max(stalls_after_fault_ms, default=0) > MAX_PROBE_INTERVAL_MS
    return describe_disturbance(recorded) if could_hide_a_breach else ""
