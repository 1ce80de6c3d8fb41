"""A run checks a user's own suite that follows docs/extending.md of the first release."""

from __future__ import annotations

import re
import subprocess
import sys
import tempfile
from pathlib import Path
from types import SimpleNamespace

import pytest

from blinkchamber.locations import SUITES
from blinkchamber.runs import suites
from chaosblink.experiments import plan
from chaosblink.recording import own_tests
from chaosblink.system.environment import PLATFORM_FILE_VARIABLE
from tests.support import synthetic_run

SUITE = """
from chaosblink.runs.run import Recording


class TestOurRelease:
    experiment = "vault-leader-kill"

    def test_our_writes_are_back(self, recording: Recording) -> None:
        recording.keeps("vault-writes-back")


class TestOfAnotherRun(TestOurRelease):
    experiment = "edge-kill"


def test_the_platform_cannot_be_shared_with_a_run(target) -> None:
    raise AssertionError
"""
RUN = """
import sys
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from chaosblink.judgement.verdicts import read_verdicts
from blinkchamber.runs import suites
from chaosblink.runs.run import Recording

def recording(name):
    changed = {"vault-writes-back": {"verdict": sys.argv[1], "why": "away 9 s"}}
    return Recording(name, [replace(each, **changed.get(each.promise, {})) for each in read_verdicts(Path("run"))])

sys.exit(suites.try_own(SimpleNamespace(folder=Path("run"), experiments=["vault-leader-kill"], recording=recording)))
"""


@pytest.mark.changes_checkout
@pytest.mark.parametrize(("verdict", "code"), [("pass", 0), ("fail", 1), ("not timed", 0)])
def test_it_is_judged_whatever_settings_the_current_folder_has(verdict: str, code: int, tmp_path: Path) -> None:
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --no-such-option\n")
    run = synthetic_run.build(tmp_path / "run", ["vault-leader-kill"], rounds=1)
    with tempfile.TemporaryDirectory(dir=SUITES, prefix="own-") as folder:
        (Path(folder) / "test_own.py").write_text(SUITE)
        command = [sys.executable, "-c", RUN, verdict]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    assert ("away 9 s" in done.stdout) == (verdict == "fail")
    assert "1 deselected" in done.stdout
    stored = own_tests.read(run)
    assert {each.experiment for each in stored} == {"vault-leader-kill"}
    assert [each.result for each in stored if "test_failover" in each.name] == [verdict, "pass", "pass"]
    assert sum(each.follows_promises for each in stored) == (verdict == "fail")
    assert [each.result for each in stored if "test_own" in each.name] == [verdict.replace("timed", "run")]


def test_our_tests_of_failovers_do_not_judge_the_servers_of_a_platform_file(monkeypatch: pytest.MonkeyPatch) -> None:
    kept = SimpleNamespace(verdicts=[SimpleNamespace(verdict="pass")])
    session = SimpleNamespace(experiments=["redis-master-kill"], recording=lambda _: kept)
    assert suites._failover_files(session) == [SUITES / "redis/test_failover.py"]
    monkeypatch.setenv(PLATFORM_FILE_VARIABLE, "servers.json")
    assert suites._failover_files(session) == []


@pytest.mark.long
def test_pytest_alone_checks_the_promises_in_the_order_of_the_seed() -> None:
    names = ["edge-kill", "pgpool-kill", "vault-leader-kill"]
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "suites/test_promises.py", "--seed=1"]
    command += [f"--experiment={name}" for name in names]
    listed = subprocess.run(command, cwd=SUITES.parent, capture_output=True, text=True, check=True).stdout
    found = re.findall(r"\[(\w+(?:-leader)?-kill)-", listed)
    drawn = plan.shuffled_names(names, 1)
    assert drawn != names
    assert list(dict.fromkeys(found)) == drawn
    assert found == sorted(found, key=drawn.index), "all promises of an experiment together"
