"""Stock clients that are never restarted: they recover in time or late, or stay on a server that refuses writes."""

from __future__ import annotations

from dataclasses import replace

import pytest

from chaosblink.history import Operation, Outcome
from chaosblink.judgement.checkers import applications
from tests.support.synthetic_history import T0, a_round, around, history
from tests.support.synthetic_scenarios import SECOND

POOL, ENGINE = "postgresql/psycopg_pool", "postgresql/SQLAlchemy"


def writes(*after: tuple[Outcome, float], client: str = POOL) -> list[Operation]:
    """Four writes a second, 5 s before the fault and then as `after` says."""
    return history([("ok", 5), *after], client, 250, begin=T0 - 5 * SECOND)


def judged(*recorded: list[Operation], bound: float = 12_000, **facts):
    known = a_round([], **facts)
    known.applications = [operation for each in recorded for operation in each]
    return applications.check(known, bound)


def test_a_client_that_noticed_nothing_has_no_outage():
    assert judged(writes(("ok", 10))).measured == 0


def test_a_client_is_back_with_its_first_write_after_the_last_that_failed():
    found = judged(writes(("fail", 3), ("ok", 1), ("fail", 1), ("ok", 5)))
    assert (found.verdict, found.measured) == ("pass", 5002)


def test_the_slowest_client_of_the_store_decides():
    found = judged(writes(("fail", 2), ("ok", 10)), writes(("fail", 13), ("ok", 10), client=ENGINE))
    assert (found.verdict, found.measured) == ("fail", 13_002)
    assert found.why == "postgresql/SQLAlchemy was unavailable for 13002 ms (allowed: 12000 ms)"


def test_a_client_that_stays_on_a_server_without_writes_is_named_with_its_last_error():
    stuck = [
        replace(each, reason="ReadOnlySqlTransaction") if each.outcome == "fail" else each
        for each in writes(("fail", 30))
    ]
    found = judged(stuck, writes(("ok", 30), client=ENGINE))
    assert found.verdict == "fail"
    assert found.why.startswith("postgresql/psycopg_pool did not recover (unavailable for at least 29752 ms)")
    assert found.why.endswith("120 x ReadOnlySqlTransaction")


def test_a_write_that_hangs_is_an_outage_although_it_succeeds():
    hung = Operation(POOL, "write", "slow", T0, T0, T0 + 4 * SECOND, "ok")
    later = history([("ok", 5)], POOL, 250, begin=T0 + 5 * SECOND)
    assert judged([*writes(), hung, *later]).measured == 4000


@pytest.mark.parametrize(
    ("late", "verdict", "measured"),
    [
        ([("ok", 2)], "pass", 5002),
        ([("fail", 2)], "pass", 5004),
        ([("ok", 13)], "fail", 16_002),
        ([("ok", 5), ("ok", 5)], "fail", 13_002),
    ],
    ids=["one slow success", "a failure", "slower than the bound", "two in a row"],
)
def test_bad_time_long_after_the_recovery_is_added_to_the_outage(late, verdict, measured):
    recorded, at = writes(("fail", 3), ("ok", 30)), T0 + 33 * SECOND
    for outcome, seconds in late:
        recorded.append(Operation(POOL, "write", f"late-{at}", at, at, at + seconds * SECOND, outcome))
        at += seconds * SECOND
    found = judged([*recorded, *history([("ok", 5)], POOL, 250, begin=at)])
    assert (found.verdict, found.measured) == (verdict, measured)


def test_a_client_that_hangs_again_and_again_is_not_forgiven():
    recorded, at = writes(("ok", 10)), T0 + 10 * SECOND
    for _ in range(5):
        recorded.append(Operation(POOL, "write", f"hung-{at}", at, at, at + 7 * SECOND, "ok"))
        recorded += history([("ok", 4)], POOL, 250, begin=at + 7 * SECOND)
        at += 11 * SECOND
    found = judged(recorded, bound=8000)
    assert (found.verdict, found.measured) == ("fail", 35_000)


def test_a_client_that_falls_silent_proves_nothing():
    known = a_round(around([("ok", 20)]))
    known.applications = writes(("ok", 8))
    assert "stopped for" in applications.check(known, 12_000).why


def test_clients_of_other_stores_have_their_own_promise():
    known = a_round([])
    known.applications = [*writes(("fail", 9), ("ok", 9)), *writes(("fail", 4), ("ok", 9), client="vault/hvac")]
    found = applications.check(known, 3000, stores="bystanders")
    assert (found.verdict, found.measured) == ("fail", 4002)


def test_a_write_that_hangs_to_the_end_is_not_a_recovery():
    hung = Operation(POOL, "write", "slow", T0, T0, T0 + 20 * SECOND, "ok")
    assert judged([*writes(), hung]).verdict == "fail"


@pytest.mark.parametrize(
    ("recorded", "why"),
    [
        ([], "no stock client wrote to postgresql"),
        (writes(("ok", 10), client="redis-1/redis-py"), "no stock client wrote to postgresql"),
        (history([("ok", 10)], POOL, 250), "had no successful operation before the fault"),
        (writes(("fail", 2), ("ok", 1)), "ends too soon"),
    ],
    ids=["nothing recorded", "another store", "begins after the fault", "ends too early"],
)
def test_missing_data_is_unknown(recorded, why):
    found = judged(recorded)
    assert found.verdict == "unknown"
    assert why in found.why


def test_a_library_that_the_team_does_not_use_is_shown_but_not_judged():
    slow = writes(("fail", 13), ("ok", 10), client=f"{POOL} (unused)")
    found = judged(slow, writes(("fail", 2), ("ok", 21), client=ENGINE))
    assert (found.verdict, found.measured) == ("pass", 2002)
    assert found.why.endswith("; not judged: postgresql/psycopg_pool (unused) was unavailable for 13002 ms")
    assert judged(slow).verdict == "unknown"
