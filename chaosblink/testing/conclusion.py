"""Ends a pytest session: has the engine join its runs and its tests' results, and decides the exit code.

Each use of the fixture has left a run's folder. The runs on one kind of platform become one report. `shared` is the
session's temporary folder (see `command`).
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from . import command

BAD_INPUT = 2
"""The exit code if no run was possible."""
NOT_CHOSEN = "is not part of this run"
"""Ends the reason for a skip that gets no verdict."""


def report_folder(shared: Path, run: Path, platform: str = "") -> Path:
    """Return the session's run folder for a kind of platform; it is named after the first run that asks."""
    link = shared / f"run{platform}"
    if not link.is_symlink():
        link.symlink_to(run.with_name(f"{run.name}-pytest"))
    return link.readlink()


def conclude(
    shared: Path, reports: list[pytest.TestReport], code: int, fail: Callable[[str, str], None] = lambda *_: None
) -> tuple[int, str]:
    """Write the session's reports. Return pytest's exit code, or a worse one, and the text for the terminal.

    `fail` gets the name and the message of each failure that is not a test's, such as a broken promise.
    """
    runs: dict[Path, list[Path]] = {}
    with command.turn(shared):
        commands = command.folders(shared)
        results = [result for each in commands if (result := command.result_of(each))]
        refused = (shared / command.REFUSED).exists()
        for result in results:
            run = Path(result["folder"])
            runs.setdefault(report_folder(shared, run, result["platform_id"]), []).append(run)
        shutil.rmtree(shared)
    gaps = []
    if code and not any(report.failed for report in reports):
        gaps.append(f"pytest ended with exit code {int(code)}")
    if len(results) < len(commands) and not code:
        gaps.append("a run ended without a recording")
    unknown = [{"name": "pytest", "result": "unknown", "message": why, "failed": False} for why in gaps]
    answers = [_combine(own, [*_tests(reports, folder), *unknown], folder) for folder, own in runs.items()]
    for answer in answers:
        for name, message in answer["failures"].items():
            fail(name, message)
    worst = max((answer["exit_code"] for answer in answers), default=0)
    return BAD_INPUT if refused else code or worst, "\n\n".join(answer["text"] for answer in answers)


def record(folder: Path, reports: list[pytest.TestReport]) -> None:
    """Store the tests' results in the folder of the `chaosblink run` whose process this is."""
    from chaosblink.runs import pytest_session

    pytest_session.record(folder, list(_tests(reports)))


def _combine(runs: list[Path], tests: list[dict[str, Any]], folder: Path) -> dict[str, Any]:
    """Return the engine's answer. The tests travel through a pipe, because their messages may hold secrets."""
    words = [*command.engine_command(), "combine", "--session", f"--into={folder}", *map(str, runs)]
    done = subprocess.run(words, input=json.dumps(tests).encode(), capture_output=True, env=command.environment())
    if done.returncode == 0:
        return json.loads(done.stdout.splitlines()[-1])
    why = done.stderr.decode(errors="replace").strip() or f"chaosblink ended with exit code {done.returncode}"
    text = "\n".join([why, *(f"report: {run / 'index.html'}" for run in runs if run.exists())])
    return {"exit_code": BAD_INPUT, "text": text, "failures": {"report": why}}


def _tests(reports: list[pytest.TestReport], folder: Path | None = None) -> Iterator[dict[str, Any]]:
    """Yield the results for a folder: all but those of tests that used only other platforms."""
    attempts: Counter[str] = Counter()
    for report in reports:
        name, word, message = report.nodeid, _word(report), _message(report)
        if str(report.outcome) == "rerun":  # pytest-rerunfailures lets the last attempt decide
            attempts[name] += 1
            name, word = f"{name} (attempt {attempts[name]})", "not run"
            message = f"failed, and was run again: {message}"
        elif report.skipped and hasattr(report, "wasxfail"):
            reason = report.wasxfail.removeprefix("reason: ") or "no reason was given"
            message = f"expected to fail: {reason}" + ("" if "XFailed" in message else f" ({message})")
        used = getattr(report, "chaos_folders", ())
        if word and not message.endswith(NOT_CHOSEN) and not (folder and used and str(folder) not in used):
            yield {
                "name": name,
                "result": word,
                "message": message,
                "failed": report.failed,
                "experiment": getattr(report, "chaos_experiment", ""),
                "seconds": round(report.duration, 3),
            }


def _word(report: pytest.TestReport) -> str | None:
    """Return the verdict on a phase of a test. A fixture's error does not break the platform."""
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
