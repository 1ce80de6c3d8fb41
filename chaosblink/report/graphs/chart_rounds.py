"""Charts over all rounds of an experiment: where the time of each recovery went, and every outage against its bound."""

from __future__ import annotations

from statistics import median

from chaosblink.judgement.impact.stages import STAGES, Recovery
from chaosblink.report.graphs.canvas import WIDE, Canvas, Figure, Look, Scale, chart, width_of
from chaosblink.report.rounds.recovery import MEANINGS
from chaosblink.report.rounds.staged import Hit

_SEGMENTS = {stage: Look(f"seg{number}", shape="square") for number, stage in enumerate(STAGES, 1)}
_IN_TIME, _BEYOND = Look("ok", shape="ring"), Look("fail", shape="cross")


def recovery_bars(rounds: dict[str, Recovery], hits: dict[str, list[Hit]] | None = None) -> Figure | None:
    """Draw a bar per round with a segment per step of the recovery, and mark its staged `hits`; None without any."""
    segments = {name: _segments(recovery) for name, recovery in rounds.items()}
    if not any(segments.values()):
        return None
    marks = [(name, hit.ms, hit) for name in rounds for hit in (hits or {}).get(name, []) if hit.ms is not None]
    ends = [end for of_round in segments.values() for _, _, end in of_round]
    longest = max([*ends, *(ms for _, ms, _ in marks)]) * 1.02
    short = {name: f"{name}, {recovery.kind}" for name, recovery in rounds.items()}
    long = {name: f"{short[name]}: {_words(recovery)}" for name, recovery in rounds.items()}
    moments = " or ".join(dict.fromkeys(f"{hit.action} {hit.moment}" for _, _, hit in marks))

    def draw(canvas: Canvas) -> None:
        canvas.legend(_SEGMENTS)
        step = 46 if marks else 36
        x, top = _frame(canvas, longest, step * len(rounds), "milliseconds after the fault")
        tops = {name: top + step * number for number, name in enumerate(rounds)}
        for name, label in (long if canvas.width == WIDE else short).items():
            canvas.text(2, tops[name] + 13, label)
            for stage, start, end in segments[name]:
                left, right, took = x(start), x(end), f"{end - start:,.0f}"
                canvas.bar(left, right, tops[name] + 19, 14, _SEGMENTS[stage].colour)
                if right - left > width_of(took) + 6:
                    canvas.text((left + right) / 2, tops[name] + 30, took, "page", "middle")
        canvas.marks([(x(ms), tops[name] + 38) for name, ms, _ in marks], Look("ink", shape="triangle"))

    meanings = ". ".join(f"{stage.capitalize()}: {MEANINGS[stage]}" for stage in STAGES)
    note = f"{meanings}. A step that finished before the previous one has no segment."
    if marks:
        note += f" Triangle: {moments}."
    return chart("Where the time went", "; ".join(long.values()), draw, note)


def outage_strip(outages: dict[str, list[float | None]], bounds: dict[str, float]) -> Figure | None:
    """Draw a row per path, a mark per round, and the named bounds; the label counts rounds without a number."""
    lowest = min(bounds.values(), default=float("inf"))
    known = {path: [ms for ms in times if ms is not None] for path, times in outages.items()}
    if not any(known.values()):
        return None
    longest = 1.05 * max([*(ms for times in known.values() for ms in times), *bounds.values()])
    labels = {path: f"{path}: {_spread(times)}" for path, times in outages.items()}

    def draw(canvas: Canvas) -> None:
        step = 32
        x, top = _frame(canvas, longest, step * len(labels), "outage, milliseconds")
        for ms in bounds.values():
            canvas.line([(x(ms), top), (x(ms), top + step * len(labels))], Look("fail", "5 3"), 1.4)
        for number, (path, label) in enumerate(labels.items()):
            y = top + step * number
            canvas.text(2, y + 12, label)
            canvas.marks([(x(ms), y + 23) for ms in known[path] if ms <= lowest], _IN_TIME)
            canvas.marks([(x(ms), y + 23) for ms in known[path] if ms > lowest], _BEYOND)

    named = ", ".join(f"{name} {ms:,.0f} ms" for name, ms in sorted(bounds.items(), key=lambda bound: bound[1]))
    note = f"Each mark is a round; a dashed line is a bound ({named}), and a cross is a round beyond it."
    title = "Outage of every path, in every round"
    return chart(title, "; ".join([*labels.values(), named]), draw, note if bounds else "Each mark is a round.")


def _segments(recovery: Recovery) -> list[tuple[str, float, float]]:
    """Return name, start and end of each stage's segment; a stage that came before the previous one has none."""
    segments, reached = [], 0.0
    for stage in recovery.stages:
        if stage.ms is not None and stage.ms > reached:
            segments.append((stage.name, reached, stage.ms))
            reached = stage.ms
    return segments


def _words(recovery: Recovery) -> str:
    parts = [f"{stage.name} {recovery.text(stage)}" for stage in recovery.stages if recovery.expects(stage)]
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
