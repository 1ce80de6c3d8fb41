"""The page of a search for the knee, rendered from knee.json alone, with its charts."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from chaosblink.publish.outputs import write_page
from chaosblink.report import conditions
from chaosblink.report.graphs.canvas import WIDE, Canvas, Figure, Look, Scale, chart, is_number
from chaosblink.system import text_files

Step = dict[str, Any]
LOGINS_NEED, LATENCY_NEEDS = ("users", "logins_per_s"), ("users", "median_ms", "p95_ms")
LOOKS = (Look("ok"), Look("line4", "5 3"))
HEADROOM = 1.15
"""Leaves room for the knee's name above the lines."""


def lacking(steps: Sequence[Step], needs: Sequence[str]) -> list[str]:
    """List what a chart needs and a step lacks; only numbers count as figures."""
    return [
        f"step {place} ({step.get('users', 'an unknown number of')} users) has no {name}"
        for place, step in enumerate(steps, 1)
        for name in needs
        if not is_number(step.get(name)) or (name == "users" and step[name] < 1)
    ]


def logins(steps: Sequence[Step], knee_users: int | None) -> Figure | None:
    """Draw the logins per second that the users offered and achieved; None if a step lacks a figure.

    Users wait for each answer, so what they offer depends on the platform. "Offered" assumes that each user stays as
    fast as in the first step.
    """
    if not steps or lacking(steps, LOGINS_NEED):
        return None
    each = steps[0]["logins_per_s"] / steps[0]["users"]
    note = (
        "Logins per second. Offered: what the users would reach if each stayed as fast as in the first step; they wait"
        " for every answer and then continue at once."
    )
    series = {"achieved": [step["logins_per_s"] for step in steps], "offered": [each * step["users"] for step in steps]}
    return _lines("Logins offered and achieved", steps, series, knee_users, note)


def latency(steps: Sequence[Step], knee_users: int | None) -> Figure | None:
    """Draw the median and 95th percentile of all requests of each step; None when a step lacks a figure."""
    if not steps or lacking(steps, LATENCY_NEEDS):
        return None
    series = {"median": [step["median_ms"] for step in steps], "95th percentile": [step["p95_ms"] for step in steps]}
    note = "Milliseconds, all requests that succeeded in the step."
    return _lines("Latency of each step", steps, series, knee_users, note)


def _lines(
    title: str, steps: Sequence[Step], series: dict[str, list[float]], knee_users: int | None, note: str
) -> Figure:
    """Draw two series over the users, and a line at the knee with its name on the side that has room."""
    users, looks = [step["users"] for step in steps], dict(zip(series, LOOKS, strict=True))
    knee = "no knee is marked" if knee_users is None else f"knee: {knee_users} users"

    def draw(canvas: Canvas) -> None:
        canvas.legend(looks)
        top, bottom = canvas.take(220 if canvas.width == WIDE else 180)
        x = Scale(0, max(users) * 1.03, 44, canvas.right)
        y = Scale(0, max(map(max, series.values())) * HEADROOM or 1.0, bottom, top)
        canvas.x_axis(x, "users at once")
        canvas.y_axis(y, x.start)
        for name, look in looks.items():
            points = [(x(at), y(value)) for at, value in zip(users, series[name], strict=True)]
            canvas.line(points, look, 1.8)
            canvas.marks(points, Look(look.colour, shape="diamond"))
        if knee_users is not None:
            canvas.line([(x(knee_users), top), (x(knee_users), bottom)], Look("fail", "5 3"), 1.4)
            shift, anchor = (-5, "end") if knee_users > x.high / 2 else (5, "start")
            canvas.text(x(knee_users) + shift, top + 11, knee, "fail", anchor)

    said = [
        f"{at} users: {name} {value:,.1f}" for name in series for at, value in zip(users, series[name], strict=True)
    ]
    return chart(title, "; ".join([*said, knee]), draw, note)


KNEE = "knee.json"
NOT_TOLD = "not told"
BUSY = 0.9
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
OF_OPERATION = (("per_s", ",.2f"), ("median_ms", ",.1f"), ("p95_ms", ",.1f"), ("failed", ",d"))

Facts = dict[str, Any]


class Headline(NamedTuple):
    """What the page says first, and how it looks: `kept` where the knee is known, else `unknown`."""

    word: str
    sentence: str
    look: str


def render(folder: Path) -> Path:
    """Write index.html beside knee.json and return its path; FileError when that cannot be read.

    The page lists what knee.json lacks, and draws no line for it.
    """
    said = text_files.read_json(folder / KNEE)
    if not isinstance(said, dict):
        raise text_files.FileError(f"{folder / KNEE} holds no measurement")
    text_files.check_format(said, folder / KNEE)
    return write_page(folder, Path(__file__).with_name("load.html.j2"), **_view(said, folder.resolve().name))


def _view(said: Facts, folder: str) -> dict[str, Any]:
    steps = [step for step in said.get("steps") or [] if isinstance(step, dict)]
    knee = said.get("knee") if isinstance(said.get("knee"), dict) else None
    at = next((step for step in steps if knee and step.get("users") == knee.get("users")), None)
    users = knee["users"] if knee and at else None
    charts = [logins(steps, users), latency(steps, users)]
    return {
        "headline": _headline(said, steps, knee, at),
        "numbers": _numbers(said, steps, at),
        "facts": _facts(said),
        "missing": _missing(said, steps, knee, at),
        "charts": list(filter(None, charts)),
        "columns": [(name, unit) for name, unit, _, _ in COLUMNS],
        "rows": [[_told(step, key, shape) for _, _, key, shape in COLUMNS] for step in steps],
        "operations": _operations(steps),
        "limit": _limit(said, at),
        "conditions": conditions.pairs({key: said[key] for key in said if key not in ("steps", "knee", "wall")}),
        "when": conditions.moment(said.get("wall")),
        "folder": folder,
    }


def _headline(said: Facts, steps: list[Facts], knee: Facts | None, at: Facts | None) -> Headline:
    if knee and at:
        why = knee.get("why") or "the reason was not recorded"
        return Headline(f"Knee at {at['users']} users", f"Beyond it {why}.", "kept")
    if "knee" in said and said["knee"] is None and steps:
        most = _told(steps[-1], "users", "d")
        return Headline("No knee found", f"Up to {most} users, throughput still grew with their number.", "unknown")
    return Headline("Unknown", "The measurement does not say whether there was a knee, so none is claimed.", "unknown")


def _numbers(said: Facts, steps: list[Facts], at: Facts | None) -> list[tuple[str, str]]:
    """Return the figures beside the headline: at the knee, or at the last step where there is none."""
    shown, where = at or (steps[-1] if steps else {}), "at the knee" if at else "at the last step"
    drives = said.get("generator") if isinstance(said.get("generator"), dict) else {}
    return [
        (f"requests/s {where}", _told(shown, "requests_per_s", ",.0f")),
        (f"logins/s {where}", _told(shown, "logins_per_s", ",.1f")),
        (f"ms, median {where}", _told(shown, "median_ms", ",.1f")),
        ("requests/s per core of the load generator", _told(drives or {}, "requests_per_core", ",.0f")),
    ]


def _facts(said: Facts) -> list[tuple[str, str]]:
    mix = said.get("mix") if isinstance(said.get("mix"), dict) else {}
    named = {
        "Target": said.get("target"),
        "When": conditions.moment(said.get("wall")),
        "Cores of the machine": said.get("cores"),
        "Identity": said.get("identity"),
        "Mix": (mix or {}).get("name"),
        "Seconds per step": said.get("seconds_of_a_step"),
    }
    return [(name, NOT_TOLD if value in (None, "") else str(value)) for name, value in named.items()]


def _missing(said: Facts, steps: list[Facts], knee: Facts | None, at: Facts | None) -> list[str]:
    if not steps:
        return ["no step was recorded"]
    found = [] if "knee" in said else ["whether there was a knee"]
    if knee and not at:
        found.append(f"the knee is at {knee.get('users', NOT_TOLD)} users, and no step had so many")
    return found + lacking(steps, list(dict.fromkeys((*LOGINS_NEED, *LATENCY_NEEDS))))


def _operations(steps: list[Facts]) -> list[list[str]]:
    """Return a row for each kind of request and step."""
    told = [(step, step["operations"]) for step in steps if isinstance(step.get("operations"), dict)]
    return [
        [name, _told(step, "users", "d"), *(_told(operations[name], key, shape) for key, shape in OF_OPERATION)]
        for name in sorted({name for _, operations in told for name in operations})
        for step, operations in told
        if isinstance(operations.get(name), dict)
    ]


def _limit(said: Facts, at: Facts | None) -> str:
    """Return whose knee it is: a saturated machine or load generator would show one for any platform."""
    machine, generator, cores = (at or {}).get("machine_cores"), (at or {}).get("generator_cores"), said.get("cores")
    if not (is_number(machine) and is_number(generator) and is_number(cores)):
        return ""
    used = f"At the knee the load generator used {generator:.2f} cores, the whole machine {machine:.2f} of {cores}"
    if generator >= BUSY:
        return f"{used}: one Locust process can do no more, so the knee may be the generator's."
    if machine >= BUSY * cores:
        return f"{used}: no core was idle, so the knee is the machine's and not the design's."
    return f"{used}: neither of them was at its limit."


def _told(of: Facts, name: str, shape: str) -> str:
    value = of.get(name)
    if not is_number(value):
        return NOT_TOLD
    return format(round(value) if shape.endswith("d") else value, shape)
