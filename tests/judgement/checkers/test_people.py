"""People who never get in break a promise, and copied or cut recordings are missing evidence."""

import json
import shutil
from dataclasses import replace

import pytest

from chaosblink.history import ARRIVALS, Arrival, write_lines
from chaosblink.judgement.checkers import people
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import load
from chaosblink.judgement.recorded_run import read_run
from chaosblink.judgement.verdicts import judge
from chaosblink.runs import evidence
from tests.support.synthetic_run import build

KILL, SECOND = "postgresql-primary-kill", 10**9


@pytest.fixture(scope="module")
def sound(tmp_path_factory):
    run = build(tmp_path_factory.mktemp("sound"), [KILL], 2)
    for number, folder in enumerate(sorted(run.glob("*/round-*"))):
        note(folder, folder=f"{KILL}/{folder.name}", monotonic_ns=number + 1)
    return run


@pytest.fixture
def run(sound, tmp_path):
    return shutil.copytree(sound, tmp_path / "run")


@pytest.fixture(scope="module")
def recorded(sound):
    return load(sound / KILL / "round-01")


def note(place, /, **facts):
    file = place / "round.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | facts))


def person(recorded, due_s, outcome):
    due = recorded.hit_at + int(due_s * SECOND)
    return Arrival(due, due + (outcome != "crowded") * SECOND, outcome, 1, 22)


def amiss(run):
    return {each.promise: each for each in judge(run) if each.verdict not in ("pass", "not run")}


@pytest.mark.parametrize("outcome", ["gave up", "crowded"])
def test_only_an_outage_of_logins_excuses_a_person_who_never_gets_in(recorded, outcome):
    back_s = outage_of(recorded.clients["login"], recorded.hit_at).ms / 1000
    assert back_s > 1

    def verdict(due_s, **arguments):
        arrivals = [person(recorded, 20, "in"), person(recorded, due_s, outcome)]
        return people.check(replace(recorded, arrivals=arrivals), 0, **arguments).verdict

    assert [verdict(due_s) for due_s in (-5, 0.5, back_s + 2)] == ["pass", "pass", "fail"]
    assert verdict(0.5, in_outage=True) == "fail"


@pytest.mark.parametrize("arrivals", [[], [(-5, "in")], [(5, "behind")]])
def test_it_proves_nothing_if_no_person_got_in_after_the_fault(recorded, arrivals):
    arrivals = [person(recorded, *each) for each in arrivals]
    assert people.check(replace(recorded, arrivals=arrivals), 0).verdict == "unknown"


def test_the_promise_is_made_only_if_people_arrive(run, recorded):
    assert "people-get-in" not in {each.promise for each in judge(run)}
    folder = run / KILL / "round-01"
    note(folder, locust_rate=1)
    write_lines(folder / ARRIVALS, [person(recorded, 19, "in"), person(recorded, 20, "crowded")])
    why = "round 1: 1 of 2 arriving people never got in while logins were up: 1 found too many others waiting"
    assert (amiss(run)["people-get-in"].verdict, amiss(run)["people-get-in"].why) == ("fail", why)


@pytest.mark.parametrize(("original", "copy"), [(1, 2), (2, 1)])
def test_a_copy_does_not_replace_a_planned_round(run, original, copy):
    shutil.copytree(run / KILL / f"round-0{original}", run / KILL / f"round-0{copy}", dirs_exist_ok=True)
    found = amiss(run)["postgresql-writes-back"]
    why = f"round {copy}: round-0{copy} is a copy of {KILL}/round-0{original}, so this round is missing"
    assert (found.verdict, found.why, found.measured["n"]) == ("unknown", why, 1)


def test_a_further_copy_is_no_further_round(run):
    shutil.copytree(run / KILL / "round-01", run / KILL / "round-03")
    assert [each.number for each in read_run(run).experiments[0].rounds] == [1, 2]


@pytest.mark.parametrize("name", ["logins.jsonl", "sessions.jsonl", "timeline.jsonl"])
def test_a_recording_that_lacks_its_last_line_is_missing_evidence(run, name):
    folder = run / KILL / "round-02"
    evidence._note_lengths([folder])
    assert not amiss(run)
    lines = (folder / name).read_text().splitlines(keepends=True)
    (folder / name).write_text("".join(lines[:-1]))
    found = amiss(run)["recording-counts"]
    assert found.verdict == "unknown"
    assert f"{name} ends early, with {len(lines) - 1} of {len(lines)} lines" in found.why
