"""Words the conditions of a run for the report: versions, options, machine, load, and the commands that repeat it.

All of it comes from run.json and the rounds' settings, in which any key may be missing.
"""

from __future__ import annotations

import json
import re
from datetime import datetime
from typing import Any

from chaosblink.history import OWN_PATH
from chaosblink.judgement import promises
from chaosblink.judgement.checkers.facts import names
from chaosblink.recording.files import LEFT_BEHIND
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.run_facts import WORDS, RunFacts
from chaosblink.recording.verdicts import Verdict
from chaosblink.report.wording import class_of
from chaosblink.system import text_files

Pairs = list[tuple[str, str]]
_NOT_RECORDED = "not recorded"
_TITLES = {
    "versions": "Versions, asked of every server",
    "options": "Options",
    "machine": "Machine",
    "values": "Values the platform was brought up with",
}
"""Titles of the tables by their keys in run.json."""
_IF_RECORDED = {
    "settings": "Settings, read from the servers",
    "rates": "Rates",
    "chart": "Chart",
    "images": "Images that ran",
}


def stand_ins(run: Run) -> Pairs:
    """Return each replaced part with its stand-in."""
    return pairs(run.facts.get("stand_ins"))


def words(run: Run) -> dict[str, Any]:
    """Return the words that the platform has given the report, with general ones where it has none."""
    general = {"platform": str(run.facts.get("platform") or "the platform"), "load": "clients used the platform"}
    return general | run.facts[WORDS] if isinstance(run.facts.get(WORDS), dict) else general


def tested(facts: RunFacts) -> str:
    """Return the platform's words on what a verdict is about; empty if it has none."""
    return str(own.get("tested") or "") if isinstance(own := facts.get(WORDS), dict) else ""


def deployed(run: Run) -> dict[str, str]:
    """Return what each component of the platform gave as its version."""
    return {name: version for name, version in pairs(run.facts.get("versions")) if name and version != "not deployed"}


def versions(run: Run) -> list[str]:
    """Return the name and version of each store that told them, as in `PostgreSQL 15.18`, and those of a cluster."""
    rounds = (one for experiment in run.experiments for one in experiment.rounds)
    named, stores = [], {store.partition("-")[0] for one in rounds for store in one.stores("all")}
    for component, version in deployed(run).items():
        number = re.match(r"(\D+ )?v?\d\S*", version)  # a server may put its product's name first
        if number and component in (*stores, "kubernetes"):
            title = class_of(component).title or component.capitalize()
            named.append(number[0] if number[1] else f"{title} {number[0]}")
    return named


def commit(run: Run) -> str:
    """Return the commit of BlinkChaos that made the run."""
    return text(run.facts.get("commit"))[:40]


def left_behind(run: Run) -> list[str]:
    """Return what the run wrote into the user's systems and could not remove, each with the next step."""
    if not (run.folder / LEFT_BEHIND).exists():
        return []
    try:
        return _sentences(text_files.read_json(run.folder / LEFT_BEHIND))
    except text_files.FileError:
        return [f"{LEFT_BEHIND} lists it, but cannot be read"]


def warnings(run: Run) -> list[str]:
    """Return what the check before the run warned of."""
    return _sentences(run.facts.get("warnings") or [])


def _sentences(value: Any) -> list[str]:
    return [text(each) for each in (value if isinstance(value, list) else [value])]


def logins_through(run: Run) -> str:
    """Return the way in which the rounds logged in; empty if they did not record it."""
    ways = {one.settings.get("logins") for experiment in run.experiments for one in experiment.rounds}
    return " and ".join(sorted(way for way in ways if way and isinstance(way, str)))


def rates(run: Run) -> str:
    """Return the rates and their reasons in words, for a combined run those of all shards; empty if not recorded."""
    return " ".join(dict.fromkeys(str(each["summary"]) for each in recorded_rates(run) if each.get("summary")))


def advice(run: Run, verdicts: list[Verdict]) -> str:
    """Return what to do about the promises that were not timed."""
    if run.plan.get("stopped"):
        return "Next, leave out parts of the platform, end other programs, or use a faster machine."
    again = list(dict.fromkeys(each.experiment for each in verdicts if each.verdict == "not timed"))
    step = f"To time the rest, run {names(again)} again with more CPU to spare, or with a lower load"
    step += "; a slow or full machine can hide a real delay."
    late = {each.promise for each in verdicts if each.verdict == "not timed"}
    if any(each.id in late and each.checker == "redundancy" for each in promises.of_run(run.folder)):
        return f"{step} A server may also rejoin late because it has a lot of data to load."
    return step


def load(run: Run) -> dict[str, str]:
    """Return what decides the load by name, without the measurements from which it was chosen."""
    values_by_name: dict[str, set[str]] = {}
    for each in recorded_rates(run):
        paths = {name: f"every {path.get('interval_ms')} ms" for name, path in (each.get("paths") or {}).items()}
        pace = f"lowered to {each.get('pace')}" if each.get("changes") else each.get("pace")
        users = each.get("users")
        if offered := each.get("offered"):
            capacity = each.get("capacity")  # it differs in every run, so runs at the same share are alike
            share = f"about {round(20 * offered / capacity) * 5} % of the capacity" if capacity else ""
            users = f"arriving with {share or f'{offered:g} requests a second'}"
            paths = {name: rate for name, rate in paths.items() if not (share and name.startswith(OWN_PATH))}
        for name, value in (paths | {"Locust users": users, "pace": pace}).items():
            values_by_name.setdefault(name, set()).add(str(value))
    return {name: " or ".join(sorted(values)) for name, values in values_by_name.items()}


def recorded_rates(run: Run) -> list[dict[str, Any]]:
    """Return the `rates` of run.json, and those of each shard."""
    return [part["rates"] for part in run.facts_with_shards if isinstance(part.get("rates"), dict)]


def tables(run: Run) -> dict[str, Pairs]:
    """Return everything that run.json holds about the conditions, by the title of its table."""
    rest = {
        name: value
        for name, value in run.facts.items()
        if name not in (*_TITLES, "stand_ins", "warnings", WORDS, *_IF_RECORDED)
    }
    judges = ("promises", promises.judged_by(run.folder, run.target))
    logins = [("logins through", way)] if (way := logins_through(run)) else []
    read = {title: pairs(run.facts.get(name)) for name, title in _IF_RECORDED.items() if run.facts.get(name)}
    sentences = words(run).get("stand_ins") or {}
    replaced = [(real, str(sentences.get(real, stand_in))) for real, stand_in in stand_ins(run)]
    return (
        {"The run": [*pairs(rest), *logins, judges]}
        | ({"Stand-ins": replaced} if replaced else {})
        | read
        | {title: pairs(run.facts.get(name)) for name, title in _TITLES.items()}
    )


def bounds(run: Run) -> list[list[Any]]:
    """Return the longest outages that the live settings allow, each value once, with its formula and inputs."""
    every = [one.settings.get("bounds") for experiment in run.experiments for one in experiment.rounds]
    by_component = [
        pair for each in every if isinstance(each, dict) for pair in each.items() if isinstance(pair[1], dict)
    ]
    rows = {
        (component, str(bound)): [
            component,
            bound.get("ms"),
            text(bound.get("formula")),
            ", ".join(f"{name} = {value}" for name, value in pairs(bound.get("inputs"))) or _NOT_RECORDED,
        ]
        for component, bound in by_component
    }
    return list(rows.values())


def commands(run: Run) -> Pairs:
    """Return each planned round and the one command that repeats it."""
    entries = [entry for entry in run.plan.get("rounds", []) if isinstance(entry, dict) and entry.get("command")]
    return [(text(entry.get("folder")), str(entry["command"])) for entry in entries]


def moment(wall: Any) -> str:
    """Write an ISO 8601 time in words; anything else as it is."""
    try:
        return datetime.fromisoformat(str(wall)).strftime("%d %B %Y, %H:%M %Z").strip()
    except ValueError:
        return text(wall)


def duration(run: Run) -> str:
    """Return the run's own duration, or else the time from its start to its last recorded moment."""
    total_s, began = run.facts.get("duration_s"), run.facts.get("monotonic_ns")
    events = [event.at for experiment in run.experiments for one in experiment.rounds for event in one.events]
    if not isinstance(total_s, int | float):
        if not events:
            return _NOT_RECORDED
        total_s = (max(events) - (began if isinstance(began, int) else min(events))) / 1e9
    minutes, seconds = divmod(round(total_s), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours} h {minutes} min" if hours else f"{minutes} min {seconds} s" if minutes else f"{seconds} s"


def pairs(value: Any, prefix: str = "") -> Pairs:
    """Write any JSON value as (name, text) rows; nested objects become dotted names."""
    if isinstance(value, dict):
        rows: Pairs = []
        for name, inner in value.items():
            deeper = isinstance(inner, dict) and inner
            rows += pairs(inner, f"{prefix}{name}.") if deeper else [(f"{prefix}{name}", text(inner))]
        return rows
    if isinstance(value, list):
        return [(str(number), text(inner)) for number, inner in enumerate(value, 1)]
    return [] if value in (None, "") else [("", text(value))]


def text(value: Any) -> str:
    """Write any JSON value in words; none as `not recorded`."""
    if value is None or value == "" or value == {}:
        return _NOT_RECORDED
    if isinstance(value, list) and not any(isinstance(inner, dict | list) for inner in value):
        return ", ".join(map(str, value)) or _NOT_RECORDED
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
