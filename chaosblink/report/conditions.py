"""Words the conditions of a run for the report: versions, options, machine, load, and the commands that repeat it.

All of it comes from run.json (`run.facts`), plan.json (`run.plan`) and the settings of the rounds, in which any key may
be missing. A round is one injection of a fault, and a combined run consists of shards that ran separately.

The platform is the system under test. A stand-in is a substitute that ran in place of one of its real products. A store
is one replicated database, and a path is one measuring client. A promise is an assertion about an experiment; it is
"not timed" if the test machine was too slow to judge its time limit.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from datetime import datetime
from typing import Any

from chaosblink.history import USER_PATH_PREFIX
from chaosblink.judgement import run_promises
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.files import LEFT_BEHIND
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.run_facts import WORDS, RunFacts
from chaosblink.recording.snapshot import NO_VERSION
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
"""Likewise, for the tables that are left out if run.json lacks their key."""
_GLOSSES = {
    ("rates", "pace"): "at 2, we probe half as often as usual",
    ("rates", "given"): "rates that the settings fix",
    ("options", "weakened"): "allowed to start on an unhealthy platform",
}
"""Explanations of the rows whose names say too little, by the keys of the table and the row."""
_VERSION = re.compile(r"(?P<product>\D+ )?v?\d\S*")
"""The start of a server's version, such as `15.18` or `v1.30.2`. A server may put its product's name first."""
_SHARE_STEP = 5
"""The load's share of the capacity is rounded to this many percent."""


def stand_ins(run: Run) -> Pairs:
    """Return each replaced part with its stand-in."""
    return pairs(run.facts.get("stand_ins"))


def words(run: Run) -> dict[str, Any]:
    """Return the phrases by which the report refers to the platform. Its plug-in may replace the general ones."""
    general = {"platform": str(run.facts.get("platform") or "the platform"), "load": "clients used the platform"}
    from_plugin = run.facts.get(WORDS)
    return general | from_plugin if isinstance(from_plugin, dict) else general


def tested(facts: RunFacts) -> str:
    """Return the plug-in's phrase for what was tested; empty if it has none."""
    from_plugin = facts.get(WORDS)
    return str(from_plugin.get("tested") or "") if isinstance(from_plugin, dict) else ""


def deployed(run: Run) -> dict[str, str]:
    """Return what each component of the platform gave as its version."""
    return {name: version for name, version in pairs(run.facts.get("versions")) if name and version != "not deployed"}


def versions(run: Run) -> list[str]:
    """Return the versions of the stores and of Kubernetes, each with its product's name, as in `PostgreSQL 15.18`."""
    # A store's name begins with its component.
    stores = {store.partition("-")[0] for recorded in _rounds(run) for store in recorded.stores("all")}
    named = []
    for component, version in deployed(run).items():
        match = _VERSION.match(version)
        if match and component in (*stores, "kubernetes"):
            title = class_of(component).title or component.capitalize()
            named.append(match[0] if match["product"] else f"{title} {match[0]}")
    return named


def _rounds(run: Run) -> Iterator[Round]:
    for experiment in run.experiments:
        yield from experiment.rounds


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
    ways = {recorded.settings.get("logins") for recorded in _rounds(run)}
    return " and ".join(sorted(way for way in ways if way and isinstance(way, str)))


def rates(run: Run) -> str:
    """Return the rates and their reasons in words, for a combined run those of all shards; empty if not recorded."""
    return " ".join(dict.fromkeys(str(each["summary"]) for each in recorded_rates(run) if each.get("summary")))


def advice(run: Run, verdicts: list[Verdict]) -> str:
    """Return what to do about the promises that were not timed."""
    if run.plan.get("stopped"):
        return "Next, leave out parts of the platform, end other programs, or use a faster machine."
    not_timed = [verdict for verdict in verdicts if verdict.verdict == "not timed"]
    again = list(dict.fromkeys(verdict.experiment for verdict in not_timed))
    step = f"To time the rest, run {join_names(again)} again with more CPU to spare, or with a lower load"
    step += "; a slow or full machine can hide a real delay."
    late = {verdict.promise for verdict in not_timed}
    if any(each.id in late and each.checker == "redundancy" for each in run_promises.promises_in_force(run.folder)):
        return f"{step} A server may also rejoin late because it has a lot of data to load."
    return step


def load(run: Run) -> dict[str, str]:
    """Return the parameters of the load by name, in a form by which two runs can be compared.

    If the shards differ, their values are joined by `or`.
    """
    values_by_name: dict[str, set[str]] = {}
    for shard_rates in recorded_rates(run):
        for name, value in _load_parameters(shard_rates).items():
            values_by_name.setdefault(name, set()).add(str(value))
    return {name: " or ".join(sorted(values)) for name, values in values_by_name.items()}


def _load_parameters(recorded: dict[str, Any]) -> dict[str, Any]:
    """Return each path's interval, Locust's load and the probers' pace, from one `rates` of run.json."""
    paths = {name: f"every {path.get('interval_ms')} ms" for name, path in (recorded.get("paths") or {}).items()}
    pace = f"lowered to {recorded.get('pace')}" if recorded.get("changes") else recorded.get("pace")
    offered = recorded.get("offered")
    capacity = recorded.get("capacity")
    if offered and capacity:
        # The measured capacity differs in every run, and so do the rates that follow from it. Only the share is stable.
        percent = round(100 // _SHARE_STEP * offered / capacity) * _SHARE_STEP
        users: Any = f"arriving with about {percent} % of the capacity"
        paths = {name: interval for name, interval in paths.items() if not name.startswith(USER_PATH_PREFIX)}
    elif offered:
        users = f"arriving with {offered:g} requests a second"
    else:
        users = recorded.get("users")
    return paths | {"Locust users": users, "pace": pace}


def recorded_rates(run: Run) -> list[dict[str, Any]]:
    """Return the `rates` of run.json, and those of each shard."""
    return [part["rates"] for part in run.facts_with_shards if isinstance(part.get("rates"), dict)]


def tables(run: Run) -> dict[str, Pairs]:
    """Return everything that run.json holds about the conditions, by the title of its table."""
    shown_elsewhere = (*_TITLES, *_IF_RECORDED, "stand_ins", "warnings", WORDS)
    general = pairs({name: value for name, value in run.facts.items() if name not in shown_elsewhere})
    if way := logins_through(run):
        general.append(("logins through", way))
    general.append(("promises", run_promises.describe_promises_in_force(run.folder, run.target)))
    by_title = {"The run": general}

    descriptions = words(run).get("stand_ins") or {}
    if replaced := [(real, str(descriptions.get(real, stand_in))) for real, stand_in in stand_ins(run)]:
        by_title["Stand-ins"] = replaced
    by_title |= {title: _rows(run, key) for key, title in _IF_RECORDED.items() if run.facts.get(key)}
    by_title |= {title: _rows(run, key) for key, title in _TITLES.items()}
    return by_title


def _rows(run: Run, key: str) -> Pairs:
    """Return the table for one key of run.json, in a reader's words."""
    rows = []
    for name, value in pairs(run.facts.get(key)):
        gloss = _GLOSSES.get((key, name))
        rows.append((f"{name} ({gloss})" if gloss else name, "not reported" if value == NO_VERSION else value))
    return rows


def bounds(run: Run) -> list[list[Any]]:
    """Return the longest outages that the servers' settings allow, as rows of component, ms, formula and inputs."""
    rows = {}  # keyed by content, so that a bound that many rounds have recorded appears once
    for recorded in _rounds(run):
        by_component = recorded.settings.get("bounds")
        if not isinstance(by_component, dict):
            continue
        for component, bound in by_component.items():
            if isinstance(bound, dict):
                inputs = ", ".join(f"{name} = {value}" for name, value in pairs(bound.get("inputs"))) or _NOT_RECORDED
                rows[component, str(bound)] = [component, bound.get("ms"), text(bound.get("formula")), inputs]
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
    total_s = run.facts.get("duration_s")
    began = run.facts.get("monotonic_ns")
    events = [event.at for recorded in _rounds(run) for event in recorded.events]
    if not isinstance(total_s, int | float):
        if not events:
            return _NOT_RECORDED
        total_s = (max(events) - (began if isinstance(began, int) else min(events))) / 1e9
    minutes, seconds = divmod(round(total_s), 60)
    hours, minutes = divmod(minutes, 60)
    if hours:
        return f"{hours} h {minutes} min"
    return f"{minutes} min {seconds} s" if minutes else f"{seconds} s"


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
