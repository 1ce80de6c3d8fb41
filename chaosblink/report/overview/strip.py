"""Lays out the small time line beside a fault's row: the outages, the new leader and the limit in its worst round.

The template draws it from positions in percent of its width.
"""

from __future__ import annotations

from dataclasses import dataclass

from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.judgement.impact.downtime import AFTER_HEAL_CHECKER, EACH_OUTAGE_CHECKER, Downtime
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.outages import limit_at_ms

LIMIT_AT_PERCENT, END_AT_PERCENT = 84.0, 98.0
"""Percent of the width. Bounds line up at the first unless something later needs the room up to the second."""
MIN_WIDTH_PERCENT = 0.6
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


def lay_out_strip(downtime: Downtime[RoundFigures]) -> Strip | None:
    """Return the strip of the worst round; None if no writer was measured.

    Where each interruption has a bound of its own, the strip shows only the longest.
    """
    worst = downtime.worst
    if worst is None:
        return None
    one, bound_ms, end_ms, led_ms = worst.round, downtime.bound, None, None
    if downtime.checker == EACH_OUTAGE_CHECKER and worst.outage.spans:
        start, stages = "longest", list[float]()
        spans = [(0.0, max(each.outage.longest_ms for each in downtime.rounds))]
    else:
        start, stages = "fault", [hit.ms for hit in one.triggers if hit.ms is not None]
        led_ms = one.recovery.stage("new leader").ms if one.recovery else None
        spans = list(worst.outage.spans)
        bound_ms = limit_at_ms(downtime.checker, downtime.bound, spans, one.recorded)
        if downtime.checker == AFTER_HEAL_CHECKER and one.recorded.reverted_at is not None:
            end_ms = (one.recorded.reverted_at - one.recorded.fault_at) / 1e6
    latest = max(led_ms or 0, end_ms or 0, *stages, *(end for _, end in spans))
    per_percent = (
        max((bound_ms or 0) / LIMIT_AT_PERCENT, latest / (END_AT_PERCENT if bound_ms else LIMIT_AT_PERCENT)) or 1
    )

    def place(ms: float) -> float:
        return round(max(ms, 0) / per_percent, 1)

    limit = (
        f"limit {format_duration(downtime.bound)}" if end_ms is None else f"limit +{format_duration(downtime.bound)}"
    )
    bound = _mark(place(bound_ms), limit) if bound_ms else None
    who = "same leader" if one.recovery and one.recovery.kind == "restarted in place" else "new leader"
    leader = None if led_ms is None else _mark(place(led_ms), f"{who} {format_duration(led_ms)}")
    return Strip(
        start=start if end_ms is None else f"fault for {format_duration(end_ms)}",
        outages=[(place(begin), max(place(end - begin), MIN_WIDTH_PERCENT)) for begin, end in spans],
        never_back=worst.outage.down_at_end,
        bound=bound,
        leader=leader,
        stages=[place(ms) for ms in stages],
        fault_end=None if end_ms is None else place(end_ms),
        description=", ".join(
            [f"{format_duration(worst.ms)} without writes", *(mark.label for mark in (bound, leader) if mark)]
        ),
    )


def _mark(at: float, label: str) -> Mark:
    """Anchor a label so that it stays inside the strip."""
    return Mark(at, label, "start" if at < 22 else "end" if at > LIMIT_AT_PERCENT else "middle")
