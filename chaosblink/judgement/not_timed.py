"""Judges a late time by what the machine did meanwhile: reads the round, applies `late_rules`, and says why.

A time is "not timed" if it missed its bound, but our own machine was too slow to blame the platform. A slow machine
gets an *allowance*: a higher bound, or some timeouts that count as successes.

A promise is a release gate: a checker with a bound. `finding` is always that checker's result with the promise's own
bound, and `check` calls the checker again with another round or bound.
"""

from __future__ import annotations

from dataclasses import replace
from math import inf

from chaosblink.judgement import allowance, late_rules
from chaosblink.judgement.allowance import Check, only_late
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.coverage import disturbance, stalls
from chaosblink.judgement.checkers.facts import Fact, What, seconds
from chaosblink.judgement.checkers.finding import Finding, Kind, milliseconds
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.slowness import FULL, TOO_SMALL, Slowness, full_before, idle_before, starved
from chaosblink.judgement.checkers.windows import covered, last_window
from chaosblink.judgement.late_rules import LateRule, Timing
from chaosblink.judgement.promises import Promise
from chaosblink.recording.clients import SPARSE_MS

_AS_QUICK = 1.25
"""A machine is as quick as before the fault if work takes at most this many times as long at the round's end."""
_ENDING_NS = 30_000_000_000
"""The round's end means its last 30 s."""
_WHY = {
    LateRule.WITHIN_ALLOWANCE: "{machine}",
    LateRule.STAYED_DOWN: "service did not return, although the machine was as quick as before the fault",
    LateRule.ALLOWANCE_UNPROVEN: "{machine}, and {again}",
    LateRule.MACHINE_TOO_SMALL: TOO_SMALL,
    LateRule.CORES_WERE_FULL: "{machine}",
    LateRule.BEYOND_ALLOWANCE: "{machine}",
}
"""The reason that each rule adds to a finding. The other rules leave a finding as it is.

`{machine}` is what the machine did, and `{again}` is the checker's reason with the allowance.
"""


def about_data(name: str) -> bool:
    """Return whether a checker finds lost or wrong data or two leaders. Nothing excuses these: one failure is final."""
    return checker(name).is_about_loss or bool(checker(name).wrong_data)


def reconsidered(recorded: Round, promise: Promise, finding: Finding, check: Check) -> Finding:
    """Return a finding as not timed if a slow machine explains it, and otherwise as it is."""
    timing, with_allowance = _timing(recorded, promise, finding, check)
    rule, verdict = late_rules.decide(timing)
    if rule not in _WHY:
        return finding
    reason = Fact(
        What.NO_EXCUSE if rule is LateRule.BEYOND_ALLOWANCE else What.NOTE,
        detail=_WHY[rule].format(machine=_about_machine(recorded), again=with_allowance.why),
        plain_detail=_WHY[rule].format(machine=_about_machine(recorded, plain=True), again=with_allowance.why),
    )
    finding = finding.plus(reason)
    if verdict == finding.verdict:
        return finding
    return replace(finding, verdict=verdict, only_late=True, too_small=rule is LateRule.MACHINE_TOO_SMALL)


def _timing(recorded: Round, promise: Promise, finding: Finding, check: Check) -> tuple[Timing, Finding]:
    """Return the facts for the rules, and the finding with a slow machine's allowance."""
    its_checker = checker(promise.checker)
    is_excusable = finding.verdict in ("fail", "unknown") and not about_data(promise.checker)
    if not is_excusable or recorded.lacks(T0, *its_checker.NEEDS):
        return Timing(finding.verdict), finding
    mattered = allowance.when_speed_mattered(recorded, its_checker.kind, finding)
    machine_was_slow_or_full = mattered and _about_machine(recorded)
    if not machine_was_slow_or_full:
        return Timing(finding.verdict), finding

    with_allowance = allowance.with_allowance(recorded, promise, finding, check, mattered)
    time_could_help = finding.verdict == "fail" and its_checker.kind is not Kind.LEADER_CHANGES
    timing = Timing(
        finding.verdict,
        with_allowance=with_allowance.verdict,
        no_idle_cpu=starved(recorded, mattered),
        full_before=full_before(recorded),
        only_late=time_could_help and only_late(recorded, promise, check),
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
    t0 = recorded.hit_at
    end = recorded.events[-1].at
    at_the_end = slowness.between(max(t0, end - _ENDING_NS), end)  # 0 if it was not measured
    return 0 < at_the_end <= _AS_QUICK * slowness.between(0, t0)


def blind_spot(recorded: Round, promise: Promise, finding: Finding) -> str:
    """Return how our clients stood still if a kept promise could have been broken meanwhile; otherwise nothing."""
    its_checker = checker(promise.checker)
    if finding.verdict != "pass" or not its_checker.TIMING or its_checker.kind is Kind.COMPARISON:
        return ""
    stalls_after_fault_ms = [milliseconds(covered([stall], recorded.t0 or 0, inf)) for stall in stalls(recorded)]
    if promise.bound and allowance.bounds_a_time(promise):
        could_hide_a_breach = (finding.measured or 0) + sum(stalls_after_fault_ms) > promise.bound
    else:  # the promise counts failures, and one long stall could hide them
        could_hide_a_breach = max(stalls_after_fault_ms, default=0) > SPARSE_MS
    return disturbance(recorded) if could_hide_a_breach else ""


def _about_machine(recorded: Round, plain: bool = False) -> str:
    """Say what the machine did in the round; empty if it was neither slow nor full."""
    slowness = Slowness(recorded.events)
    clauses = []
    if full_before(recorded):
        clauses.append(f"{FULL} ({idle_before(recorded):.0%} idle)")
    if slow_ns := sum(end - start for start, end in slowness.stretches(drains_ns=0)):
        worst = max(value for _, value in slowness.curve())
        clauses.append(f"the machine was slow for {slow_ns / 1e9:.0f} s (work took up to {worst:.1f} times as long)")
    if stalled_ns := sum(end - start for start, end in stalls(recorded)):
        ms = milliseconds(stalled_ns)
        clauses.append(f"our clients stood still for {seconds(ms) if plain else f'{ms:g} ms'}")
    return " and ".join(clauses)
