"""Says where the seconds of an outage went, as in `4.2 s without writes: 3.1 s until a standby led, then ...`.

The report shows this for the worst round (one injection) of a fault. `outage_stages` divides the outage into stages,
and this module looks for the cause of each. All times are ms after the fault.

A `FailoverWait` is a delay that follows from a server's settings, such as a failure detector's timeout. A stage is
explained if such a wait fits its length, and only then are the settings named.

A `Failover` has the facts of the round: whether the fault hit the leader, whether it was `sudden` (a kill) or `planned`
(a switchover), and when we undid it (`undone_ms`). LEADER_STAGE is the wait for a new leader. An outage is `complete`
if writes came back; otherwise its length is only a lower bound.
"""

from __future__ import annotations

import math
from dataclasses import replace

from chaosblink.components.waits import LEADER_STAGE, STAGE_OVERHEAD_MS, FailoverWait
from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.judgement.impact.downtime import EACH_OUTAGE_CHECKER, Downtime, RoundDowntime
from chaosblink.report.diagnosis.outage_stages import (
    FAULT_STAGE,
    UNTIL_BACK_WORDS,
    OutageStage,
    divide_into_stages,
    waits_in_stage,
)
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.recovery import BRIEF_STAGE_MS, Failover

_ROUNDING_MS = 100
"""Stages are shown in tenths of a second."""
SETTINGS_NOT_READ = "The failover's settings could not be read."


def explain_outage(downtime: Downtime[RoundFigures]) -> tuple[str, list[OutageStage]]:
    """Return a text about the worst round's outage, and its stages.

    Both are empty if writes never stopped, or if the round ran the user's maintenance command instead of a fault.
    """
    worst = downtime.worst
    if worst is None or not worst.ms or worst.round.maintenance:
        return "", []
    failover = worst.round.failover
    has_several_faults = downtime.checker == EACH_OUTAGE_CHECKER or failover.fault_count > 1
    if has_several_faults:
        return f"{_describe_total(worst)}, from several faults in a row; they are not divided into stages.", []

    stages = [_with_cause(stage, failover) for stage in divide_into_stages(worst)]
    sentences = [describe_stages(worst, stages)]
    sentences += [f"{stage.cause}{_in_brackets(stage.settings)}." for stage in stages if stage.cause]
    failover_is_unexplained = any(stage.unexplained and stage.stage == LEADER_STAGE for stage in stages)
    if failover_is_unexplained and not waits_in_stage(failover, LEADER_STAGE) and not failover.planned:
        sentences.append(SETTINGS_NOT_READ)
    client, client_ms = failover.slowest_stock_client  # a client library with its default settings
    extra_ms = client_ms - worst.ms
    if worst.complete and extra_ms >= BRIEF_STAGE_MS:
        sentences.append(f"The stock client {client} needed {format_duration(extra_ms)} more.")
    return " ".join(sentences), stages


def _describe_total(worst: RoundDowntime[RoundFigures]) -> str:
    return f"{'' if worst.complete else 'Over '}{format_duration(worst.ms)} without writes"


def _in_brackets(settings: list[str]) -> str:
    return f" ({', '.join(f'`{name}`' for name in settings)})" if settings else ""


def describe_stages(
    worst: RoundDowntime[RoundFigures], stages: list[OutageStage], unexplained_mark: str = " (unexplained)"
) -> str:
    """Return the sentence that lists the stages with their lengths. `unexplained_mark` follows each unexplained one.

    It rounds the running total instead of each length, so that the lengths shown add up to the total shown.
    """
    if [stage.words for stage in stages] == [UNTIL_BACK_WORDS]:
        suffix = unexplained_mark if stages[0].unexplained else ""
        return f"{_describe_total(worst)}: one interruption, without distinct stages{suffix}."
    parts = []
    exact_total_ms = 0.0
    shown_total_ms = 0.0
    for stage in stages:
        exact_total_ms += stage.ms
        rounded_up_ms = _ROUNDING_MS * math.ceil(exact_total_ms / _ROUNDING_MS - 1e-6)  # 1e-6 absorbs float errors
        next_total_ms = worst.ms if stage is stages[-1] else rounded_up_ms
        length_ms = next_total_ms - shown_total_ms
        if shown_total_ms:  # the rounding up of earlier stages must not make this one vanish
            length_ms = max(length_ms, _ROUNDING_MS)
        suffix = unexplained_mark if stage.unexplained else ""
        parts.append(f"{format_duration(length_ms)} {stage.words}{suffix}")
        shown_total_ms = next_total_ms
    return f"{_describe_total(worst)}: {', then '.join(parts)}."


def _wait_beyond_fault(stage: OutageStage, failover: Failover) -> FailoverWait | None:
    """Return the wait that prevented a failover, because it is longer than we kept the fault in place."""
    waits = waits_in_stage(failover, LEADER_STAGE)
    we_awaited_failover = failover.leader_was_hit and failover.sudden and failover.fault_held_until_served
    if stage.stage != FAULT_STAGE or not we_awaited_failover or not waits:
        return None
    return waits[0] if all(wait.least_ms > (failover.undone_ms or 0) for wait in waits) else None


def _with_cause(stage: OutageStage, failover: Failover) -> OutageStage:
    """Return the stage with the wait that accounts for it, if any does."""
    possible = (wait for wait in waits_in_stage(failover, stage.stage) if _can_have_occurred(wait, stage, failover))
    fitting = next((wait for wait in possible if wait.accounts_for(stage.start_ms, stage.end_ms)), None)
    if wait := fitting or _wait_beyond_fault(stage, failover):
        return replace(stage, cause=wait.says, settings=list(wait.settings), limit=wait.limit, unexplained=False)

    # Two kinds of stage need no cause: the time in which we had frozen the leader, and a brief one.
    leader_was_frozen = (
        failover.traits.freezes and failover.old_leader_led_again and stage.end_ms <= (failover.undone_ms or 0)
    )
    is_switchover = failover.planned and stage.stage == LEADER_STAGE
    is_brief = stage.ms < (STAGE_OVERHEAD_MS if is_switchover else BRIEF_STAGE_MS)
    return replace(stage, unexplained=False) if leader_was_frozen or is_brief else stage


def _can_have_occurred(wait: FailoverWait, stage: OutageStage, failover: Failover) -> bool:
    """Return whether the servers can have gone through this wait in this stage, whatever its length.

    A wait in LEADER_STAGE, or one that counts from the fault on, is a failure detector's, and has further conditions.
    """
    undone_meanwhile = (failover.undone_ms or math.inf) < stage.end_ms
    if failover.old_leader_led_again or undone_meanwhile:  # either may have ended the stage in place of the wait
        return False
    detects_lost_leader = wait.stage == LEADER_STAGE or wait.from_fault
    if not detects_lost_leader:
        return True
    # Failure detection runs only if the leader really vanished, and some timeouts only if it could not say goodbye.
    if failover.planned or not failover.leader_was_hit:
        return False
    if wait.only_if_sudden and not failover.sudden:
        return False
    return wait.stage == LEADER_STAGE or stage.ms >= BRIEF_STAGE_MS
