"""The default experiments show their steps, which stay those of their shared methods."""

import pytest
import yaml
from chaoslib.experiment import ensure_experiment_is_valid

from blinkchamber.promised import DESCRIPTION
from chaosblink.experiments import experiment_file, methods
from chaosblink.system.locations import EXPERIMENTS_FOLDER
from scripts.write_out_experiments import defaults, written_out

each_default = pytest.mark.parametrize("file", defaults(), ids=lambda file: file.stem)
KILL = EXPERIMENTS_FOLDER / "postgresql-primary-kill.yaml"


@each_default
def test_it_is_in_step_with_its_method(file):
    assert file.read_text() == written_out(file), (
        f"run scripts/write_out_experiments.py if a method or {DESCRIPTION.name} has changed"
    )


@each_default
def test_the_toolkit_runs_the_steps_that_it_shows(file):
    shown, loaded = (yaml.safe_load(file.read_text()) for _ in range(2))
    ensure_experiment_is_valid(loaded)
    for _ in range(2):  # as our control does
        methods.add_steps_in_place(loaded, {})
    for part in ("steady-state-hypothesis", "method"):
        assert shown[part] == loaded[part] == experiment_file.read(file).content[part]
    assert "rollbacks" not in loaded


def test_another_platform_gets_its_own_steps():
    description = methods.FileSettings({"experiments": {"*": {"restarts_at_once": True}}})
    steps = experiment_file.read(KILL, platform_settings=description).content["method"]
    assert [step["provider"]["func"] for step in steps] == ["kill", "becomes_redundant"]


def test_an_edited_step_is_never_ignored(tmp_path):
    edited = KILL.read_text().replace("ttl: 300", "ttl: 77")
    (tmp_path / "edited.yaml").write_text(edited)
    assert "remove `method` from its `extensions`" in experiment_file.read(tmp_path / "edited.yaml").why_broken
    (tmp_path / "own.yaml").write_text(edited.replace("method: kill, ", ""))
    assert experiment_file.find(str(tmp_path / "own.yaml")).content["method"][0]["provider"]["arguments"]["ttl"] == 77
