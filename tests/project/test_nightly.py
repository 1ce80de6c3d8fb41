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

import pytest
import yaml

from chaosblink.locations import ROOT
from chaosblink.runs import experiment
from tests.support.no_skips import VARIABLE

SHARDS = runpy.run_path(str(ROOT / ".ci" / "shards.py"))
JOBS = {
    f"{file.stem}/{name}": job
    for file in (ROOT / ".github" / "workflows").glob("*.yml")
    for name, job in yaml.safe_load(file.read_text())["jobs"].items()
}
CALLS = {job["with"]["report"]: job["with"] for job in JOBS.values() if "uses" in job}


def shards_of(report: str) -> tuple[list[list[experiment.Experiment]], int | None]:
    numbers, rounds = json.loads(CALLS[report]["shards"]), 20 if "rounds" in CALLS[report] else None
    assert numbers == list(range(1, len(numbers) + 1))
    return SHARDS["split"](SHARDS["chosen"](report), len(numbers), rounds), rounds


@pytest.mark.parametrize("report", SHARDS["REPORTS"])
def test_each_experiment_is_in_one_shard_that_ends_in_time(report: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "cpu_count", lambda: 4)
    shards, rounds = shards_of(report)
    assert sorted(each.name for shard in shards for each in shard) == [each.name for each in SHARDS["chosen"](report)]
    longest = max(SHARDS["seconds"](shard, rounds) for shard in shards)
    assert longest <= SHARDS["LONGEST_S"], f"add a shard to {report} in .github/workflows/nightly.yml"


def test_the_weekly_reports_cover_every_experiment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "cpu_count", lambda: 4)
    local, kind = ({each.name for each in SHARDS["chosen"](report)} for report in ("all-local", "all-kind"))
    assert local | kind == set(experiment.known())
    assert ("storm" in local - kind, "node-kill" in kind - local, "redis-master-kill" in local & kind) == (True,) * 3


def test_two_cores_leave_out_the_loss_of_a_node_and_say_so(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(os, "cpu_count", lambda: 2)
    left_out = {"node-kill", "control-plane-kill", "node-pause"} - {each.name for each in SHARDS["chosen"]("all-kind")}
    assert left_out == {"node-kill", "control-plane-kill"}
    assert "::warning::node-kill is left out" in capsys.readouterr().err


@pytest.mark.parametrize(("cores", "last"), [(2, "KIND_TESTS=postgresql-switchover"), (4, "test-kind")])
def test_the_clusters_job_fits_the_runners_cores(tmp_path: Path, cores: int, last: str) -> None:
    for name, line in {"nproc": f"echo {cores}", "make": 'echo "$@"'}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / name).chmod(0o755)
    variables = {"PATH": f"{tmp_path}:{os.defpath}"}
    said = subprocess.check_output([ROOT / ".ci/nightly.sh", "cluster"], env=variables, text=True)
    assert (said.split()[-1], "::warning::" in said) == (last, cores < 4)


@pytest.mark.parametrize("report", ["openbao", "all-local", "all-kind"])
def test_a_hand_over_runs_beside_the_crash_that_it_is_compared_with(report: str) -> None:
    together = [{each.name for each in shard} for shard in shards_of(report)[0]]
    assert any({"postgresql-switchover", "postgresql-primary-kill"} <= names for names in together)


def test_shards_are_balanced_by_time() -> None:
    one = experiment.find("edge-kill")
    every = [replace(one, name=f"takes-{seconds}", seconds=seconds) for seconds in (10, 20, 30, 60)]
    assert [[each.seconds for each in shard] for shard in SHARDS["split"](every, 2, 1)] == [[60], [30, 20, 10]]


def test_no_run_waits_for_another_job() -> None:
    assert {name for name, job in JOBS.items() if "needs" in job} == {"shards/combine", "image/join"}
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
            if kept := re.search(r"sudo (?:--preserve-env=(\S+) )?.*(?:make test|nightly.sh shard)", command):
                needed = {*job.get("env", ()), *(["ROUNDS"] if "shard" in command else [])}
                assert needed <= set((kept[1] or "").split(",")), name


@pytest.mark.parametrize(
    ("job", "needs_a_product"),
    [
        ("your-platform", "tests/platforms/described/test_cloudnativepg_on_kind.py"),
        ("tests", "tests/clients/test_pgpool.py"),
        ("tests", "tests/report/test_in_a_browser.py"),
        ("track-record", "track_record/test_dovecot.py"),
    ],
)
def test_a_job_may_not_skip_the_tests_of_its_products(job: str, needs_a_product: str) -> None:
    [required] = re.findall(rf"{VARIABLE}(?:=|: )(\S+)", yaml.safe_dump(JOBS[f"nightly/{job}"], width=1000))
    paths = [ROOT / path for path in required.split(",")]
    assert all(path.exists() for path in paths)
    assert any(map((ROOT / needs_a_product).is_relative_to, paths))


@pytest.mark.parametrize(("required", "outcome"), [("tests/platforms/described", "error"), ("tests/chart", "skipped")])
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
    assert "test-long" in JOBS["nightly/tests"]["strategy"]["matrix"]["target"]
    assert commands(JOBS["nightly/hosts"])[-1].endswith("make test-hosts")
    tox = ConfigParser()
    tox.read(ROOT / "tox.ini")
    left = set(ROOT.glob("tests/**/test_*.py"))
    for name in ("tests-long", "tests-hosts"):
        for words in re.findall(r"pytest (.+) -m long ", tox[f"testenv:{name}"]["commands"]):
            chosen, *ignored = (set((ROOT / folder).rglob("test_*.py")) for folder in words.split(" --ignore="))
            left -= chosen.difference(*ignored)
    assert left == set()


def test_every_report_names_its_vault_so_that_none_falls_back() -> None:
    named = {report.options.partition("vault.product=")[2] for report in SHARDS["REPORTS"].values()}
    assert named == {"vault", "openbao"}
