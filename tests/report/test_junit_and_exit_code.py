"""However a run ends, junit.xml has a failed case exactly if the exit code is not 0."""

from __future__ import annotations

import json
import xml.etree.ElementTree as ElementTree
from contextlib import nullcontext
from dataclasses import asdict, replace
from types import SimpleNamespace

import pytest

from chaosblink.instances import PlatformError
from chaosblink.judgement import promises
from chaosblink.judgement.verdicts import Verdict
from chaosblink.report import earlier, junit
from chaosblink.runs import run
from chaosblink.runs.options import Options
from chaosblink.signoff.snapshot import Figure, Snapshot

EXPERIMENT = SimpleNamespace(name="redis-master-kill", title="A kill")
MEASURED = {"rounds": [7000], "median": 7000, "max": 7000, "n": 1}
KEPT = Verdict(EXPERIMENT.name, "redis-writes-back", "Back", "redis", 6000, None, "ms", MEASURED, "pass", "", [], "")
BESIDE = replace(KEPT, promise="fault-bites", sentence="It bites")


@pytest.fixture
def ended(tmp_path, monkeypatch):
    """Return a function that runs tries with these verdicts, and returns the exit code."""

    def ended(*tries, own=lambda _: 0, baseline=None, **chosen):
        verdicts = iter(tries)

        def opened(_target, _chosen, options, _show, folder):
            folder.mkdir()
            (folder / "run.json").write_text(json.dumps({"options": {"strict": options.strict}}))
            promises.store(folder, [each for each in promises.load() if each.id in (KEPT.promise, BESIDE.promise)])
            (folder / "verdicts.json").write_text(json.dumps([asdict(each) for each in next(verdicts)]))
            return nullcontext(SimpleNamespace(experiments=[]))

        monkeypatch.setattr(run, "opened", opened)
        monkeypatch.setattr(run, "_try_suites", own)
        monkeypatch.setattr(run.run_folder, "place", lambda _: tmp_path / "run")
        monkeypatch.setattr(run.run_folder, "conclude", lambda folder, _: junit(folder))
        return run.on(SimpleNamespace(kind="local"), [EXPERIMENT], Options(**chosen), print, earlier.Earlier(baseline))

    return ended


def failures(tmp_path):
    files = [ElementTree.parse(file).getroot() for file in tmp_path.glob("*/junit.xml")]
    assert files
    for part in (part for suites in files for part in (suites, *suites)):
        assert int(part.get("failures")) == len(part.findall(".//failure"))
    return [case.get("name") for suites in files for case in suites.iterfind(".//failure/..")]


def with_verdict(word):
    return [BESIDE, replace(KEPT, verdict=word, why="late")]


@pytest.mark.parametrize(
    ("words", "options", "code"),
    [
        (["not timed"], {}, 0),
        (["not timed"], {"strict": True}, 1),
        (["not timed"], {"strict": True, "confirm": True}, 1),
        (["fail"], {}, 1),
        (["fail"], {"slow_machine": True}, 0),
        (["unknown"], {"slow_machine": True}, 1),
        (["fail", "pass"], {"confirm": True}, 0),
        (["fail", "fail"], {"confirm": True}, 1),
    ],
)
def test_options_that_judge(ended, tmp_path, words, options, code):
    assert ended(*map(with_verdict, words), **options) == code
    assert bool(failures(tmp_path)) == bool(code)


def test_an_excused_failure_keeps_its_reason(ended, tmp_path):
    ended(with_verdict("fail"), slow_machine=True)
    assert 'skipped message="--slow-machine ignores it: fail: late"' in (tmp_path / "run" / "junit.xml").read_text()


def test_a_run_that_judged_nothing(ended, tmp_path):
    assert ended([replace(KEPT, verdict="not run")]) == 1
    assert failures(tmp_path) == ["The run was judged"]


def test_failed_tests_of_the_user(ended, tmp_path):
    assert ended([KEPT], own=lambda _: 1) == 1
    assert failures(tmp_path) == ["Your own tests pass"]


def test_an_interruption_after_the_last_round(ended, tmp_path):
    def interrupt(_):
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        ended([KEPT], own=interrupt)
    assert failures(tmp_path) == ["The run comes to its end"]


def snapshot(ms, target="local"):
    figure = Figure("kill", "Back", "ms", 6000, "pass", [ms + number for number in range(6)], True)
    return Snapshot("run", "", "1", target, "", {}, {}, {}, {}, {}, {"kill/back": figure})


def test_a_regression(ended, tmp_path, monkeypatch):
    monkeypatch.setattr(earlier, "snapshot_of", lambda _: snapshot(5000))
    assert ended([KEPT], baseline=snapshot(1000)) == 1
    assert failures(tmp_path) == ["Nothing is worse than in the baseline"]


def test_a_baseline_that_cannot_be_compared(ended, tmp_path, monkeypatch):
    monkeypatch.setattr(earlier, "snapshot_of", lambda _: snapshot(1000))
    with pytest.raises(PlatformError, match="cannot compare"):
        ended([KEPT], baseline=snapshot(1000, "kubernetes"))
    assert failures(tmp_path)
