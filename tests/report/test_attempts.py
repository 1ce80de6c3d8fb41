"""The report shows every attempt at a round that the machine left untimed."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

from chaosblink.history import MACHINE_EVENT, Event
from chaosblink.judgement import attempts, promises
from chaosblink.judgement.checkers import machine
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.verdicts import read_verdicts
from chaosblink.publish.outputs import judge_and_report
from chaosblink.recording.round_rules import CURRENT_RELEASE
from chaosblink.report.overview import summary
from tests.support import synthetic_run
from tests.support.recordings.gold import gold as gold
from tests.support.synthetic_breakage import BREAKAGES, Recording
from tests.support.synthetic_scenarios import POSTGRESQL, SECOND
from tests.support.verdicts import a_verdict


def test_a_timed_repeat_gives_the_figure_and_the_untimed_attempt_is_shown(tmp_path: Path, gold: Recording) -> None:
    pace = {"work_us": 4 * machine.REFERENCE_US}
    samples = [Event(gold.t0 + second * SECOND, MACHINE_EVENT, pace) for second in range(-10, 60)]
    late = replace(gold, events=[*gold.events, *samples], round=gold.round | {"rules": CURRENT_RELEASE})
    late.reads = [replace(read, ids=[*read.ids]) for read in gold.reads]
    BREAKAGES["slow"].spoil(late)
    synthetic_run.write(tmp_path, late)
    synthetic_run.write(tmp_path, replace(gold, number=2, round=gold.round | {"repeats": 1, "retimes": True}))
    planned = {"experiment": POSTGRESQL.name, "round": 1, "folder": f"{POSTGRESQL.name}/round-01"}
    (tmp_path / "plan.json").write_text(json.dumps({"seed": 1, "rounds": [planned]}))
    (tmp_path / "run.json").write_text("{}")

    page = judge_and_report(tmp_path).read_text()

    [writes] = [each for each in read_verdicts(tmp_path) if each.promise == "postgresql-writes-back"]
    assert (writes.verdict, writes.measured.n, list(writes.not_counted)) == ("pass", 1, ["1"])
    [again] = summary.read_summary(tmp_path).timed_again
    assert "round 1: the machine left it untimed" in again
    assert "(repeats 1)" in page
    assert "in a round that did not count" in page


def test_a_repeat_that_is_untimed_itself_gives_no_figure_for_the_logins():
    sound, untimed = Round("kill", 1, Path()), Round("kill", 2, Path(), {"repeats": 1, "retimes": True})
    promise = next(each for each in promises.load() if each.id == "logins-recover-with-postgresql")
    verdict = {"verdict": "pass", "not_counted": {"2": "the machine left it untimed"}}
    assert attempts.numbers_not_counted([a_verdict(verdict, promise)], [sound, untimed]) == {2}
