"""Divides the time without writes in one round (one injection of a fault) into stages.

The report shows an outage as a sum, such as "9 s until a standby led, 2 s until PgPool followed". The module
`explanation` calls `divide_into_stages`, and then looks for the timeout (a `FailoverWait`) that explains each stage.

A stage ends at a milestone of the failover: we undid the fault, a server led, it acknowledged a write, or the proxy
followed. All times are ms after the fault.

`worst` is always the experiment's worst round. `worst.outage.spans` has the start and end of each interruption of its
writes, and only the first is divided at milestones. `worst.round.failover` has the time of each milestone.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from chaosblink.components.waits import LEADER_STAGE, PROXY_STAGE, WRITES_STAGE, FailoverWait
from chaosblink.history import USER_PATH_PREFIX, store_of
from chaosblink.judgement.impact.downtime import RoundDowntime
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.recovery import Failover
from chaosblink.report.wording import component_class

CLIENTS_STAGE, FAULT_STAGE, OTHER_STAGE = "clients", "fault", "other"
"""The stages without a `FailoverWait`: the clients' pools or the application, the fault's length, and the rest."""
MIN_STAGE_MS = 150.0
"""A shorter stage counts to the one before it, because the probers are hardly more precise."""
_RECOVERY_WORDS = "to recover from it"
UNTIL_BACK_WORDS = "until writes succeeded again"


@dataclass(frozen=True, slots=True)
class OutageStage:
    """One stage of an outage, in ms after the fault. `cause` is the sentence of the wait that accounts for it."""

    stage: str
    """What it waits for: one of the constants that end in _STAGE."""
    start_ms: float
    end_ms: float
    words: str
    """The words after its length, such as `until a standby led`."""
    cause: str = ""
    settings: list[str] = field(default_factory=list)
    """The settings behind that wait."""
    unexplained: bool = False
    """Whether it still lacks a cause."""
    limit: str = ""
    """How far the product lets those settings be lowered."""

    @property
    def ms(self) -> float:
        """Its length."""
        return self.end_ms - self.start_ms


class _Milestone(NamedTuple):
    """The moment that ends a stage. `end_ms` is None if the round did not have or record it."""

    stage: str
    end_ms: float | None
    words: str


def divide_into_stages(worst: RoundDowntime[RoundFigures]) -> list[OutageStage]:
    """Divide the first interruption of writes at the round's milestones, and append any later interruptions.

    Each stage begins as unexplained, except the fault itself and the recovery from it.
    """
    start_ms, back_ms = worst.outage.spans[0]  # at `back_ms`, writes succeeded again
    later_ms = worst.ms - (back_ms - start_ms)  # the length of all later interruptions
    stages: list[OutageStage] = []
    for milestone in _milestones(worst, back_ms):
        if milestone.end_ms is None:
            continue
        if _writes_never_returned(worst) and milestone.end_ms >= back_ms:  # `back_ms` is then only our last look
            continue
        end_ms = min(milestone.end_ms, back_ms)
        if end_ms - start_ms >= MIN_STAGE_MS:
            unexplained = milestone.stage != FAULT_STAGE
            stages.append(OutageStage(milestone.stage, start_ms, end_ms, milestone.words, unexplained=unexplained))
            start_ms = end_ms
    if back_ms - start_ms >= MIN_STAGE_MS or not stages:
        stages.append(_final_stage(worst, stages, start_ms, back_ms))
    else:  # the rest is too short for a stage of its own
        stages[-1] = replace(stages[-1], end_ms=back_ms)
    return stages + _later_stages(worst, back_ms, later_ms)


def _writes_never_returned(worst: RoundDowntime[RoundFigures]) -> bool:
    """Return whether the first interruption was not seen to end."""
    return len(worst.outage.spans) == 1 and not worst.outage.ended


def _later_stages(worst: RoundDowntime[RoundFigures], back_ms: float, later_ms: float) -> list[OutageStage]:
    """Return the stages of the interruptions after the first, which ended at `back_ms`. They last `later_ms` in all.

    An interruption that lasted until we undid the fault is put down to the fault. All others are one unexplained stage.

    For example, writes were down again from 10 to 11 s and from 20 to 32 s, and we undid the fault at 30 s. That gives
    three stages: 10 s until the fault ended, 2 s to recover from it, and 1 s that is unexplained. Only their lengths
    are exact, because the first two are simply appended at `back_ms`.
    """
    spans = worst.outage.spans
    undone_ms = worst.round.failover.undone_ms or 0.0  # without an undo, 0 lies in no later interruption
    unexplained_spans = [(start, end) for start, end in spans if start >= back_ms]
    spans_at_undo = [(start, end) for start, end in unexplained_spans if start < undone_ms <= end]
    until_undo_ms = sum(undone_ms - start for start, _ in spans_at_undo)

    stages = []
    next_start_ms = back_ms
    remaining_ms = later_ms
    if MIN_STAGE_MS <= until_undo_ms <= remaining_ms:
        unexplained_spans = [span for span in unexplained_spans if span not in spans_at_undo]
        words = "in a later interruption until the fault ended"
        stages.append(OutageStage(FAULT_STAGE, next_start_ms, next_start_ms + until_undo_ms, words))
        next_start_ms += until_undo_ms
        remaining_ms -= until_undo_ms

        # The rest of that interruption is the recovery from the fault.
        recovered_ms = next(end for _, end in spans if end >= undone_ms)
        recovery_ms = min(remaining_ms, recovered_ms - undone_ms)
        if recovery_ms >= 1:
            stages.append(OutageStage(OTHER_STAGE, next_start_ms, next_start_ms + recovery_ms, _RECOVERY_WORDS))
            next_start_ms += recovery_ms
            remaining_ms -= recovery_ms
    if remaining_ms >= 1:
        if unexplained_spans:  # the report searches the logs of this stage, so it begins at the longest interruption
            next_start_ms, _ = max(unexplained_spans, key=lambda span: span[1] - span[0])
        end_ms = next_start_ms + remaining_ms
        stages.append(OutageStage(OTHER_STAGE, next_start_ms, end_ms, "in later interruptions", unexplained=True))
    return stages


def _milestones(worst: RoundDowntime[RoundFigures], back_ms: float) -> list[_Milestone]:
    """Return the milestones on the way to `back_ms`, when writes succeeded again, in their order."""
    failover = worst.round.failover
    is_application = worst.outage.path.startswith(USER_PATH_PREFIX)
    # The failover concerns only the clients of that store, and the user's applications, which may use any store.
    depends_on_failover = is_application or store_of(worst.outage.path) == failover.store
    leader_ms = failover.leader_ms if depends_on_failover else None

    # The fault's end is a milestone only if it came before both a new leader and the return of writes.
    undo_came_first = failover.undone_ms is not None and failover.undone_ms < min(leader_ms or math.inf, back_ms)
    fault_words = f"until the fault ended{' without a failover' if failover.leader_was_hit else ''}"
    fault_ended = _Milestone(FAULT_STAGE, failover.undone_ms if undo_came_first else None, fault_words)
    if leader_ms is None:
        return [fault_ended]

    # A wait of the proxy's stage knows the proxy's name, such as PgPool.
    proxy = next((wait.proxy for wait in waits_in_stage(failover, PROXY_STAGE) if wait.proxy), "")
    proxy_words = f"until {proxy} followed" if proxy else "until new connections reached it"
    clients = "the application" if is_application else "the clients' pools"
    # Only once new connections are known to work can the rest of the outage be put down to the clients.
    clients_followed_ms = None if failover.new_connections_ms is None else back_ms
    return [
        fault_ended,
        _Milestone(LEADER_STAGE, leader_ms, _leader_words(failover)),
        _Milestone(WRITES_STAGE, failover.late_first_ack_ms, "until it acknowledged a write"),
        _Milestone(PROXY_STAGE, failover.new_connections_ms, proxy_words),
        _Milestone(CLIENTS_STAGE, clients_followed_ms, f"until {clients} followed"),
    ]


def _leader_words(failover: Failover) -> str:
    """Word the stage that ends when a server leads."""
    roles = component_class(failover.component).working  # such as primary and standby
    follower = f"a {roles[-1]}" if len(roles) == 2 else "another server"
    if failover.planned:
        return f"until {follower} had taken over"
    return "until the old leader led again" if failover.old_leader_led_again else f"until {follower} led"


def _final_stage(
    worst: RoundDowntime[RoundFigures], earlier_stages: list[OutageStage], start_ms: float, end_ms: float
) -> OutageStage:
    """Return the part of the first outage after the last recorded moment."""
    if _writes_never_returned(worst):
        no_leader = worst.round.failover.leader_was_hit and not earlier_stages
        words = "in which no server took over" if no_leader else "in which writes did not return"
    elif earlier_stages and earlier_stages[-1].stage == FAULT_STAGE:
        return OutageStage(OTHER_STAGE, start_ms, end_ms, _RECOVERY_WORDS)
    else:
        words = UNTIL_BACK_WORDS
    return OutageStage(OTHER_STAGE, start_ms, end_ms, words, unexplained=True)


def waits_in_stage(failover: Failover, stage: str) -> list[FailoverWait]:
    """Return the waits that the servers' settings impose on a stage after this round's fault."""
    return [wait for wait in failover.waits if wait.stage == stage and wait.follows(failover.fault, failover.traits)]
