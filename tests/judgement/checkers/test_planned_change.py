"""A planned change of leader is compared with the crash that the same run measured."""

from __future__ import annotations

import json

import pytest

from chaosblink.history import Event, append_records
from chaosblink.judgement.checkers import planned_change
from chaosblink.recording.round_folder import load
from chaosblink.recording.round_rules import CURRENT_RELEASE
from tests.support.synthetic_history import T0, around, held
from tests.support.synthetic_scenarios import MS, SECOND

CRASH, PLANNED = "redis-master-kill", "redis-switchover"
PATH = "redis-1/persistent"


@pytest.fixture
def compared(tmp_path):
    """Write the outages (s) of a run's rounds and return the finding on its planned change."""

    def judge(late_tick=0, stall=0, work_us=900, holds=False, rules=None, **away):
        for name, seconds in {CRASH: away.get("crash", ()), PLANNED: away["planned"]}.items():
            for number, outage in enumerate(seconds, 1):
                folder = tmp_path / name / f"round-{number:02d}"
                folder.mkdir(parents=True)
                (folder / "round.json").write_text(
                    json.dumps({"component": "redis", "paths": {PATH: {}}, "machine_watched": True, "rules": rules})
                )
                writes = around([("ok" if holds else "fail", outage), ("ok", 5)], PATH)
                append_records(folder / "history.jsonl", held(writes, 0, outage) if holds else writes)
                ticks = [Event(T0, "tick", {"late": late_tick})]
                ticks += [Event(T0 + 2 * SECOND, "tick", {"late": stall})] if name == PLANNED else []
                ticks += [Event(T0 + at * SECOND, "machine", {"work_us": work_us}) for at in range(-3, 9)]
                append_records(folder / "timeline.jsonl", [Event(T0, "fault", {"event": "bitten"}), *ticks])
        recorded = load(tmp_path / PLANNED / "round-01")
        return planned_change.cheaper_than(recorded, 50, paths=["redis-{set}/persistent"], crash=CRASH)

    return judge


def test_medians_are_compared(compared):
    found = compared(crash=[4, 6, 20], planned=[2, 4])
    assert (found.verdict, found.measured) == ("pass", 50.0)
    assert found.why == "3.0 s (median), 50 % of the 6.0 s of redis-master-kill"


def test_an_untimed_or_spoilt_attempt_is_left_out_of_the_median(compared, tmp_path):
    assert compared(crash=[6], planned=[9, 8, 2]).verdict == "fail"
    planned_change._downtime_of_round.cache_clear()
    spoilt = {"own_trouble": {"why": "our own disk was full", "since": T0, "damaged": []}}
    for number, more in ((2, spoilt), (3, {})):
        file = tmp_path / PLANNED / f"round-{number:02d}/round.json"
        file.write_text(json.dumps(json.loads(file.read_text()) | {"repeats": 1, "retimes": True} | more))
    assert compared(planned=[]).why.startswith("2.0 s (median), 33")


def test_a_repeat_on_a_slow_machine_does_not_replace_a_timed_attempt(compared, tmp_path):
    compared(crash=[6], planned=[2, 8], rules=CURRENT_RELEASE)
    planned_change._downtime_of_round.cache_clear()
    repeat = tmp_path / PLANNED / "round-02"
    facts = json.loads((repeat / "round.json").read_text())
    (repeat / "round.json").write_text(json.dumps(facts | {"repeats": 1, "retimes": True}))
    slow = [Event(T0 + at * SECOND, "machine", {"work_us": 90_000}) for at in range(-3, 9)]
    append_records(repeat / "timeline.jsonl", [Event(T0, "fault", {"event": "bitten"}), *slow])
    assert compared(planned=[]).why.startswith("2.0 s (median), 33")


@pytest.mark.parametrize(("rules", "verdict"), [(CURRENT_RELEASE, "fail"), ((0, 7), "pass")])
def test_a_hand_over_that_holds_its_writes_costs_that_time(compared, rules, verdict):
    assert compared(crash=[4], planned=[3], holds=True, rules=rules).verdict == verdict


def test_a_planned_change_that_costs_more_than_half_a_crash_fails(compared):
    found = compared(crash=[4], planned=[3])
    assert found.verdict == "fail"
    assert found.why.endswith("(allowed: 50 % or 1.5 s)")


@pytest.mark.parametrize(("stall", "verdict"), [(1100 * MS, "not timed"), (900 * MS, "fail")])
def test_a_stall_of_the_clients_excuses_its_own_length(compared, stall, verdict):
    assert compared(crash=[4], planned=[3], stall=stall).verdict == verdict


@pytest.mark.parametrize(("work_us", "verdict"), [(1800, "fail"), (3400, "not timed")])
def test_the_share_of_a_crash_is_not_timed_on_a_slow_machine(compared, work_us, verdict):
    assert compared(work_us=work_us, crash=[4], planned=[3.5]).verdict == verdict


def test_up_to_one_and_a_half_seconds_pass_however_quick_the_crash_is(compared):
    assert compared(crash=[1], planned=[1.4]).verdict == "pass"


def test_without_the_crash_nothing_is_compared(compared):
    found = compared(planned=[1])
    assert (found.verdict, found.why) == (
        "not run",
        "nothing to compare with: redis-master-kill is not part of the run",
    )


def test_a_slow_machine_excuses_no_more_than_twice_the_allowed_share(compared):
    assert compared(work_us=3400, crash=[4], planned=[4.2]).verdict == "fail"


def test_late_clients_before_the_crash_do_not_prevent_the_comparison(compared):
    assert compared(crash=[4], planned=[1.8], late_tick=SECOND).verdict == "pass"
