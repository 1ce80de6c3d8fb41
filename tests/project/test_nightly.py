"""The nightly's shards cover every experiment and fit into GitHub's jobs, and no run or test is skipped silently."""

from __future__ import annotations

import json
import os
import re
import runpy
import subprocess
import sys
from configparser import ConfigParser
from dataclasses import replace
from pathlib import Path

import click
import pytest
import yaml
from click.testing import CliRunner

from blinkchamber.chart import value_options
from blinkchamber.chart.capacity import OPTIONAL_PARTS
from chaosblink import cli
from chaosblink.experiments import experiment, experiment_file
from chaosblink.system.locations import ROOT
from nightly.parts import CHAOSBLINK, PARTS, PLATFORM, Experiments, Size
from nightly.shards import split
from tests.support.no_skips import VARIABLE

EXPERIMENTS = {name: part for name, part in PARTS.items() if isinstance(part, Experiments)}
LONGEST_S = 80 * 60
"""The most seconds of planned rounds in a job. Each may be repeated twice, and GitHub ends a job after six hours."""
JOBS = {
    f"{file.stem}/{name}": job
    for file in (ROOT / ".github" / "workflows").glob("*.yml")
    for name, job in yaml.safe_load(file.read_text())["jobs"].items()
}


def called(job: str) -> list[list[str]]:
    inputs = JOBS[f"nightly/{job}"]["with"]
    return [each.split() for place in ("in-debian", "on-the-runner") for each in json.loads(inputs[place])]


def names(part: str) -> set[str]:
    return {each.name for each in EXPERIMENTS[part].chosen(Size())}


def test_the_workflow_asks_the_platforms_question_every_night_and_the_rest_weekly() -> None:
    weekly = {name for name, part in PARTS.items() if part.group or part.question != PLATFORM}
    assert [{name for name, *_ in called(job)} for job in ("daily", "weekly")] == [PARTS.keys() - weekly, weekly]
    own = [
        command for name, job in JOBS.items() if name.startswith(("nightly/", "shards/")) for command in commands(job)
    ]
    assert not [command for command in own if re.search(r"\b(make|tox|chaosblink) ", command.partition("apt-get")[0])]


@pytest.mark.parametrize("part", EXPERIMENTS)
def test_each_experiment_is_in_one_shard_that_ends_in_time(part: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chaosblink.system.limits.physical_cores", lambda: 4)
    steps, known = PARTS[part].steps(Size()), experiment.installed_files()
    numbers = [map(int, shard or (1, 1)) for name, *shard in called("daily") + called("weekly") if name == part]
    shards = [steps[number - 1 :: count] for number, count in numbers]
    words = [word for shard in shards for step in shard for word in step.commands[-1]]
    assert sorted(word for word in words if word in known) == sorted(names(part))
    longest = max(sum(step.planned_s for step in shard) for shard in shards)
    assert longest <= LONGEST_S, f"add a shard to {part} in .github/workflows/nightly.yml"


def test_a_night_and_the_weekly_parts_each_cover_every_experiment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chaosblink.system.limits.physical_cores", lambda: 4)
    twice = "vault-leader-kill"  # Vault's switchover is not in the gate, and is compared with it
    assert sorted([*names("gate"), *names("local"), *names("cluster")]) == sorted(
        [*experiment.installed_files(), twice]
    )
    local, kind = names("all-local"), names("all-kind")
    assert local | kind == set(experiment.installed_files())
    assert ("storm" in local - kind, "node-kill" in kind - local, "redis-master-kill" in local & kind) == (True,) * 3


def test_two_cores_leave_out_the_loss_of_the_control_plane_and_say_so(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chaosblink.system.limits.physical_cores", lambda: 2)
    assert {"node-kill", "control-plane-kill", "node-pause"} - names("cluster") == {"control-plane-kill"}
    assert EXPERIMENTS["cluster"].left_out(Size())["control-plane-kill"] == "it needs 3 cores on kind"


def test_the_gate_is_strict_at_a_fixed_load_and_has_conformance_once() -> None:
    runs = [step.commands[-1] for step in PARTS["gate"].steps(Size())]
    assert all({"--strict", "--load=22", "--set=rates.pace=4", "--rounds=20"} <= {*run} for run in runs)
    assert sum("--conformance" in run for run in runs) == 1


@pytest.mark.parametrize("part", ["gate", "local"])
def test_a_local_step_deploys_every_part_that_the_user_has_not_turned_off(tmp_path: Path, part: str) -> None:
    (own := tmp_path / "own.yaml").write_text("mail: {enabled: false}")
    for step in PARTS[part].steps(Size(), [f"--values={own}"]):
        files = [Path(word.partition("=")[2]) for word in step.commands[-1] if word.startswith("--values=")]
        chosen = value_options.from_options(files, (), ())
        assert chosen == {name: {"enabled": name != "mail"} for name in OPTIONAL_PARTS}


def test_the_workflow_runs_the_gate_on_zitadel_itself_and_its_page_expects_that() -> None:
    program = yaml.safe_load((ROOT / ".github/workflows/shards.yml").read_text())["env"]["GATE_ZITADEL"]
    assert [each for each in commands(JOBS["nightly/page"]) if f"--gate-zitadel {program} " in each]
    for part, wanted in (("gate", True), ("local", False)):
        steps = PARTS[part].steps(Size(gate_zitadel=program))
        assert {"--set=zitadel.program=release" in step.commands[-1] for step in steps} == {wanted}


def test_a_pipeline_can_ask_for_the_arguments_of_a_shard() -> None:
    main = runpy.run_path(str(ROOT / ".ci" / "shards.py"))["main"]
    assert {"--strict", *names("gate")} <= {*CliRunner().invoke(main, ["vault", "shard", "1", "1"]).output.split()}


@pytest.mark.parametrize(("cores", "last"), [(2, "KIND_TESTS=postgresql-switchover"), (4, "test-kind")])
def test_the_clusters_job_fits_the_runners_cores(tmp_path: Path, cores: int, last: str) -> None:
    for name, line in {"nproc": f"echo {cores}", "make": 'echo "$@"'}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / name).chmod(0o755)
    variables = {"PATH": f"{tmp_path}:{os.defpath}"}
    said = subprocess.check_output([ROOT / ".ci/nightly.sh", "cluster"], env=variables, text=True)
    assert (said.split()[-1], "::warning::" in said) == (last, cores < 4)


@pytest.mark.parametrize("report", ["gate", "all-local", "all-kind"])
def test_a_hand_over_runs_beside_the_crash_that_it_is_compared_with(report: str) -> None:
    together = [{*step.commands[-1]} for step in PARTS[report].steps(Size())]
    assert any({"postgresql-switchover", "postgresql-primary-kill"} <= names for names in together)


@pytest.mark.parametrize(("part", "minutes"), [("gate", 45), ("local", 45), ("cluster", 30)])
def test_a_step_of_the_default_night_leaves_time_for_its_platform_within_an_hour(part: str, minutes: int) -> None:
    assert max(step.planned_s for step in PARTS[part].steps(Size())) <= 60 * minutes


def test_shards_are_balanced_by_time() -> None:
    one = experiment_file.find("edge-kill")
    every = [replace(one, name=f"takes-{seconds}", round_s=seconds) for seconds in (10, 20, 30, 60)]
    assert [[each.round_s for each in shard] for shard in split(every, 2, 1)] == [[60], [30, 20, 10]]


def test_no_run_waits_for_another_job() -> None:
    assert {name for name, job in JOBS.items() if "needs" in job} == {"nightly/page", "image/join"}
    assert all(
        job["strategy"]["fail-fast"] is False
        for name, job in JOBS.items()
        if "strategy" in job and name != "image/build"
    )


def test_every_container_reaps_orphans() -> None:
    assert {"--init" in job["container"]["options"] for job in JOBS.values() if "container" in job} == {True}


def commands(job: dict) -> list[str]:
    return [step["run"] for step in job.get("steps", ()) if "run" in step]


def test_every_runner_is_pinned_and_no_failure_is_ignored() -> None:
    for file in (ROOT / ".github" / "workflows").glob("*.yml"):
        assert not re.search(r"-latest|continue-on-error", file.read_text()), file.name


def test_sudo_names_the_variables_of_its_job() -> None:
    for name, job in JOBS.items():
        for command in commands(job):
            assert not re.search(r"sudo (-E|--preserve-env(?!=))", command), name
            if kept := re.search(r"sudo (?:--preserve-env=(\S+) )?.*(?:make test|nightly.sh part)", command):
                needed = {*job.get("env", ()), *(["ROUNDS", "GATE_ZITADEL"] if "part" in command else [])}
                assert needed <= set((kept[1] or "").split(",")), name


@pytest.mark.parametrize(
    ("job", "needs_a_product"),
    [
        ("your-platform", "tests/platforms/described/test_cloudnativepg_on_kind.py"),
        ("test", "tests/clients/test_pgpool.py"),
        ("test-long", "tests/report/test_in_a_browser.py"),
        ("track-record", "selftest/track_record/test_dovecot.py"),
    ],
)
def test_a_job_may_not_skip_the_tests_of_its_products(job: str, needs_a_product: str) -> None:
    [required] = re.findall(rf"{VARIABLE}=(\S+)", " ".join(PARTS[job].commands))
    paths = [ROOT / path for path in required.split(",")]
    assert all(path.exists() for path in paths)
    assert any(map((ROOT / needs_a_product).is_relative_to, paths))


@pytest.mark.parametrize(
    ("required", "outcome"), [("tests/platforms/described", "error"), ("tests/blinkchamber/chart", "skipped")]
)
@pytest.mark.long
def test_the_tests_of_cloudnativepg_fail_without_it_where_they_are_required(
    tmp_path: Path, required: str, outcome: str
) -> None:
    variables = os.environ | {VARIABLE: required, "CHAOSBLINK_CNPG_MANIFEST": ""}
    words = ["-m", "kind", "-rsE", "-p", "no:cacheprovider", "tests/platforms/described/test_cloudnativepg_on_kind.py"]
    command = [sys.executable, "-m", "pytest", f"--basetemp={tmp_path}", *words]
    done = subprocess.run(command, cwd=ROOT, env=variables, capture_output=True, text=True, check=False)
    assert (done.returncode == 0) == (outcome == "skipped")
    assert outcome in done.stdout.splitlines()[-1]
    assert "set CHAOSBLINK_CNPG_MANIFEST" in done.stdout


def test_the_nightly_runs_the_long_tests_of_every_file() -> None:
    assert all(PARTS[name].commands[-1].endswith(f"make {name}") for name in ("test-long", "test-hosts"))
    tox = ConfigParser()
    tox.read(ROOT / "tox.ini")
    left = set(ROOT.glob("tests/**/test_*.py"))
    for name in ("tests-long", "tests-hosts"):
        for words in re.findall(r"pytest (.+) -m long ", tox[f"testenv:{name}"]["commands"]):
            chosen, *ignored = (
                {file for folder in folders.split() for file in (ROOT / folder).rglob("test_*.py")}
                for folders in words.split(" --ignore=")
            )
            left -= chosen.difference(*ignored)
    assert left == set()


def test_every_report_names_its_vault_so_that_none_falls_back() -> None:
    named = {part.options(Size())[-1].partition("vault.product=")[2] for part in EXPERIMENTS.values()}
    assert named == {"vault", "openbao"}


@pytest.mark.parametrize("part", ["gate", "cluster", "highest-load", "hunt"])
def test_chaosblink_knows_the_options_of_a_part(part: str) -> None:
    name, *words = PARTS[part].steps(Size())[0].commands[-1][len(CHAOSBLINK) :]
    command = cli.main.get_command(click.Context(cli.main), name)
    given, unused, _ = command.make_parser(click.Context(command)).parse_args(words)
    assert ("vault.product=vault" in given["sets"], unused) == (True, [])
