"""People who never get in break a promise, and copied or cut recordings are missing evidence."""

import json
import shutil
from dataclasses import replace
from types import SimpleNamespace

import pytest

from chaosblink.history import Arrival, append_records
from chaosblink.judgement.checkers import people, proof
from chaosblink.judgement.checkers.client_outage import outage_of
from chaosblink.judgement.verdicts import judge
from chaosblink.recording.files import ARRIVALS
from chaosblink.recording.recorded_run import read_run
from chaosblink.recording.round_folder import load
from chaosblink.report.rounds.figures import round_figures
from chaosblink.runs import evidence
from tests.support import answers
from tests.support.synthetic_run import build
from tests.support.verdicts import a_verdict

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
    due = recorded.fault_at + int(due_s * SECOND)
    return Arrival(due, due + (outcome != "crowded") * SECOND, outcome, 1, 22)


def crowd(recorded):
    """Return people who get in for as long as Locust sends requests."""
    dues = range(recorded.load[0]["start"], recorded.load[-1]["end"], SECOND // 2)
    return [Arrival(due, due + SECOND // 5, "in", 1, 22) for due in dues]


def amiss(run):
    return {each.promise: each for each in judge(run) if each.verdict not in ("pass", "not run")}


@pytest.mark.parametrize("outcome", ["gave up", "crowded"])
def test_only_an_outage_of_logins_excuses_a_person_who_never_gets_in(recorded, outcome):
    back_s = outage_of(recorded.clients["login"], recorded.fault_at).ms / 1000
    assert back_s > 1

    def verdict(due_s, **arguments):
        arrivals = [*crowd(recorded), person(recorded, due_s, outcome)]
        return people.check(replace(recorded, arrivals=arrivals), 0, **arguments).verdict

    assert [verdict(due_s) for due_s in (-1.5, 0.5, back_s + 2)] == ["fail", "pass", "fail"]
    assert verdict(0.5, in_outage=True) == "fail"


@pytest.mark.parametrize("arrivals", [[], [(-5, "in")], [(5, "behind")]])
def test_it_proves_nothing_if_no_person_got_in_after_the_fault(recorded, arrivals):
    arrivals = [person(recorded, *each) for each in arrivals]
    assert people.check(replace(recorded, arrivals=arrivals), 0).verdict == "unknown"


def test_the_promise_is_made_only_if_people_arrive(run, recorded):
    assert "people-get-in" not in {each.promise for each in judge(run)}
    folder = run / KILL / "round-01"
    note(folder, locust_rate=1)
    append_records(folder / ARRIVALS, [person(recorded, 19, "in"), person(recorded, 20, "crowded")])
    why = "round 1: 1 of 2 arriving people never got in while logins were up: 1 found too many others waiting"
    assert (amiss(run)["people-get-in"].verdict, amiss(run)["people-get-in"].why) == ("fail", why)


@pytest.mark.parametrize(("original", "copy"), [(1, 2), (2, 1)])
def test_a_copy_does_not_replace_a_planned_round(run, original, copy):
    shutil.copytree(run / KILL / f"round-0{original}", run / KILL / f"round-0{copy}", dirs_exist_ok=True)
    found = amiss(run)["postgresql-writes-back"]
    why = f"round {copy}: round-0{copy} is a copy of {KILL}/round-0{original}, so this round is missing"
    assert (found.verdict, found.why, found.measured.n) == ("unknown", why, 1)


def test_a_renumbered_copy_does_not_replace_a_planned_round(run):
    copy = shutil.copytree(run / KILL / "round-01", run / KILL / "round-02", dirs_exist_ok=True)
    note(copy, folder=f"{KILL}/round-02", round=2, seed=7)
    found = amiss(run)["postgresql-writes-back"]
    assert (found.verdict, found.measured.n) == ("unknown", 1)
    assert f"round-02 is a copy of {KILL}/round-01" in found.why


def test_a_further_copy_is_no_further_round(run):
    shutil.copytree(run / KILL / "round-01", run / KILL / "round-03")
    assert [each.number for each in read_run(run).experiments[0].rounds] == [1, 2]


@pytest.mark.parametrize("name", ["logins.jsonl", "sessions.jsonl", "timeline.jsonl"])
def test_a_recording_that_lacks_its_last_line_is_missing_evidence(run, name):
    folder = run / KILL / "round-02"
    evidence.redact_and_seal([folder])
    assert not amiss(run)
    lines = (folder / name).read_text().splitlines(keepends=True)
    (folder / name).write_text("".join(lines[:-1]))
    found = amiss(run)["recording-counts"]
    assert found.verdict == "unknown"
    assert f"{name} ends early, with {len(lines) - 1} of {len(lines)} lines" in found.why


@pytest.mark.parametrize(("start_s", "end_s"), [(1, 999), (-999, 12), (8, 16)])
def test_people_must_be_recorded_for_as_long_as_requests(recorded, start_s, end_s):
    whole = replace(recorded, arrivals=crowd(recorded))
    left = [each for each in whole.arrivals if not start_s < (each.due - recorded.fault_at) / SECOND < end_s]
    for check, bound in ((people.check, 0), (proof.recording, 20)):
        assert check(whole, bound).verdict == "pass"
        found = check(replace(whole, arrivals=left), bound)
        assert (found.verdict, "arrivals.jsonl is incomplete" in found.why) == ("unknown", True)


def with_failures(recorded, logins, requests=()):
    """Return the round with a crowd, in which only the logins and requests in these spans (s) fail."""

    def fails(start, spans):
        return any(first < (start - recorded.fault_at) / SECOND < last for first, last in spans)

    operations = [
        replace(op, end=op.start + SECOND // 100, outcome="fail" if fails(op.start, logins) else "ok")
        if op.path == "login"
        else op
        for op in recorded.operations
    ]
    sent = [each | {"end": each["start"] + 1, "ok": not fails(each["start"], requests)} for each in recorded.load]
    return replace(recorded, operations=operations, load=sent, arrivals=crowd(recorded))


def with_people(recorded, *dues_s):
    return replace(recorded, arrivals=[*recorded.arrivals, *(person(recorded, due, "crowded") for due in dues_s)])


def test_service_between_two_failures_excuses_no_person(recorded):
    flapping = with_failures(recorded, [(0, 0.5), (4.8, 5.3)])
    found = outage_of(flapping.clients["login"], flapping.fault_at)
    assert found.ms < 2000 < 5000 < found.failures.recovery_ms
    assert [people.check(with_people(flapping, due), 0).verdict for due in (0.3, 2.5, 5.2)] == ["pass", "fail", "pass"]


def remarks(*rounds):
    kept = a_verdict({"verdict": "pass"}, SimpleNamespace(checker="people", arguments={}))
    return answers.logins([kept], [*map(round_figures, rounds)]).remarks


def test_the_row_says_that_an_outage_excused_people(recorded):
    assert "1 person never got in while logins were down" in remarks(with_people(with_failures(recorded, [(0, 2)]), 1))
    said = remarks(with_people(with_failures(recorded, [(0, 2)], [(10, 12)]), 1, 11))[-1]
    assert said == "2 people never got in while logins were down"


def test_people_before_the_fault_are_counted_once(recorded):
    early = with_failures(recorded, [(-2, -1)])
    early = replace(early, arrivals=[*early.arrivals, person(recorded, -2, "gave up")])
    assert people.check(early, 0).verdict == "pass"
    assert "1 person never got in before the fault" in remarks(early)
    previous = replace(early, events=[replace(each, at=each.at - 3 * SECOND) for each in early.events])
    assert [each for each in remarks(previous, early) if "never got in before" in each] == []
