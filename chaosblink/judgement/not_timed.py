"""Decides whether our own slow machine explains a promise that was not kept in a round (one injected fault).

If it does, the verdict is "not timed": the platform is neither blamed nor cleared. This module collects the facts from
the round, lets `late_rules` decide, and adds the reason to the finding.

A promise is a checker function with a bound, such as "writes are back within 8 s", and `finding` is its result. A slow
machine gets an *allowance*: a higher bound, or some timeouts that count as successes. If writes were back after 10 s,
and the machine was slow for 3 s of those, the bound becomes 11 s and the finding is not timed.

The machine is *slow* while a fixed piece of work takes too long (`Slowness`). Its cores are *full* if they have almost
no idle time, however fast they are.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from chaosblink.judgement import allowance, late_rules
from chaosblink.judgement.allowance import Recheck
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
    LateRule.ALLOWANCE_UNPROVEN: "{machine}, and {with_allowance}",
    LateRule.MACHINE_TOO_SMALL: MACHINE_TOO_SMALL_TEXT,
    LateRule.CORES_WERE_FULL: "{machine}",
    LateRule.BEYOND_ALLOWANCE: "{machine}",
}
"""The reason that each rule adds to a finding. The other rules leave a finding as it is.

`{machine}` is what the machine did, and `{with_allowance}` is the checker's reason on its second call.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class _MachineTrouble:
    """The ways in which our own machine hindered a round."""

    idle_share_if_full: float | None
    """The cores' idle share before the fault; None if they were not full."""
    slow_ns: int
    worst_slowness: float | None
    """How many times as long as on the reference machine work took at worst; None if it was never slow."""
    stalled_ns: int
    """For how long our clients' process stood still."""

    def describe(self, *, plain: bool) -> str:
        """Put it into words. `plain` rounds the times for the report."""
        clauses = []
        if self.idle_share_if_full is not None:
            clauses.append(f"{CORES_WERE_FULL_TEXT} ({self.idle_share_if_full:.0%} idle)")
        if self.worst_slowness is not None:
            how_slow = f"work took up to {self.worst_slowness:.1f} times as long"
            clauses.append(f"the machine was slow for {self.slow_ns / 1e9:.0f} s ({how_slow})")
        if self.stalled_ns:
            ms = ns_to_ms(self.stalled_ns)
            duration = format_duration(ms) if plain else f"{ms:g} ms"
            clauses.append(f"our clients stood still for {duration}")
        return " and ".join(clauses)


def excuse_slow_machine(recorded: Round, promise: Promise, finding: Finding, recheck: Recheck) -> Finding:
    """Return a finding as not timed if a slow machine explains it. `recheck` calls the promise's checker again."""
    # 1. The finding stays unless the machine had trouble, and its speed can matter to this finding.
    checker = get_checker(promise.checker)
    is_excusable = finding.verdict in ("fail", "unknown") and not finds_data_damage(promise.checker)
    if not is_excusable or recorded.why_unusable(T0, *checker.NEEDS):  # it lacks the fault's time, or a needed file
        return finding
    critical_spans = allowance.spans_where_speed_mattered(recorded, checker.kind, finding)
    if not critical_spans:
        return finding
    trouble = _machine_trouble(recorded)
    if trouble is None:
        return finding

    # 2. Judge again with the allowance, and let the first rule that fits these facts decide.
    with_allowance = allowance.judge_with_allowance(recorded, promise, finding, recheck, critical_spans)
    time_could_help = finding.verdict == "fail" and checker.kind is not Kind.LEADER_CHANGES
    timing = Timing(
        finding.verdict,
        with_allowance=with_allowance.verdict,
        no_idle_cpu=had_no_idle_cpu(recorded, critical_spans),
        full_before=cores_full_before_fault(recorded),
        only_late=time_could_help and allowance.kept_with_unlimited_time(recorded, promise, recheck),
        stayed_down=_service_never_returned(recorded, checker.kind, finding) and _ended_as_quick_as_before(recorded),
    )
    rule, verdict = late_rules.decide(timing)
    if rule not in _REASON_TEMPLATES:
        return finding

    # 3. Add the rule's reason. Some rules confirm the verdict, and only say why the machine is no excuse.
    finding = finding.plus(_reason(rule, trouble, with_allowance))
    if verdict == finding.verdict:
        return finding
    return replace(finding, verdict=verdict, only_late=True, too_small=rule is LateRule.MACHINE_TOO_SMALL)


def _reason(rule: LateRule, trouble: _MachineTrouble, with_allowance: Finding) -> Fact:
    """Word why a rule applies: with exact times for verdicts.json, and plainly for the report."""
    template = _REASON_TEMPLATES[rule]
    return Fact(
        What.NO_EXCUSE if rule is LateRule.BEYOND_ALLOWANCE else What.NOTE,
        detail=template.format(machine=trouble.describe(plain=False), with_allowance=with_allowance.why),
        plain_detail=template.format(machine=trouble.describe(plain=True), with_allowance=with_allowance.why),
    )


def _service_never_returned(recorded: Round, kind: Kind, finding: Finding) -> bool:
    """Return whether most of some client's operations still failed when the round gave up waiting."""
    if not recorded.rules.staying_down_fails:  # an older release recorded the round, without this rule
        return False
    if recorded.settings.get("normal_again", True):  # the run itself saw every client served again
        return False
    figure_is_a_count = kind in (Kind.FAILURES, Kind.LATENCY, Kind.SERVICE)
    if finding.measured is not None and not figure_is_a_count:  # a measured time shows that service returned
        return False
    for client in recorded.clients.values():
        final_operations = last_window(client.operations)  # about the last 50
        failed = sum(op.outcome != "ok" for op in final_operations)
        if 2 * failed > len(final_operations):
            return True
    return False


def _ended_as_quick_as_before(recorded: Round) -> bool:
    """Return whether the machine was about as quick at the round's end as before the fault."""
    slowness = Slowness(recorded.events)
    round_end = recorded.events[-1].at
    before_fault = slowness.between(0, recorded.fault_at)
    at_the_end = slowness.between(max(recorded.fault_at, round_end - _END_OF_ROUND_NS), round_end)
    was_measured = at_the_end > 0
    return was_measured and at_the_end <= _MAX_SLOWDOWN_AT_END * before_fault


def _machine_trouble(recorded: Round) -> _MachineTrouble | None:
    """Return what was wrong with our machine in a round; None if nothing was."""
    slowness = Slowness(recorded.events)
    were_cores_full = cores_full_before_fault(recorded)
    slow_spans = slowness.stretches(drains_ns=0)  # without the time that queues need to drain afterwards
    slow_ns = sum(end - start for start, end in slow_spans)
    stalled_ns = sum(end - start for start, end in client_stalls(recorded))
    if not (were_cores_full or slow_ns or stalled_ns):
        return None
    return _MachineTrouble(
        idle_share_if_full=idle_share_before_fault(recorded) if were_cores_full else None,
        slow_ns=slow_ns,
        worst_slowness=max(factor for _, factor in slowness.curve()) if slow_ns else None,
        stalled_ns=stalled_ns,
    )
