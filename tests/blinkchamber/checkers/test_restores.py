"""The checkers reject restores that lack a write, contain a refused one, are partly read or are late."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from chaosblink.history import Event, FinalRead, Operation
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.rounds import Round

SECOND = 1_000_000_000
T0 = 100 * SECOND
PATHS = {"postgresql/persistent": {}, "redis-1/persistent": {}}


def written(path: str, number: int, second: float, outcome: str = "ok") -> Operation:
    at = int(second * SECOND)
    return Operation(path, "insert", f"{path}-{number}", at, at, at, outcome)  # type: ignore[arg-type]


BEFORE = [written(path, number, 80 + number) for path in PATHS for number in range(3)]
LATER = [written(path, 9, 95) for path in PATHS]
REFUSED = written("postgresql/persistent", 10, 82, "fail")


def read(store: str, *more: str) -> FinalRead:
    ids = [op.id for op in BEFORE if op.path.startswith(store)]
    return FinalRead(store, "backup-0", "restored", T0, [*ids, *more])


def judged(name: str, bound: float, reads: list[FinalRead], seconds: float = 3.0) -> tuple[str, float | None]:
    events = [Event(T0, "fault", {"event": "bitten"})]
    for store in ("postgresql", "redis"):
        events.append(Event(90 * SECOND, "backup", {"store": store}))
        events.append(Event(T0 + 9, "restored", {"store": store, "seconds": seconds}))
    case = Round("x", 1, Path(), {"paths": PATHS}, [*BEFORE, *LATER, REFUSED], events, restored=reads)
    found = get_checker(name).check(case, bound)
    return found.verdict, found.measured


WHOLE = [read("postgresql"), read("redis-1")]


def test_writes_before_the_backup_are_restored_and_later_ones_may_be_lost() -> None:
    assert judged("restored", 10_000, WHOLE) == ("pass", 5000.0)
    assert judged("restored", 4_000, WHOLE) == ("fail", 5000.0)


@pytest.mark.parametrize(
    ("first", "verdict"),
    [
        (replace(WHOLE[0], ids=WHOLE[0].ids[1:]), "fail"),
        (read("postgresql", REFUSED.id), "fail"),
        (read("postgresql", BEFORE[0].id), "fail"),
        (read("postgresql", "a stranger's"), "fail"),
        (replace(WHOLE[0], complete=False, why="cut short"), "unknown"),
    ],
    ids=["lost", "refused", "twice", "never written", "not read whole"],
)
def test_any_other_content_fails(first: FinalRead, verdict: str) -> None:
    assert judged("restored", 10_000, [first, WHOLE[1]])[0] == verdict


def test_an_unread_store_does_not_count_as_restored() -> None:
    assert judged("restored", 10_000, WHOLE[:1])[0] == "unknown"


def test_a_store_without_a_write_before_its_backup_proves_nothing() -> None:
    events = [Event(90 * SECOND, "backup", {"store": store}) for store in ("postgresql", "redis")]
    reads = [WHOLE[0], replace(WHOLE[1], ids=[])]
    case = Round("x", 1, Path(), {"paths": PATHS}, BEFORE[:3], [*events, Event(T0, "fault", {"event": "bitten"})])
    assert (
        get_checker("restored").check(replace(case, restored=reads), 10_000).why.startswith("no write to redis-1 was")
    )


def test_the_slowest_store_counts() -> None:
    assert judged("restored_within", 5_000, WHOLE) == ("pass", 3000.0)
    assert judged("restored_within", 5_000, WHOLE, 6.0) == ("fail", 6000.0)
