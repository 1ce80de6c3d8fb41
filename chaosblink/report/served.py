"""The tables of how logins were served before, during and after a fault."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict
from statistics import median
from typing import Any

from chaosblink.history import LOCUST, OWN_LOAD
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.service import Phase
from chaosblink.judgement.impact.served import Served
from chaosblink.report.wording import amount

USERS = {LOGIN: "login prober", LOCUST: "Locust's requests", OWN_LOAD: "your locustfile"}
"""The clients that stand for users, and their names in a table."""
PHASES = ("before", "during", "after")
COLUMNS = {
    "per_second": ("Successes", "a second"),
    "median_ms": ("Median", "ms"),
    "p99_ms": ("99th percentile", "ms"),
    "bad": ("Failures", "including timeouts"),
}
_OVER_ROUNDS: dict[str, Callable[[list[float]], float]] = {
    "operations": sum,
    "bad": sum,
    "per_second": median,
    "median_ms": median,
    "p99_ms": max,
}

Service = dict[str, dict[str, dict[str, float | None]]]
"""By client and phase, the figures of a `Phase`."""


def over_rounds(rounds: Sequence[Served]) -> Service:
    """Return the sum of the counts, the median round's rate and median, and the highest 99th percentile."""
    by_client = {path: [one.users[path] for one in rounds if path in one.users] for path in USERS}
    return {
        path: {phase: _joined([one[phase] for one in each]) for phase in PHASES}
        for path, each in by_client.items()
        if each
    }


def _joined(rounds: list[Phase]) -> dict[str, float | None]:
    known = {name: [value for one in rounds if (value := asdict(one)[name]) is not None] for name in _OVER_ROUNDS}
    return {name: round(join(known[name]), 1) if known[name] else None for name, join in _OVER_ROUNDS.items()}


def rows(named: Iterable[tuple[str, Service]]) -> list[list[Any]]:
    """Return a row for each name and client, with the three phases in each cell."""
    return [
        [name, USERS.get(path, path), *(_cell([figures[phase][column] for phase in PHASES]) for column in COLUMNS)]
        for name, service in named
        for path, figures in service.items()
    ]


def _cell(values: list[float | None]) -> str:
    return "\u00a0\u2192\u00a0".join(amount(each) if each is None or each >= 100 else f"{each:g}" for each in values)
