"""Ends a pytest session: joins its runs into one folder, adds the tests' results, and decides the exit code."""

from __future__ import annotations

import io
import json
import re
import shutil
from collections import Counter
from contextlib import redirect_stdout
from itertools import combinations
from pathlib import Path
from typing import Any

import pytest

from chaosblink import text_files
from chaosblink.instances import PlatformError
from chaosblink.judgement import own_tests
from chaosblink.judgement.checkers.finding import Judgement
from chaosblink.judgement.recorded_run import PLAN, is_strict
from chaosblink.platforms.redaction import without_secrets
from chaosblink.report import combining, outcome
from chaosblink.report.verdict_view import NOT_TIMED
from chaosblink.runs import run_folder
from chaosblink.testing import command

BAD_INPUT = 2
NOT_CHOSEN = "is not part of this run"
"""Ends the reason for a skip that gets no verdict."""
_LONGEST = 600
"""Characters of a test's message in the report."""


def place(shared: Path, run: Path) -> Path:
    """Return the session's run folder, which is named after the first run that asks."""
    link = shared / "run"
    if not link.is_symlink():
        link.symlink_to(run.with_name(f"{run.name}-pytest"))
    return link.readlink()


def conclude(shared: Path, reports: list[pytest.TestReport], code: int) -> tuple[int, str]:
    """Write the session's report. Return pytest's exit code, or a worse one, and the text for the terminal."""
    with command.turn(shared):
        commands = command.folders(shared)
        runs = [run for each in commands if (run := command.recorded(each))]
        refused = any((each / command.REFUSED).exists() for each in commands)
        folder = place(shared, runs[0]) if runs else None
        shutil.rmtree(shared)
    if folder is None:
        return BAD_INPUT if refused else code, ""
    try:
        _join(runs, folder)
    except (PlatformError, OSError) as error:
        return BAD_INPUT, "\n".join([f"chaosblink: {error}", *(f"report: {run / 'index.html'}" for run in runs)])
    record(folder, reports)
    if code and not any(report.failed for report in reports):
        own_tests.record(folder, "pytest", "unknown", f"pytest ended with exit code {int(code)}")
    if len(runs) < len(commands) and not code:
        own_tests.record(folder, "pytest", "unknown", "a run ended without a recording")
    with redirect_stdout(io.StringIO()) as text:
        run_folder.conclude(folder)
        ours = outcome.decide(folder).code
        if ours and not code:
            print("No test failed, but the session fails because of the verdict above.")
    return BAD_INPUT if refused else code or ours, text.getvalue().strip()


def record(folder: Path, reports: list[pytest.TestReport]) -> None:
    """Store the tests' results in a run's folder."""
    strict = is_strict(folder)
    for report in reports:
        message = _message(report)
        if (word := _word(report, message, strict)) and not message.endswith(NOT_CHOSEN):
            name, bracket, parameters = report.nodeid.partition("[")
            message = " ".join(without_secrets(message).split())[:_LONGEST]
            about, seconds = getattr(report, "chaos_experiment", ""), round(report.duration, 3)
            own_tests.record(folder, name + bracket + without_secrets(parameters), word, message, about, seconds)


def _word(report: pytest.TestReport, message: str, strict: bool) -> Judgement | None:
    """Return the verdict on a phase of a test. Neither a slow machine nor a fixture's error breaks the platform."""
    if message.startswith(NOT_TIMED) and (report.skipped or strict):
        return "not timed"
    if report.failed:
        return "fail" if report.when == "call" else "unknown"
    if report.skipped:
        return "not run"
    return "pass" if report.passed and report.when == "call" else None


def _message(report: pytest.TestReport) -> str:
    if isinstance(report.longrepr, tuple):
        return report.longrepr[2].removeprefix("Skipped: ")
    crash = getattr(report.longrepr, "reprcrash", None)
    text = re.sub(r"\x1b\[[\d;]*m", "", str(crash.message if crash else report.longrepr or ""))
    return text.removeprefix("AssertionError: ")


def _join(runs: list[Path], folder: Path) -> None:
    """Replace the runs with one, in which the rounds of each experiment are numbered through."""
    for one, other in combinations([combining.read_shards([run])[0].run for run in runs], 2):
        combining._check_alike(one, other)
    taken: Counter[tuple[str, str]] = Counter()
    for run in runs:
        _renumber(run, taken)
    folder.mkdir()
    try:
        combining.write([combining.read_shards([run])[0] for run in runs], [], folder)
    except BaseException:
        shutil.rmtree(folder)  # a part of the recordings could pass for the whole
        raise
    for run in runs:
        shutil.rmtree(run)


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
