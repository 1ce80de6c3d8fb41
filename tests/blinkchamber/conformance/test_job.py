"""Runs test files on a platform: each test becomes a verdict in the run's folder and affects the exit code."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from blinkchamber.locations import SUITES
from blinkchamber.runs import suite_results
from chaosblink.recording.files import CONFORMANCE
from chaosblink.recording.verdicts import Measured, Verdict

TRIED = """
import pytest
from blinkchamber.conformance.exposure import does_not_apply

def test_every_node_votes():
    pass

def test_redis_is_led():
    assert {held}, "two masters"

def test_partitions():
    pytest.skip("no root")

def test_events_are_on_time():
    pytest.skip("not timed: the machine was slow")

@pytest.mark.parametrize("name", ["postfix", "dovecot"])
def test_mail(name):
    does_not_apply(name + " is not deployed")
"""
JOB = """
import sys
from pathlib import Path
from types import SimpleNamespace
from blinkchamber.conformance import job

job.run_folder.reserve_folder = lambda _: Path(sys.argv[1])
target = SimpleNamespace(instances=lambda _: [], name="x", kind="local", options="", settings={}, facts=dict)
sys.exit(job._run_and_report(target, "conformance", [Path(sys.argv[2])], ["-n0"], secrets=lambda _: {}))
"""


@pytest.mark.changes_checkout
@pytest.mark.parametrize(("held", "code"), [(True, 2), (False, 1)])  # one test is not timed
def test_a_failed_test_is_reported_and_sets_the_exit_code(held: bool, code: int, tmp_path: Path) -> None:
    with tempfile.TemporaryDirectory(dir=SUITES, prefix="tried-") as folder:
        file = Path(folder) / "test_conformance.py"
        file.write_text(TRIED.format(held=held))
        command = [sys.executable, "-c", JOB, str(tmp_path / "run"), str(file)]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    verdicts = json.loads((tmp_path / "run/verdicts.json").read_text())
    assert {each["sentence"]: each["verdict"] for each in verdicts} == {
        "Every node votes": "pass",
        "Redis is led": "pass" if held else "fail",
        "Partitions": "not run",
        "Events are on time": "not timed",
        "Mail (postfix)": "not run",
        "Mail (dovecot)": "not run",
    }
    assert ("Redis is led: two masters" in done.stdout) is not held
    assert "2 tests are not for this platform" in done.stdout
    assert "NOT RUN: 1 x no root" in done.stdout
    assert f"{Path(folder).name}  3 not run" in done.stdout
    assert json.loads((tmp_path / "run/run.json").read_text())["duration_s"] > 0


AFTER_FAULTS = """
import sys
from pathlib import Path
from types import SimpleNamespace
from blinkchamber.conformance import after_faults, job
from blinkchamber.runs.suites import run_pytest

files = [Path(sys.argv[1])]
run_pytest(files, ["-n0"])  # as the failover tests do, in the same process
job.conformance_files, job.workers_for_all_suites, after_faults.survey = lambda: files, lambda: 1, lambda *_: ([], {})
target = SimpleNamespace(name="x", kind="local", state=Path(), secret_file=lambda name: Path("secrets", name))
after_faults._run_suites(False, print, target, Path())
"""


@pytest.mark.changes_checkout
def test_the_suites_add_their_verdicts_to_a_chaos_run(tmp_path: Path) -> None:
    (tmp_path / "secrets").mkdir()
    with tempfile.TemporaryDirectory(dir=SUITES, prefix="tried-") as folder:
        file = Path(folder) / "test_conformance.py"
        file.write_text(TRIED.format(held=False))
        subprocess.run([sys.executable, "-c", AFTER_FAULTS, file], cwd=tmp_path, check=True)
    found = {each.sentence: each.verdict for each in suite_results.read_verdicts(tmp_path / CONFORMANCE)}
    assert (found["Every node votes"], found["Redis is led"]) == ("pass", "fail")


def test_a_repeat_in_one_folder_hides_no_failure(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    first = {"a": "fail", "b": "unknown", "c": "pass", "d": "unknown", "e": "pass"}
    for words in (first, {"a": "pass", "b": "pass", "c": "fail", "d": "not run"}):
        found = [Verdict("", name, name, "", 0, None, "", Measured(), word, "", [], "") for name, word in words.items()]
        suite_results.store(tmp_path, found)
    stored = json.loads((tmp_path / CONFORMANCE).read_text())
    assert {each["promise"]: each["verdict"] for each in stored} == first | {"b": "pass", "c": "fail"}
    assert capsys.readouterr().out == "An earlier failure in this folder still counts: a\n"
