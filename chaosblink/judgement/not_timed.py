"""Judges a late time by what the machine did meanwhile: reads the round, applies `late_rules`, and says why.

A time is "not timed" if it missed its bound, but our own machine was too slow to blame the platform. A slow machine
gets an *allowance*: a higher bound, or some timeouts that count as successes.

A promise is a release gate: a checker with a bound. `finding` is always that checker's result with the promise's own
bound, and `check` calls the checker again with another round or bound.
"""

from __future__ import annotations

from dataclasses import replace

from chaosblink.judgement import allowance, late_rules
from chaosblink.judgement.allowance import Recheck, kept_with_unlimited_time
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.facts import Fact, What, format_duration
from chaosblink.judgement.checkers.finding import Finding, Kind, ns_to_ms
from chaosblink.judgement.checkers.late_clients import client_stalls
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.slowness import (
    CORES_WERE_FULL_TEXT,
    MACHINE_TOO_SMALL_TEXT,
    Slowness,
    cores_full_before_fault,
    had_no_idle_cpu,
    idle_share_before_fault,
)
from chaosblink.judgement.checkers.windows import last_window
from chaosblink.judgement.data_damage import finds_data_damage
from chaosblink.judgement.late_rules import LateRule, Timing
from chaosblink.judgement.promises import Promise

_MAX_SLOWDOWN_AT_END = 1.25
"""A machine is as quick as before the fault if work takes at most this many times as long at the round's end."""
_END_OF_ROUND_NS = 30_000_000_000
"""The round's end means its last 30 s."""
_REASON_TEMPLATES = {
    LateRule.WITHIN_ALLOWANCE: "{machine}",
    LateRule.STAYED_DOWN: "service did not return, although the machine was as quick as before the fault",
    LateRule.ALLOWANCE_UNPROVEN: "{machine}, and {again}",
    LateRule.MACHINE_TOO_SMALL: MACHINE_TOO_SMALL_TEXT,
    LateRule.CORES_WERE_FULL: "{machine}",
    LateRule.BEYOND_ALLOWANCE: "{machine}",
}
"""The reason that each rule adds to a finding. The other rules leave a finding as it is.

`{machine}` is what the machine did, and `{again}` is the checker's reason with the allowance.
"""


def excuse_slow_machine(recorded: Round, promise: Promise, finding: Finding, check: Recheck) -> Finding:
    """Return a finding as not timed if a slow machine explains it, and otherwise as it is."""
    timing, with_allowance = _timing(recorded, promise, finding, check)
    rule, verdict = late_rules.decide(timing)
    if rule not in _REASON_TEMPLATES:
        return finding
    reason = Fact(
        What.NO_EXCUSE if rule is LateRule.BEYOND_ALLOWANCE else What.NOTE,
        detail=_REASON_TEMPLATES[rule].format(machine=_describe_machine(recorded), again=with_allowance.why),
        plain_detail=_REASON_TEMPLATES[rule].format(
            machine=_describe_machine(recorded, plain=True), again=with_allowance.why
        ),
    )
    finding = finding.plus(reason)
    if verdict == finding.verdict:
        return finding
    return replace(finding, verdict=verdict, only_late=True, too_small=rule is LateRule.MACHINE_TOO_SMALL)


def _timing(recorded: Round, promise: Promise, finding: Finding, check: Recheck) -> tuple[Timing, Finding]:
    """Return the facts for the rules, and the finding with a slow machine's allowance."""
    its_checker = get_checker(promise.checker)
    is_excusable = finding.verdict in ("fail", "unknown") and not finds_data_damage(promise.checker)
    if not is_excusable or recorded.why_unusable(T0, *its_checker.NEEDS):
        return Timing(finding.verdict), finding
    mattered = allowance.spans_where_speed_mattered(recorded, its_checker.kind, finding)
    machine_was_slow_or_full = mattered and _describe_machine(recorded)
    if not machine_was_slow_or_full:
        return Timing(finding.verdict), finding

    with_allowance = allowance.judge_with_allowance(recorded, promise, finding, check, mattered)
    time_could_help = finding.verdict == "fail" and its_checker.kind is not Kind.LEADER_CHANGES
    timing = Timing(
        finding.verdict,
        with_allowance=with_allowance.verdict,
        no_idle_cpu=had_no_idle_cpu(recorded, mattered),
        full_before=cores_full_before_fault(recorded),
        only_late=time_could_help and kept_with_unlimited_time(recorded, promise, check),
        stayed_down=_never_returned(recorded, its_checker.kind, finding) and _as_quick_as_before(recorded),
    )
    return timing, with_allowance


def _never_returned(recorded: Round, kind: Kind, finding: Finding) -> bool:
    """Return whether a finding is about service that still mostly failed when the round gave up waiting."""
    if not recorded.rules.staying_down_fails:  # an older release recorded the round
        return False
    if recorded.settings.get("normal_again", True):
        return False
    measured_an_end = finding.measured is not None and kind not in (Kind.FAILURES, Kind.LATENCY, Kind.SERVICE)
    if measured_an_end:  # the figures of those three kinds are counts, which do not show that service returned
        return False
    last_operations = (last_window(client.operations) for client in recorded.clients.values())
    return any(2 * sum(op.outcome != "ok" for op in window) > len(window) for window in last_operations)


def _as_quick_as_before(recorded: Round) -> bool:
    slowness = Slowness(recorded.events)
    t0 = recorded.fault_at
    end = recorded.events[-1].at
    at_the_end = slowness.between(max(t0, end - _END_OF_ROUND_NS), end)  # 0 if it was not measured
    return 0 < at_the_end <= _MAX_SLOWDOWN_AT_END * slowness.between(0, t0)


def _describe_machine(recorded: Round, plain: bool = False) -> str:
    """Say what the machine did in the round; empty if it was neither slow nor full."""
    slowness = Slowness(recorded.events)
    clauses = []
    if cores_full_before_fault(recorded):
        clauses.append(f"{CORES_WERE_FULL_TEXT} ({idle_share_before_fault(recorded):.0%} idle)")
    if slow_ns := sum(end - start for start, end in slowness.stretches(drains_ns=0)):
        worst = max(value for _, value in slowness.curve())
        clauses.append(f"the machine was slow for {slow_ns / 1e9:.0f} s (work took up to {worst:.1f} times as long)")
    if stalled_ns := sum(end - start for start, end in client_stalls(recorded)):
        ms = ns_to_ms(stalled_ns)
        clauses.append(f"our clients stood still for {format_duration(ms) if plain else f'{ms:g} ms'}")
    return " and ".join(clauses)
