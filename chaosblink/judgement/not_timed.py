"""Judges a late time by what the machine did meanwhile: reads the round, applies `late_rules`, and says why.

A time is "not timed" if it missed its bound, but our own machine was too slow to blame the platform. `found` is always
the checker's finding with the promise's own bound, and `check` calls the checker again with another round or bound.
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

_AS_QUICK, _ENDING_NS = 1.25, 30_000_000_000
"""A machine is as quick as before the fault if work takes at most a quarter longer in the round's last 30 s."""
_WHY = {
    LateRule.WITHIN_ALLOWANCE: "{machine}",
    LateRule.STAYED_DOWN: "service did not return, although the machine was as quick as before the fault",
    LateRule.ALLOWANCE_UNPROVEN: "{machine}, and {again}",
    LateRule.MACHINE_TOO_SMALL: TOO_SMALL,
    LateRule.CORES_WERE_FULL: "{machine}",
    LateRule.BEYOND_ALLOWANCE: "{machine}",
}
"""The other rules leave a finding as it is."""


def about_data(name: str) -> bool:
    """Return whether a checker finds lost or wrong data or two leaders. Nothing excuses these: one failure is final."""
    return checker(name).is_about_loss or bool(checker(name).wrong_data)


def reconsidered(recorded: Round, promise: Promise, found: Finding, check: Check) -> Finding:
    """Return a finding as not timed if a slow machine explains it, and otherwise as it is."""
    timing, again = _timing(recorded, promise, found, check)
    rule, verdict = late_rules.decide(timing)
    if rule not in _WHY:
        return found
    what = What.NO_EXCUSE if rule is LateRule.BEYOND_ALLOWANCE else What.NOTE
    exact, plain = (
        _WHY[rule].format(machine=_about_machine(recorded, plain), again=again.why) for plain in (False, True)
    )
    found = found.plus(Fact(what, detail=exact, plain_detail=plain))
    if verdict == found.verdict:
        return found
    return replace(found, verdict=verdict, only_late=True, too_small=rule is LateRule.MACHINE_TOO_SMALL)


def _timing(recorded: Round, promise: Promise, found: Finding, check: Check) -> tuple[Timing, Finding]:
    """Return the facts for the rules, and the finding with a slow machine's allowance."""
    judge = checker(promise.checker)
    if found.verdict not in ("fail", "unknown") or about_data(promise.checker) or recorded.lacks(T0, *judge.NEEDS):
        return Timing(found.verdict), found
    mattered = allowance.when_speed_mattered(recorded, judge.kind, found)
    if not mattered or not _about_machine(recorded):
        return Timing(found.verdict), found
    again = allowance.with_allowance(recorded, promise, found, check, mattered)
    time_could_help = found.verdict == "fail" and judge.kind is not Kind.LEADER_CHANGES
    timing = Timing(
        found.verdict,
        with_allowance=again.verdict,
        no_idle_cpu=starved(recorded, mattered),
        full_before=full_before(recorded),
        only_late=time_could_help and only_late(recorded, promise, check),
        stayed_down=_never_returned(recorded, judge.kind, found) and _as_quick_as_before(recorded),
    )
    return timing, again


def _never_returned(recorded: Round, kind: Kind, found: Finding) -> bool:
    """Return whether a finding is about service that still mostly failed when the round gave up waiting."""
    if not recorded.rules.staying_down_fails or recorded.settings.get("normal_again", True):
        return False
    if found.measured is not None and kind not in (Kind.FAILURES, Kind.LATENCY, Kind.SERVICE):
        return False
    windows = (last_window(client.operations) for client in recorded.clients.values())
    return any(2 * sum(op.outcome != "ok" for op in window) > len(window) for window in windows)


def _as_quick_as_before(recorded: Round) -> bool:
    machine, t0, end = Slowness(recorded.events), recorded.hit_at, recorded.events[-1].at
    return 0 < machine.between(max(t0, end - _ENDING_NS), end) <= _AS_QUICK * machine.between(0, t0)


def blind_spot(recorded: Round, promise: Promise, found: Finding) -> str:
    """Return how our clients stood still if a kept promise could have been broken meanwhile; otherwise nothing."""
    judge = checker(promise.checker)
    if found.verdict != "pass" or not judge.TIMING or judge.kind is Kind.COMPARISON:
        return ""
    stalled = [milliseconds(covered([each], recorded.t0 or 0, inf)) for each in stalls(recorded)]
    if promise.bound and allowance.bounds_a_time(promise):
        return disturbance(recorded) if (found.measured or 0) + sum(stalled) > promise.bound else ""
    return disturbance(recorded) if max(stalled, default=0) > SPARSE_MS else ""


def _about_machine(recorded: Round, plain: bool = False) -> str:
    """Say what the machine did in the round; empty if it was neither slow nor full."""
    machine, parts = Slowness(recorded.events), []
    if full_before(recorded):
        parts.append(f"{FULL} ({idle_before(recorded):.0%} idle)")
    if slow := sum(end - start for start, end in machine.stretches(drains_ns=0)):
        worst = max(value for _, value in machine.curve())
        parts.append(f"the machine was slow for {slow / 1e9:.0f} s (work took up to {worst:.1f} times as long)")
    if stalled := sum(end - start for start, end in stalls(recorded)):
        ms = milliseconds(stalled)
        parts.append(f"our clients stood still for {seconds(ms) if plain else f'{ms:g} ms'}")
    return " and ".join(parts)
