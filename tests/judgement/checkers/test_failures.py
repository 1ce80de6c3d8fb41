"""A path has recovered with the first success from which it is good for a whole window."""

from __future__ import annotations

import random
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosblink.history import Operation, Outcome
from chaosblink.judgement.checkers.failures import Failures, failures_after
from chaosblink.recording.clients import Client
from tests.support.synthetic_history import T0, TOOK, history
from tests.support.synthetic_scenarios import MS, SECOND

PATH = "postgresql/persistent"


def failures(operations: list[Operation]) -> Failures:
    return failures_after(Client(PATH, sorted(operations, key=lambda op: op.start)), T0)


def test_a_path_that_never_failed_has_no_failures() -> None:
    found = failures(history([("ok", 5)]))
    assert (found.recovery_ms, found.failed, found.spans) == (0.0, 0, ())


def test_recovery_comes_with_the_first_acknowledgement_of_the_lasting_series() -> None:
    found = failures(history([("fail", 2), ("ok", 5)]))
    assert found.recovery_ms == 2002.0
    assert found.failed == 200
    assert sum(found.lengths_ms) == pytest.approx(2002, abs=1)


def test_unknown_outcomes_count_as_failures() -> None:
    assert failures(history([("unknown", 1), ("ok", 5)])).recovery_ms == 1002.0


def test_a_path_that_comes_up_for_two_seconds_only_is_not_back() -> None:
    found = failures(history([("fail", 1), ("ok", 2), ("fail", 1), ("ok", 5)]))
    assert found.recovery_ms == 4002.0
    assert len(found.spans) == 2


def test_three_seconds_are_not_enough_without_fifty_successes() -> None:
    flapping: list[tuple[Outcome, float]] = [("fail", 1.0), ("ok", 4.0), ("fail", 0.2), ("ok", 10.0)]
    assert failures(history(flapping, interval_ms=100)).recovery_ms == 5202.0


def test_ten_seconds_are_enough_for_a_path_that_is_probed_seldom() -> None:
    once_more: list[tuple[Outcome, float]] = [("fail", 4.0), ("ok", 12.0), ("fail", 0.8), ("ok", 4.0)]
    assert failures(history(once_more, interval_ms=400)).recovery_ms == 4002.0


@pytest.mark.parametrize(
    ("pattern", "recovery_ms"),
    [
        ([("fail", 4.0), ("ok", 4.0)], 4002.0),
        ([("fail", 4.0), ("ok", 0.8), ("fail", 0.4), ("ok", 4.0)], 5202.0),
        ([("fail", 4.0), ("ok", 3.6)], None),
        ([("fail", 4.0), ("ok", 1.2), ("fail", 0.4), ("ok", 8.0)], None),
        ([("fail", 4.0), ("ok", 8.0), ("fail", 0.4), ("ok", 10.4)], 12402.0),
    ],
    ids=["ten successes", "a stutter", "nine successes", "a second interruption", "a relapse after 8 s"],
)
def test_a_short_window_is_enough_only_at_the_end_and_without_a_doubt(pattern, recovery_ms) -> None:
    found = failures(history(pattern, interval_ms=400))
    assert (found.recovery_ms if found.recovered else None) == recovery_ms


@pytest.mark.parametrize(("interval_ms", "enough"), [(400, 10), (800, 5), (1600, 8)])
def test_a_prober_that_a_busy_machine_has_slowed_needs_fewer_operations(interval_ms, enough) -> None:
    def is_back(successes: int) -> bool:
        operations = history([("fail", 3.2), ("ok", successes * interval_ms / 1000)], interval_ms=interval_ms)
        return failures_after(Client(PATH, operations, interval_ms=interval_ms), T0).recovered

    assert is_back(enough)
    assert not is_back(enough - 1)


def test_the_round_of_an_older_release_needs_a_whole_window() -> None:
    client = Client("path", history([("fail", 4.0), ("ok", 8.0)], interval_ms=400), has_short_windows=False)
    assert not failures_after(client, T0).recovered


def test_fifty_successes_are_not_enough_without_three_seconds() -> None:
    assert failures(history([("fail", 1), ("ok", 2.9), ("fail", 0.1), ("ok", 5)])).recovery_ms == 4002.0


def test_a_late_single_failure_does_not_postpone_recovery_but_is_counted() -> None:
    found = failures(history([("fail", 1), ("ok", 4), ("fail", 0.01), ("ok", 5)]))
    assert (found.recovery_ms, found.failed, len(found.spans)) == (1002.0, 101, 2)


def test_overlapping_failures_count_once() -> None:
    def waited(start_ms: int, outcome: Outcome) -> Operation:
        start = T0 + start_ms * MS
        return Operation(PATH, "write", f"w{start_ms}", start, start, T0 + 1000 * MS, outcome)

    in_line = [waited(100, "fail"), waited(200, "ok"), waited(300, "fail"), waited(400, "ok")]
    later = [replace(op, start=op.start + SECOND, end=op.end + SECOND) for op in history([("ok", 5)])]
    assert sum(failures([*in_line, *later]).lengths_ms) == pytest.approx(900, abs=1)


def test_an_operation_in_flight_at_t0_does_not_count() -> None:
    open_at_t0 = Operation(PATH, "write", "early", T0 - MS, T0 - MS, T0 + 900 * MS, "unknown")
    assert failures([open_at_t0, *history([("ok", 5)])]).recovery_ms == 0.0


def test_an_operation_that_hung_and_succeeded_last_does_not_postpone_recovery() -> None:
    operations = history([("fail", 1), ("ok", 5)])
    first = next(n for n, op in enumerate(operations) if op.outcome == "ok")
    operations[first] = replace(operations[first], end=operations[first].end + SECOND)
    assert failures(operations).recovery_ms == pytest.approx(1012, abs=1)


def test_a_path_that_never_comes_back_is_unknown_with_a_lower_bound() -> None:
    found = failures(history([("fail", 20)]))
    assert not found.recovered
    assert "did not recover" in found.why
    assert found.recovery_ms == pytest.approx(19_990, abs=1)


def test_a_history_that_ends_too_early_is_unknown() -> None:
    found = failures(history([("fail", 1), ("ok", 2)]))
    assert not found.recovered
    assert "ends too soon after postgresql/persistent was back (2.0 s, 200 successes)" in found.why


def test_no_failure_but_an_early_end_is_unknown_too() -> None:
    assert not failures(history([("ok", 1)])).recovered


def test_nothing_after_t0_is_unknown() -> None:
    found = failures([])
    assert not found.recovered
    assert "no operation" in found.why


def test_a_slow_success_during_the_outage_does_not_prolong_it() -> None:
    operations = history([("fail", 1), ("ok", 0.01), ("fail", 1), ("ok", 5)])
    found = failures([replace(op, end=op.end + 3 * SECOND * (n == 100)) for n, op in enumerate(operations)])
    assert (found.unsteady_ms, len(found.spans)) == (found.recovery_ms, 1)


STRETCHES = st.lists(st.tuples(st.sampled_from(["ok", "fail", "unknown"]), st.integers(1, 90)), min_size=1, max_size=8)


@settings(max_examples=40, deadline=None, derandomize=True)
@given(STRETCHES, st.randoms(use_true_random=False))
def test_the_definition_holds_whatever_the_history(stretches: list, chance: random.Random) -> None:
    operations = history([(outcome, count / 20) for outcome, count in stretches], interval_ms=50)
    chance.shuffle(operations)
    found = failures(operations)
    assert (found.recovery_ms if found.recovered else None) == _by_definition(
        sorted(operations, key=lambda op: op.start)
    )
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
