"""A round that our own trouble has spoilt is never blamed on the platform, and hides no failure that is proven."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from chaosblink.history import Event
from chaosblink.judgement.checkers.leaders import roles_by_store
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.verdicts import judge
from chaosblink.publish.outputs import judge_and_report
from chaosblink.recording.files import HISTORY, TIMELINE
from chaosblink.report.overview import summary
from tests.support import synthetic_run
from tests.support.recordings.gold import gold as gold
from tests.support.synthetic_breakage import BREAKAGES, Recording
from tests.support.synthetic_scenarios import POSTGRESQL, SECOND

WHY = "our recorder process was killed"
RECORDERS = ["writers", "observer", "logins", "applications", "disk"]


def add(run: Path, gold: Recording, number: int, broken: str = "", dead: str = "", after_s: float = 2) -> None:
    """Write an attempt at round 1, in which the platform is `broken` and a recorder dies `after_s` after the fault."""
    made = replace(gold, number=number, events=[*gold.events], operations=[*gold.operations])
    made.reads = [replace(read, ids=[*read.ids]) for read in gold.reads]
    made.round = gold.round | {"round": number, "repeats": 1 if number > 1 else None}
    if broken:
        BREAKAGES[broken].spoil(made)
    at = gold.t0 + round(after_s * SECOND)
    if dead in ("writers", "logins", "disk"):
        made.operations = [op for op in made.operations if op.end < at or (op.path == "login") != (dead == "logins")]
    if dead in ("observer", "disk"):
        made.events = [event for event in made.events if event.at < at or event.kind == "fault"]
    if dead in ("applications", "disk"):
        made.applications = [op for op in made.applications if op.end < at]
    if dead:
        damaged = {"writers": [HISTORY], "observer": [TIMELINE], "disk": [HISTORY, TIMELINE]}.get(dead, [])
        made.round["own_trouble"] = {"why": WHY, "since": at, "damaged": damaged}
    synthetic_run.write(run, made)
    planned = {"experiment": POSTGRESQL.name, "round": 1, "folder": f"{POSTGRESQL.name}/round-01"}
    (run / "run.json").write_text("{}")
    (run / "plan.json").write_text(json.dumps({"seed": 1, "rounds": [planned]}))


def amiss(run: Path) -> dict[str, Any]:
    return {each.promise: each.verdict for each in judge(run) if each.verdict not in ("pass", "not run")}


@pytest.mark.parametrize("dead", RECORDERS)
def test_a_spoilt_round_is_missing_evidence_until_a_repeat_is_sound(tmp_path: Path, gold: Recording, dead: str) -> None:
    add(tmp_path, gold, 1, dead=dead)
    assert {(each.verdict, each.why) for each in judge(tmp_path)} == {("unknown", f"round 1: {WHY}")}
    add(tmp_path, gold, 2)
    assert not amiss(tmp_path)


@pytest.mark.parametrize("dead", RECORDERS)
@pytest.mark.parametrize("broken", ["lost", "two-leaders", "slow"])
def test_a_failure_from_before_our_trouble_outlasts_a_good_repeat(
    tmp_path: Path, gold: Recording, broken: str, dead: str
) -> None:
    add(tmp_path, gold, 1, broken, dead, after_s=(gold.operations[-1].end - gold.t0) / SECOND - 0.2)
    add(tmp_path, gold, 2)
    assert amiss(tmp_path)[BREAKAGES[broken].promise] == "fail"


def test_the_report_names_the_trouble_and_shows_only_the_figures_of_the_sound_attempt(
    tmp_path: Path, gold: Recording
) -> None:
    spoilt, sound = tmp_path / "spoilt", tmp_path / "sound"
    add(spoilt, gold, 1, dead="disk")
    add(spoilt, gold, 2)
    add(sound, gold, 1)
    assert WHY in judge_and_report(spoilt).read_text()
    judge_and_report(sound)
    [told], [expected] = (summary.read_summary(run).faults for run in (spoilt, sound))
    assert (told.writes, told.logins, told.data.verdict) == (expected.writes, expected.logins, "pass")
    assert told.data.measured.partition(";")[0] == "none"
    assert [WHY in line for line in summary.read_summary(spoilt).timed_again] == [True]


def test_roles_are_read_without_the_rounds_settings() -> None:
    role = Event(1, "role", {"component": "redis", "instance": "r1", "role": "master"})
    assert roles_by_store(Round("redis-master-kill", 1, Path(), events=[role])) == {"redis-1": [role]}
