"""A conformance test's late time is not timed only if a slow stretch explains it."""

from __future__ import annotations

import pytest

from blinkchamber.conformance.timing import require_in_time, watched_machine
from chaosblink.history import MACHINE_EVENT, Event
from chaosblink.judgement.checkers.machine import REFERENCE_US
from chaosblink.judgement.checkers.slowness import Slowness
from chaosblink.waiting import until

S = 10**9


def machine(slow_until_s: int) -> Slowness:
    """Return a minute of a machine that is three times as slow at first."""
    paces = (3 if second < slow_until_s else 1 for second in range(60))
    return Slowness(Event(at * S, MACHINE_EVENT, {"work_us": pace * REFERENCE_US}) for at, pace in enumerate(paces))


def outcome(start_s: int, end_s: int, slowness: Slowness) -> str:
    """Return what becomes of a test with this wait and a bound of 5 s."""
    try:
        require_in_time([(0, S), (start_s * S, end_s * S)], 5000, slowness)
    except AssertionError:
        return "fail"
    except pytest.skip.Exception as skipped:
        return str(skipped).partition(":")[0]
    return "pass"


@pytest.mark.parametrize(
    ("start_s", "end_s", "slow_until_s", "word"),
    [
        (0, 5, 60, "pass"),
        (0, 9, 60, "not timed"),
        (0, 11, 60, "fail"),
        (0, 9, 0, "fail"),
        (30, 39, 10, "fail"),
        (0, 30, 10, "fail"),
    ],
)
def test_only_the_slow_part_of_a_wait_is_excused(start_s: int, end_s: int, slow_until_s: int, word: str) -> None:
    assert outcome(start_s, end_s, machine(slow_until_s)) == word


def test_a_machine_that_was_not_measured_excuses_nothing() -> None:
    assert outcome(0, 9, Slowness()) == "fail"


def test_the_machine_is_measured_during_the_block() -> None:
    with watched_machine() as slowness:
        assert until(lambda: slowness.between(0, 2**63), 60, "there are enough samples") > 0
