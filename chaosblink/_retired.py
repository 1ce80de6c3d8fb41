"""Names of earlier releases that the suite no longer uses. Their old modules still find them here, with a warning."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import Any

OTHERS_SHARE = 0.25
SUCCESSES = NEEDED = 100
BYSTANDER_SUCCESSES = FEW = GOES_ON = OPEN = 10
LOGINS_WITHOUT_LOAD = 40
STAYS_UP_SUCCESSES = STAYS_UP = 50
STAYS_UP_NS, STAYS_UP_SLOW_NS, LONG_NS = 3_000_000_000, 10_000_000_000, 1_000_000_000
CALM_S = 4.0
CLUSTER_PACE = 2
STORES = ("postgresql", "redis", "vault", "dovecot")
REDIS_WRITES = {"plain": "plain writes", "confirmed": "with WAIT"}
WRONG_DATA = {
    **dict.fromkeys(("transfers", "reads_in_order"), "wrong reads"),
    **dict.fromkeys(("single_leader", "storm_leaders"), "two leaders"),
    **dict.fromkeys(("refused", "no_majority"), "writes that had to be refused"),
    "events_once": "events twice",
    "events_in_order": "events out of order",
    "restored": "a wrong restore",
    "sessions": "broken sessions",
}


def pace(target: Any) -> int:
    """Return the fixed factor on the intervals of a target; a run now chooses it (`runs/rates.py`)."""
    return CLUSTER_PACE if target.kind == "kubernetes" else 1


def paced(target: Any, paths: list[Any]) -> list[Any]:
    """Return the paths with that factor on their intervals."""
    return [replace(path, interval_ms=path.interval_ms * pace(target)) for path in paths]


class Calm:
    """Tells whether every path of a `Companion` has had the successes it needs, and no failure for 4 s."""

    def __init__(self, writers: Any, needed: dict[str, int]) -> None:
        self._writers, self._needed = writers, needed
        self._failed: dict[str, int] = {}
        self._since: dict[str, tuple[float, int]] = {}

    def __call__(self) -> bool:
        calm = [self._calm(path) for path in self._needed]  # check every path each time
        return all(calm)

    def _calm(self, path: str) -> bool:
        now, succeeded, failed = time.monotonic(), self._writers.succeeded(path), self._writers.failed(path)
        if self._failed.get(path) != failed:
            self._failed[path], self._since[path] = failed, (now, succeeded + self._writers.in_flight(path))
        began, had = self._since[path]
        return now - began >= CALM_S and succeeded - had >= self._needed[path]
