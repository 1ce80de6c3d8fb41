"""What a user's own experiment must keep, although no promise names it."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from chaosblink.judgement.verdicts import judge
from chaosblink.publish.outputs import judge_and_report
from chaosblink.recording.files import OPTIONAL_RECORDINGS
from chaosblink.recording.round_rules import CURRENT_RELEASE
from chaosblink.report.overview import summary
from tests.support import synthetic_run
from tests.support.synthetic_breakage import BREAKAGES
from tests.support.synthetic_scenarios import POSTGRESQL, SECOND


def test_a_custom_experiment_must_keep_the_general_promises(tmp_path: Path) -> None:
    (tmp_path / "run.json").write_text("{}")
    (tmp_path / "plan.json").write_text(
        json.dumps({"rounds": [{"experiment": "mine", "round": 1, "folder": "mine/round-01"}]})
    )
    assert {each.promise for each in judge(tmp_path)} == {"fault-bites", "fault-is-gone", "recording-counts"}


def _probed(met: bool) -> dict[str, Any]:
    return {"probes": [{"activity": {"name": "the portal answers"}, "tolerance_met": met}]}


def _step(kind, provider, **result):
    return {"activity": {"name": "tidy", "type": kind, "provider": {"type": provider}}, "status": "succeeded"} | result


@pytest.mark.parametrize(
    ("journal", "word", "why"),
    [
        ({"steady_states": {"before": _probed(True), "after": _probed(True)}}, "pass", "ran to its end"),
        ({"steady_states": {"before": _probed(True), "after": _probed(False)}}, "fail", "the portal answers"),
        ({"steady_states": {"during": [_probed(False)], "after": _probed(True)}}, "fail", "the portal answers"),
        ({"status": "interrupted", "run": [{"activity": {"name": "tidy"}, "status": "failed"}]}, "unknown", "tidy"),
        ({"steady_states": {"before": _probed(True), "after": None}}, "unknown", "not probed again"),
        ({"run": [_step("action", "process", output={"status": 3})]}, "unknown", "the action tidy exited with 3"),
        ({"run": [_step("action", "python", status="failed")]}, "unknown", "the action tidy failed"),
        ({"run": [_step("action", "process", output={"status": 0})]}, "pass", "ran to its end"),
        ({"run": [_step("probe", "process", output={"status": 3})]}, "pass", "ran to its end"),
        (None, "unknown", "journal.json is missing"),
    ],
)
def test_a_custom_experiment_must_keep_its_own_steady_state(journal: Any, word: str, why: str, tmp_path: Path) -> None:
    folder = tmp_path / "mine/round-01"
    folder.mkdir(parents=True)
    (tmp_path / "run.json").write_text(json.dumps({"records": OPTIONAL_RECORDINGS}))
    (folder / "round.json").write_text(json.dumps({"rules": CURRENT_RELEASE}))
    if journal:
        (folder / "journal.json").write_text(json.dumps({"status": "completed"} | journal))
    [verdict] = [each for each in judge(tmp_path) if each.promise == "own-steady-state"]
    assert verdict.verdict == word
    assert why in verdict.why


@pytest.mark.parametrize(("breakage", "word", "lost"), [("", "pass", "none"), ("lost", "fail", "1 lost")])
def test_a_custom_experiment_must_lose_no_write(breakage: str, word: str, lost: str, tmp_path: Path) -> None:
    recording = synthetic_run.record(POSTGRESQL, 1, 1, 1_000 * SECOND)
    if breakage:
        BREAKAGES[breakage].spoil(recording)
    synthetic_run.write(tmp_path, recording)
    (tmp_path / POSTGRESQL.name).rename(tmp_path / "mine")
    (tmp_path / "run.json").write_text(json.dumps({"records": OPTIONAL_RECORDINGS}))
    words = {each.promise: each.verdict for each in judge(tmp_path)}
    assert (words["own-postgresql-loses-nothing"], words["own-vault-loses-nothing"]) == (word, "pass")
    judge_and_report(tmp_path)
    assert (
        summary.read_summary(tmp_path).faults[0].data.measured == f"{lost}; 446 not checked"
    )  # stock writes have no ids
