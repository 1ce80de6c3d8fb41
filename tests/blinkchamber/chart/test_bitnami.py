"""The command for Bitnami's charts fails on new findings and missing data, and refuses bad input before it starts."""

from __future__ import annotations

import importlib.util
import json
import sys
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from blinkchamber.locations import SCRIPTS
from chaosblink.judgement.deciding import known
from chaosblink.recording import circumstances
from chaosblink.recording.verdicts import Measured, Verdict

FOLDER = SCRIPTS.parent / "platform/upstream/bitnami"
KILL, ISOLATE, LOSS = "redis-master-kill", "redis-master-isolate", "nothing-acknowledged-is-lost"


@pytest.fixture
def measure(monkeypatch: pytest.MonkeyPatch) -> Any:
    spec = importlib.util.spec_from_file_location("measure", FOLDER / "measure.py")
    assert spec
    assert spec.loader
    module = importlib.util.module_from_spec(spec)
    monkeypatch.setitem(sys.modules, "measure", module)
    spec.loader.exec_module(module)
    monkeypatch.setenv("PATH", "")  # no test may reach git or a cluster
    return module


@pytest.mark.parametrize(
    ("fault", "word", "lost", "is_new"),
    [
        (KILL, "fail", 7, True),
        (ISOLATE, "fail", 160, False),
        (ISOLATE, "fail", 4167, True),
        (ISOLATE, "unknown", None, True),
    ],
)
def test_only_new_findings_and_missing_data_are_reported(
    measure: Any, tmp_path: Path, fault: str, word: Any, lost: int | None, is_new: bool
) -> None:
    verdict = Verdict(fault, LOSS, "", "redis", 0, None, "writes", Measured([lost]), word, "lost", [], "")
    (tmp_path / "verdicts.json").write_text(json.dumps([verdict.to_json()]))
    (tmp_path / "run.json").write_text('{"wall": "2026-01-01"}')
    with circumstances.editing(tmp_path) as stored:
        stored.known = known.read(measure.known_findings("safest"))
    assert measure.surprises(tmp_path) == [f"{fault}/{LOSS}: {word}: lost"] * is_new


def test_an_experiment_without_a_run_is_reported(measure: Any) -> None:
    assert measure.report("redis", [KILL], []) == [f"{KILL}: no run could start"]


def test_known_findings_name_their_experiments(measure: Any) -> None:
    for choice in measure.VALUES:
        waivers = [waiver for entry in known.read(measure.known_findings(choice)) for waiver in entry.waivers]
        assert {waiver.promise.partition("/")[0] for waiver in waivers} <= {*measure.EXPERIMENTS}


def test_every_known_outage_and_loss_has_a_ceiling(measure: Any) -> None:
    entries = [entry for choice in measure.VALUES for entry in known.read(measure.known_findings(choice))]
    unlimited = [waiver.promise for entry in entries if entry.ceiling is None for waiver in entry.waivers]
    assert not [name for name in unlimited for word in (LOSS, "writes-within", "applications-within") if word in name]


def test_the_safest_values_and_other_images_lie_on_top_of_the_owners(measure: Any, tmp_path: Path) -> None:
    (file := tmp_path / "images.yaml").write_text("redis: {sentinel: {image: {repository: mine}}}")
    sentinel = measure.chosen_values("safest", (file,))["redis"]["sentinel"]
    assert (sentinel["enabled"], sentinel["downAfterMilliseconds"]) == (True, 5000)
    assert sentinel["image"] == {"repository": "mine"}


@pytest.mark.parametrize("text", ["image: {tag: '8'}", "redis: 3", "[redis]", "redis: {"])
def test_values_that_name_no_chart_are_refused(measure: Any, tmp_path: Path, text: str) -> None:
    (file := tmp_path / "mine.yaml").write_text(text)
    result = CliRunner().invoke(measure.main, ["owner", "-f", str(file)])
    assert result.exit_code == 2
    assert "mine.yaml" in result.output


def test_a_folder_without_the_charts_is_refused(measure: Any, tmp_path: Path) -> None:
    result = CliRunner().invoke(measure.main, ["owner", "--charts", str(tmp_path)])
    assert result.exit_code == 2
    assert "must have the charts postgresql-ha and common" in result.output
