"""Charts over all rounds of an experiment: where the time of each recovery went, and every outage against its bound."""

from __future__ import annotations

from statistics import median
from typing import Any

from chaosblink.report.canvas import WIDE, Canvas, Figure, Look, Scale, chart, width_of
from chaosblink.report.recovery import MEANINGS, STAGES, Blame
from chaosblink.report.staged import Hit

Rows = list[dict[str, Any]]
_SEGMENTS = {stage: Look(f"seg{number}", shape="square") for number, stage in enumerate(STAGES, 1)}
_IN_TIME, _BEYOND = Look("ok", shape="ring"), Look("fail", shape="cross")


def blame_bars(rounds: dict[str, Blame], hits: dict[str, list[Hit]] | None = None) -> Figure | None:
    """Draw a bar per round with a segment per step of the recovery, and mark its staged `hits`; None without any."""
    rows = [row for name, blame in rounds.items() for row in _segments(name, blame)]
    if not rows:
        return None
    staged = {name: [hit for hit in (hits or {}).get(name, []) if hit.ms is not None] for name in rounds}
    marks: Rows = [{"row": name, "start": hit.ms} for name, found in staged.items() for hit in found]
    longest = max([*(row["end"] for row in rows), *(mark["start"] for mark in marks)]) * 1.02
    short = {name: f"{name}, {blame.kind}" for name, blame in rounds.items()}
    long = {name: f"{short[name]}: {_words(blame)}" for name, blame in rounds.items()}
    moments = " or ".join(dict.fromkeys(f"{hit.action} {hit.moment}" for found in staged.values() for hit in found))

    def draw(canvas: Canvas) -> None:
        canvas.legend(_SEGMENTS)
        step = 46 if marks else 36
        x, top = _frame(canvas, longest, step * len(rounds), "milliseconds after the fault")
        tops = {name: top + step * number for number, name in enumerate(rounds)}
        for name, label in (long if canvas.width == WIDE else short).items():
            canvas.text(2, tops[name] + 13, label)
        for row in rows:
            left, right, y = x(row["start"]), x(row["end"]), tops[row["row"]]
            canvas.bar(left, right, y + 19, 14, _SEGMENTS[row["stage"]].colour)
            if right - left > width_of(row["text"]) + 6:
                canvas.text((left + right) / 2, y + 30, row["text"], "page", "middle")
        canvas.marks([(x(mark["start"]), tops[mark["row"]] + 38) for mark in marks], Look("ink", shape="triangle"))

    meanings = ". ".join(f"{stage.capitalize()}: {MEANINGS[stage]}" for stage in STAGES)
    note = f"{meanings}. A step that finished before the previous one has no segment."
    if marks:
        note += f" Triangle: {moments}."
    return chart("Where the time went", "; ".join(long.values()), draw, note)


def outage_strip(outages: dict[str, list[float | None]], bounds: dict[str, float]) -> Figure | None:
    """Draw a row per path, a mark per round, and the named bounds; the label counts rounds without a number."""
    lowest = min(bounds.values(), default=float("inf"))
    rows: Rows = [
        {"row": path, "ms": ms, "beyond": ms > lowest}
        for path, found in outages.items()
        for ms in found
        if ms is not None
    ]
    if not rows:
        return None
    longest = 1.05 * max([*(row["ms"] for row in rows), *bounds.values()])
    labels = {path: f"{path}: {_spread(found)}" for path, found in outages.items()}

    def draw(canvas: Canvas) -> None:
        step = 32
        x, top = _frame(canvas, longest, step * len(labels), "outage, milliseconds")
        for ms in bounds.values():
            canvas.line([(x(ms), top), (x(ms), top + step * len(labels))], Look("fail", "5 3"), 1.4)
        for number, (path, label) in enumerate(labels.items()):
            y = top + step * number
            canvas.text(2, y + 12, label)
            for beyond, look in ((False, _IN_TIME), (True, _BEYOND)):
                mine = [row for row in rows if (row["row"], row["beyond"]) == (path, beyond)]
                canvas.marks([(x(row["ms"]), y + 23) for row in mine], look)

    named = ", ".join(f"{name} {ms:,.0f} ms" for name, ms in sorted(bounds.items(), key=lambda bound: bound[1]))
    note = f"Each mark is a round; a dashed line is a bound ({named}), and a cross is a round beyond it."
    title = "Outage of every path, in every round"
    return chart(title, "; ".join([*labels.values(), named]), draw, note if bounds else "Each mark is a round.")


def _segments(name: str, blame: Blame) -> Rows:
    """Return the segments from stage to stage; a stage that came before the previous one has none."""
    rows, reached = [], 0.0
    for stage in blame.stages:
        if stage.ms is not None and stage.ms > reached:
            span = {"start": reached, "end": stage.ms}
            rows.append({"row": name, "stage": stage.name, "text": f"{stage.ms - reached:,.0f}", **span})
            reached = stage.ms
    return rows


def _words(blame: Blame) -> str:
    parts = [f"{stage.name} {blame.text(stage)}" for stage in blame.stages if blame.expects(stage)]
    return ", ".join(parts) + " ms"


def _spread(values: list[float | None]) -> str:
    known = [value for value in values if value is not None]
    words = f"median {median(known):,.0f}, worst {max(known):,.0f} ms" if known else "no figure"
    return words + (f"; {len(values) - len(known)} unknown" if len(known) < len(values) else "")


def _frame(canvas: Canvas, longest: float, height: float, title: str) -> tuple[Scale, float]:
    """Draw an axis of milliseconds with its grid, and return its scale and the top of the plot."""
    x, (top, _) = Scale(0, longest, 1, canvas.right), canvas.take(height)
    canvas.x_axis(x, title, grid_from=top)
    return x, top
