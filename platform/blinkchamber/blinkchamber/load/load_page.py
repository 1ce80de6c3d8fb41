"""Renders the HTML page of `chaosblink load` from knee.json alone, with its two charts.

That file has the figures of each step (a number of Locust users) and the knee: the step after which throughput stopped
growing. It may be incomplete or edited, so every value is checked, and the page lists what is missing.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from blinkchamber.load.steps import KNEE_FILE
from chaosblink.report.graphs.canvas import WIDE_PX, Canvas, Graph, Scale, Style, is_number, render_graph
from chaosblink.report.json_text import flatten_json, format_time
from chaosblink.report.page import write_page
from chaosblink.system import text_files

Step = dict[str, Any]
LOGINS_NEED, LATENCY_NEEDS = ("users", "logins_per_s"), ("users", "median_ms", "p95_ms")
"""The figures that every step must have for the chart of logins, and for that of latency."""
LINE_STYLES = (Style("ok"), Style("line4", "5 3"))
"""Colour and dashes of a chart's two lines."""
HEADROOM = 1.15
"""Leaves room for the knee's name above the lines."""


def missing_figures(steps: Sequence[Step], needs: Sequence[str]) -> list[str]:
    """List what a chart needs and a step lacks; only numbers count as figures."""
    return [
        f"step {place} ({step.get('users', 'an unknown number of')} users) has no {name}"
        for place, step in enumerate(steps, 1)
        for name in needs
        if not is_number(step.get(name)) or (name == "users" and step[name] < 1)
    ]


def logins_chart(steps: Sequence[Step], knee_users: int | None) -> Graph | None:
    """Draw the logins per second that the users offered and achieved; None if a step lacks a figure.

    Users wait for each answer, so what they offer depends on the platform. "Offered" assumes that each user stays as
    fast as in the first step.
    """
    if not steps or missing_figures(steps, LOGINS_NEED):
        return None
    per_user = steps[0]["logins_per_s"] / steps[0]["users"]
    note = (
        "Logins per second. Offered: what the users would reach if each stayed as fast as in the first step; they wait"
        " for every answer and then continue at once."
    )
    series = {
        "achieved": [step["logins_per_s"] for step in steps],
        "offered": [per_user * step["users"] for step in steps],
    }
    return _two_line_chart("Logins offered and achieved", steps, series, knee_users, note)


def latency_chart(steps: Sequence[Step], knee_users: int | None) -> Graph | None:
    """Draw the median and 95th percentile of all requests of each step; None when a step lacks a figure."""
    if not steps or missing_figures(steps, LATENCY_NEEDS):
        return None
    series = {"median": [step["median_ms"] for step in steps], "95th percentile": [step["p95_ms"] for step in steps]}
    note = "Milliseconds, all requests that succeeded in the step."
    return _two_line_chart("Latency of each step", steps, series, knee_users, note)


def _two_line_chart(
    title: str, steps: Sequence[Step], series: dict[str, list[float]], knee_users: int | None, note: str
) -> Graph:
    """Draw two series over the users, and a line at the knee with its name on the side that has room."""
    users = [step["users"] for step in steps]
    looks = dict(zip(series, LINE_STYLES, strict=True))
    knee = "no knee is marked" if knee_users is None else f"knee: {knee_users} users"

    def draw(canvas: Canvas) -> None:
        canvas.legend(looks)
        top, bottom = canvas.reserve_height(220 if canvas.width == WIDE_PX else 180)  # the plot's height in pixels
        highest = max(max(values) for values in series.values())
        # A scale maps a range of values (its first two arguments) to a range of pixels.
        x = Scale(0, max(users) * 1.03, 44, canvas.right)
        y = Scale(0, highest * HEADROOM or 1.0, bottom, top)
        canvas.x_axis(x, "users at once")
        canvas.y_axis(y, x.start)
        for name, look in looks.items():
            points = [(x(at), y(value)) for at, value in zip(users, series[name], strict=True)]
            canvas.line(points, look, 1.8)
            canvas.marks(points, Style(look.colour, shape="diamond"))
        if knee_users is not None:
            canvas.line([(x(knee_users), top), (x(knee_users), bottom)], Style("fail", "5 3"), 1.4)
            shift, anchor = (-5, "end") if knee_users > x.high / 2 else (5, "start")
            canvas.text(x(knee_users) + shift, top + 11, knee, "fail", anchor)

    for_screen_readers = [
        f"{at} users: {name} {value:,.1f}" for name in series for at, value in zip(users, series[name], strict=True)
    ]
    return render_graph(title, "; ".join([*for_screen_readers, knee]), draw, note)


NOT_TOLD = "not told"
SATURATED_SHARE = 0.9
"""A machine, or the core of a load generator, counts as saturated above this share."""
COLUMNS = (
    ("Users", "", "users", "d"),
    ("Requests", "a second", "requests_per_s", ",.1f"),
    ("Logins", "a second", "logins_per_s", ",.2f"),
    ("Median", "ms", "median_ms", ",.1f"),
    ("p95", "ms", "p95_ms", ",.1f"),
    ("Failed", "requests", "failed", ",d"),
    ("Generator", "cores", "generator_cores", ".2f"),
    ("Machine", "cores", "machine_cores", ".2f"),
)
"""Heading, unit, name in a step and format of each column."""
REQUEST_COLUMNS = (("per_s", ",.2f"), ("median_ms", ",.1f"), ("p95_ms", ",.1f"), ("failed", ",d"))
"""Name and format of the columns in the table by kind of request."""

Json = dict[str, Any]


class Headline(NamedTuple):
    """The top of the page. `look` is its style: `kept` where the knee is known, else `unknown`."""

    word: str
    sentence: str
    look: str


def render(folder: Path) -> Path:
    """Write index.html beside knee.json and return its path; FileError when that cannot be read.

    The page lists what knee.json lacks, and draws no line for it.
    """
    result = text_files.read_json(folder / KNEE_FILE)
    if not isinstance(result, dict):
        raise text_files.FileError(f"{folder / KNEE_FILE} holds no measurement")
    text_files.check_format(result, folder / KNEE_FILE)
    return write_page(
        folder, Path(__file__).with_name("load.html.j2"), **_template_variables(result, folder.resolve().name)
    )


def _template_variables(result: Json, folder: str) -> dict[str, Any]:
    """Return the variables of the template."""
    steps = [step for step in result.get("steps") or [] if isinstance(step, dict)]
    knee = result.get("knee") if isinstance(result.get("knee"), dict) else None
    knee_step = next((step for step in steps if knee and step.get("users") == knee.get("users")), None)
    users = knee["users"] if knee and knee_step else None
    charts = [logins_chart(steps, users), latency_chart(steps, users)]
    return {
        "headline": _headline(result, steps, knee, knee_step),
        "numbers": _headline_figures(result, steps, knee_step),
        "facts": _conditions_summary(result),
        "missing": _missing_data(result, steps, knee, knee_step),
        "charts": list(filter(None, charts)),
        "columns": [(name, unit) for name, unit, _, _ in COLUMNS],
        "rows": [[_formatted(step, key, shape) for _, _, key, shape in COLUMNS] for step in steps],
        "operations": _rows_by_request(steps),
        "limit": _bottleneck_sentence(result, knee_step),
        "conditions": flatten_json({key: result[key] for key in result if key not in ("steps", "knee", "wall")}),
        "when": format_time(result.get("wall")),
        "folder": folder,
    }


def _headline(result: Json, steps: list[Json], knee: Json | None, knee_step: Json | None) -> Headline:
    if knee and knee_step:
        why = knee.get("why") or "the reason was not recorded"
        return Headline(f"Knee at {knee_step['users']} users", f"Beyond it {why}.", "kept")
    if "knee" in result and result["knee"] is None and steps:
        most = _formatted(steps[-1], "users", "d")
        return Headline("No knee found", f"Up to {most} users, throughput still grew with their number.", "unknown")
    return Headline("Unknown", "The measurement does not say whether there was a knee, so none is claimed.", "unknown")


def _headline_figures(result: Json, steps: list[Json], knee_step: Json | None) -> list[tuple[str, str]]:
    """Return the figures beside the headline: at the knee, or at the last step where there is none."""
    last_step = steps[-1] if steps else {}
    shown = knee_step or last_step
    where = "at the knee" if knee_step else "at the last step"
    generator = result.get("generator") if isinstance(result.get("generator"), dict) else {}
    return [
        (f"requests/s {where}", _formatted(shown, "requests_per_s", ",.0f")),
        (f"logins/s {where}", _formatted(shown, "logins_per_s", ",.1f")),
        (f"ms, median {where}", _formatted(shown, "median_ms", ",.1f")),
        ("requests/s per core of the load generator", _formatted(generator or {}, "requests_per_core", ",.0f")),
    ]


def _conditions_summary(result: Json) -> list[tuple[str, str]]:
    mix = result.get("mix") if isinstance(result.get("mix"), dict) else {}
    named = {
        "Target": result.get("target"),
        "When": format_time(result.get("wall")),
        "Cores of the machine": result.get("cores"),
        "Identity": result.get("identity"),
        "Mix": (mix or {}).get("name"),
        "Seconds per step": result.get("seconds_of_a_step"),
    }
    return [(name, NOT_TOLD if value in (None, "") else str(value)) for name, value in named.items()]


def _missing_data(result: Json, steps: list[Json], knee: Json | None, knee_step: Json | None) -> list[str]:
    """Return a line for each thing that the file lacks."""
    if not steps:
        return ["no step was recorded"]
    missing = [] if "knee" in result else ["whether there was a knee"]
    if knee and not knee_step:
        missing.append(f"the knee is at {knee.get('users', NOT_TOLD)} users, and no step had so many")
    return missing + missing_figures(steps, list(dict.fromkeys((*LOGINS_NEED, *LATENCY_NEEDS))))


def _rows_by_request(steps: list[Json]) -> list[list[str]]:
    """Return a row for each kind of request and step."""
    complete_steps = [step for step in steps if isinstance(step.get("operations"), dict)]
    rows = []
    for name in sorted({name for step in complete_steps for name in step["operations"]}):
        for step in complete_steps:
            figures = step["operations"].get(name)
            if isinstance(figures, dict):
                cells = [_formatted(figures, key, shape) for key, shape in REQUEST_COLUMNS]
                rows.append([name, _formatted(step, "users", "d"), *cells])
    return rows


def _bottleneck_sentence(result: Json, knee_step: Json | None) -> str:
    """Say what limited the load: a saturated machine or load generator would show a knee for any platform."""
    machine = (knee_step or {}).get("machine_cores")
    generator = (knee_step or {}).get("generator_cores")
    cores = result.get("cores")
    if not (is_number(machine) and is_number(generator) and is_number(cores)):
        return ""
    used = f"At the knee the load generator used {generator:.2f} cores, the whole machine {machine:.2f} of {cores}"
    if generator >= SATURATED_SHARE:
        return f"{used}: one Locust process can do no more, so the knee may be the generator's."
    if machine >= SATURATED_SHARE * cores:
        return f"{used}: no core was idle, so the knee is the machine's and not the design's."
    return f"{used}: neither of them was at its limit."


def _formatted(figures: Json, name: str, shape: str) -> str:
    value = figures.get(name)
    if not is_number(value):
        return NOT_TOLD
    return format(round(value) if shape.endswith("d") else value, shape)
