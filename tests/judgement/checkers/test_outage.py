"""A path is down while its requests are waiting and none succeeds, whether they fail or are held."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise
from math import inf
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosblink.history import LOCUST_PATH, Event, HistoryError, Operation, append_records, read_operations
from chaosblink.judgement.checkers import logins
from chaosblink.judgement.checkers import outage as checker
from chaosblink.judgement.checkers.client_outage import Outage, outage_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.clients import Client
from chaosblink.recording.round_rules import CURRENT_RELEASE
from tests.support.synthetic_history import T0, a_round, around, held, history
from tests.support.synthetic_scenarios import MS, SECOND

PATH = "postgresql/persistent"


def new_round(*contents: Any, **settings: Any) -> Round:
    return a_round(*contents, **({"rules": CURRENT_RELEASE} | settings))


def outage(operations: list[Operation], path: str = PATH, **client: Any) -> Outage:
    return outage_of(Client(path, operations, **client), T0)


def taking(operations: list[Operation], ms: int, since: float = -inf) -> list[Operation]:
    return [replace(op, end=op.start + ms * MS) if op.start > since else op for op in operations]


@pytest.mark.parametrize(
    ("pattern", "down_s"),
    [
        ([], 0),
        ([("fail", 2)], 2),
        ([("unknown", 2)], 2),
        ([("ok", 0.6), ("fail", 0.4)], 0.4),
        ([("ok", 9.6), ("fail", 0.4)], 0.4),
        ([("fail", 4), ("ok", 2), ("fail", 0.4)], 4.4),
        ([("fail", 6), ("ok", 0.2), ("fail", 6)], 12.2),
        ([("fail", 0.4), ("ok", 0.8)] * 10 + [("fail", 0.4)], 12.4),
    ],
)
def test_service_between_failures_is_no_outage_but_luck_is(pattern: list, down_s: float) -> None:
    assert outage(around([*pattern, ("ok", 12)], interval_ms=200)).ms == pytest.approx(1000 * down_s, abs=10)


def test_two_successes_of_a_sparse_prober_are_luck() -> None:
    operations = around([("fail", 4), ("ok", 4), ("fail", 4), ("ok", 20)], interval_ms=2000)
    assert outage(operations, interval_ms=2000).ms == pytest.approx(12_000, abs=10)


@pytest.mark.parametrize(("until_s", "down_ms"), [(2.4, 2000), (5.2, 4800), (1.2, 0)])
def test_held_logins_are_an_outage_from_the_last_success_on(until_s: float, down_ms: float) -> None:
    found = outage(held(around([("ok", 20)], "login", 200), 0.5, until_s), interval_ms=200)
    assert (found.ms, found.failed, found.ended) == (pytest.approx(down_ms, abs=3), 0, True)


def test_a_success_between_two_holds_does_not_end_the_outage() -> None:
    operations = held(held(around([("ok", 20)], "login", 200), 0, 2), 2.1, 4)
    assert outage(operations, interval_ms=200).spans == ((0, 4000),)


def test_a_lucky_write_does_not_cut_a_hold_into_harmless_pieces() -> None:
    operations = held(around([("ok", 20)], interval_ms=50), 0, 1.85)
    lucky = next(position for position, op in enumerate(operations) if op.start >= T0 + 900 * MS)
    operations[lucky] = replace(operations[lucky], end=operations[lucky].start + MS)
    assert outage(operations, interval_ms=50).ms == pytest.approx(1850, abs=60)


def test_slow_service_before_the_fault_does_not_hide_a_hold() -> None:
    operations = held(taking(around([("ok", 20)], "login", 200), 1600), 2, 8)
    assert outage(operations, interval_ms=200).ms == pytest.approx(4500, abs=200)


def test_a_damaged_statement_of_the_rules_does_not_choose_older_ones() -> None:
    assert new_round([], rules="0.8").rules == new_round([]).rules


@pytest.mark.parametrize("damage", [{"outcome": "OK"}, {"outcome": None}, {"end": 0}, {"start": None}])
def test_an_operation_that_cannot_have_happened_is_refused(damage: dict, tmp_path) -> None:
    sound = around([("ok", 1)])[-1]
    append_records(tmp_path / "history.jsonl", [sound, replace(sound, **damage)])
    with pytest.raises(HistoryError, match="line 2"):
        read_operations(tmp_path / "history.jsonl")


@pytest.mark.parametrize("interval_ms", [200, 400])
def test_one_held_request_among_successes_is_no_outage(interval_ms: int) -> None:
    operations = around([("ok", 20)], "login", interval_ms)
    operations[151] = replace(operations[151], end=T0 + 5 * SECOND)
    assert outage(operations, interval_ms=interval_ms).ms == 0


def test_a_sparse_prober_is_down_only_until_a_later_request_succeeds() -> None:
    operations = around([("ok", 20)], "login", 2000)
    operations[151] = replace(operations[151], end=T0 + 12 * SECOND)
    assert outage(operations, interval_ms=2000).spans == ((2000, 4002),)


@pytest.mark.parametrize(
    "client", [{"interval_ms": 200}, {"interval_ms": 1000}, {"interval_ms": 3200}, {"pause_ms": 5000}], ids=str
)
@pytest.mark.parametrize(("before_ms", "after_ms"), [(100, 300), (300, 900), (1500, 2500)])
def test_ordinary_latency_is_no_outage(client: dict, before_ms: int, after_ms: int) -> None:
    operations = around([("ok", 40)], interval_ms=client.get("interval_ms", 4000))
    assert outage(taking(taking(operations, before_ms), after_ms, since=T0), **client).ms == 0


def test_a_silence_in_which_nobody_waits_is_no_outage() -> None:
    operations = [op for op in around([("ok", 20)]) if not T0 + SECOND < op.start < T0 + 9 * SECOND]
    assert outage(operations, interval_ms=10).ms == 0


def test_an_excused_timeout_is_not_held() -> None:
    operations = held(around([("ok", 20)]), 0, 3)
    assert outage(operations, excused={op.id for op in operations}).ms == 0


@pytest.mark.parametrize(("path", "down_ms"), [(LOCUST_PATH, 0), ("postgresql/psycopg", 302)])
def test_a_failure_in_flight_is_an_outage_only_if_the_client_has_no_other_request(path: str, down_ms: int) -> None:
    operations = around([("ok", 9)], path, 300)
    operations[149:151] = [replace(operations[149], end=T0 + 200 * MS, outcome="fail")]
    assert outage(operations, path, pause_ms=5000).ms == down_ms


@settings(max_examples=40, deadline=None, derandomize=True)
@given(st.lists(st.tuples(st.sampled_from([2, 300, 1500, 4000]), st.booleans()), min_size=5, max_size=40))
def test_the_figure_covers_every_second_without_a_success_to_within_one_interval(fates: list[tuple[int, bool]]) -> None:
    operations = around([("ok", 20)], interval_ms=200)
    for position, (ms, succeeds) in enumerate(fates, 150):
        op = operations[position]
        operations[position] = replace(op, end=op.start + ms * MS, outcome="ok" if succeeds else "fail")
    successes = sorted(op.end for op in operations if op.outcome == "ok" and op.end > T0)
    gaps = [(later - earlier) / MS for earlier, later in pairwise([T0, *successes])]
    assert outage(operations, interval_ms=200).ms >= sum(gap - 201 for gap in gaps if gap >= 1000)


@pytest.mark.parametrize("judge", [checker.check, checker.each_outage, checker.after_heal])
@pytest.mark.parametrize(
    ("rules", "bound", "expected"),
    [(CURRENT_RELEASE, 4000, ("fail", 4800)), (CURRENT_RELEASE, 5000, ("pass", 4800)), ((0, 7), 4000, ("pass", 0))],
)
def test_held_logins_count_against_the_bound_except_in_older_rounds(judge, rules, bound, expected) -> None:
    operations = held(around([("ok", 20)], "login", 200), 0, 4.8)
    recorded = new_round(operations, [Event(T0 + 1, "fault", {"event": "reverted"})], rules=rules)
    found = judge(recorded, bound, paths=["login"])
    assert (found.verdict, found.measured) == expected


def test_held_logins_keep_the_promise_that_none_fails() -> None:
    recorded = new_round(held(around([("ok", 20)], "login", 200), 0, 1.9))
    assert logins.check(recorded, 0).verdict == checker.check(recorded, 0, paths=["login"]).verdict == "pass"


@pytest.mark.parametrize(("rules", "measured"), [(CURRENT_RELEASE, 3000), ((0, 7), 5000)])
def test_only_older_rounds_count_the_service_before_the_first_failure(rules: tuple, measured: int) -> None:
    recorded = new_round(around([("ok", 2), ("fail", 1), ("ok", 4), ("fail", 2), ("ok", 5)]), rules=rules)
    assert checker.check(recorded, 6000, paths=[PATH]).measured == pytest.approx(measured, abs=30)
    assert checker.check(recorded, 4000, paths=[PATH]).verdict == "fail"


def test_one_late_failure_still_breaks_the_promise_of_recovery() -> None:
    operations = around([("ok", 9.6), ("fail", 0.4), ("ok", 12)], interval_ms=400)
    found = checker.check(new_round(operations, paths={PATH: {"interval_ms": 400}}), 8000, paths=[PATH])
    assert (found.verdict, found.measured) == ("fail", 10_002)
    assert "unavailable for 402 ms, but needed 10002 ms to recover for good" in found.why


def test_a_path_that_never_comes_back_names_its_errors() -> None:
    operations = [replace(op, reason="25006") for op in history([("fail", 2)])]
    assert checker.check(new_round(operations), 1000, paths=["postgresql/persistent"]).why.endswith(": 200 x 25006")


def test_a_promise_is_kept_only_within_its_bound() -> None:
    recorded = new_round(around([("fail", 2), ("ok", 5)]))
    assert checker.check(recorded, 2002, paths=["{store}/persistent"]).verdict == "pass"
    late = checker.check(recorded, 2001, paths=[PATH])
    assert late.verdict == "fail"
    assert "allowed: 2001 ms" in late.why


def test_an_outage_beyond_the_bound_fails_even_if_its_end_is_unknown() -> None:
    recorded = new_round(around([("fail", 20)]))
    assert checker.check(recorded, 12_000, paths=[PATH]).verdict == "fail"
    assert checker.check(recorded, 60_000, paths=[PATH]).verdict == "unknown"


def test_a_second_interruption_counts_against_the_bound() -> None:
    recorded = new_round(around([("fail", 2), ("ok", 4), ("fail", 2), ("ok", 5)]))
    found = checker.check(recorded, 3000, paths=[PATH])
    assert found.verdict == "fail"
    assert "failed again" in found.why
    assert found.measured == pytest.approx(4000, abs=20)


def test_an_operation_that_exceeds_its_limit_is_part_of_the_outage() -> None:
    slow = [replace(op, end=op.end + SECOND) if T0 < op.start < T0 + 4 * SECOND else op for op in around([("ok", 9)])]
    stated = {PATH: {"interval_ms": 10, "deadline_ms": 2000, "limit_ms": 500}}
    found = checker.check(new_round(slow, paths=stated), 3000, paths=[PATH])
    assert (found.verdict, found.measured) == ("fail", 4002)
    assert found.why.endswith("400 x too slow")


@pytest.mark.parametrize(
    ("away_s", "bound", "verdict"),
    [(0, 3000, "not timed"), (0, 4000, "pass"), (6.4, 7000, "pass"), (6.4, 6000, "not timed"), (6.4, 3000, "fail")],
)
def test_a_sparse_prober_times_nothing_within_its_interval(away_s: float, bound: int, verdict: str) -> None:
    operations = around([("fail", away_s), ("ok", 40)], interval_ms=3200)
    recorded = new_round(operations, paths={PATH: {"interval_ms": 3200}})
    assert checker.check(recorded, bound, paths=[PATH]).verdict == verdict


def test_the_figure_is_the_whole_time_even_if_the_outage_begins_late() -> None:
    """A primary that was cut off from its peers served new connections for a few more seconds."""
    late = around([("ok", 5), ("fail", 18), ("ok", 5)])
    assert outage(late).ms == pytest.approx(18_000, abs=20)
    recorded = new_round(late, [Event(T0 + 1, "fault", {"event": "reverted"})])
    for judge in (checker.check, checker.after_heal):
        assert judge(recorded, 20_000, paths=[PATH]).measured == pytest.approx(18_000, abs=20)
        assert judge(recorded, 12_000, paths=[PATH]).verdict == "fail"


def test_a_path_that_is_down_again_at_the_end_keeps_no_promise() -> None:
    recorded = new_round(around([("fail", 2), ("ok", 4), ("fail", 2)]))
    found = [checker.check(recorded, bound, paths=[PATH]) for bound in (3000, 60_000)]
    assert [(each.verdict, each.measured) for each in found] == [("fail", None), ("unknown", None)]
    assert "failed again until the end" in found[0].why


def test_a_path_that_round_json_does_not_name_is_unknown() -> None:
    assert checker.check(new_round(around([("ok", 5)])), 1000, paths=["postgresql/fresh"]).verdict == "unknown"


def test_without_t0_nothing_is_known() -> None:
    recorded = new_round(around([("ok", 5)]))
    recorded.events = []
    assert "when the fault hit" in checker.check(recorded, 1000, paths=[PATH]).why
