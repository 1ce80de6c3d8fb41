"""An outage lasts from t0 to the first success from which the path is good for a whole window."""

from __future__ import annotations

import random
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosblink.history import Event, Operation, Outcome
from chaosblink.judgement.checkers import outage as checker
from chaosblink.judgement.checkers.outage import outage
from tests.support.synthetic_history import T0, TOOK, a_round, around, history
from tests.support.synthetic_scenarios import MS, SECOND

PATH = "postgresql/persistent"


def test_a_path_that_never_failed_has_no_outage() -> None:
    found = outage(history([("ok", 5)]), T0)
    assert (found.ms, found.failed, found.interruptions, found.availability) == (0.0, 0, 0, 1.0)


def test_the_outage_lasts_to_the_first_acknowledgement_of_the_lasting_series() -> None:
    found = outage(history([("fail", 2), ("ok", 5)]), T0)
    assert found.ms == 2002.0
    assert found.failed == 200
    assert found.downtime_ms == pytest.approx(2002, abs=1)
    assert found.availability == pytest.approx(500 / 700)


def test_unknown_outcomes_count_as_outage() -> None:
    assert outage(history([("unknown", 1), ("ok", 5)]), T0).ms == 1002.0


def test_a_path_that_comes_up_for_two_seconds_only_is_not_back() -> None:
    found = outage(history([("fail", 1), ("ok", 2), ("fail", 1), ("ok", 5)]), T0)
    assert found.ms == 4002.0
    assert found.interruptions == 2


def test_three_seconds_are_not_enough_without_fifty_successes() -> None:
    flapping: list[tuple[Outcome, float]] = [("fail", 1.0), ("ok", 4.0), ("fail", 0.2), ("ok", 10.0)]
    assert outage(history(flapping, interval_ms=100), T0).ms == 5202.0


def test_ten_seconds_are_enough_for_a_path_that_is_probed_seldom() -> None:
    once_more: list[tuple[Outcome, float]] = [("fail", 4.0), ("ok", 12.0), ("fail", 0.8), ("ok", 4.0)]
    assert outage(history(once_more, interval_ms=400), T0).ms == 4002.0
    assert outage(history([("fail", 4.0), ("ok", 8.0)], interval_ms=400), T0).ms is None


def test_fifty_successes_are_not_enough_without_three_seconds() -> None:
    assert outage(history([("fail", 1), ("ok", 2.9), ("fail", 0.1), ("ok", 5)]), T0).ms == 4002.0


def test_a_late_single_failure_does_not_lengthen_the_outage_but_is_counted() -> None:
    found = outage(history([("fail", 1), ("ok", 4), ("fail", 0.01), ("ok", 5)]), T0)
    assert (found.ms, found.failed, found.interruptions) == (1002.0, 101, 2)


@pytest.mark.parametrize(
    ("pattern", "whole_s", "down_s"),
    [
        ([("ok", 9.6), ("fail", 0.4)], 10, 0.4),
        ([("ok", 2), ("fail", 0.4), ("ok", 2), ("fail", 0.4)], 4.8, 0.8),
        ([("fail", 4), ("ok", 8), ("fail", 0.4)], 12.4, 4.4),
        ([("ok", 12), ("fail", 0.4)], 0.4, 0.4),
        ([("fail", 6), ("ok", 0.4), ("fail", 6)], 12.4, 12.4),
        ([("fail", 6), ("ok", 2.4), ("fail", 6)], 14.4, 14.4),
        ([("fail", 0.4), ("ok", 0.8)] * 10 + [("fail", 0.4)], 12.4, 12.4),
    ],
)
def test_service_between_failures_is_no_downtime_but_luck_is(pattern: list, whole_s: float, down_s: float) -> None:
    found = outage(history([*pattern, ("ok", 12)], interval_ms=400), T0)
    assert (found.whole_ms, found.down_ms) == pytest.approx((1000 * whole_s, 1000 * down_s), abs=10)


def test_a_silence_between_failures_is_no_service() -> None:
    operations = history([("ok", 9.6), ("fail", 0.4), ("ok", 12)], interval_ms=400)
    assert outage([op for op in operations if not T0 + 2 * SECOND < op.start < T0 + 9 * SECOND], T0).served_ms == 0


def test_one_late_failure_still_breaks_the_promise_of_recovery() -> None:
    operations = around([("ok", 9.6), ("fail", 0.4), ("ok", 12)], interval_ms=400)
    found = checker.check(a_round(operations, paths={PATH: {"interval_ms": 400}}), 8000, paths=[PATH])
    assert (found.verdict, found.measured) == ("fail", 10_002)
    assert "unavailable for 402 ms, but needed 10002 ms to recover for good" in found.why


def test_overlapping_outages_count_once() -> None:
    def waited(start_ms: int, outcome: Outcome) -> Operation:
        start = T0 + start_ms * MS
        return Operation(PATH, "write", f"w{start_ms}", start, start, T0 + 1000 * MS, outcome)

    in_line = [waited(100, "fail"), waited(200, "ok"), waited(300, "fail"), waited(400, "ok")]
    later = [replace(op, start=op.start + SECOND, end=op.end + SECOND) for op in history([("ok", 5)])]
    assert outage([*in_line, *later], T0).downtime_ms == pytest.approx(900, abs=1)


def test_an_operation_in_flight_at_t0_is_not_part_of_the_outage() -> None:
    open_at_t0 = Operation(PATH, "write", "early", T0 - MS, T0 - MS, T0 + 900 * MS, "unknown")
    assert outage([open_at_t0, *history([("ok", 5)])], T0).ms == 0.0


def test_a_stall_without_a_failure_shows_as_the_longest_gap() -> None:
    stalled = history([("ok", 6)])
    paused = [replace(op, end=T0 + 2 * SECOND) if op.start < T0 + 2 * SECOND else op for op in stalled]
    found = outage(paused, T0)
    assert found.ms == 0.0
    assert found.longest_gap_ms == pytest.approx(2000, abs=3)


def test_an_operation_that_hung_and_succeeded_last_does_not_postpone_recovery() -> None:
    operations = history([("fail", 1), ("ok", 5)])
    first = next(n for n, op in enumerate(operations) if op.outcome == "ok")
    operations[first] = replace(operations[first], end=operations[first].end + SECOND)
    assert outage(operations, T0).ms == pytest.approx(1012, abs=1)


def test_a_path_that_never_comes_back_names_its_errors() -> None:
    operations = [replace(op, reason="25006") for op in history([("fail", 2)])]
    assert checker.check(a_round(operations), 1000, paths=["postgresql/persistent"]).why.endswith(": 200 x 25006")


def test_a_path_that_never_comes_back_is_unknown_with_a_lower_bound() -> None:
    found = outage(history([("fail", 20)]), T0)
    assert found.ms is None
    assert "did not recover" in found.why
    assert found.at_least_ms == pytest.approx(19_990, abs=1)


def test_a_history_that_ends_too_early_is_unknown() -> None:
    found = outage(history([("fail", 1), ("ok", 2)]), T0)
    assert found.ms is None
    assert "ends too soon after postgresql/persistent was back (2.0 s, 200 successes)" in found.why


def test_no_failure_but_an_early_end_is_unknown_too() -> None:
    assert outage(history([("ok", 1)]), T0).ms is None


def test_nothing_after_t0_is_unknown() -> None:
    found = outage([], T0, PATH)
    assert found.ms is None
    assert "no operation" in found.why


def test_a_promise_is_kept_only_within_its_bound() -> None:
    recorded = a_round(around([("fail", 2), ("ok", 5)]))
    assert checker.check(recorded, 2002, paths=["{store}/persistent"]).verdict == "pass"
    late = checker.check(recorded, 2001, paths=[PATH])
    assert late.verdict == "fail"
    assert "allowed: 2001 ms" in late.why


def test_an_outage_beyond_the_bound_fails_even_if_its_end_is_unknown() -> None:
    recorded = a_round(around([("fail", 20)]))
    assert checker.check(recorded, 12_000, paths=[PATH]).verdict == "fail"
    assert checker.check(recorded, 60_000, paths=[PATH]).verdict == "unknown"


def test_a_second_interruption_counts_against_the_bound() -> None:
    recorded = a_round(around([("fail", 2), ("ok", 4), ("fail", 2), ("ok", 5)]))
    found = checker.check(recorded, 3000, paths=[PATH])
    assert found.verdict == "fail"
    assert "failed again" in found.why
    assert found.measured == pytest.approx(4000, abs=20)


def test_a_second_interruption_is_added_to_a_first_that_began_late() -> None:
    recorded = a_round(around([("ok", 2), ("fail", 1), ("ok", 4), ("fail", 2), ("ok", 5)]))
    assert checker.check(recorded, 4000, paths=[PATH]).measured == pytest.approx(5000, abs=20)


def test_an_operation_that_exceeds_its_limit_is_part_of_the_outage() -> None:
    slow = [replace(op, end=op.end + SECOND) if T0 < op.start < T0 + 4 * SECOND else op for op in around([("ok", 9)])]
    stated = {PATH: {"interval_ms": 10, "deadline_ms": 2000, "limit_ms": 500}}
    found = checker.check(a_round(slow, paths=stated), 3000, paths=[PATH])
    assert (found.verdict, found.measured) == ("fail", 4002)
    assert found.why.endswith("400 x too slow")


@pytest.mark.parametrize(
    ("away_s", "bound", "verdict"),
    [(0, 3000, "not timed"), (0, 4000, "pass"), (6.4, 7000, "pass"), (6.4, 6000, "not timed"), (6.4, 3000, "fail")],
)
def test_a_sparse_prober_times_nothing_within_its_interval(away_s: float, bound: int, verdict: str) -> None:
    operations = around([("fail", away_s), ("ok", 40)], interval_ms=3200)
    recorded = a_round(operations, paths={PATH: {"interval_ms": 3200}})
    assert checker.check(recorded, bound, paths=[PATH]).verdict == verdict


def test_the_figure_is_the_whole_time_even_if_the_outage_begins_late() -> None:
    """A primary that was cut off from its peers served new connections for a few more seconds."""
    late = around([("ok", 5), ("fail", 18), ("ok", 5)])
    assert (outage(late, T0).ms, outage(late, T0).whole_ms) == (0, pytest.approx(18_000, abs=20))
    recorded = a_round(late, [Event(T0 + 1, "fault", {"event": "reverted"})])
    for judge in (checker.check, checker.after_heal):
        assert judge(recorded, 20_000, paths=[PATH]).measured == pytest.approx(18_000, abs=20)
        assert judge(recorded, 12_000, paths=[PATH]).verdict == "fail"


def test_a_slow_success_during_the_outage_does_not_prolong_it() -> None:
    operations = history([("fail", 1), ("ok", 0.01), ("fail", 1), ("ok", 5)])
    found = outage([replace(op, end=op.end + 3 * SECOND * (n == 100)) for n, op in enumerate(operations)], T0)
    assert (found.whole_ms, found.interruptions) == (found.ms, 1)


def test_a_path_that_is_down_again_at_the_end_keeps_no_promise() -> None:
    recorded = a_round(around([("fail", 2), ("ok", 4), ("fail", 2)]))
    found = [checker.check(recorded, bound, paths=[PATH]) for bound in (3000, 60_000)]
    assert [(each.verdict, each.measured) for each in found] == [("fail", None), ("unknown", None)]
    assert "failed again until the end" in found[0].why


def test_a_path_that_round_json_does_not_name_is_unknown() -> None:
    assert checker.check(a_round(around([("ok", 5)])), 1000, paths=["postgresql/fresh"]).verdict == "unknown"


def test_without_t0_nothing_is_known() -> None:
    recorded = a_round(around([("ok", 5)]))
    recorded.events = []
    assert "when the fault hit" in checker.check(recorded, 1000, paths=[PATH]).why


STRETCHES = st.lists(st.tuples(st.sampled_from(["ok", "fail", "unknown"]), st.integers(1, 90)), min_size=1, max_size=8)


@settings(max_examples=40, deadline=None, derandomize=True)
@given(STRETCHES, st.randoms(use_true_random=False))
def test_the_definition_holds_whatever_the_history(stretches: list, chance: random.Random) -> None:
    operations = history([(outcome, count / 20) for outcome, count in stretches], interval_ms=50)
    chance.shuffle(operations)
    found = outage(operations, T0)
    assert found.ms == _by_definition(sorted(operations, key=lambda op: op.start))
    assert found.at_least_ms <= (found.ms if found.ms is not None else float("inf"))
    assert found.failed == sum(op.outcome != "ok" for op in operations)


def _by_definition(ordered: list[Operation]) -> float | None:
    """The rule word for word, by trying every success: slow and plain."""
    for n, first in enumerate(ordered):
        rest = ordered[n:]
        down = next((op.start for op in rest if op.outcome != "ok"), None)
        up = [op for op in rest if down is None or op.start < down]
        stays = (rest[-1].start if down is None else down) - first.start
        lasts = (len(up) >= 50 and stays >= 3 * SECOND) or stays >= 10 * SECOND
        if first.outcome == "ok" and lasts:
            return 0.0 if n == 0 else (first.start - 1 + TOOK - T0) / MS
    return None
