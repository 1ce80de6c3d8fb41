"""Lays out the small time line beside a fault's row: the outages, the new leader and the limit in its worst round.

The template draws it from positions in percent of its width.
"""

from __future__ import annotations

from dataclasses import dataclass

from chaosblink.judgement.checkers.facts import seconds
from chaosblink.judgement.impact.downtime import AFTER_HEAL, EACH, Downtime, RoundDowntime
from chaosblink.report.rounds.figures import RoundFigures

BOUND_AT, END_AT = 84.0, 98.0
"""Percent of the width. Bounds line up at the first unless something later needs the room up to the second."""
THINNEST = 0.6
"""Percent of the width that even the shortest interruption gets."""


@dataclass(frozen=True, slots=True)
class Mark:
    """A moment at `at` percent of the strip's width; `anchor` says which part of its label is there."""

    at: float
    label: str
    anchor: str


@dataclass(frozen=True, slots=True)
class Strip:
    """One round over time, in percent of the width; `outages` are (start, width), `start` labels the left end."""

    start: str
    outages: list[tuple[float, float]]
    never_back: bool
    bound: Mark | None
    leader: Mark | None
    stages: list[float]
    fault_end: float | None
    description: str
    """The same in words, for screen readers."""


def strip(downtime: Downtime[RoundFigures]) -> Strip | None:
    """Return the strip of the worst round; None if no writer was measured.

    Where each interruption has a bound of its own, the strip shows only the longest.
    """
    worst = downtime.worst
    if worst is None:
        return None
    one, bound_ms, end_ms, led_ms = worst.round, downtime.bound, None, None
    if downtime.checker == EACH and worst.outage.spans:
        start, stages = "longest", list[float]()
        spans = [(0.0, max(each.outage.longest_ms for each in downtime.rounds))]
    else:
        start, stages = "fault", [hit.ms for hit in one.hits if hit.ms is not None]
        led_ms = one.recovery.stage("new leader").ms if one.recovery else None
        spans = list(worst.outage.spans)
        bound_ms, end_ms = _limits(downtime, worst, spans)
    latest = max(led_ms or 0, end_ms or 0, *stages, *(end for _, end in spans))
    per_percent = max((bound_ms or 0) / BOUND_AT, latest / (END_AT if bound_ms else BOUND_AT)) or 1

    def place(ms: float) -> float:
        return round(max(ms, 0) / per_percent, 1)

    limit = f"limit {seconds(downtime.bound)}" if end_ms is None else f"limit +{seconds(downtime.bound)}"
    bound = _mark(place(bound_ms), limit) if bound_ms else None
    who = "same leader" if one.recovery and one.recovery.kind == "restarted in place" else "new leader"
    leader = None if led_ms is None else _mark(place(led_ms), f"{who} {seconds(led_ms)}")
    return Strip(
        start=start if end_ms is None else f"fault for {seconds(end_ms)}",
        outages=[(place(begin), max(place(end - begin), THINNEST)) for begin, end in spans],
        never_back=worst.outage.down_at_end,
        bound=bound,
        leader=leader,
        stages=[place(ms) for ms in stages],
        fault_end=None if end_ms is None else place(end_ms),
        description=", ".join(
            [f"{seconds(worst.ms)} without writes", *(mark.label for mark in (bound, leader) if mark)]
        ),
    )


def _limits(
    downtime: Downtime[RoundFigures], worst: RoundDowntime[RoundFigures], spans: list[tuple[float, float]]
) -> tuple[float | None, float | None]:
    """Return when the bound runs out and, if it counts from there, when the fault ended."""
    bound_ms, recorded = downtime.bound, worst.round.recorded
    if downtime.checker != AFTER_HEAL:  # time in which writes succeed does not count against the bound
        return bound_ms and _used_up(bound_ms, spans), None
    end_ms = None if recorded.reverted is None else (recorded.reverted - recorded.hit_at) / 1e6
    return None if end_ms is None or bound_ms is None else end_ms + bound_ms, end_ms


def _used_up(bound_ms: float, spans: list[tuple[float, float]]) -> float:
    """Return when the interruptions add up to the bound, or would if the last one went on."""
    for begin, end in spans[:-1]:
        if bound_ms < end - begin:
            return begin + bound_ms
        bound_ms -= end - begin
    return bound_ms + (spans[-1][0] if spans else 0)


def _mark(at: float, label: str) -> Mark:
    """Anchor a label so that it stays inside the strip."""
    return Mark(at, label, "start" if at < 22 else "end" if at > BOUND_AT else "middle")
