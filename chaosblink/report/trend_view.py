"""Lays out the trend on the report's page: a small chart for each promise over the last runs, and a list of them.

An `Entry` is one run's line in the trend's file. A `Figure` is one promise's value in every round of this run.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise

from chaosblink.recording.snapshot import Figure, Snapshot
from chaosblink.recording.verdicts import PASS
from chaosblink.report.comparison_view import quantity
from chaosblink.report.conditions import moment
from chaosblink.report.wording import View, amount
from chaosblink.signoff.trend import Entry
from chaosblink.system.subject import shortened

WIDTH, HEIGHT, MARGIN = 240, 56, 5
"""The size of a chart, in SVG units."""


def trend_view(own: Snapshot, runs: Sequence[Entry]) -> View | None:
    """Return a chart for each promise, by experiment, and the list of runs; None for a run without earlier ones."""
    if len(runs) < 2 or not runs[-1].figures:
        return None
    places = [round(MARGIN + index * (WIDTH - 2 * MARGIN) / (len(runs) - 1), 1) for index in range(len(runs))]
    changed = ["", *("; ".join(after.changed_since(before)) for before, after in pairwise(runs))]
    charts: dict[str, list[View]] = {}
    for key in runs[-1].figures:
        figure = own.figures[key]
        points = {
            x: run.figures[key]
            for x, run in zip(places, runs, strict=True)
            if key in run.figures and (run.counts_held or not figure.counts_held)  # or the chart would show a step
        }
        charts.setdefault(own.experiments[figure.experiment].title, []).append(_chart(figure, points))
    return {
        "box": f"0 0 {WIDTH} {HEIGHT}",
        "marks": "".join(f"M{x} 0v{HEIGHT}" for x, what in zip(places, changed, strict=True) if what),
        "charts": charts,
        "omits_outages": runs[-1].counts_held and not all(run.counts_held for run in runs),
        "runs": [
            [moment(run.wall), run.name, _tested(run), run.word, what] for run, what in zip(runs, changed, strict=True)
        ],
    }


def _tested(run: Entry) -> str:
    return shortened(run.subject) or f"BlinkChaos {run.commit}"


def _chart(figure: Figure, points: dict[float, tuple[float | None, str]]) -> View:
    """Return the SVG paths of one promise. `points` has each run's worst round and verdict, by its x."""
    values = [value for value, _ in points.values()]
    top = max(value or 0 for value in (*values, figure.bound)) or 1

    def y(value: float | None) -> float:
        return MARGIN if value is None else round(HEIGHT - MARGIN - max(value, 0) / top * (HEIGHT - 2 * MARGIN), 1)

    drawn = {x: value for x, (value, _) in points.items() if value is not None}
    return {
        "sentence": figure.sentence,
        "now": quantity(values[-1], figure),
        "constant": len({*points.values()}) == 1,
        "bound": quantity(figure.bound, figure) if figure.is_in_ms else amount(figure.bound, figure.unit),
        "values": "; ".join(map(amount, values)),
        "limit": "" if figure.bound is None else f"M0 {y(figure.bound)}h{WIDTH}",
        "line": " ".join(f"{x},{y(value)}" for x, value in drawn.items()),
        "dots": "".join(f"M{x} {y(value)}h0" for x, value in drawn.items() if points[x][1] == PASS),
        "crosses": "".join(f"M{x} {y(value)}m-3-3l6 6m0-6l-6 6" for x, (value, word) in points.items() if word != PASS),
    }
