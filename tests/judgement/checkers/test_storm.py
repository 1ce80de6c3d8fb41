"""The storm's checkers accept two good waves and object to each way in which one can go wrong."""

from dataclasses import replace
from pathlib import Path

import pytest

from chaosblink.experiments import file_promises, for_platform
from chaosblink.history import Event, FinalRead, Operation
from chaosblink.judgement import promises
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.storm import storm_leaders, storm_logins, storm_loss, storm_redundancy
from chaosblink.platforms.file.method_settings import FileSettings
from tests.support import answers
from tests.support.verdicts import a_verdict

S = 10**9


def storm(down=lambda at: at % 30 < 12, leader=lambda at: "b" if 5 < at < 35 else "a"):
    """Return waves at 0 and 30 s whose faults last 10 s."""
    events = [Event(0, "mark", {"waves": 2})]
    proof = {"victims": [{"instance": "a", "dropped": 1}]}
    for wave, at in ((1, 0), (2, 30)):
        events.append(Event(at * S, "mark", {"wave": wave, "faults": 2}))
        for event, after in (("bitten", 1), ("reverted", 10), ("healed", 11)):
            events += [Event((at + after) * S, "fault", {"event": event, "id": at + n, "proof": proof}) for n in (0, 1)]
        events.append(Event((at + 15) * S, "mark", {"recovered": True}))
    operations = []
    for ns in range(0, 60 * S, S // 5):
        operations.append(Operation("login", "login", "", ns, ns, ns + 1, "fail" if down(ns / S) else "ok"))
        operations.append(Operation("vault/fresh", "write", str(ns), ns, ns, ns + 1, "ok", server=leader(ns / S)))
    return Round("storm", 1, Path(), {"paths": {"vault/fresh": {}}}, operations, events)


def test_a_good_storm_passes():
    found = [storm_logins(storm(), 2000), storm_redundancy(storm(), 5000), storm_leaders(storm(), 0)]
    assert [(each.verdict, each.measured) for each in found] == [("pass", 2000), ("pass", 5000), ("pass", 0)]


@pytest.mark.parametrize(
    "down", [lambda at: at < 16, lambda at: at < 31, lambda at: 20 < at < 31, lambda at: 20 < at < 31 and at % 1 > 0.3]
)
def test_logins_that_are_late_stay_away_or_fail_again_are_found(down):
    found = storm_logins(storm(down), 5000)
    assert (found.verdict, found.why[:6]) == ("fail", "wave 1")


def test_late_or_missing_redundancy_fails():
    recorded = storm()
    assert storm_redundancy(recorded, 4999).verdict == "fail"
    recorded.events[-1].data.update(recovered=False, text="vault is not redundant")
    assert storm_redundancy(recorded, 5000).why == "wave 2: vault is not redundant"


@pytest.mark.parametrize(
    ("leader", "verdict"),
    [
        (lambda at: "a" if at < 35 or at == 41 else "b", "fail"),
        (lambda at: "b" if 35 < at < 41 else "a", "pass"),
        (lambda _: "", "unknown"),
    ],
    ids=["one write by the old leader", "elected again", "no names"],
)
def test_two_leaders_are_told_from_a_second_election(leader, verdict):
    assert storm_leaders(storm(leader=leader), 0).verdict == verdict


@pytest.mark.parametrize("checker", [storm_leaders, storm_logins, storm_redundancy])
def test_a_missing_plan_wave_proof_or_undo_is_unknown(checker):
    events = storm().events
    for left in (events[1:], events[:9], events[:2] + events[3:], events[:6] + events[7:], []):
        assert checker(replace(storm(), events=left), 60000).verdict == "unknown"


def test_the_first_page_states_what_a_storm_promises_for_logins() -> None:
    [promise] = [each for each in promises.load() if each.checker == "storm_logins"]
    answer = answers.logins([a_verdict({"verdict": "fail", "bound": 20000, "measured": {"max": 21000}}, promise)], [])
    assert (answer.promised, answer.verdict) == ("20 s after a wave", "fail")
    assert answer.remarks == ["logins down after a wave: 21 s (limit 20 s)"]


def losing(second, path="redis-1/persistent", victim="a"):
    """Return a storm in which Redis has lost one write. Its second wave lasts from 31 to 40 s, and hits `victim`."""
    recorded = storm()
    events = [
        Event(each.at, each.kind, each.data | {"victims": [victim if each.at > 30 * S else "other"]})
        for each in recorded.events
    ]
    kept = [Operation("redis-1/persistent", "write", f"kept-{n}", n, n, n + 1, "ok") for n in range(3)]
    lost = [Operation(path, "write", "lost", second * S, second * S, second * S, "ok")]
    timed, patient = ([], lost) if "patient" in path else (lost, [])
    reads = [FinalRead("redis-1", "a", "master", 60 * S, [op.id for op in kept])]
    settings = {"paths": {"redis-1/persistent": {}}}
    return Round("storm", 1, Path(), settings, [*kept, *timed], events, reads, patient=patient)


@pytest.mark.parametrize(
    ("recorded", "expected"),
    [
        (losing(33), ("pass", 2000)),
        (losing(41), ("pass", 1000)),
        (losing(50), ("fail", 10000)),
        (losing(2), ("fail", 29000)),
        (losing(31, "redis-1/patient-direct"), ("fail", None)),
        (losing(31, victim="other"), ("fail", None)),
    ],
)
def test_only_plain_writes_close_to_a_fault_in_their_store_may_be_lost(recorded, expected):
    [promise] = [each for each in promises.load() if each.checker == "storm_loss"]
    assert promise.experiments == ["storm"]
    found = storm_loss(recorded, promise.bound, promise.arguments["stores"], {"redis": 1})
    assert (found.verdict, found.measured) == expected


@pytest.mark.parametrize(
    ("may_lose", "second", "verdict"),
    [({}, 31, "fail"), ({"may_lose": "2s"}, 32, "pass"), ({"may_lose": "2s"}, 34, "fail")],
)
def test_a_platform_file_s_redis_may_lose_writes_only_with_may_lose(may_lose, second, verdict):
    description = FileSettings({"redis": may_lose})
    chosen = for_platform.experiments_from_methods(description, [])["storm"]
    promised = file_promises.promises_for([chosen], description, {"redis": 1})
    [promise] = [each for each in promised if get_checker(each.checker).is_about_loss]
    assert get_checker(promise.checker).check(losing(second), promise.bound, **promise.arguments).verdict == verdict
