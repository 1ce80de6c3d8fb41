"""The stages of a recovery, from events and operations whose times are known."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from chaosblink.history import Event, Operation
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.stages import Recovery, recovery_of

MS = 1_000_000
T0 = 10_000 * MS


def role(at_ms: int, instance: str, word: str) -> Event:
    """An answer that arrives `at_ms` after t0, asked 4 ms before."""
    at = T0 + at_ms * MS
    data = {"component": "postgresql", "instance": instance, "role": word, "asked": at - 4 * MS}
    return Event(at, "role", data)


def view(at_ms: int, instance: str, sees: str) -> Event:
    """An instance's view of which server is PostgreSQL's primary."""
    return Event(
        T0 + at_ms * MS, "view", {"component": "pgpool", "instance": instance, "of": "postgresql", "sees": sees}
    )


BEFORE = [
    role(-500, "postgresql-0", "primary"),
    role(-500, "postgresql-1", "standby"),
    view(-500, "pgpool-0", "postgresql-0"),
]


def judged(events: list[Event], server: str = "postgresql-1") -> Recovery:
    """The recovery of a round with these events and one fresh connection every 100 ms from 2 s after t0."""
    bitten: dict[str, Any] = {"event": "bitten", "victims": ["postgresql-0"]}
    ordered = sorted([*BEFORE, Event(T0, "fault", bitten), *events], key=lambda event: event.at)
    starts = range(T0 + 2000 * MS, T0 + 6000 * MS, 100 * MS)
    operations = [
        Operation("postgresql/fresh", "write", str(at), at, at, at + 20 * MS, "ok", server=server) for at in starts
    ]
    settings = {"component": "postgresql", "selector": "postgresql/primary", "victims": ["postgresql-0"]}
    recorded = Round("postgresql-primary-kill", 1, Path("round-01"), settings, operations, ordered)
    found = recovery_of(recorded)
    assert found is not None
    return found


def times(found: Recovery) -> list[float | None]:
    """Milliseconds of the stages."""
    return [stage.ms for stage in found.stages]


def test_every_stage_is_found_by_its_earlier_bound() -> None:
    events = [role(50, "postgresql-0", ""), view(1000, "pgpool-0", ""), role(2534, "postgresql-1", "primary")]
    found = judged(events)
    assert times(found) == [1000.0, 2530.0, 2620.0]
    assert found.stage("new leader").bracket_ms == 4.0
    assert found.kind == "failed over"


def test_a_leader_that_comes_back_leads_again_in_place() -> None:
    found = judged([role(50, "postgresql-0", ""), role(3004, "postgresql-0", "primary")], server="postgresql-0")
    assert found.kind == "restarted in place"
    assert found.stage("new leader").ms == 3000.0


def test_a_victim_that_never_stopped_leading_is_no_new_leader() -> None:
    found = judged([role(100, "postgresql-0", "primary"), role(200, "postgresql-1", "standby")], server="postgresql-0")
    assert times(found) == [None, None, None]


def test_without_t0_there_are_no_stages() -> None:
    recorded = Round("postgresql-primary-kill", 1, Path("round-01"))
    assert recovery_of(recorded) is None
