"""Draws the report's graphs of one round over time: its clients' outages, latencies, CPU use and the machine's speed.

A round is one injection of a fault, which took effect at `t0` (ns). It has thousands of operations, so they are first
sorted into bins of time. A path is one measuring client, such as `postgresql/fresh`.

Each graph has a function `draw`, which `chart` calls once for a wide and once for a narrow canvas. `x` and `y` are
`Scale`s, which turn values into pixels.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from itertools import groupby
from statistics import fmean, median
from typing import Any, TypeVar

from chaosblink.history import Event, Operation
from chaosblink.judgement.checkers.client_outage import outage_of
from chaosblink.judgement.checkers.facts import join_names as listed
from chaosblink.judgement.checkers.failures import spans_to_clock_ns
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.slowness import Slowness, slow_or_stalled_spans
from chaosblink.judgement.checkers.spans import merge_spans
from chaosblink.report.graphs.canvas import Canvas, Figure, Look, Scale, chart, is_number, round_step
from chaosblink.report.rounds.outages import figure
from chaosblink.report.wording import class_of

BIN_MS = 100.0
"""The width of the narrowest bin."""
_GAP_IN_BINS = 1.5
"""Two bins whose middles are further apart than this have an empty one between them."""
_LEVELS_PER_DECADE = 20
"""How many rows of marks fit between two powers of ten on the latency axis."""

Row = dict[str, Any]
"""One point of a graph. `at` is its time in seconds after t0."""
T = TypeVar("T")


def seconds(at: int, t0: int) -> float:
    """Return the seconds after t0, negative before it."""
    return (at - t0) / 1e9


def binned(values: Iterable[tuple[int, T]], t0: int, bin_ms: float) -> list[tuple[float, list[T]]]:
    """Sort (moment, value) into bins: the middle of each in seconds after t0, and its values; none for an empty bin."""
    bins: dict[int, list[T]] = defaultdict(list)
    for at, value in values:
        bins[math.floor((at - t0) / 1e6 / bin_ms)].append(value)
    return [(round((index + 0.5) * bin_ms / 1000, 4), in_bin) for index, in_bin in sorted(bins.items())]


def latencies(operations: Iterable[Operation], t0: int, bin_ms: float) -> list[Row]:
    """Return the median and the slowest success of each bin: {at, median, slowest}, milliseconds over seconds.

    Bins without a success become one row of None, which breaks the line, so that only measured values are drawn.
    """
    rows: list[Row] = []
    took = ((op.start, _latency(op)) for op in operations if op.outcome == "ok")
    for at, values in binned(took, t0, bin_ms):
        if rows and at - rows[-1]["at"] > _GAP_IN_BINS * bin_ms / 1000:
            rows.append({"at": at - bin_ms / 1000, "median": None, "slowest": None})
        rows.append({"at": at, "median": round(median(values), 2), "slowest": round(max(values), 2)})
    return rows


def misses(operations: Iterable[Operation], t0: int, step_s: float) -> list[Row]:
    """Return a mark for each operation that failed or has an unknown outcome: {at, ms, outcome, count}.

    Marks that would cover each other are merged: those within one bin of `step_s` seconds and one level of latency.
    """
    marks = []
    for op in operations:
        if op.outcome != "ok":
            level = round(math.log10(_latency(op)) * _LEVELS_PER_DECADE)
            marks.append((op.start, (level, op.outcome)))
    rows: list[Row] = []
    for at, in_bin in binned(marks, t0, step_s * 1000):
        for (level, outcome), count in sorted(Counter(in_bin).items()):
            ms = round(10 ** (level / _LEVELS_PER_DECADE), 3)
            rows.append({"at": at, "ms": ms, "outcome": outcome, "count": count})
    return rows


def cpu_by_component(events: Iterable[Event], t0: int, bin_ms: float = 1000.0) -> list[Row]:
    """Return the percent of one core that each component uses in each bin: {at, name, percent}.

    That is the sum of the means of the component's servers.
    """
    samples: dict[str, list[tuple[int, float]]] = defaultdict(list)
    for event in events:
        if event.kind == "cpu" and isinstance(event.data.get("percent"), int | float):
            samples[str(event.data.get("instance", ""))].append((event.at, event.data["percent"]))
    sums: dict[tuple[float, str], float] = defaultdict(float)
    for instance, used in samples.items():
        for at, percents in binned(used, t0, bin_ms):
            sums[at, component_of(instance)] += fmean(percents)
    return [{"at": at, "name": name, "percent": round(percent, 1)} for (at, name), percent in sorted(sums.items())]


def component_of(instance: str) -> str:
    """Return the component of a server: `ledger` for `ledger-1`.

    If a product runs as several replica sets, a server's name also has its first role, as in `ledger-master-0`.
    """
    first = instance.partition("-")[0]
    return first if class_of(first).has_sets else instance.rsplit("-", 1)[0]


def _latency(operation: Operation) -> float:
    """Return the milliseconds from start to end, at least 0.1 so that a logarithmic axis can show it."""
    return max((operation.end - operation.start) / 1e6, 0.1)


_SERVED, _FAILED, _DOWN = "served", "some requests failed", "down"
_STATES = {_SERVED: (3, "ok"), _FAILED: (6, "unknown"), _DOWN: (11, "fail")}
"""Thickness and colour of a lane's bars. A later one covers an earlier one."""
_BUSIEST = 5
"""How many components the graph of CPU use shows."""
_MISSES = {"fail": Look("fail", shape="cross"), "unknown": Look("unknown", shape="diamond")}
_MACHINE = {"slowness": Look("ink"), "slow from here": Look("unknown", "4 3")}
_DASHES = ["none", "5 2", "2 2", "8 3", "1 2", "6 2 1 2", "3 3"]
_LANE, PLOT = 28, 130
"""Pixels of height for a lane, and for a graph with a second axis."""
_GUTTER = 44
"""Pixels left of every time axis, so that the graphs of a round are aligned."""
_MIN_SHADE_S = 0.05
"""The shortest time that is shaded as the fault."""
_MARK_WIDTH = 2
"""Pixels within which the marks of failures are merged."""
_COLOURS = 7
"""report.css has the colours `line1` to `line7`, and _DASHES has as many patterns."""


@dataclass(frozen=True, slots=True)
class Window:
    """The time axis of a round: its two ends and the end of the fault, in seconds after t0."""

    t0: int
    start: float
    end: float
    fault_end: float

    def frame(self, canvas: Canvas, height: float) -> tuple[Scale, float, float]:
        """Draw the time axis, the shaded fault window and the line at t0; return the scale, top and bottom."""
        x = Scale(self.start, self.end, _GUTTER, canvas.right)
        top, bottom = canvas.take(height)
        canvas.bar(x(0), max(x(self.fault_end), x(0)), top, height, "shade")
        canvas.line([(x(0), top), (x(0), bottom)], Look("ink"))
        canvas.x_axis(x, "seconds after the fault")
        return x, top, bottom


def window(recorded: Round, redundant_ms: float | None) -> Window | None:
    """Return the time axis for a round's whole recording; None without t0 or operations.

    The shaded part lasts from t0 until every server was back (`redundant_ms`) or, if that is unknown, the fault ended.
    """
    t0 = recorded.t0
    if t0 is None or not recorded.operations:
        return None
    start = min(operation.start for operation in recorded.operations)
    end = max(operation.end for operation in recorded.operations)
    if redundant_ms is None:
        endings = recorded.fault_events("healed") or recorded.fault_events("reverted")  # healed: the undo is proven
        fault_end_s = seconds(endings[-1].at if endings else end, t0)
    else:
        fault_end_s = redundant_ms / 1000
    end_s = seconds(end, t0)
    return Window(t0, start=seconds(start, t0), end=end_s, fault_end=min(max(fault_end_s, _MIN_SHADE_S), end_s))


def lanes(recorded: Round, view: Window, in_focus: Collection[str]) -> Figure:
    """Draw a horizontal lane for each client that had trouble, or is `in_focus` because the experiment is about it."""
    bars = {}  # by the lane's label and then by state, the spans in ns
    for path, client in recorded.clients.items():
        outage = outage_of(client, view.t0)
        failed = [(op.start, op.end) for op in client.operations if op.outcome != "ok"]
        if path in in_focus or outage.spans or failed:
            # The client's normal pauses between two operations must not show as gaps in its bar.
            usual_pause_ns = round(max(BIN_MS, 2 * client.interval_ms, client.pause_ms) * 1e6)
            downtime = f"down for {figure(outage)}" if outage.ms else "never down"
            label = f"{client.title}: {downtime}"
            bars[f"{label}; {len(failed):,} of {len(client.operations):,} failed"] = {
                _SERVED: merge_spans(((op.start, op.end) for op in client.operations), usual_pause_ns),
                _FAILED: merge_spans(failed),
                _DOWN: spans_to_clock_ns(outage.spans, view.t0),
            }

    def draw(canvas: Canvas) -> None:
        canvas.legend({state: Look(colour, shape="square") for state, (_, colour) in _STATES.items()})
        x, top, _ = view.frame(canvas, _LANE * len(bars))
        for lane, (label, by_state) in enumerate(bars.items()):
            y = top + _LANE * lane
            canvas.text(x.start + 4, y + 12, label)
            for state, (thickness, colour) in _STATES.items():
                for start, end in by_state[state]:
                    left, right = x(seconds(start, view.t0)), x(seconds(end, view.t0))
                    canvas.bar(left, max(right, left + 1), y + 21 - thickness / 2, thickness, colour)

    note = "No other client was down or had a failure." if len(bars) < len(recorded.clients) else ""
    return chart("When each client was down", "; ".join(bars), draw, note)


def latency(recorded: Round, view: Window, path: str) -> Figure:
    """Draw the latency of one path: median and slowest success of each bin, and all that did not succeed."""
    operations = recorded.operations_on(path)
    rows = latencies(operations, view.t0, _bin_ms(recorded, path))
    unbroken = [list(stretch) for gap, stretch in groupby(rows, key=lambda row: row["median"] is None) if not gap]
    # The logarithmic axis runs from 10**lowest to 10**highest ms.
    powers = [math.log10(_latency(op)) for op in operations] or [0]
    lowest = math.floor(min(powers))
    highest = max(math.ceil(max(powers)), lowest + 1)

    def draw(canvas: Canvas) -> None:
        canvas.legend(_MISSES)
        x, top, bottom = view.frame(canvas, PLOT)
        y = Scale(10**lowest, 10**highest, bottom, top, logarithmic=True)
        canvas.y_axis(y, x.start)
        canvas.marks([(x(row["at"]), y(row["slowest"])) for each in unbroken for row in each], Look("ok", shape="dot"))
        for stretch in unbroken:
            canvas.line([(x(row["at"]), y(row["median"])) for row in stretch], Look("ok"), 1.2)
        mark_width_s = _MARK_WIDTH * (view.end - view.start or 1) / (x.end - x.start)
        missed = misses(operations, view.t0, mark_width_s)
        for outcome, look in _MISSES.items():
            canvas.marks([(x(row["at"]), y(row["ms"])) for row in missed if row["outcome"] == outcome], look)

    failed = sum(op.outcome == "fail" for op in operations)
    unknown = sum(op.outcome == "unknown" for op in operations)
    summary = f"{len(operations):,} operations, {failed:,} failed, {unknown:,} of unknown outcome"
    note = "Milliseconds, at the time when each request began. The line is the median, and the dots are the slowest."
    return chart(f"Latency of {path}", summary, draw, note)


def cpu(recorded: Round, view: Window) -> Figure | None:
    """Draw the CPU that the busiest components use; None when no sample was taken."""
    rows = cpu_by_component(recorded.events, view.t0)
    if not rows:
        return None
    used: dict[str, float] = defaultdict(float)
    for row in rows:
        used[row["name"]] += row["percent"]
    names = sorted(used, key=lambda name: (-used[name], name))[:_BUSIEST]
    rows = [row for row in rows if row["name"] in names]
    peaks = (f"{name} {max(row['percent'] for row in rows if row['name'] == name):.0f} %" for name in names)
    return chart(
        "CPU of the busiest components",
        f"Highest use of one core: {', '.join(peaks)}",
        lambda canvas: lines(canvas, view, rows, "percent", looks_of(names)),
        "Percent of one core, for all instances together.",
    )


def machine(recorded: Round, view: Window) -> Figure | None:
    """Draw how slow the test machine was, with a bar wherever that keeps times from counting; None without samples."""
    slowness = Slowness(recorded.events)
    curve = [(seconds(at, view.t0), value) for at, value in slowness.curve() if value]
    rows: list[Row] = [{"at": at, "name": "slowness", "value": value} for at, value in curve]
    if not rows:
        return None
    worst = max(row["value"] for row in rows)
    rows += [{"at": at, "name": "slow from here", "value": slowness.limit} for at in (view.start, view.end)]
    slow_spans = [(seconds(start, view.t0), seconds(end, view.t0)) for start, end in slow_or_stalled_spans(recorded)]
    slow_spans = [(max(start, view.start), min(end, view.end)) for start, end in slow_spans]
    slow_spans = [(start, end) for start, end in slow_spans if start < end]

    def draw(canvas: Canvas) -> None:
        x, top, _ = lines(canvas, view, rows, "value", _MACHINE)
        for start, end in slow_spans:
            canvas.bar(x(start), max(x(end), x(start) + 1), top, 6, "unknown")

    when = listed([f"from {start:.1f} to {end:.1f} s" for start, end in slow_spans])
    meaning = f"A bar marks where it was slow, or our clients stood still: {when}." if when else "It was never slow."
    if not recorded.rules.slow_stretches:
        meaning = "An older BlinkChaos judged this round, and used only the machine's speed before the fault."
    elif control := recorded.settings.get("control"):  # a control measurement under the lightest load
        meaning += f" The load was dropped to the lightest at {seconds(control['at'], view.t0):.1f} s."
    note = f"At 2, work takes twice as long as on our reference machine. {meaning}"
    return chart("Slowness of the machine", f"Work took up to {worst:.1f} times as long", draw, note)


def lines(
    canvas: Canvas, view: Window, rows: list[Row], field: str, looks: dict[str, Look]
) -> tuple[Scale, float, float]:
    """Draw `field` of the rows over time, with one line for each `name`. Return the x scale, the top and the bottom."""
    shown = [row for row in rows if view.start - 1 <= row["at"] <= view.end + 1 and is_number(row[field])]
    values = [0, *(row[field] for row in shown)]  # the axis always includes zero
    low = min(values)
    high = max(values)
    step = round_step(high - low, most=4)
    canvas.legend(looks)
    x, top, bottom = view.frame(canvas, PLOT)
    y = Scale(step * math.floor(low / step), step * max(math.ceil(high / step), 1), bottom, top)
    canvas.y_axis(y, x.start)
    for name, look in looks.items():
        canvas.line(sorted((x(row["at"]), y(row[field])) for row in shown if row["name"] == name), look, 1.5)
    return x, top, bottom


def looks_of(names: list[str]) -> dict[str, Look]:
    """Give each name a colour and dashes, so that lines differ without colours too."""
    looks = {}
    for position, name in enumerate(names):
        lap, colour = divmod(position, _COLOURS)  # when the colours repeat, each gets the next pattern of dashes
        looks[name] = Look(f"line{colour + 1}", _DASHES[(colour + lap) % len(_DASHES)])
    return looks


def _bin_ms(recorded: Round, path: str) -> float:
    """Return 100 ms, or two intervals of a slower path, so that jitter leaves no bin empty."""
    settings = recorded.settings.get("paths", {}).get(path, {})
    return max(BIN_MS, 2 * float(settings.get("interval_ms") or 0))
