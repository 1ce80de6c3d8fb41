"""Joins the runs of a pytest session into one, even if a fixture has started new servers between them."""

from __future__ import annotations

import hashlib
import json
import shutil
from collections import Counter
from dataclasses import replace
from itertools import combinations
from pathlib import Path
from typing import Any

from chaosblink.publish import combining
from chaosblink.recording import inventory
from chaosblink.recording.files import PLAN, RUN
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.run_facts import SHARDS
from chaosblink.signoff.signature import check_unsigned
from chaosblink.system import text_files

_SERVERS = ("containers", "machines", "processes")
_ACCESS = (
    *("endpoint", "namespace", "port", "selector", "service", "url"),
    *("account", "ca", "dbname", "secret", "ssh", "ssh_config", "username"),
    *("after_start", "failover", "hand_over", "log", "pid_file", "ready", "start", "stop", "unit"),
)
"""The keys of a platform file with addresses, names and paths, which change when a fixture starts new servers."""


def platform_id(run: Run) -> str:
    """Return a text that is the same for runs on the same kind of platform, which may share a report."""
    tested = {
        name: value for name, value in combining.what_was_tested(_without_addresses(run)).items() if name != "commit"
    }
    return hashlib.sha256(json.dumps(tested, sort_keys=True).encode()).hexdigest()[:16]


def _without_addresses(run: Run) -> Run:
    def general(value: Any, key: str = "") -> Any:
        if key in _SERVERS and isinstance(value, list | dict):
            return len(value)
        if isinstance(value, dict):
            return {name: "" if name in _ACCESS else general(inner, name) for name, inner in value.items()}
        return value

    place, _, file = run.target.partition("/")  # a platform file's target is PLACE/NAME
    return (
        replace(run, facts=run.facts | {"target": place, "values": general(run.facts.get("values"))}) if file else run
    )


def join(runs: list[Path], folder: Path) -> None:
    """Replace the runs with one, in which the rounds of each experiment are numbered through."""
    for run in runs:
        check_unsigned(run)
    recorded = [combining.read_shards([run])[0].run for run in runs]
    for one, other in combinations(map(_without_addresses, recorded), 2):
        combining.check_alike(one, other)
    taken: Counter[tuple[str, str]] = Counter()
    for run in runs:
        _renumber(run, taken)
    folder.mkdir()
    try:
        combining.write([combining.read_shards([run])[0] for run in runs], [], folder)
        _keep_addresses(recorded, folder)
    except BaseException:
        shutil.rmtree(folder)  # a part of the recordings could pass for the whole
        raise
    for run in runs:
        shutil.rmtree(run)


def _keep_addresses(runs: list[Run], folder: Path) -> None:
    """Note the values of each run whose servers were not those of the first."""
    facts = text_files.read_json(folder / RUN)
    for run, shard in zip(runs, facts[SHARDS].values(), strict=True):
        if run.facts.get("values") != facts.get("values"):
            shard["values"] = run.facts.get("values")
    text_files.write_text(folder / RUN, json.dumps(facts, indent=1))


def _renumber(run: Path, taken: Counter[tuple[str, str]]) -> None:
    """Move a run's folders, such as `round-01`, behind the highest numbers so far, and update those in `taken`."""
    plan, before = text_files.read_json(run / PLAN), taken.copy()

    def moved(facts: dict[str, Any]) -> dict[str, Any]:
        name = facts["experiment"]
        number, repeats = (facts.get(key) and facts[key] + before[name, "round"] for key in ("round", "repeats"))
        return facts | {"round": number, "repeats": repeats, "folder": f"{name}/round-{number:02d}"}

    there = {*run.glob("*/*-*"), *(run / each["folder"] for each in plan["rounds"])}
    numbered = [(int(end), path) for path in there if (end := path.name.rpartition("-")[2]).isdigit()]
    for number, path in sorted(numbered, reverse=True):
        kind = path.parent.name, path.name.rpartition("-")[0]
        taken[kind] = max(taken[kind], number + before[kind])
        if before[kind] and path.exists():
            file = path.rename(path.with_name(f"{kind[1]}-{number + before[kind]:02d}")) / "round.json"
            if file.exists():
                text_files.write_text(file, json.dumps(moved(text_files.read_json(file)), indent=1))
    text_files.write_text(run / PLAN, json.dumps(plan | {"rounds": [*map(moved, plan["rounds"])]}, indent=1))
    inventory.replace(run)
