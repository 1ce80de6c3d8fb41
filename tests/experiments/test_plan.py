"""The plan: one seed decides it, and leaving something out changes nothing else."""

from __future__ import annotations

import json
from functools import cache
from pathlib import Path

import pytest

from blinkchamber.cli.extended import run
from chaosblink.experiments import experiment, experiment_file, plan, selection
from chaosblink.experiments.options import Options

ALL = [experiment_file.read(file) for file in experiment.installed_files().values()]


@pytest.fixture(autouse=True)
def listed_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """List the folder of experiments once, and not for each of thousands of planned rounds."""
    monkeypatch.setattr(experiment, "installed_files", cache(experiment.installed_files))


def test_only_the_same_seed_gives_the_same_plan() -> None:
    seven = plan.plan_rounds(ALL, Options(rounds=20, seed=7))
    assert seven == plan.plan_rounds(reversed(ALL), Options(rounds=20, seed=7))
    assert seven != plan.plan_rounds(ALL, Options(rounds=20, seed=8))


def test_a_round_is_the_same_whatever_else_is_planned() -> None:
    whole = {(p.experiment, p.round): p for p in plan.plan_rounds(ALL, Options(rounds=20, seed=7))}
    [alone] = plan.plan_rounds([experiment_file.find("redis-master-kill")], Options(only_round=13, seed=7))
    assert alone == whole["redis-master-kill", 13]


def test_every_redis_set_has_its_turn() -> None:
    assert {p.set for p in plan.plan_rounds([experiment_file.find("redis-master-kill")], Options(seed=7))} == {1, 2, 3}


def test_a_set_that_the_experiment_names_is_the_one_that_is_watched(tmp_path: Path) -> None:
    mine = tmp_path / "mine.yaml"
    mine.write_text(json.dumps(experiment_file.find("redis-master-kill").content).replace("${set}", "2"))
    assert {p.set for p in plan.plan_rounds([experiment_file.find(str(mine))], Options(seed=7))} == {2}


def test_the_command_of_a_round_repeats_it_alone() -> None:
    [second] = plan.plan_rounds(
        [experiment_file.find("edge-kill")], Options(only_round=2, seed=7, weakened=True), "--name mine"
    )
    assert second.command == "chaosblink run --experiment edge-kill --round 2 --seed 7 --weakened --name mine"


@pytest.mark.parametrize(
    ("given", "repeated"),
    [
        ("--set a=1,c=2 -f mine.yaml --set-string d=1.10", " --values mine.yaml --set a=1,c=2 --set-string d=1.10"),
        ("--set a.password=mine", " --set a.password=..."),
        ("--set a.b=off --keep", ""),
    ],
)
def test_a_round_is_repeated_with_the_values_of_a_platform_that_is_removed(given: str, repeated: str) -> None:
    with run.make_context("run", given.split()):
        [planned] = plan.plan_rounds([experiment_file.find("vault-leader-kill")], Options(rounds=1, seed=7))
    assert planned.command == f"chaosblink run --experiment vault-leader-kill --round 1 --seed 7{repeated}"


@pytest.mark.parametrize("named", [(), ("redis-master-freeze", "experiments/redis-switchover.yaml")])
def test_with_a_new_seed_even_one_round_hits_the_set_of_the_cache(named: tuple[str, ...]) -> None:
    chosen = [each for each in selection.choose_installed(Options(named), pytest.fail) if each.component == "redis"]
    for _ in range(5):
        planned = plan.plan_rounds(chosen, Options(named, rounds=1).with_seed_and_known_failures())
        assert [each.set for each in planned] == [1] * len(chosen)


def test_the_seed_of_a_stored_run_still_hits_the_same_sets() -> None:
    planned = plan.plan_rounds(
        [experiment_file.find("redis-master-kill")], Options(seed=181118).with_seed_and_known_failures()
    )
    assert [p.set for p in planned] == [3, 1, 2]
