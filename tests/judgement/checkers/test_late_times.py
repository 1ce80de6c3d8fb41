"""One table judges every time: a slow machine excuses up to twice a bound, and 10 s of timeouts."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from chaosblink.history import MACHINE_EVENT, STOLEN_CPU_EVENT, Event, FinalRead
from chaosblink.judgement import attempts
from chaosblink.judgement.attempts import failed_only_on_time
from chaosblink.judgement.checkers.machine import REFERENCE_US
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.slowness import Slowness
from chaosblink.judgement.experiment_verdicts import judge_rounds
from chaosblink.recording.files import HISTORY
from chaosblink.recording.recorded_run import Run, RunExperiment
from chaosblink.report.graphs import chart_round
from chaosblink.report.graphs.time_series import time_axis_of
from tests.support.recordings.late_times import (
    BACK,
    EXPERIMENT,
    NONE_FAILS,
    NONE_LOST,
    NORMAL,
    ONE_CHANGE,
    PATH,
    judged,
    promise,
    recorded,
)
from tests.support.synthetic_history import T0, history, role
from tests.support.synthetic_scenarios import MS, SECOND

ALWAYS = (-12, 40)


def machine(
    slow: tuple[float, float] = (0, 0), work: float = 3.8, usual: float = 1.0, idle: float = 0.2
) -> list[Event]:
    """Samples of a machine whose work takes `work` times as long between these seconds after the fault."""
    paces = {quarter / 4: work if slow[0] <= quarter / 4 < slow[1] else usual for quarter in range(-48, 160)}
    return [
        Event(T0 + int(at * SECOND), MACHINE_EVENT, {"work_us": pace * REFERENCE_US, "idle": idle})
        for at, pace in paces.items()
    ]


def full_from_the_fault_on(events: list[Event]) -> list[Event]:
    return [event if event.at > T0 else replace(event, data=event.data | {"idle": 0.2}) for event in events]


def cpu(instance: str, percent: float) -> list[Event]:
    data = {"instance": instance, "percent": percent, "cores": 2}
    return [Event(T0 + second * SECOND, "cpu", data) for second in range(*ALWAYS)]


@pytest.mark.parametrize(
    ("events", "verdict"),
    [
        (machine(usual=2.0), "fail"),
        (machine(ALWAYS), "not timed"),
        (machine((0.5, 6)), "not timed"),
        (machine((1, 3.8)), "fail"),
        (machine((-12, -6)), "fail"),
        (machine((20, 40)), "fail"),
        ([*machine(usual=1.5), *cpu("others", 100)], "not timed"),
        ([*machine(usual=1.5), *cpu("postgresql-1", 200)], "fail"),
        ([], "fail"),
    ],
    ids=[
        *("calm at half the speed", "slow", "slow from the fault on", "slow for a moment", "slow before", "slow after"),
        *("busy with other programs", "busy with the platform", "not measured"),
    ],
)
def test_a_late_time_is_not_timed_only_if_the_machine_was_slow_meanwhile(events: list[Event], verdict: str) -> None:
    found = judged(BACK, recorded(events, ("fail", 9)))
    assert (found.verdict, round(found.measured.max, -2)) == (verdict, 9000)


@pytest.mark.parametrize(
    ("away_s", "work", "idle", "verdict", "too_small"),
    [
        (5.9, 9, 0, "pass", False),
        (6.1, 3, 0, "not timed", False),
        (11.9, 3, 0.2, "not timed", False),
        (12.1, 3, 0.2, "fail", False),
        (30, 9, 0.1, "fail", False),
        (12.1, 3, 0, "not timed", True),
        (6.1, 1, 0, "fail", False),
        (30, 1, 0, "fail", False),
    ],
)
def test_the_table(away_s, work, idle, verdict, too_small):
    found = judged(BACK, recorded(full_from_the_fault_on(machine(ALWAYS, work, idle=idle)), ("fail", away_s)))
    assert (found.verdict, found.measured.too_small) == (verdict, too_small)


@pytest.mark.parametrize(
    ("before", "after", "verdict"),
    [(0.1, 0.1, "not timed"), (0.2, 0, "fail")],
    ids=["full before the fault", "full only from the fault on"],
)
def test_fast_cores_excuse_a_late_time_only_if_they_were_full_before(before, after, verdict):
    events = machine()
    for event in events:
        event.data["idle"] = before if event.at <= T0 else after
    found = judged(BACK, recorded(events, ("fail", 20)))
    assert found.verdict == verdict
    assert ("cores were full before the fault (10% idle)" in found.why) == (verdict == "not timed")


def test_full_cores_excuse_no_prompt_error():
    failing = recorded(machine(idle=0), ("fail", 2))
    found = judged(NONE_FAILS, failing)
    assert found.verdict == "fail"
    assert "cores were full before the fault" in found.why


@pytest.mark.parametrize(("full_s", "verdict"), [(9, "fail"), (11, "not timed")])
def test_a_machine_is_too_small_only_without_idle_cpu_for_most_of_the_outage(full_s, verdict):
    events = machine(ALWAYS, idle=0)
    for event in events:
        event.data["idle"] = 0.3 if T0 + full_s * SECOND < event.at < T0 + 20 * SECOND else 0
    assert judged(BACK, recorded(full_from_the_fault_on(events), ("fail", 20))).verdict == verdict


def test_an_outage_that_never_ends_is_not_blamed_on_the_full_cpu_at_its_start():
    events = machine(ALWAYS)
    for event in events:
        event.data["idle"] = 0 if event.at < T0 + 5 * SECOND else 0.3
    events = full_from_the_fault_on(events)
    assert judged(BACK, recorded(events, ("fail", 4), *[("ok", 3.9), ("fail", 0.1)] * 9)).verdict == "fail"


@pytest.mark.parametrize(("back_s", "verdict"), [(14, "pass"), (25, "not timed"), (31, "fail"), (None, "fail")])
def test_the_time_to_redundancy_follows_the_table(back_s, verdict):
    answers = {1: False} | ({back_s: True} if back_s else {})
    data = {"component": "postgresql"}
    events = [Event(T0 + at * SECOND, "redundant", data | {"redundant": ok}) for at, ok in answers.items()]
    made = recorded([*machine(ALWAYS), *events], redundant_ms=back_s and 1000 * back_s)
    assert judged(promise("redundancy", 15000, "ms"), made).verdict == verdict


def test_an_outage_that_is_too_long_even_without_the_slow_stretch_is_broken() -> None:
    found = judged(BACK, recorded(machine((0, 4)), ("fail", 25)))
    assert (found.verdict, found.why[-25:]) == ("fail", "which does not explain it")


def test_a_pod_is_slow_sooner_and_counts_stolen_time() -> None:
    stolen = [replace(event, kind=STOLEN_CPU_EVENT) for event in cpu("", 40)]
    assert Slowness([*machine(usual=1.3), *stolen]).is_slow(T0, T0 + 5 * SECOND)
    assert not Slowness([*machine(usual=1.1), *stolen]).is_slow(T0, T0 + 5 * SECOND)


@pytest.mark.parametrize(("ends_s", "verdict"), [(3, "not timed"), (-2, "fail")])
def test_a_stall_of_the_clients_is_left_out_too(ends_s: int, verdict: str) -> None:
    stall = Event(T0 + ends_s * SECOND, "tick", {"late": 900 * MS})
    assert judged(BACK, recorded([stall], ("fail", 6.8))).verdict == verdict
    assert judged(BACK, recorded([stall], ("fail", 7))).verdict == "fail"


@pytest.mark.parametrize("idle", [0.2, 0])
def test_a_slow_failure_detector_is_broken_on_any_machine(idle: float) -> None:
    found = judged(BACK, recorded(machine(ALWAYS, idle=idle), ("fail", 14), detects_in_ms=12_000))
    assert (found.verdict, found.why[-22:]) == ("fail", "r alone waits 12000 ms")


@pytest.mark.parametrize(("least_ms", "verdict"), [(10_000, "fail"), (3000, "not timed")])
def test_a_wait_in_the_servers_settings_is_not_explained_by_slow_cores(least_ms: int, verdict: str) -> None:
    made = recorded(machine(ALWAYS), ("fail", 11), waits=[{"least_ms": least_ms}], held_until=T0 + 30 * SECOND)
    assert judged(BACK, made).verdict == verdict


@pytest.mark.parametrize("idle", [0.2, 0])
def test_a_lost_write_is_broken_on_any_machine(idle: float) -> None:
    made = recorded(machine(ALWAYS, idle=idle), ("fail", 3))
    stored = [op.id for op in made.operations if op.outcome == "ok"][:-1]
    made.final_reads = [FinalRead("postgresql", "postgresql-1", "primary", T0, stored)]
    assert judged(NONE_LOST, made).verdict == "fail"


@pytest.mark.parametrize("idle", [0.2, 0])
def test_data_that_was_not_read_is_unknown_on_any_machine(idle: float) -> None:
    assert judged(NONE_LOST, recorded(machine(ALWAYS, idle=idle), ("fail", 3))).verdict == "unknown"


@pytest.mark.parametrize("name", ["sessions", "single_leader", "failover"])
def test_an_empty_record_is_unknown_on_a_slow_machine(name: str) -> None:
    assert judged(promise(name, 0, "items"), recorded(machine(ALWAYS), ("fail", 40))).verdict == "unknown"


def timing_out(made: Round) -> Round:
    made.operations = [op if op.outcome == "ok" else replace(op, end=op.start + 2 * SECOND) for op in made.operations]
    return made


@pytest.mark.parametrize(("slow", "verdict"), [((8, 14), "not timed"), ((20, 30), "fail")])
def test_where_no_operation_may_fail_the_timeouts_of_a_slow_stretch_do_not_count(slow: Any, verdict: str) -> None:
    assert judged(NONE_FAILS, timing_out(recorded(machine(slow), ("ok", 10), ("fail", 2)))).verdict == verdict


@pytest.mark.parametrize(("seconds", "verdict"), [(7.5, "not timed"), (8.5, "fail")])
def test_a_slow_machine_excuses_ten_seconds_of_timeouts(seconds, verdict):
    found = judged(NONE_FAILS, timing_out(recorded(machine(ALWAYS), ("ok", 4), ("fail", seconds))))
    assert found.verdict == verdict
    assert failed_only_on_time("fail", found.measured, "steady")


@pytest.mark.parametrize("idle", [0.2, 0])
@pytest.mark.parametrize("about", [NONE_FAILS, replace(BACK, bound=0)])
def test_nothing_excuses_prompt_errors(about, idle):
    found = judged(about, recorded(machine(ALWAYS, idle=idle), ("ok", 4), ("fail", 4)))
    assert found.verdict == "fail"
    assert not failed_only_on_time("fail", found.measured, about.checker)


@pytest.mark.parametrize(("pause_s", "verdict"), [(1, "not timed"), (10, "fail")])
def test_a_prompt_error_is_excused_only_beside_a_timeout(pause_s: int, verdict: str) -> None:
    made = timing_out(recorded(machine(ALWAYS), ("ok", 4), ("fail", 1)))
    refused = next(op for op in made.operations if op.start > T0 + (5 + pause_s) * SECOND)
    made.operations = [replace(op, outcome="fail") if op is refused else op for op in made.operations]
    assert judged(NONE_FAILS, made).verdict == verdict


@pytest.mark.parametrize(("served_s", "verdict"), [(0, "fail"), (1, "not timed")])
def test_the_wait_for_a_failover_excuses_no_prompt_error_of_another_store(served_s: int, verdict: str) -> None:
    made = timing_out(recorded(machine(ALWAYS), ("ok", served_s), ("fail", 3)))
    other = "vault/persistent"
    made.operations += history([("ok", 14), ("fail", 0.5), ("ok", 37.5)], other, 100, T0 - 12 * SECOND)
    made.settings["paths"][other] = made.settings["paths"][PATH]
    assert judged(promise("steady", 0, "writes", paths=[other]), made).verdict == verdict


@pytest.mark.parametrize("idle", [0.2, 0])
def test_every_fifth_operation_failing_for_good_is_broken_on_a_slow_machine(idle: float) -> None:
    made = recorded(machine(ALWAYS, idle=idle), *[("fail", 0.1), ("ok", 0.4)] * 79)
    assert [judged(each, made).verdict for each in (NONE_FAILS, NORMAL)] == ["fail", "fail"]


def test_a_timeout_at_the_very_end_of_a_slow_round_is_lateness() -> None:
    made = timing_out(recorded(machine(ALWAYS), ("fail", 2), ("ok", 37.5), ("fail", 0.5)))
    assert judged(BACK, made).verdict == "not timed"


def test_service_that_never_returns_is_broken_while_cpu_is_left() -> None:
    made = timing_out(recorded(machine(ALWAYS), ("fail", 40), normal_again=False))
    assert [judged(each, made).verdict for each in (BACK, NORMAL)] == ["fail", "fail"]


@pytest.mark.parametrize(("slow", "verdict"), [((-12, -6), "not timed"), ((0, 6), "unknown")])
def test_the_first_samples_stand_for_the_logins_between_two_experiments(slow: Any, verdict: str) -> None:
    made = recorded(machine(slow), ("fail", 3))
    made.operations += history([("ok", 2), ("fail", 5), ("ok", 2)], PATH, 100, T0 - 21 * SECOND)
    assert judged(NORMAL, timing_out(made)).verdict == verdict


@pytest.mark.parametrize(("before_s", "verdict"), [(5, "not timed"), (9, "unknown")])
def test_the_wait_for_a_failover_does_not_use_up_the_timeouts_of_normal_service(before_s, verdict):
    made = recorded(machine(ALWAYS), ("fail", 5))
    made.operations += history([("ok", 2), ("fail", before_s), ("ok", 2)], PATH, 100, T0 - (16 + before_s) * SECOND)
    assert judged(NORMAL, timing_out(made)).verdict == verdict


def test_a_recorded_round_that_dropped_its_load_keeps_a_good_time() -> None:
    made = recorded(machine(ALWAYS), ("fail", 5), control={"at": T0 + 7 * SECOND, "outcome": "recovered"})
    made.operations = [op for n, op in enumerate(made.operations) if op.start < T0 + 7 * SECOND or n % 8 == 0]
    assert [judged(each, made).verdict for each in (BACK, NORMAL)] == ["pass", "pass"]


def with_latency(made: Round, before_ms: int, after_ms: int) -> Round:
    made.operations = [
        replace(op, end=op.start + (after_ms if op.start > T0 else before_ms) * MS) for op in made.operations
    ]
    return made


@pytest.mark.parametrize(
    ("events", "normal_again", "before_ms", "verdict"),
    [
        (machine(), False, 20, "fail"),
        (machine((0, 8)), True, 20, "fail"),
        (machine(ALWAYS), False, 20, "fail"),
        (machine((5, 40)), True, 250, "not timed"),
        (machine(), True, 400, "pass"),
        (machine((-12, 0)), True, 400, "pass"),
    ],
    ids=["calm", "slow in the outage", "slow throughout", "slower at the end", "within its tolerance", "slow before"],
)
def test_a_slow_machine_doubles_the_tolerance_for_latency(
    events: Any, normal_again: bool, before_ms: int, verdict: str
) -> None:
    made = with_latency(recorded(events, ("fail", 3), normal_again=normal_again), before_ms, 1200)
    assert judged(NORMAL, made).verdict == verdict


@pytest.mark.parametrize(("slow", "verdict"), [(ALWAYS, "not timed"), ((0, 0), "fail")])
def test_a_second_leader_change_on_a_slow_machine_is_not_timed(slow: Any, verdict: str) -> None:
    leaders = {-500: 0, 3000: 1, 9000: 2, 39_900: 2}
    roles = [
        role(at, f"postgresql-{number}", "primary" if number == leader else "standby")
        for at, leader in leaders.items()
        for number in range(3)
    ]
    made = recorded([*machine(slow), *roles], ("fail", 3))
    made.operations = [replace(op, server="") for op in made.operations]
    assert judged(ONE_CHANGE, made).verdict == verdict


@pytest.mark.parametrize("away_s", [3, 9])
def test_a_thin_recording_or_a_missing_file_is_unknown_on_a_slow_machine(away_s: int) -> None:
    slow, damaged = (recorded(machine(ALWAYS), ("fail", away_s)) for _ in range(2))
    slow.operations = slow.operations[::2]
    damaged.problems[HISTORY] = "history.jsonl is missing"
    assert [judged(BACK, each).verdict for each in (slow, damaged)] == ["unknown", "unknown"]


@pytest.mark.parametrize(
    ("about", "away_s", "stall_ms", "verdict"),
    [
        (BACK, 3, 2000, "pass"),
        (BACK, 5.8, 400, "not timed"),
        (BACK, 30, 2000, "fail"),
        (NONE_FAILS, 0, 400, "pass"),
        (NONE_FAILS, 0, 2000, "not timed"),
    ],
)
def test_a_round_is_repeated_if_our_clients_could_have_missed_a_breach(about, away_s, stall_ms, verdict):
    made = recorded([*machine(ALWAYS), Event(T0 + 9 * SECOND, "tick", {"late": stall_ms * MS})], ("fail", away_s))
    assert judged(about, made).verdict == verdict
    checked = judge_rounds(Run(Path()), RunExperiment(EXPERIMENT, [made]), [about])
    assert list(attempts.rounds_to_repeat(checked, strict=True)) == [made.number] * (verdict == "not timed")


def test_the_chart_of_a_round_shows_when_the_machine_was_slow() -> None:
    made = recorded(machine((10, 20)), ("fail", 3))
    view = time_axis_of(made, None)
    assert view
    figure = chart_round.slowness_graph(made, view)
    assert figure
    assert "from 10.0 to 24.8 s" in figure.note
    assert "Work took up to 3.8 times as long" in figure.wide


@pytest.mark.parametrize("about", [BACK, NONE_FAILS], ids=["outage", "failures"])
@pytest.mark.parametrize(
    ("work", "verdict"), [(2.8, "fail"), (4, "not timed")], ids=["as quick as before", "slower since the fault"]
)
def test_a_retry_storm_is_broken_although_it_leaves_no_idle_cpu(about, work, verdict):
    made = recorded(machine((0, 40), work, usual=2.6, idle=0), ("unknown", 40), normal_again=False)
    made.operations = [op if op.outcome == "ok" else replace(op, end=op.start + 2 * SECOND) for op in made.operations]
    assert judged(about, made).verdict == verdict


@pytest.mark.parametrize("about", [BACK, promise("recovers_unaided", 0, "clients")], ids=["outage", "unaided"])
@pytest.mark.parametrize(
    ("work", "verdict"), [(2.8, "fail"), (4, "not timed")], ids=["as quick as before", "slower since the fault"]
)
def test_a_service_that_needs_our_undo_is_broken_although_no_cpu_is_idle(about, work, verdict):
    made = recorded(machine((0, 40), work, usual=2.6, idle=0), ("unknown", 30), held_until=T0 + 29 * SECOND)
    made.operations = [op if op.outcome == "ok" else replace(op, end=op.start + 2 * SECOND) for op in made.operations]
    assert judged(about, made).verdict == verdict
