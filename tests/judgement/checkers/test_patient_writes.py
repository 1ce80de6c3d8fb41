"""Patient writes count for durability and for a single leader; plain Redis writes are counted beside confirmed ones."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from chaosblink.history import FinalRead, Operation
from chaosblink.judgement.checkers import durability, plain_writes, single_leader
from chaosblink.products.redis.redis_writes import WriteTally, redis_writes
from chaosblink.recording import round_folder
from tests.support.synthetic_history import SECOND, T0, a_round

DIRECT, PLAIN = "redis-1/patient-direct", "redis-1/patient-plain"


def write(name, path, start_s, end_s=None, server="old", outcome="ok"):
    start, end = (T0 + round(at * SECOND) for at in (start_s, end_s or start_s + 0.01))
    return Operation(path, "rpush", name, start, start, end, outcome, "", server)


TIMED = [write("before", "redis-1/persistent", -1), write("after", "redis-1/persistent", 5, server="new")]
EARLY = [write("early", DIRECT, -1), write("early-plain", PLAIN, -1)]


def recorded(*patient, held=(), early=EARLY):
    ids = [op.id for op in (*TIMED, *early)] + list(held)
    reads = [FinalRead("redis-1", "new", "master", 9, ids), FinalRead("redis-1", "old", "replica", 9, ids)]
    timed = a_round(TIMED, reads=reads, component="redis", selector="redis/master", patient_paths=[DIRECT, PLAIN])
    return replace(timed, patient=[*early, *patient])


def lost(one):
    return durability.check(one, 0, "under-fault", {"redis": 2})


def test_a_write_that_a_thawed_leader_acknowledged_and_lost_breaks_every_promise_about_loss():
    one = recorded(write("late", DIRECT, 0.1, 25))
    assert (lost(one).verdict, lost(one).measured) == ("fail", 1)
    assert durability.bounded_loss(one, 4000, "under-fault", {"redis": 2}, "after").verdict == "fail"


@pytest.mark.parametrize("held", [(), ("open",)])
def test_a_write_that_was_open_at_the_end_may_be_there_or_not(held):
    assert lost(recorded(write("open", DIRECT, 0.1, 40, outcome="unknown"), held=held)).verdict == "pass"


def test_a_patient_write_at_a_replaced_leader_shows_two_leaders():
    assert single_leader.check(recorded(write("late", DIRECT, 0.1, 25)), 0).verdict == "pass"
    assert single_leader.check(recorded(write("next", DIRECT, 25)), 0).verdict == "fail"


def test_a_patient_path_that_did_not_work_before_the_fault_is_missing_data():
    one = recorded(write("later", DIRECT, 6, server="new"), held=["later"], early=EARLY[1:])
    for finding in (lost(one), single_leader.check(one, 0)):
        assert (finding.verdict, finding.why) == ("unknown", f"no write on {DIRECT} was acknowledged before the fault")


def test_the_file_of_patient_writes_is_needed_only_in_a_round_that_had_them(tmp_path):
    for settings, missing in (({}, ""), ({"patient_paths": [DIRECT]}, "patient.jsonl is missing")):
        (tmp_path / "round.json").write_text(json.dumps(settings))
        assert round_folder.load(tmp_path).why_unusable("patient.jsonl") == missing


def test_lost_plain_writes_are_counted_and_named_but_break_no_promise():
    one = recorded(write("gone", PLAIN, 25))
    assert lost(one).verdict == single_leader.check(one, 0).verdict == "pass"
    assert "1 of 2 further writes without WAIT were lost" in lost(one).why
    assert redis_writes(one) == {"plain": WriteTally(2, 1), "confirmed": WriteTally(3, 0)}


def test_a_refused_plain_write_must_not_be_stored():
    assert lost(recorded(write("refused", PLAIN, 1, outcome="fail"), held=["refused"])).verdict == "fail"


@pytest.mark.parametrize(("wait", "kind"), [(True, "confirmed"), (False, "plain")])
def test_a_round_of_an_earlier_release_has_one_kind_of_writes(tmp_path, wait, kind):
    (tmp_path / "workload.json").write_text(json.dumps({"redis": {"wait": wait}}))
    one = replace(recorded(early=[]), folder=tmp_path)
    assert redis_writes(one) == {kind: WriteTally(2, 0)}
    assert redis_writes(replace(one, final_reads=[])) == {kind: WriteTally(2, None)}


CONFIRMED = "redis-1/patient-confirmed"


def beside_confirmed(*gone):
    """A round with plain timed writers, in which WAIT confirms nothing for 21 s and no server has the writes `gone`."""
    one = recorded(early=[write("early", CONFIRMED, -1), write("waited", CONFIRMED, 5, 20.01, server="new")])
    timed = [op for op in gone if op.path != CONFIRMED]
    return replace(
        one,
        settings=one.settings | {"patient_paths": [CONFIRMED]},
        operations=[*TIMED, *timed],
        patient=[*one.patient, *(op for op in gone if op not in timed)],
    )


@pytest.mark.parametrize(
    ("sent_s", "answered_s", "verdict"), [(-0.5, -0.4, "pass"), (0.2, 25, "pass"), (-3, -2, "fail"), (8, 8.1, "fail")]
)
def test_a_timed_write_beside_confirmed_ones_may_be_lost_only_near_the_fault(sent_s, answered_s, verdict):
    one = beside_confirmed(write("gone", "redis-1/fresh", sent_s, answered_s))
    found = plain_writes.plain_loss(one, 1000, {"redis": 2})
    assert (found.verdict, lost(one).verdict) == (verdict, "pass")
    assert found.why.startswith("1 of 3 plain writes lost")


def test_the_loss_of_plain_writes_is_unknown_without_final_reads():
    assert plain_writes.plain_loss(replace(beside_confirmed(), final_reads=[]), 1000, {"redis": 2}).verdict == "unknown"


def test_no_confirmed_write_may_be_lost_however_near_the_fault():
    assert lost(beside_confirmed(write("gone", CONFIRMED, -0.02))).verdict == "fail"


def test_the_wait_for_a_replica_is_reported_with_the_confirmed_writes():
    assert redis_writes(beside_confirmed()) == {"plain": WriteTally(2, 0), "confirmed": WriteTally(2, 0, 21000.0)}
