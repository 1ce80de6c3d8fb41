"""Joins the runs of a pytest session into one run with one report.

Each use of the fixture `chaos` makes a run of its own. Unlike the shards that `combining` takes, these may repeat an
experiment, and a fixture may have started new servers between them. So their rounds get new numbers, and their
addresses are ignored.
"""

from __future__ import annotations

import hashlib
import json
import shutil
from collections import Counter
from dataclasses import replace
from itertools import combinations
from pathlib import Path
from typing import Any, NamedTuple, cast

from chaosblink.publish import combining
from chaosblink.recording import inventory, plan_facts, round_facts, run_facts
from chaosblink.recording.plan_facts import PlanEntry
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.round_facts import RoundFacts
from chaosblink.recording.run_facts import SHARDS
from chaosblink.signoff.signature import check_unsigned

_SERVERS = ("containers", "machines", "processes")
"""The keys of a platform file that list servers. Only their number must stay the same."""
_ACCESS = (
    *("endpoint", "namespace", "port", "selector", "service", "url"),
    *("account", "ca", "dbname", "secret", "ssh", "ssh_config", "username"),
    *("after_start", "failover", "hand_over", "log", "pid_file", "ready", "start", "stop", "unit"),
)
"""The keys of a platform file with addresses, names and paths, which change when a fixture starts new servers."""


class _Series(NamedTuple):
    """The numbered folders of an experiment that share a prefix, such as `round` or `interrupted`."""

    experiment: str
    prefix: str


def platform_id(run: Run) -> str:
    """Return a text that is the same for runs on the same kind of platform, which may share a report."""
    tested = {
        name: value for name, value in combining.what_was_tested(_without_addresses(run)).items() if name != "commit"
    }
    return hashlib.sha256(json.dumps(tested, sort_keys=True).encode()).hexdigest()[:16]


def _without_addresses(run: Run) -> Run:
    """Return the run without the names and addresses in its platform file, if it has one."""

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
    highest: Counter[_Series] = Counter()
    for run in runs:
        _renumber(run, highest)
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
    facts = run_facts.read_as_stored(folder)
    for run, shard in zip(runs, facts[SHARDS].values(), strict=True):
        if run.facts.get("values") != facts.get("values"):
            shard["values"] = run.facts.get("values", {})
    run_facts.write(folder, facts)


def _renumber(run: Path, highest: Counter[_Series]) -> None:
    """Number a run's folders on from the `highest` numbers of the earlier runs, and raise those."""
    plan, offsets = plan_facts.read(run), highest.copy()
    folders = {*run.glob("*/*-*"), *(run / entry["folder"] for entry in plan["rounds"])}
    numbered = [(int(end), folder) for folder in folders if (end := folder.name.rpartition("-")[2]).isdigit()]
    for number, folder in sorted(numbered, reverse=True):  # from the last, so that no new name is still taken
        series = _Series(folder.parent.name, folder.name.rpartition("-")[0])
        highest[series] = max(highest[series], number + offsets[series])
        if offsets[series] and folder.exists():
            moved = folder.rename(folder.with_name(f"{series.prefix}-{number + offsets[series]:02d}"))
            if round_facts.exists(moved):
                round_facts.update(moved, cast(RoundFacts, _new_numbers(round_facts.read(moved), offsets)))
    plan["rounds"] = [entry | _new_numbers(entry, offsets) for entry in plan["rounds"]]
    plan_facts.write(run, plan)
    inventory.replace(run)


def _new_numbers(entry: PlanEntry, offsets: Counter[_Series]) -> PlanEntry:
    """Return the keys of a round that change with its number."""
    offset = offsets[_Series(entry["experiment"], "round")]
    number, repeats = entry["round"] + offset, entry.get("repeats")
    return {
        "round": number,
        "repeats": repeats and repeats + offset,
        "folder": f"{entry['experiment']}/round-{number:02d}",
    }
