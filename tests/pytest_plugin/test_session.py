"""A session's runs become one folder, whose verdict is the session's exit code."""

import json

import pytest

from chaosblink.judgement import own_tests
from chaosblink.judgement.recorded_run import read_run
from chaosblink.report.outcome import decide
from chaosblink.report.publish import kept
from chaosblink.testing import command, conclusion
from tests import synthetic_run


def ran(folder, *breakages):
    """Return the shared folder of a session that has run the same experiment once for each breakage."""
    for number, broken in enumerate(breakages):
        run = synthetic_run.build(folder / f"runs/{number}", ["vault-leader-kill"], rounds=1, broken=broken)
        (place := folder / f"shared/command-{number}").mkdir(parents=True)
        (place / command.OUTPUT).write_text(f"report: {run}/index.html\n")
    return folder / "shared"


def report(outcome, message=None):
    return pytest.TestReport("test_it.py::test_it", ("test_it.py", 1, ""), {}, outcome, message, "call")


@pytest.mark.parametrize(("second", "code"), [(None, 0), ("lost", 1)])
def test_a_broken_promise_fails_the_session_although_every_test_passed(tmp_path, second, code):
    assert conclusion.conclude(ran(tmp_path, None, second), [report("passed")], 0)[0] == code
    [folder] = (tmp_path / "runs").iterdir()
    assert [(each.number, each.problems) for each in read_run(folder).experiments[0].rounds] == [(1, {}), (2, {})]
    assert not (tmp_path / "shared").exists()


def test_a_failed_test_fails_the_folder_and_keeps_its_secret(tmp_path):
    conclusion.conclude(ran(tmp_path, None), [report("failed", "no answer from redis://me:s3cret@shop")], 1)
    [folder] = (tmp_path / "runs").iterdir()
    assert [each.message for each in own_tests.read(folder)] == ["no answer from redis://[left out]@shop"]
    assert not kept(folder)


@pytest.mark.parametrize(("strict", "word"), [(True, "INCONCLUSIVE"), (False, "BROKEN")])
def test_a_strict_session_fails_for_a_slow_machine_without_blaming_the_platform(tmp_path, strict, word):
    shared, file = ran(tmp_path, None), tmp_path / "runs/0/run.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"options": {"strict": strict}}))
    conclusion.conclude(shared, [report("failed", "AssertionError: not timed: the machine was slow")], 1)
    [folder] = (tmp_path / "runs").iterdir()
    assert (decide(folder).code, decide(folder).word) == (1, word)


def test_runs_of_different_versions_stay_separate(tmp_path):
    shared, file = ran(tmp_path, None, None), tmp_path / "runs/1/run.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"commit": "another"}))
    code, text = conclusion.conclude(shared, [], 0)
    assert (code, "differ in commit" in text) == (2, True)
    assert sorted(each.name for each in (tmp_path / "runs").iterdir()) == ["0", "1"]
