"""Checks that a staged fault hit at its stage of the failover, and how quickly.

Such an experiment injects a fault, waits until the servers' logs show a stage such as `promoting`, and then undoes the
fault or injects a second one.
"""

from __future__ import annotations

from chaosblink.history import STAGE, Event
from chaosblink.judgement.checkers.facts import Fact, What, names
from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.recording.files import TIMELINE


@checks(TIMELINE, T0, timing=True)
def stage_hit(recorded: Round, bound: float) -> Finding:
    """Check that the first fault ended, or the second one hit, at most `bound` ms after the stage.

    The timeline has the log line that shows the stage. The line's own timestamp counts if it has milliseconds;
    otherwise, the time at which we read it. If the stage is not reached within 60 s, the finding is unknown.
    """
    found = [event for event in recorded.events if event.kind == STAGE]
    if not found:
        return unknown("the failover was not seen to reach its stage")
    event = max(found, key=lambda each: each.data["reaction_ms"])
    stage, reaction, victims = event.data["stage"], event.data["reaction_ms"], event.data["victims"]
    if event.at < recorded.hit_at:
        return unknown(f"the stage {stage} came before the fault, so it belongs to another failover")
    if not _followed(recorded, event):
        return unknown(f"no proof that `{event.data['then']}` hit {names(victims)} at the stage {stage}")
    when = f"{event.data['instance']} reached the stage {stage} after {milliseconds(event.at - recorded.hit_at):g} ms"
    why = f"{when}; `{event.data['then']}` hit {names(victims)} {reaction:g} ms later"
    fact = Fact(What.STAGE_HIT, server=event.data["instance"], ms=reaction, detail=why)
    return Finding.of("pass" if reaction <= bound else "fail", reaction, fact)


def _followed(recorded: Round, stage: Event) -> bool:
    """Return whether the timeline proves the reaction to a stage: the second fault hit, or the first was undone."""
    proofs = recorded.faults("healed" if stage.data["then"] == "revert" else "bitten")
    return any(each.at >= stage.at and each.data["victims"] == stage.data["victims"] for each in proofs)
