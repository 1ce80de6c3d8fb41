"""Charts over all rounds of an experiment: where the time of each recovery went, and every outage against its bound."""

from __future__ import annotations

from statistics import median

import altair as alt

from chaosblink.report.recovery import MEANINGS, STAGES, Blame
from chaosblink.report.staged import Hit
from chaosblink.report.svg import TOKENS, WIDE, Drawing, Figure, Rows, figure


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

    def draw(width: int) -> Drawing:
        scale = alt.Scale(domain=[0, longest], nice=False)
        axis = alt.Axis(tickCount=10 if width == WIDE else 4, format=",d")
        x = alt.X("start:Q", title="milliseconds after the fault", scale=scale, axis=axis)
        colours = alt.Scale(domain=list(STAGES), range=[TOKENS[f"seg{number}"] for number in range(1, 5)])
        legend = alt.Legend(columns=4 if width == WIDE else 2, symbolType="square")
        colour, y = alt.Color("stage:N", title=None, scale=colours, legend=legend), _row(list(rounds))
        bars = alt.Chart(alt.NamedData("segments")).mark_bar(size=14, yOffset=8).encode(x, alt.X2("end:Q"), y, colour)
        numbers = alt.Chart(alt.NamedData("numbers")).mark_text(dy=8.5, fontSize=10.5, color=TOKENS["page"])
        texts = numbers.encode(alt.X("middle:Q"), y, alt.Text("text:N"))
        fits = [row for row in rows if (row["end"] - row["start"]) / longest * width > 11 + 6.5 * len(row["text"])]
        data = {"segments": rows, "numbers": fits, "labels": _labels(long if width == WIDE else short)}
        points = alt.Chart(alt.NamedData("marks")).encode(x, y)
        triangles = points.mark_point(shape="triangle-up", size=70, fill=TOKENS["ink"], strokeWidth=0, yOffset=19)
        chart = alt.layer(bars, texts, triangles, _names(y), height=alt.Step(46 if marks else 36))
        return chart, data | {"marks": marks}

    meanings = ". ".join(f"{stage.capitalize()}: {MEANINGS[stage]}" for stage in STAGES)
    note = f"{meanings}. A step that finished before the previous one has no segment."
    note += f" Triangle: {moments}." * bool(marks)
    return figure("Where the time went", "; ".join(long.values()), draw, note)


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

    def draw(width: int) -> Drawing:
        scale = alt.Scale(domain=[0, longest], nice=False)
        axis = alt.Axis(tickCount=10 if width == WIDE else 4, format=",d")
        x, y = alt.X("ms:Q", title="outage, milliseconds", scale=scale, axis=axis), _row(list(outages))
        rules = alt.Chart(alt.NamedData("bounds")).mark_rule(color=TOKENS["fail"], strokeWidth=1.4, strokeDash=[5, 3])
        dots = alt.Chart(alt.NamedData("dots")).mark_point(size=46, strokeWidth=1.8, yOffset=7)
        looks = alt.Scale(domain=[False, True], range=[TOKENS["ok"], TOKENS["fail"]])
        colour = alt.Color("beyond:N", legend=None, scale=looks)
        shape = alt.Shape("beyond:N", legend=None, scale=alt.Scale(domain=[False, True], range=["circle", "cross"]))
        chart = alt.layer(rules.encode(x), dots.encode(x, y, colour, shape), _names(y), height=alt.Step(32))
        return chart, {"dots": rows, "bounds": [{"ms": ms} for ms in bounds.values()], "labels": _labels(labels)}

    named = ", ".join(f"{name} {ms:,.0f} ms" for name, ms in sorted(bounds.items(), key=lambda bound: bound[1]))
    note = f"Each mark is a round; a dashed line is a bound ({named}), and a cross is a round beyond it."
    title = "Outage of every path, in every round"
    return figure(title, "; ".join([*labels.values(), named]), draw, note if bounds else "Each mark is a round.")


def _segments(name: str, blame: Blame) -> Rows:
    """Return the segments from stage to stage; a stage that came before the previous one has none."""
    rows, reached = [], 0.0
    for stage in blame.stages:
        if stage.ms is not None and stage.ms > reached:
            span = {"start": reached, "end": stage.ms, "middle": (reached + stage.ms) / 2}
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


def _row(order: list[str]) -> alt.Y:
    axis = alt.Axis(labels=False, ticks=False, domain=False, grid=False)
    return alt.Y("row:N", scale=alt.Scale(domain=order), title=None, axis=axis)


def _labels(labels: dict[str, str]) -> Rows:
    return [{"row": row, "label": label} for row, label in labels.items()]


def _names(y: alt.Y) -> alt.Chart:
    """Write each row's name above its marks."""
    texts = alt.Chart(alt.NamedData("labels")).mark_text(align="left", dx=2, dy=-9, color=TOKENS["ink"])
    return texts.encode(alt.XDatum(0), y, alt.Text("label:N"))
