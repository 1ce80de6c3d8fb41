"""The command for Bitnami's charts fails on new findings and missing data, and refuses bad input before it starts."""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from blinkchamber.locations import SCRIPTS
from chaosblink.yaml_files import read_yaml

FOLDER = SCRIPTS.parent / "platform/upstream/bitnami"
KILL, LOSS = "redis-master-kill", "nothing-acknowledged-is-lost"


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


def verdicts(loss: str) -> list[dict[str, str]]:
    found = {LOSS: loss, "fault-is-undone": "pass"}
    return [{"experiment": KILL, "promise": name, "verdict": word, "why": "7 lost"} for name, word in found.items()]


def test_only_a_finding_that_is_not_known_is_reported(measure: Any) -> None:
    assert measure.surprises(KILL, verdicts("fail"), {}) == [f"{KILL}: new finding: {LOSS}: 7 lost"]
    assert measure.surprises(KILL, verdicts("fail"), {"fail": [LOSS]}) == []
    assert measure.surprises(KILL, verdicts("pass"), {"fail": [LOSS]}) == []


def test_a_known_finding_does_not_excuse_missing_data(measure: Any) -> None:
    assert measure.surprises(KILL, verdicts("unknown"), {"fail": [LOSS]}) == [f"{KILL}: missing data: {LOSS}: 7 lost"]


def test_an_experiment_without_verdicts_is_missing_data(measure: Any) -> None:
    other = "redis-master-freeze"
    assert measure.surprises(other, verdicts("pass"), {}) == [f"{other}: missing data: no promise was judged"]


def test_known_findings_name_experiments_and_never_excuse_unread_data(measure: Any) -> None:
    known = read_yaml(FOLDER / "known.yaml")
    assert known.keys() == measure.VALUES.keys()
    for experiments in known.values():
        assert experiments.keys() <= set(measure.EXPERIMENTS)
        for findings in experiments.values():
            assert findings.keys() <= measure.PROBLEMS.keys()
            assert set(findings.get("unknown", [])) <= {"one-leader-acknowledges"}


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
