"""Says where the seconds of an outage went, as in `4.2 s without writes: 3.1 s until a standby led, then ...`.

It divides the worst round's outage into stages at the moments of its `Course`. A `Wait` is a delay that follows from a
server's settings, such as a failure detector's timeout. A setting is named only if its wait accounts for a stage.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace

from chaosblink.components.waits import LEADER, PROXY, WORK_MS, WRITES, Wait
from chaosblink.history import OWN_PATH, store_of
from chaosblink.judgement.checkers.facts import seconds
from chaosblink.judgement.impact.downtime import EACH, Downtime, RoundDowntime
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.recovery import BRIEF_MS, Course
from chaosblink.report.wording import class_of

CLIENTS, FAULT, OTHER = "clients", "fault", "other"
"""The stages without a `Wait`: the clients' pools or the application, the fault's own length, and all the rest."""
SHORTEST_MS = 150.0
"""A shorter stage counts to the one before it, because the probers are hardly more precise."""
_RETURNING = "to recover from it"
NOT_READ = "The failover's settings could not be read."


@dataclass(frozen=True, slots=True)
class OutageStage:
    """One stage of an outage, in ms after the fault. `cause` is the sentence of the wait that accounts for it."""

    stage: str
    start_ms: float
    end_ms: float
    words: str
    cause: str = ""
    settings: list[str] = field(default_factory=list)
    unexplained: bool = False
    limit: str = ""
    """How far the product lets those settings be lowered."""

    @property
    def ms(self) -> float:
        """Its length."""
        return self.end_ms - self.start_ms


def explained(downtime: Downtime[RoundFigures]) -> tuple[str, list[OutageStage]]:
    """Return the sentence about the worst round, and its stages; nothing if writes never stopped. It has no advice."""
    worst = downtime.worst
    if worst is None or not worst.ms or worst.round.maintenance:
        return "", []
    course = worst.round.course
    if downtime.checker == EACH or course.faults > 1:
        return f"{_total(worst)}, from several faults in a row; they are not divided into stages.", []
    stages = [_with_cause(each, course) for each in _stages(worst)]
    sentences = [divided(worst, stages)]
    sentences += [f"{each.cause}{_names(each.settings)}." for each in stages if each.cause]
    if any(each.unexplained and each.stage == LEADER for each in stages) and not _waits(course, LEADER):
        sentences += [] if course.planned else [NOT_READ]
    client, ms = course.slowest_stock_client
    if worst.complete and (more := ms - worst.ms) >= BRIEF_MS:
        sentences.append(f"The stock client {client} needed {seconds(more)} more.")
    return " ".join(sentences), stages


def _total(worst: RoundDowntime[RoundFigures]) -> str:
    return f"{'' if worst.complete else 'Over '}{seconds(worst.ms)} without writes"


def _names(settings: list[str]) -> str:
    return f" ({', '.join(f'`{name}`' for name in settings)})" if settings else ""


def divided(worst: RoundDowntime[RoundFigures], stages: list[OutageStage], mark: str = " (unexplained)") -> str:
    """Word each stage. Their sums are rounded, so that the parts add up to the total."""
    parts, so_far, shown = [], 0.0, 0.0
    for each in stages:
        so_far += each.ms
        upto = worst.ms if each is stages[-1] else 100 * math.ceil(so_far / 100 - 1e-6)
        length = seconds(max(upto - shown, 100) if shown else upto)
        parts.append(f"{length} {each.words}{mark if each.unexplained else ''}")
        shown = upto
    return f"{_total(worst)}: {', then '.join(parts)}."


def _stages(worst: RoundDowntime[RoundFigures]) -> list[OutageStage]:
    """Divide the first outage at the moments that the round has recorded, and add the later ones.

    Each stage begins as unexplained, except the fault itself and the recovery from it.
    """
    outage, stages = worst.outage, list[OutageStage]()
    start, back = outage.spans[0]
    never = _never_back(worst)
    later = worst.ms - (back - start)
    for stage, at, words in _moments(worst, back):
        if at is None or (never and at >= back):
            continue
        end = min(at, back)
        if end - start >= SHORTEST_MS:
            stages.append(OutageStage(stage, start, end, words, unexplained=stage != FAULT))
            start = end
    if back - start >= SHORTEST_MS or not stages:
        stages.append(_rest(worst, stages, start, back))
    else:
        stages[-1] = replace(stages[-1], end_ms=back)
    return stages + _later(worst, back, later)


def _never_back(worst: RoundDowntime[RoundFigures]) -> bool:
    """Return whether the first interruption was not seen to end."""
    return len(worst.outage.spans) == 1 and not worst.outage.ended


def _later(worst: RoundDowntime[RoundFigures], back: float, later: float) -> list[OutageStage]:
    """Divide the ms of `later` interruptions, which follow `back`. One may have lasted until our undo."""
    outage, stages = worst.outage, []
    undone = worst.round.course.undone_ms or 0.0
    held = sum(undone - begin for begin, end in outage.spans if back <= begin < undone <= end)
    others = [span for span in outage.spans if span[0] >= back]
    if SHORTEST_MS <= held <= later:
        others = [(begin, end) for begin, end in others if not begin < undone <= end]
        stages.append(OutageStage(FAULT, back, back + held, "in a later interruption until the fault ended"))
        back, later = back + held, later - held
        if (rest := min(later, next(end for _, end in outage.spans if end >= undone) - undone)) >= 1:
            stages.append(OutageStage(OTHER, back, back + rest, _RETURNING))
            back, later = back + rest, later - rest
    if later >= 1:  # the logs of the longest one are the place to look
        start = max(others, key=lambda span: span[1] - span[0])[0] if others else back
        stages.append(OutageStage(OTHER, start, start + later, "in later interruptions", unexplained=True))
    return stages


def _moments(worst: RoundDowntime[RoundFigures], back_ms: float) -> list[tuple[str, float | None, str]]:
    """Return each stage with its end and its words, in their order."""
    course, path = worst.round.course, worst.outage.path
    is_own = path.startswith(OWN_PATH)
    led_ms = course.leader_ms if is_own or store_of(path) == course.store else None
    outlasted = course.undone_ms is not None and course.undone_ms < min(led_ms or math.inf, back_ms)
    words = f"until the fault ended{' without a failover' if course.leader_was_hit else ''}"
    held = (FAULT, course.undone_ms if outlasted else None, words)
    if led_ms is None:
        return [held]
    working = class_of(course.component).working
    follower = f"a {working[-1]}" if len(working) == 2 else "another server"
    led = "until the old leader led again" if course.restarted else f"until {follower} led"
    proxy = next((wait.proxy for wait in _waits(course, PROXY) if wait.proxy), "")
    clients = "the application" if is_own else "the clients' pools"
    return [
        held,
        (LEADER, led_ms, f"until {follower} had taken over" if course.planned else led),
        (WRITES, course.accepted_ms, "until it acknowledged a write"),
        (PROXY, course.followed_ms, f"until {proxy} followed" if proxy else "until new connections reached it"),
        (CLIENTS, None if course.followed_ms is None else back_ms, f"until {clients} followed"),
    ]


def _rest(worst: RoundDowntime[RoundFigures], before: list[OutageStage], start_ms: float, end_ms: float) -> OutageStage:
    """Return the part of the first outage after the last recorded moment."""
    if _never_back(worst):
        no_leader = worst.round.course.leader_was_hit and not before
        words = "in which no server took over" if no_leader else "in which writes did not return"
    elif before and before[-1].stage == FAULT:
        return OutageStage(OTHER, start_ms, end_ms, _RETURNING)
    else:
        words = "until writes succeeded again"
    return OutageStage(OTHER, start_ms, end_ms, words, unexplained=True)


def _waits(course: Course, stage: str) -> list[Wait]:
    return [wait for wait in course.waits if wait.stage == stage and wait.follows(course.fault, course.traits)]


def _outlasting(spent: OutageStage, course: Course) -> Wait | None:
    """Return the wait that allowed no failover before we gave up on one."""
    waits = _waits(course, LEADER)
    if spent.stage != FAULT or not (course.leader_was_hit and course.sudden and course.held and waits):
        return None
    return waits[0] if all(wait.least_ms > (course.undone_ms or 0) for wait in waits) else None


def _with_cause(spent: OutageStage, course: Course) -> OutageStage:
    """Add the wait that accounts for a stage, if any does. A brief stage needs no cause."""
    possible = (wait for wait in _waits(course, spent.stage) if _applies(wait, spent, course))
    wait = next((each for each in possible if each.accounts_for(spent.start_ms, spent.end_ms)), None)
    if wait := wait or _outlasting(spent, course):
        return replace(spent, cause=wait.says, settings=list(wait.settings), limit=wait.limit, unexplained=False)
    is_the_freeze = course.traits.freezes and course.restarted and spent.end_ms <= (course.undone_ms or 0)
    usual_ms = WORK_MS if course.planned and spent.stage == LEADER else BRIEF_MS
    return replace(spent, unexplained=False) if is_the_freeze or spent.ms < usual_ms else spent


def _applies(wait: Wait, spent: OutageStage, course: Course) -> bool:
    """Return whether this round can have waited for it at all."""
    if course.restarted or (course.undone_ms or math.inf) < spent.end_ms:  # our own undo may have ended it
        return False
    if wait.stage == LEADER or wait.from_fault:  # it waits for a leader that has gone silent
        if course.planned or not course.leader_was_hit or (wait.only_if_sudden and not course.sudden):
            return False
        return wait.stage == LEADER or spent.ms >= BRIEF_MS
    return True
