"""Lays out a fault's strip of time for the first page: fault, outage, new leader and bound of its worst round."""

from __future__ import annotations

from dataclasses import dataclass

from chaosblink.report.answers import seconds
from chaosblink.report.downtime import AFTER_HEAL, EACH, Away, Downtime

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
    told: str
    """The same in words, for screen readers."""


def strip(downtime: Downtime) -> Strip | None:
    """Return the strip of the worst round; None if no writer was measured.

    Where each interruption has a bound of its own, the strip shows only the longest.
    """
    worst = downtime.worst
    if worst is None:
        return None
    if downtime.checker == EACH and worst.outage.interruptions:
        longest = max(each.outage.longest_downtime_ms for each in downtime.rounds)
        return _laid_out("longest", [(0, longest)], worst, downtime.bound, downtime.bound)
    one, bound_ms, end_ms = worst.round, downtime.bound, None
    if downtime.checker == AFTER_HEAL:
        t0, reverted = one.recorded.t0, one.recorded.reverted
        end_ms = None if t0 is None or reverted is None else (reverted - t0) / 1e6
        bound_ms = None if end_ms is None or bound_ms is None else end_ms + bound_ms
    first = worst.outage.ms or 0
    later = [span for span in worst.outage.spans if span[1] > first]
    spans = [(0.0, first), *later] if first else later
    if bound_ms and spans and end_ms is None:  # time in which writes succeed does not count against the bound
        bound_ms += max(spans[-1][1] - worst.ms, 0)
    led = one.blame.stage("new leader").ms if one.blame else None
    same = one.blame and one.blame.kind == "restarted in place"
    leader = None if led is None else (led, "same leader" if same else "new leader")
    stages = [hit.ms for hit in one.hits if hit.ms is not None]
    return _laid_out("fault", spans, worst, downtime.bound, bound_ms, leader, stages, end_ms)


def _laid_out(
    start: str,
    spans: list[tuple[float, float]],
    worst: Away,
    bound: float | None,
    bound_ms: float | None,
    leader: tuple[float, str] | None = None,
    stages: list[float] | None = None,
    end_ms: float | None = None,
) -> Strip:
    moments = [*(end for _, end in spans), *(stages or []), leader[0] if leader else 0, end_ms or 0]
    per_percent = max((bound_ms or 0) / BOUND_AT, max(moments) / (END_AT if bound_ms else BOUND_AT)) or 1

    def place(ms: float) -> float:
        return round(max(ms, 0) / per_percent, 1)

    limit = f"limit {seconds(bound)}" if end_ms is None else f"limit +{seconds(bound)}"
    led = leader and f"{leader[1]} {seconds(leader[0])}"
    told = [f"{seconds(worst.ms)} without writes", *([limit] if bound_ms else []), *([led] if led else [])]
    return Strip(
        start=start if end_ms is None else f"fault for {seconds(end_ms)}",
        outages=[(place(begin), max(place(end - begin), THINNEST)) for begin, end in spans],
        never_back=worst.outage.down_at_end,
        bound=_mark(place(bound_ms), limit) if bound_ms else None,
        leader=_mark(place(leader[0]), led) if leader and led else None,
        stages=[place(ms) for ms in stages or []],
        fault_end=None if end_ms is None else place(end_ms),
        told=", ".join(told),
    )


def _mark(at: float, label: str) -> Mark:
    """Anchor a label so that it stays inside the strip."""
    return Mark(at, label, "start" if at < 22 else "end" if at > BOUND_AT else "middle")
