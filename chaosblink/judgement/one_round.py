"""Applies the checkers to one round, and then the rules that may keep the fault from being blamed.

A promise names a checker and gives it a bound. A failure may then be excused: by a maintenance that took a store out of
our sight, by our own credentials, by a slow machine, or by trouble from before the fault. Each of these rules has its
own module.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from math import inf, isfinite
from typing import SupportsFloat

from chaosblink.judgement import (
    client_errors,
    failed_baseline,
    harm,
    not_timed,
    out_of_sight,
    own_trouble,
    speed_before_fault,
)
from chaosblink.judgement.allowance import only_late
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.failover import unreplaced_ms
from chaosblink.judgement.checkers.finding import Finding, Kind, unknown
from chaosblink.judgement.checkers.outage import configured_ms
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.sent_load import shortfall
from chaosblink.judgement.promises import Promise
from chaosblink.recording.verdicts import WORST_FIRST

Allowed = Mapping[str, float]
"""The longest outage (ms) that each component's live settings may allow. Slowness never excuses slower settings."""


@dataclass(frozen=True, slots=True)
class Checked:
    """The findings of one round. Its recordings are dropped to save memory."""

    outline: Round
    findings: dict[str, Finding]
    blind_spots: dict[str, str]
    """For each promise that could have been broken unseen, how our clients stood still, sent too little or died."""
    harms: dict[str, harm.Harm | None]
    """The harm of each promise that was not kept."""


def check_round(recorded: Round, promises: Sequence[Promise], allowed: Allowed) -> Checked:
    """Judge one round by each of these promises."""
    blind_spots: dict[str, str] = {}
    findings, too_light = {}, missing_load(recorded)
    for promise in promises:
        bounded = replace(promise, bound=_bound(recorded, promise))
        check = partial(judge_promise, promise=bounded, allowed=allowed)
        if trouble := recorded.settings.get("own_trouble"):
            failure = own_trouble.proven(recorded, trouble, checker(promise.checker), check)
            findings[promise.id] = failure or unknown(trouble["why"])
            blind_spots |= {} if failure else {promise.id: trouble["why"]}
            continue
        findings[promise.id] = check(recorded)
        if why := not_timed.blind_spot(recorded, bounded, findings[promise.id]):
            blind_spots[promise.id] = why
        elif too_light and _rests_on_load(promise, findings[promise.id]):
            blind_spots[promise.id] = too_light
    amiss = [each for each in promises if findings[each.id].verdict not in ("pass", "not run")]
    harms = {each.id: harm.measure(recorded, each, findings[each.id]) for each in amiss}
    return Checked(recorded.outline(), findings, blind_spots, harms)


def missing_load(recorded: Round) -> str:
    """Say how much of its load Locust sent, if that was too little; otherwise return nothing."""
    try:
        return shortfall(recorded)
    except (AttributeError, KeyError, TypeError, ValueError):  # the checkers report a file in an unexpected format
        return ""


def _rests_on_load(promise: Promise, found: Finding) -> bool:
    """Return whether a finding is a good time under too little load, or the objection to that load."""
    objects = [each.what for each in found.facts] == [What.TOO_LITTLE_LOAD]
    return checker(promise.checker).TIMING if found.verdict == "pass" else objects


def judge_promise(recorded: Round, promise: Promise, allowed: Allowed) -> Finding:
    """Apply a promise's checker to a round, and then the rules that may excuse a failure."""

    def check(other: Round, bound: float | None = promise.bound) -> Finding:
        return _call_checker(other, promise, bound)

    if early := recorded.settings.get("ended_early"):
        return unknown(f"ended early: {early}")
    finding, judge = check(recorded), checker(promise.checker)
    if unseen := out_of_sight.reconsidered(recorded, promise, finding):
        return unseen
    if refused := client_errors.refusal(recorded, finding, check):
        return refused
    if finding.verdict == "fail" and judge.TIMING and judge.kind is not Kind.COMPARISON:
        finding = replace(finding, only_late=only_late(recorded, promise, check))
        if wait := _fixed_wait(recorded, promise, finding, allowed):
            return finding.plus(wait)
        if not recorded.rules.slow_stretches:
            return speed_before_fault.reconsidered(recorded, promise, finding, check)
    if not recorded.rules.slow_stretches:
        return finding
    finding = not_timed.reconsidered(recorded, promise, finding, check)
    return failed_baseline.reconsidered(recorded, judge.kind, finding, check)


def _call_checker(recorded: Round, promise: Promise, bound: float | None) -> Finding:
    """Return the finding of a promise's checker; unknown if the checker, which may be a plug-in's, misbehaves."""
    try:
        found = checker(promise.checker).check(recorded, bound, **promise.arguments)
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        # One file in an unexpected format must not stop the judgement of the others.
        return unknown(f"the round's files have an unexpected format: {type(error).__name__}: {error}")
    except SystemExit:  # a plug-in must not choose our exit code
        found = None
    if not isinstance(found, Finding) or found.verdict not in WORST_FIRST:
        return unknown(f"the checker {promise.checker} returned no Finding with a verdict such as pass or fail")
    if found.measured is None or (isinstance(found.measured, SupportsFloat) and isfinite(found.measured)):
        return found
    why = f"the checker {promise.checker} returned {found.measured!r} instead of a finite number"
    return replace(found, measured=None).plus(why) if found.verdict == "fail" else unknown(why)


def _bound(recorded: Round, promise: Promise) -> float | None:
    """Return a promise's bound. A promise about time that states none gets the one that the live settings allow."""
    return configured_ms(recorded) if promise.bound is None and checker(promise.checker).TIMING else promise.bound


def _fixed_wait(recorded: Round, promise: Promise, late: Finding, allowed: Allowed) -> Fact | str:
    """Return why a time would be late on any machine; empty if a faster machine might have kept the bound."""
    configured, bound = configured_ms(recorded), promise.bound
    if (configured or 0) > allowed.get(recorded.component, inf):
        return Fact(What.SETTINGS_ALLOW, ms=configured)
    if not bound or late.measured is None or checker(promise.checker).kind is not Kind.OUTAGE:
        return ""
    if bound <= (detects := recorded.settings.get("detects_in_ms", 0)):
        return Fact(What.FIXED_WAIT, ms=detects, detail="failure detector")
    for wait in recorded.settings.get("waits", ()) if recorded.undone_at else ():  # waits after a leader is lost
        if bound <= wait["least_ms"] <= late.measured:
            return Fact(What.FIXED_WAIT, ms=wait["least_ms"], detail="failover")
    if bound <= unreplaced_ms(recorded) <= late.measured:
        return "no other server led before the experiment ended the fault"
    return ""
