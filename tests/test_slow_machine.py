"""A late time is the machine's fault only as far as the machine explains it; a slow platform fails on any machine."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from chaosblink.history import Event, Operation
from chaosblink.judgement import machine, promises
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.recorded_run import Run, RunExperiment
from chaosblink.judgement.verdicts import Verdict, judge_experiment, still_disturbed
from chaosblink.platforms import PlatformError
from chaosblink.runs.options import Options
from chaosblink.runs.run import run
from tests.synthetic_history import T0, a_round, around
from tests.synthetic_scenarios import MS, SECOND

EXPERIMENT = "redis-master-kill"
JUDGED = ("redis-writes-back", "redis-configured-bound", "bystanders-keep-writing")
PROMISES = [each for each in promises.load() if each.id in JUDGED]
BOUND_S = 6.0


def signals(waited: float | None, work: float = 1.0) -> list[Event]:
    """Samples of a machine on which tasks wait only after the fault, and `work` times as slow as the reference."""
    found = []
    for second in range(-10, 40):
        us = None if waited is None else round(max(0, second) * waited * 1e6)
        data = {"waited_us": us, "work_us": round(work * machine.REFERENCE_US)}
        found.append(Event(T0 + second * SECOND, machine.MACHINE, data))
    return found


def writes(away_s: float) -> list[Operation]:
    return [op for kind in ("persistent", "fresh") for op in around([("fail", away_s), ("ok", 20)], f"redis-2/{kind}")]


def back_after(away_s: float, events: Iterable[Event] = (), number: int = 1, **settings: Any) -> Round:
    """A round with a write outage of this length in a Redis set."""
    facts = {"component": "redis", "selector": "redis/master@2", "redundant_ms": 1000 * away_s}
    recorded = a_round(writes(away_s), events, **facts | {"bounds": {"redis": {"ms": 5500}}} | settings)
    recorded.number = number
    return recorded


def judged(*rounds: Round, promise: str = "redis-writes-back") -> Verdict:
    found = judge_experiment(Run(Path()), RunExperiment(EXPERIMENT, list(rounds)), PROMISES)
    return next(each for each in found if each.promise == promise)


def test_a_late_time_that_the_machine_explains_is_not_timed_and_shows_its_figure() -> None:
    verdict = judged(back_after(8, signals(waited=0.9)))
    assert verdict.verdict == "not timed"
    assert verdict.measured["max"] == pytest.approx(8000, abs=20)
    assert "tasks waited for a CPU 90% of the time" in verdict.why


@pytest.mark.parametrize("events", [[], signals(waited=0.0), signals(waited=None)])
def test_without_a_signal_nothing_is_excused(events: list[Event]) -> None:
    assert judged(back_after(8, events)).verdict == "fail"


def test_what_the_machine_does_not_explain_breaks_the_promise() -> None:
    verdict = judged(back_after(2 * BOUND_S + 0.5, signals(waited=1.0)))
    assert verdict.verdict == "fail"
    assert "does not explain it" in verdict.why


@pytest.mark.parametrize(("usual", "once", "verdict"), [(1.8, 1.0, "not timed"), (1.0, 3.0, "fail")])
def test_one_sample_does_not_decide_the_pace(usual: float, once: float, verdict: str) -> None:
    """A shared core switches between two speeds within seconds."""
    samples = [*signals(waited=0.0, work=once)[:1], *signals(waited=0.0, work=usual)[1:]]
    assert judged(back_after(8, samples)).verdict == verdict


def test_a_slow_machine_gets_proportionally_more_time() -> None:
    assert judged(back_after(8, signals(waited=0.0, work=1.5))).verdict == "not timed"
    assert judged(back_after(9.5, signals(waited=0.0, work=1.5))).verdict == "fail"
    assert machine.measured(back_after(5, signals(waited=0.0, work=0.5))).stretch == 1, "a fast one is promised no less"


def test_cpu_used_by_other_programs_extends_the_bound() -> None:
    used = [
        Event(T0 + second * SECOND, "cpu", {"instance": "others", "percent": 100.0, "rss": 0, "cores": 2})
        for second in range(-10, 40)
    ]
    assert judged(back_after(11.5, [*signals(waited=0.0), *used])).verdict == "not timed"
    assert judged(back_after(12.5, [*signals(waited=0.0), *used])).verdict == "fail"
    assert judged(back_after(5.5, [*signals(waited=0.0), *used])).verdict == "pass", "they make nothing faster"


@pytest.mark.parametrize(
    ("reason", "beside_ms", "verdict"),
    [
        ("deadline", 1200, "not timed"),
        ("deadline", 900, "fail"),  # 2 s / 1.9: the machine does not explain the rest
        ("connection refused", 1200, "fail"),
    ],
)
def test_a_missed_deadline_is_excused_where_all_were_slow(reason: str, beside_ms: int, verdict: str) -> None:
    recorded = back_after(3, signals(waited=0.9))
    beside = around([("ok", 2), ("unknown", 0.2), ("ok", 18)], "vault/persistent", 200)
    slow = [
        replace(op, end=op.start + beside_ms * MS) if T0 + SECOND < op.start < T0 + 4 * SECOND else op for op in beside
    ]
    late = [replace(op, end=op.start + 2 * SECOND, reason=reason) if op.outcome != "ok" else op for op in slow]
    recorded.settings["paths"]["vault/persistent"] = {"interval_ms": 200, "deadline_ms": 2000, "focus": False}
    recorded.operations += late
    assert judged(recorded, promise="bystanders-keep-writing").verdict == verdict


def test_tasks_that_waited_before_the_fault_or_after_the_recovery_explain_nothing() -> None:
    busy = [(-9, 0), (9, 30)]
    waited = [sum(min(second, end) - begin for begin, end in busy if second > begin) for second in range(-10, 40)]
    events = signals(waited=0.0)
    for event, seconds in zip(events, waited, strict=True):
        event.data["waited_us"] = seconds * 1_000_000
    assert judged(back_after(8, events)).verdict == "fail"


def test_a_path_that_never_recovers_fails_on_any_machine() -> None:
    gone = back_after(8, signals(waited=1.0))
    gone.operations = [op for op in writes(30) if op.outcome != "ok" or op.start < T0]
    assert judged(gone).verdict == "fail"


@pytest.mark.parametrize("allows_ms", [15_500, 6_001])
def test_settings_that_allow_more_than_is_promised_are_never_excused(allows_ms: float) -> None:
    """Sentinel's `down-after-milliseconds` of 12 s makes it 15.5 s."""
    late = back_after(8, signals(waited=1.0, work=2.0), bounds={"redis": {"ms": allows_ms}})
    disturbed = back_after(8, [*signals(waited=1.0), Event(T0 + 1, "tick", {"late": 400 * MS})])
    disturbed.settings["bounds"] = {"redis": {"ms": allows_ms}}
    for recorded in (late, disturbed):
        verdict = judged(recorded)
        assert verdict.verdict == "fail"
        assert f"its live settings alone allow {allows_ms} ms" in verdict.why


def test_a_repeat_in_time_counts_and_the_late_round_is_named() -> None:
    late, again = back_after(8, signals(waited=0.9)), back_after(3, signals(waited=0.9), number=2, repeats=1)
    verdict = judged(late, again)
    assert (verdict.verdict, verdict.measured["n"]) == ("pass", 1)
    assert verdict.measured["max"] == pytest.approx(3000, abs=20)
    assert "allowed: 6000 ms" in verdict.not_counted["1"]


def test_a_repeat_that_is_later_than_the_machine_explains_breaks_the_promise() -> None:
    late, again = back_after(8, signals(waited=0.9)), back_after(14, signals(waited=0.9), number=2, repeats=1)
    assert judged(late, again).verdict == "fail"


def test_a_late_round_is_run_again_and_one_in_time_is_not(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(promises, "of_run", lambda _: PROMISES)
    late, good = back_after(8, signals(waited=0.9)), back_after(3, signals(waited=0.9), number=2)
    recorded = Run(Path(), experiments=[RunExperiment(EXPERIMENT, [late, good])])
    assert still_disturbed(recorded) == [1]
    recorded.experiments[0].rounds.append(back_after(3, signals(waited=0.9), number=3, repeats=1))
    assert still_disturbed(recorded) == []


def test_a_run_can_count_every_late_time_or_none() -> None:
    with pytest.raises(PlatformError, match="--strict and --slow-machine contradict each other"):
        run("none", Options(strict=True, slow_machine=True), False, (), print)
