"""Says where the seconds of an outage went, as in `4.2 s without writes: 3.1 s until a standby led, then ...`.

The report shows this for the worst round (one injection) of a fault. The outage is divided into stages at the moments
of the round's `Course`: we undid the fault, a server led, it acknowledged a write, the proxy followed. All times are
ms after the fault.

A `FailoverWait` is a delay that follows from a server's settings, such as a failure detector's timeout. A stage is
"explained" if such a wait fits its length, and only then are the settings named. A path is one measuring client, and a
stock client is a client library with its default settings.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from chaosblink.components.waits import LEADER_STAGE, PROXY_STAGE, STAGE_OVERHEAD_MS, WRITES_STAGE, FailoverWait
from chaosblink.history import USER_PATH_PREFIX, store_of
from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.judgement.impact.downtime import EACH_OUTAGE_CHECKER, Downtime, RoundDowntime
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.recovery import BRIEF_MS, Course
from chaosblink.report.wording import class_of

CLIENTS, FAULT, OTHER = "clients", "fault", "other"
"""The stages without a `FailoverWait`: the clients' pools or the application, the fault's length, and the rest."""
SHORTEST_MS = 150.0
"""A shorter stage counts to the one before it, because the probers are hardly more precise."""
_ROUNDING_MS = 100
"""Stages are shown in tenths of a second."""
_RETURNING = "to recover from it"
_UNTIL_BACK = "until writes succeeded again"
NOT_READ = "The failover's settings could not be read."


@dataclass(frozen=True, slots=True)
class OutageStage:
    """One stage of an outage, in ms after the fault. `cause` is the sentence of the wait that accounts for it."""

    stage: str
    """What the stage waits for: LEADER, WRITES, PROXY, CLIENTS, FAULT or OTHER."""
    start_ms: float
    end_ms: float
    words: str
    """The words after its length, such as `until a standby led`."""
    cause: str = ""
    settings: list[str] = field(default_factory=list)
    unexplained: bool = False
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


def explained(downtime: Downtime[RoundFigures]) -> tuple[str, list[OutageStage]]:
    """Return a text about the worst round's outage, and its stages.

    Both are empty if writes never stopped, or if the round ran the user's maintenance command instead of a fault.
    """
    worst = downtime.worst
    if worst is None or not worst.ms or worst.round.maintenance:
        return "", []
    course = worst.round.course
    has_several_faults = downtime.checker == EACH_OUTAGE_CHECKER or course.faults > 1
    if has_several_faults:
        return f"{_total(worst)}, from several faults in a row; they are not divided into stages.", []

    stages = [_find_cause(stage, course) for stage in _stages(worst)]
    sentences = [divided(worst, stages)]
    sentences += [f"{stage.cause}{_in_brackets(stage.settings)}." for stage in stages if stage.cause]
    failover_is_unexplained = any(stage.unexplained and stage.stage == LEADER_STAGE for stage in stages)
    if failover_is_unexplained and not _waits(course, LEADER_STAGE) and not course.planned:
        sentences.append(NOT_READ)
    client, client_ms = course.slowest_stock_client
    extra_ms = client_ms - worst.ms
    if worst.complete and extra_ms >= BRIEF_MS:
        sentences.append(f"The stock client {client} needed {format_duration(extra_ms)} more.")
    return " ".join(sentences), stages


def _total(worst: RoundDowntime[RoundFigures]) -> str:
    return f"{'' if worst.complete else 'Over '}{format_duration(worst.ms)} without writes"


def _in_brackets(settings: list[str]) -> str:
    return f" ({', '.join(f'`{name}`' for name in settings)})" if settings else ""


def divided(worst: RoundDowntime[RoundFigures], stages: list[OutageStage], mark: str = " (unexplained)") -> str:
    """Return the sentence that lists the stages with their lengths. `mark` follows each unexplained one.

    It rounds the running total instead of each length, so that the lengths shown add up to the total shown.
    """
    if [stage.words for stage in stages] == [_UNTIL_BACK]:
        return f"{_total(worst)}: one interruption, without distinct stages{mark if stages[0].unexplained else ''}."
    parts = []
    exact_total_ms = 0.0
    shown_total_ms = 0.0
    for stage in stages:
        exact_total_ms += stage.ms
        rounded_up_ms = _ROUNDING_MS * math.ceil(exact_total_ms / _ROUNDING_MS - 1e-6)  # 1e-6 absorbs float errors
        next_total_ms = worst.ms if stage is stages[-1] else rounded_up_ms
        length_ms = max(next_total_ms - shown_total_ms, _ROUNDING_MS) if shown_total_ms else next_total_ms
        parts.append(f"{format_duration(length_ms)} {stage.words}{mark if stage.unexplained else ''}")
        shown_total_ms = next_total_ms
    return f"{_total(worst)}: {', then '.join(parts)}."


def _stages(worst: RoundDowntime[RoundFigures]) -> list[OutageStage]:
    """Divide the first interruption of writes at the round's milestones, and append any later interruptions.

    Each stage begins as unexplained, except the fault itself and the recovery from it.
    """
    start_ms, back_ms = worst.outage.spans[0]
    later_ms = worst.ms - (back_ms - start_ms)
    stages: list[OutageStage] = []
    for milestone in _milestones(worst, back_ms):
        if milestone.end_ms is None or (_never_back(worst) and milestone.end_ms >= back_ms):
            continue
        end_ms = min(milestone.end_ms, back_ms)
        if end_ms - start_ms >= SHORTEST_MS:
            unexplained = milestone.stage != FAULT
            stages.append(OutageStage(milestone.stage, start_ms, end_ms, milestone.words, unexplained=unexplained))
            start_ms = end_ms
    if back_ms - start_ms >= SHORTEST_MS or not stages:
        stages.append(_rest(worst, stages, start_ms, back_ms))
    else:
        stages[-1] = replace(stages[-1], end_ms=back_ms)
    return stages + _later_stages(worst, back_ms, later_ms)


def _never_back(worst: RoundDowntime[RoundFigures]) -> bool:
    """Return whether the first interruption was not seen to end."""
    return len(worst.outage.spans) == 1 and not worst.outage.ended


def _later_stages(worst: RoundDowntime[RoundFigures], back_ms: float, later_ms: float) -> list[OutageStage]:
    """Return the stages of the interruptions after the first, which ended at `back_ms`. They last `later_ms` in all.

    An interruption that lasted until we undid the fault is put down to the fault. All others are one unexplained stage.
    """
    spans = worst.outage.spans
    undone_ms = worst.round.course.undone_ms or 0.0
    until_undo_ms = sum(undone_ms - start for start, end in spans if back_ms <= start < undone_ms <= end)
    unexplained_spans = [(start, end) for start, end in spans if start >= back_ms]
    stages = []
    next_ms = back_ms
    remaining_ms = later_ms
    if SHORTEST_MS <= until_undo_ms <= remaining_ms:
        unexplained_spans = [(start, end) for start, end in unexplained_spans if not start < undone_ms <= end]
        words = "in a later interruption until the fault ended"
        stages.append(OutageStage(FAULT, next_ms, next_ms + until_undo_ms, words))
        next_ms += until_undo_ms
        remaining_ms -= until_undo_ms

        recovered_ms = next(end for _, end in spans if end >= undone_ms)
        recovery_ms = min(remaining_ms, recovered_ms - undone_ms)
        if recovery_ms >= 1:
            stages.append(OutageStage(OTHER, next_ms, next_ms + recovery_ms, _RETURNING))
            next_ms += recovery_ms
            remaining_ms -= recovery_ms
    if remaining_ms >= 1:
        if unexplained_spans:  # the report searches the logs of this stage, so it begins at the longest interruption
            next_ms, _ = max(unexplained_spans, key=lambda span: span[1] - span[0])
        stages.append(OutageStage(OTHER, next_ms, next_ms + remaining_ms, "in later interruptions", unexplained=True))
    return stages


def _milestones(worst: RoundDowntime[RoundFigures], back_ms: float) -> list[_Milestone]:
    """Return the milestones on the way to `back_ms`, when writes succeeded again, in their order."""
    course = worst.round.course
    is_application = worst.outage.path.startswith(USER_PATH_PREFIX)
    # The failover concerns only the clients of that store, and the user's applications, which may use any store.
    depends_on_failover = is_application or store_of(worst.outage.path) == course.store
    leader_ms = course.leader_ms if depends_on_failover else None

    undo_came_first = course.undone_ms is not None and course.undone_ms < min(leader_ms or math.inf, back_ms)
    fault_words = f"until the fault ended{' without a failover' if course.leader_was_hit else ''}"
    fault_ended = _Milestone(FAULT, course.undone_ms if undo_came_first else None, fault_words)
    if leader_ms is None:
        return [fault_ended]

    proxy = next((wait.proxy for wait in _waits(course, PROXY_STAGE) if wait.proxy), "")
    proxy_words = f"until {proxy} followed" if proxy else "until new connections reached it"
    clients = "the application" if is_application else "the clients' pools"
    return [
        fault_ended,
        _Milestone(LEADER_STAGE, leader_ms, _leader_words(course)),
        _Milestone(WRITES_STAGE, course.accepted_ms, "until it acknowledged a write"),
        _Milestone(PROXY_STAGE, course.followed_ms, proxy_words),
        _Milestone(CLIENTS, None if course.followed_ms is None else back_ms, f"until {clients} followed"),
    ]


def _leader_words(course: Course) -> str:
    """Word the stage that ends when a server leads."""
    roles = class_of(course.component).working  # such as primary and standby
    follower = f"a {roles[-1]}" if len(roles) == 2 else "another server"
    if course.planned:
        return f"until {follower} had taken over"
    return "until the old leader led again" if course.restarted else f"until {follower} led"


def _rest(worst: RoundDowntime[RoundFigures], before: list[OutageStage], start_ms: float, end_ms: float) -> OutageStage:
    """Return the part of the first outage after the last recorded moment."""
    if _never_back(worst):
        no_leader = worst.round.course.leader_was_hit and not before
        words = "in which no server took over" if no_leader else "in which writes did not return"
    elif before and before[-1].stage == FAULT:
        return OutageStage(OTHER, start_ms, end_ms, _RETURNING)
    else:
        words = _UNTIL_BACK
    return OutageStage(OTHER, start_ms, end_ms, words, unexplained=True)


def _waits(course: Course, stage: str) -> list[FailoverWait]:
    """Return the waits that the servers' settings impose on a stage after this round's fault."""
    return [wait for wait in course.waits if wait.stage == stage and wait.follows(course.fault, course.traits)]


def _wait_beyond_fault(stage: OutageStage, course: Course) -> FailoverWait | None:
    """Return the wait that prevented a failover, because it is longer than we kept the fault in place."""
    waits = _waits(course, LEADER_STAGE)
    we_awaited_failover = course.leader_was_hit and course.sudden and course.held
    if stage.stage != FAULT or not we_awaited_failover or not waits:
        return None
    return waits[0] if all(wait.least_ms > (course.undone_ms or 0) for wait in waits) else None


def _find_cause(stage: OutageStage, course: Course) -> OutageStage:
    """Return the stage with the wait that accounts for it, if any does."""
    possible = (wait for wait in _waits(course, stage.stage) if _can_have_occurred(wait, stage, course))
    fitting = next((wait for wait in possible if wait.accounts_for(stage.start_ms, stage.end_ms)), None)
    if wait := fitting or _wait_beyond_fault(stage, course):
        return replace(stage, cause=wait.says, settings=list(wait.settings), limit=wait.limit, unexplained=False)

    # Two kinds of stage need no cause: the time in which we had frozen the leader, and a brief one.
    leader_was_frozen = course.traits.freezes and course.restarted and stage.end_ms <= (course.undone_ms or 0)
    is_switchover = course.planned and stage.stage == LEADER_STAGE
    is_brief = stage.ms < (STAGE_OVERHEAD_MS if is_switchover else BRIEF_MS)
    return replace(stage, unexplained=False) if leader_was_frozen or is_brief else stage


def _can_have_occurred(wait: FailoverWait, stage: OutageStage, course: Course) -> bool:
    """Return whether the servers can have gone through this wait in this stage, whatever its length."""
    undone_meanwhile = (course.undone_ms or math.inf) < stage.end_ms
    if course.restarted or undone_meanwhile:  # the old leader's return or our undo may have ended the stage
        return False
    detects_lost_leader = wait.stage == LEADER_STAGE or wait.from_fault
    if not detects_lost_leader:
        return True
    if course.planned or not course.leader_was_hit:
        return False
    if wait.only_if_sudden and not course.sudden:
        return False
    return wait.stage == LEADER_STAGE or stage.ms >= BRIEF_MS
