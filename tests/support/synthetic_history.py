"""Small histories by hand: `[("ok", 5), ("fail", 2), ("ok", 10)]` is a path that is down for two seconds."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

from chaosblink.history import Event, FinalRead, Operation, Outcome
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording import traits
from chaosblink.recording.round_rules import RoundRules
from tests.support.synthetic_scenarios import MS, SECOND

T0 = 100 * SECOND
TOOK = 2 * MS


def history(
    pattern: Iterable[tuple[Outcome, float]],
    path: str = "postgresql/persistent",
    interval_ms: int = 10,
    begin: int = T0,
    server: str = "postgresql-0",
) -> list[Operation]:
    """Operations from `begin` (ns) on, each stretch so many seconds long; each is due, started and done in 2 ms."""
    operations: list[Operation] = []
    due = begin
    for outcome, seconds in pattern:
        end = due + round(seconds * SECOND)
        while due < end:
            label = f"{path}-{due}"
            by = server if outcome == "ok" else ""
            operations.append(Operation(path, "write", label, due, due + 1, due + TOOK, outcome, "", by))
            due += interval_ms * MS
    return operations


def around(
    after: Iterable[tuple[Outcome, float]], path: str = "postgresql/persistent", interval_ms: int = 10
) -> list[Operation]:
    """The same from t0 on, with 150 successes before it."""
    calm = 150 * interval_ms / 1000
    begin = T0 - round(calm * SECOND)
    return history([("ok", calm), *after], path, interval_ms, begin)


def held(operations: list[Operation], since_s: float, until_s: float) -> list[Operation]:
    """The operations that start between these times after t0 are all answered at the end."""
    since, until = (T0 + round(seconds * SECOND) for seconds in (since_s, until_s))
    return [replace(op, end=max(op.end, until)) if since <= op.start < until else op for op in operations]


def a_round(
    operations: list[Operation], events: Iterable[Event] = (), reads: Iterable[FinalRead] = (), **settings: Any
) -> Round:
    """A round in memory, with its fault at T0, with a path of round.json for every path of the history (in focus)."""
    intervals = {"login": 200}
    paths = {op.path: {"interval_ms": intervals.get(op.path, 10), "focus": True} for op in operations}
    facts = {"component": "postgresql", "selector": "postgresql/primary", "victims": ["postgresql-0"], "paths": paths}
    bitten = Event(T0, "fault", {"event": "bitten"})
    ordered = sorted([*events, bitten], key=lambda event: event.at)
    ends = range(T0 - SECOND, max([T0, *(op.end for op in operations)]) + 2 * SECOND, SECOND)
    load = [{"start": end - TOOK, "end": end, "step": "token", "ok": True} for end in ends]
    return Round(
        "made-up",
        1,
        Path("round-01"),
        facts | settings,
        operations,
        traits.add_missing_traits(ordered),
        list(reads),
        load=load,
        rules=RoundRules.of(settings),
    )


def role(at_ms: float, instance: str, says: str, component: str = "postgresql") -> Event:
    """An answer `at_ms` after t0, asked 2 ms before."""
    at = T0 + round(at_ms * MS)
    return Event(at, "role", {"component": component, "instance": instance, "role": says, "asked": at - 2 * MS})
