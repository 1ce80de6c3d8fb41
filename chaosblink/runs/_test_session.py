"""Makes one report of the runs and the tests of a pytest session; the plugin asks for it with `combine --session`."""

from __future__ import annotations

import hashlib
import io
import json
import shutil
from collections import Counter
from contextlib import redirect_stdout
from dataclasses import replace
from itertools import combinations
from pathlib import Path
from typing import Any

from chaosblink import text_files
from chaosblink.judgement import own_tests
from chaosblink.judgement.recorded_run import PLAN, RUN, Run, is_strict
from chaosblink.platforms.redaction import without_secrets
from chaosblink.report import combining, outcome
from chaosblink.report.publish import print_table, publish
from chaosblink.report.verdict_view import NOT_RUN, NOT_TIMED, sentence
from chaosblink.signoff.signature import check_unsigned

_LONGEST = 600
"""Characters of a test's message in the report."""
_SERVERS = ("containers", "machines", "processes")
_ACCESS = (
    *("endpoint", "namespace", "port", "selector", "service", "url"),
    *("account", "ca", "dbname", "secret", "ssh", "ssh_config", "username"),
    *("after_start", "failover", "hand_over", "log", "pid_file", "ready", "start", "stop", "unit"),
)
"""The keys of a platform file with addresses, names and paths, which change when a fixture starts new servers."""


def platform_id(run: Run) -> str:
    """Return a text that is the same for runs on the same kind of platform, which may share a report."""
    tested = {name: value for name, value in combining._tested(_without_addresses(run)).items() if name != "commit"}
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


def conclude(runs: list[Path], tests: list[dict[str, Any]], folder: Path) -> dict[str, Any]:
    """Write the report. Return its exit code, its text, and the failures that pytest does not know of."""
    _join(runs, folder)
    record(folder, tests)
    page = publish(folder)
    with redirect_stdout(io.StringIO()) as text:
        print_table(folder)
        print(f"report: {page}")
    ended = outcome.decide(folder)
    failures = {
        outcome.key(row).lstrip("/"): f"{sentence(row)}: {row['verdict']}: {row['why']}\nreport: {page}"
        for row in ended.rows
        if outcome.key(row) in ended.failing
        if row.get("component") != own_tests.TESTS or not any(test["failed"] for test in tests)
    }
    return {"exit_code": ended.code, "text": text.getvalue().strip(), "failures": failures}


def record(folder: Path, tests: list[dict[str, Any]]) -> None:
    """Store the tests' results without secrets. A time that could not be judged is not the platform's failure."""
    strict = is_strict(folder)
    for test in tests:
        name, bracket, parameters = test["name"].partition("[")
        message = " ".join(without_secrets(test["message"]).split())[:_LONGEST]
        untimed = message.startswith(NOT_TIMED) and (test["result"] == NOT_RUN or strict)
        name, word = name + bracket + without_secrets(parameters), "not timed" if untimed else test["result"]
        own_tests.record(folder, name, word, message, test.get("experiment", ""), test.get("seconds"))


def _join(runs: list[Path], folder: Path) -> None:
    """Replace the runs with one, in which the rounds of each experiment are numbered through."""
    for run in runs:
        check_unsigned(run)
    recorded = [combining.read_shards([run])[0].run for run in runs]
    for one, other in combinations(map(_without_addresses, recorded), 2):
        combining._check_alike(one, other)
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
    for run, shard in zip(runs, facts[combining.SHARDS].values(), strict=True):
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
