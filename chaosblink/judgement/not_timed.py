"""Decides which findings of a round are not timed, because its machine could not carry it (docs/measuring.md)."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from math import inf

from chaosblink.history import STAGE, Operation, store_of
from chaosblink.judgement import slowness
from chaosblink.judgement.checkers import checker, service
from chaosblink.judgement.checkers.coverage import stalls
from chaosblink.judgement.checkers.durability import LOSSES
from chaosblink.judgement.checkers.finding import Finding, milliseconds, unknown
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.unaided import waited_for_undo
from chaosblink.judgement.checkers.windows import LONGEST_NS, SHORTEST_NS, Span, covered, joined, last_window
from chaosblink.judgement.promises import Promise
from chaosblink.judgement.slowness import CONTROL, LIGHTEST, NOT_RECOVERED, RECOVERED, TOO_SLOW, Slowness

Check = Callable[[Round, float | None], Finding]
"""Judges a round by one promise, with another bound."""
ABOUT_LEADERS = frozenset({"failover", "leader_stays"})
"""Checkers of leader changes: a leader that answers too late because of a busy machine is replaced too."""
NORMAL_SERVICE = "normal_service"
ABOUT_SERVICE = frozenset({NORMAL_SERVICE, "recovers_unaided", "served_without", "steady_state"})
"""Checkers that ask whether service returns, and not when."""
ON_ANY_MACHINE = frozenset({"configured", "proof", "residue"})
"""Checkers of the settings and of the fault itself, whose answers never depend on the machine."""
NORMAL_AGAIN = "normal_again"
"""In round.json: whether the run saw normal service after the fault."""
PROMPT_MS = 1000.0
"""An error is prompt if it comes sooner than this, and within half of its path's limit."""
CONTROLS = {
    RECOVERED: "service returned at the lightest load",
    NOT_RECOVERED: "service did not return at the lightest load either",
    TOO_SLOW: "the machine could not carry even the lightest load",
}


def about_data(name: str) -> bool:
    """Return whether a checker finds lost or wrong data or two leaders. Nothing excuses these: one failure is final."""
    return name in LOSSES or checker(name).counts_losses or bool(checker(name).wrong_data)


def reconsidered(recorded: Round, promise: Promise, found: Finding, check: Check) -> Finding:
    """Return a finding as not timed if only lateness on a slow machine decided it, and otherwise as it is."""
    name = promise.checker
    if name in ON_ANY_MACHINE or recorded.lacks(*checker(name).NEEDS):
        return found
    if found.verdict == "pass":
        why = _proves_nothing(recorded, name)
        return Finding("not timed", found.measured, f"{_evidence(recorded)}, {why}") if why else found
    if found.verdict not in ("fail", "unknown") or about_data(name) or not (evidence := _evidence(recorded)):
        return found
    again = _without_lateness(recorded, promise, found, check)
    if again.verdict in ("pass", "not timed"):
        return Finding("not timed", found.measured, f"{evidence}: {found.why}")
    if found.verdict == "unknown" or not (checker(name).TIMING or name in ABOUT_SERVICE | ABOUT_LEADERS):
        return found
    if again.verdict == "unknown":
        return Finding("unknown", found.measured, f"{found.why}; {evidence}, and {again.why}")
    return replace(found, why=f"{found.why}; {evidence}, which does not explain it")


def slow_for_long(recorded: Round) -> bool:
    """Return whether the machine was slow for the length of a window, or the load had to be dropped."""
    return _outcome(recorded) in (RECOVERED, TOO_SLOW) or _slow_ns(recorded) >= LONGEST_NS


def given_up(recorded: Round) -> bool:
    """Return whether the round was cut short, because its machine could not carry even the lightest load."""
    return _outcome(recorded) == TOO_SLOW


def _outcome(recorded: Round) -> str:
    return str(recorded.settings.get(CONTROL, {}).get("outcome", ""))


def _began_lightest(recorded: Round) -> bool:
    return recorded.settings.get("pace") == LIGHTEST


def _slow_ns(recorded: Round) -> int:
    stretches = Slowness(recorded.events).stretches(drains_ns=0) if recorded.settings.get(slowness.WATCHED) else []
    return sum(end - start for start, end in stretches)


def _evidence(recorded: Round) -> str:
    """Say what the machine did in the round; empty if it carried all of it."""
    parts = []
    if (machine := Slowness(recorded.events)).stretches():
        worst = max(value for _, value in machine.curve())
        parts.append(
            f"the machine was slow for {_slow_ns(recorded) / 1e9:.0f} s (work took up to {worst:.1f} times as long)"
        )
    if stalled := sum(end - start for start, end in stalls(recorded)):
        parts.append(f"our clients stood still for {milliseconds(stalled):g} ms")
    if _began_lightest(recorded):
        parts.append("the run had dropped to the lightest load")
    return " and ".join([*parts, *filter(None, [CONTROLS.get(_outcome(recorded))])])


def _proves_nothing(recorded: Round, name: str) -> str:
    """Return why a good result does not count: it comes from the lightest load, or compares with a slow time."""
    if (_outcome(recorded) or _began_lightest(recorded)) and (checker(name).TIMING or name == NORMAL_SERVICE):
        return "so the round did not have its whole load"
    if name != NORMAL_SERVICE:
        return ""
    machine, begun = Slowness(recorded.events), service.fault_begun(recorded)
    if not machine.is_slow(begun - LONGEST_NS, begun):
        return ""
    clients, margin = recorded.clients.values(), 1 / machine.between(begun - LONGEST_NS, begun)
    calm = service.calm_since(clients, max(recorded.hit_at, recorded.reverted or 0))
    slower = any(service.abnormal(each, begun, calm, margin) for each in clients)
    return "so the slow service before the fault may hide that it became slower" if slower else ""


def _without_lateness(recorded: Round, promise: Promise, found: Finding, check: Check) -> Finding:
    """Judge the round again, as if nothing had been late while the machine was slow."""
    name, slow = promise.checker, slowness.slow_stretches(recorded)
    if name in ABOUT_LEADERS:  # without a limit to the changes, only two leaders at once remain
        return check(recorded, inf) if covered(slow, recorded.hit_at, inf) else found
    if name == "steps_down" and found.verdict == "fail" and found.measured is None:  # two leaders
        return found
    if given_up(recorded) and (checker(name).TIMING or name in ABOUT_SERVICE):
        return unknown("service was not seen to return")
    if (found.measured is None or name == NORMAL_SERVICE) and not recorded.settings.get(NORMAL_AGAIN):
        return found
    if name == NORMAL_SERVICE:
        ends = [each.operations[-1].start for each in recorded.clients.values() if each.operations]
        margin = inf if any(covered(slow, end - LONGEST_NS, end) for end in ends) else 1.0
        return service.normal_service(_punctual(recorded, slow), promise.bound, margin)
    if not checker(name).TIMING or any(waited_for_undo(recorded, each) for each in recorded.clients.values()):
        return found
    punctual, bound = _punctual(recorded, slow), promise.bound
    if bound and promise.unit.startswith("ms"):
        start, end = _measured_from(recorded, promise)
        lasted_ms = found.measured or check(punctual, bound).measured or bound
        bound += milliseconds(covered(slowness.untimed(recorded), start, end + lasted_ms * 1e6))
    return check(punctual, bound)


def _measured_from(recorded: Round, promise: Promise) -> Span:
    """Return the first and the last moment (ns) from which a promise's time may count."""
    if promise.checker == "stage_hit":
        moments = [event.at for event in recorded.events if event.kind == STAGE]
    elif promise.checker == "redundancy" and recorded.undone_at:
        moments = [recorded.undone_at]
    else:
        moments = [event.at for event in recorded.faults("reverted")] if "after the fault" in promise.unit else []
    return min(moments, default=recorded.t0 or 0), max(moments, default=recorded.t0 or 0)


def _punctual(recorded: Round, slow: list[Span]) -> Round:
    """Return the round as if those operations were good that a slow stretch or a stall made late.

    A prompt error stays bad, unless it stopped at the lightest load, or other operations were late at that moment.
    Servers then time out on each other too, and refuse their clients.
    """
    stalled, lightened = stalls(recorded), _outcome(recorded) == RECOVERED
    late: list[Operation] = []
    prompt: list[Operation] = []
    stopped: list[Operation] = []
    for client in recorded.clients.values():
        half_ns, window = client.limit_ms * 1e6 / 2, last_window(client.operations)
        for op in client.operations:
            if op.outcome == "ok":
                continue
            if not covered(slow, op.start, op.end + 1) and covered(stalled, op.start, op.end) < half_ns:
                continue
            if op.end - op.start >= min(PROMPT_MS * 1e6, half_ns):
                late.append(op)
            else:
                (stopped if lightened and op.start < window[0].start else prompt).append(op)
    return replace(recorded, excused=frozenset(op.id for op in (*late, *stopped, *_beside(recorded, late, prompt))))


def _beside(recorded: Round, late: list[Operation], prompt: list[Operation]) -> list[Operation]:
    """Return the prompt errors that came while an operation was late.

    Clients of the store under fault wait for its failover on any machine, so that wait excuses no other client.
    """
    served_at = {
        path: next((op.start for op in client.operations if op.outcome == "ok" and op.start > recorded.hit_at), inf)
        for path, client in recorded.clients.items()
        if store_of(path) == recorded.store
    }
    unexpected = [op for op in late if not (op.end > recorded.hit_at and op.start < served_at.get(op.path, -inf))]
    own, others = (joined((op.start, op.end + SHORTEST_NS) for op in each) for each in (late, unexpected))
    return [op for op in prompt if covered(own if op.path in served_at else others, op.start, op.end + 1)]
