"""A round continues until every path, including the bystanders, has been calm for long enough."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

import pytest

from chaosblink.runs import round as rounds
from chaosblink.runs.round import CALM_S, Calm, timed_from_its_end


class Writers:
    """Counts of operations as the writers' process reports them."""

    def __init__(self) -> None:
        self.ok: Counter[str] = Counter()
        self.not_ok: Counter[str] = Counter()
        self.open: Counter[str] = Counter()

    def in_flight(self, path: str) -> int:
        return self.open[path]

    def succeeded(self, path: str) -> int:
        return self.ok[path]

    def failed(self, path: str) -> int:
        return self.not_ok[path]


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """A fake clock: the one number that the round reads as the time."""
    now = [100.0]
    monkeypatch.setattr(rounds.time, "monotonic", lambda: now[0])
    return now


def test_a_round_without_a_path_in_focus_waits_for_the_bystanders(clock: list[float]) -> None:
    writers = Writers()
    calm = Calm(writers, {"vault/persistent": 10})  # type: ignore[arg-type]
    assert not calm()
    writers.ok["vault/persistent"] = 9
    clock[0] += CALM_S
    assert not calm()
    writers.ok["vault/persistent"] = 10
    assert calm()


def test_successes_accumulate_and_a_failure_resets_the_count(clock: list[float]) -> None:
    writers = Writers()
    calm = Calm(writers, {"redis-1/fresh": 100, "vault/persistent": 10})  # type: ignore[arg-type]
    calm()
    writers.ok.update({"redis-1/fresh": 200, "vault/persistent": 20})
    clock[0] += CALM_S - 0.1
    assert not calm()
    writers.not_ok["vault/persistent"] = 1
    clock[0] += 0.1
    assert not calm()
    writers.ok["vault/persistent"] = 30
    clock[0] += CALM_S
    assert calm()


def test_events_that_waited_for_a_dead_consumer_are_no_successes_after_its_recovery(clock: list[float]) -> None:
    writers, path = Writers(), "eventrelay/persistent"
    writers.open[path] = 12
    calm = Calm(writers, {path: 100})  # type: ignore[arg-type]
    calm()
    clock[0] += CALM_S
    writers.open[path], writers.ok[path] = 0, 111
    assert not calm()
    writers.ok[path] = 112
    assert calm()


def test_only_a_fault_that_is_held_needs_all_its_successes_after_its_end(tmp_path: Path) -> None:
    assert timed_from_its_end(tmp_path, "redis-master-freeze")
    assert not timed_from_its_end(tmp_path, "redis-master-kill")
