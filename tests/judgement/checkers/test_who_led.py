"""Leadership is judged from answers and writes together, and silence keeps no promise."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from chaosblink.history import Event, FinalRead, Operation, Transfer
from chaosblink.judgement.checkers import failover, single_leader, transfers
from chaosblink.judgement.checkers.failover import leader_stays
from chaosblink.judgement.checkers.leaders import all_two_leader_periods
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.step_down import steps_down
from tests.support.synthetic_history import T0, a_round, role
from tests.support.synthetic_scenarios import MS, SECOND

OLD, NEW, THIRD = "postgresql-0", "postgresql-1", "postgresql-2"
END_S, HEALED_S = 60, 20
TIMED_OUT, DOWN = "timed out", "down"


def says(server: str, changes: dict[int, str], component: str = "postgresql") -> list[Event]:
    """Return an answer for every second; `changes` has the role from each second on."""
    events = []
    for second in range(-2, END_S + 1):
        said = changes[max(since for since in changes if since <= second)]
        event = role(second * 1000 + 10, server, "" if said in (TIMED_OUT, DOWN) else said, component)
        event.data["asked"] -= 500 * MS if said == TIMED_OUT and second else 0
        events.append(event if event.data["role"] else replace(event, data=event.data | {"down": said == DOWN}))
    return events


def writes(server: str, since_s: int, until_s: int, path: str = "postgresql/fresh") -> list[Operation]:
    starts = range(T0 + since_s * SECOND + 20 * MS, T0 + until_s * SECOND, 200 * MS)
    return [Operation(path, "write", f"{server}{path}{at}", at, at, at + MS, "ok", "", server) for at in starts]


def held(old: dict[int, str], *more: Operation, new: Any = None, third: Any = None, served_s: int = 5) -> Round:
    """Return a round whose fault is held for 20 s; the successor says from 5 s on that it leads."""
    roles = says(OLD, {-2: "primary"} | old) + says(NEW, {-2: "standby"} | ({5: "primary"} if new is None else new))
    roles += says(THIRD, {-2: "standby"} | (third or {}))
    ended = Event(T0 + HEALED_S * SECOND, "fault", {"event": "reverted"})
    recorded = a_round([*writes(OLD, -2, 0), *writes(NEW, served_s, END_S), *more], [*roles, ended])
    recorded.patient = writes(OLD, -2, 0, "postgresql/patient")
    return recorded


def verdicts(recorded: Round) -> list[str]:
    """Return the verdicts on one leader at a time, one failover, and stepping down within 10 s."""
    found = single_leader.check(recorded, 0), failover.check(recorded, 1, returns=True), steps_down(recorded, 10_000)
    return [each.verdict for each in found]


THAWS = {0: TIMED_OUT, 20: "primary", 22: DOWN, 40: "standby"}


def test_an_orderly_failover_has_no_two_leaders() -> None:
    recorded = held({0: DOWN, 25: "standby"})
    assert (verdicts(recorded), all_two_leader_periods(recorded)) == (["pass"] * 3, [])


def test_a_leader_that_stops_right_after_its_hand_over_does_not_lead_while_it_is_down() -> None:
    [both] = all_two_leader_periods(held({6: DOWN, 40: "primary", 42: "standby"}))
    assert both.ms == pytest.approx(2000, abs=100)


def test_an_old_leader_is_not_called_idle_while_an_application_loses_writes() -> None:
    recorded, at = held(THAWS), T0 + 21 * SECOND
    recorded.operations += [Operation("http-orders/write", "write", name, at, at, at + MS, "ok") for name in "ab"]
    recorded.final_reads.append(FinalRead("http-orders", "orders", "active", 0, ["a"]))
    [both] = all_two_leader_periods(recorded)
    assert "your applications acknowledged 2 writes and lost 1" in str(both)
    assert (both.only_claimed, single_leader.check(recorded, 0).verdict) == (False, "unknown")


def test_a_thawed_leader_that_acknowledges_nothing_breaks_no_promise_but_is_shown() -> None:
    recorded = held(THAWS)
    [both] = all_two_leader_periods(recorded)
    assert verdicts(recorded) == ["pass"] * 3
    assert (both.servers, both.duration, both.only_claimed) == ((OLD, NEW), "2.0 s", True)
    assert str(both) in single_leader.check(recorded, 0).why


def test_its_claim_is_not_known_to_be_harmless_if_no_client_stayed_with_it() -> None:
    found = single_leader.check(replace(held(THAWS), patient=[]), 0)
    assert (found.verdict, found.why.endswith(f"no client stayed with {OLD} to try it")) == ("unknown", True)


def test_writes_show_that_a_leader_leads_while_the_observer_gets_no_answer() -> None:
    recorded = held({0: TIMED_OUT, 50: "standby"}, *writes(OLD, 20, 45), served_s=46)
    [both] = all_two_leader_periods(recorded)
    assert verdicts(recorded) == ["unknown", "fail", "fail"]
    assert (both.duration, bool(both.old_writes and both.new_writes), both.only_claimed) == ("24.8 s", False, False)
    assert steps_down(recorded, 10_000).measured is None, "a slow machine must not excuse it"


def test_two_leaders_are_found_although_no_client_reached_the_new_one() -> None:
    recorded = held({}, *writes(OLD, 0, END_S), served_s=END_S)
    [both] = all_two_leader_periods(recorded)
    assert verdicts(recorded) == ["unknown", "fail", "fail"]
    assert (both.start, both.duration) == (T0 + 5010 * MS, "55.0 s, until the recording ended")


@pytest.mark.parametrize("client", ["operations", "patient", "applications"])
def test_one_late_write_of_any_client_shows_two_leaders(client: str) -> None:
    recorded = held(THAWS)
    getattr(recorded, client).append(writes(OLD, 21, 22, "postgresql/any")[0])
    assert verdicts(recorded) == ["fail", "fail", "pass"]
    assert single_leader.check(recorded, 0, changes=3).verdict == "fail"


def test_timeouts_do_not_show_that_a_leader_stepped_down() -> None:
    assert steps_down(held({0: TIMED_OUT}), 10_000).verdict == "unknown"
    assert steps_down(held({0: TIMED_OUT, 35: "standby"}), 10_000).verdict == "unknown"
    assert steps_down(held(THAWS | {22: TIMED_OUT}), 10_000).verdict == "unknown"
    assert steps_down(held({0: TIMED_OUT, 25: "standby"}), 10_000).verdict == "pass"


@pytest.mark.parametrize("silent", [{"third": {10: TIMED_OUT}}, {"new": {5: "primary", 10: TIMED_OUT}}])
def test_a_server_that_fell_silent_may_be_a_second_leader(silent: dict[str, Any]) -> None:
    assert verdicts(held({0: DOWN}, **silent))[:2] == ["unknown", "unknown"]


def test_a_server_that_is_down_is_no_second_leader() -> None:
    assert verdicts(held({0: DOWN}, third={10: DOWN})) == ["pass"] * 3


def test_an_observer_that_stopped_proves_nothing() -> None:
    recorded = held({0: DOWN})
    recorded.events = [event for event in recorded.events if event.kind != "role" or event.at < T0 + 10 * SECOND]
    assert verdicts(recorded)[:2] == ["unknown", "unknown"]


def test_writes_before_the_fault_alone_prove_nothing() -> None:
    assert single_leader.check(held({0: DOWN}, served_s=END_S), 0).verdict == "unknown"


def test_a_leader_that_followed_in_between_may_be_elected_again() -> None:
    roles = {0: DOWN, 10: "standby", 30: "primary"}
    recorded = held(roles, *writes(NEW, 5, 28), *writes(OLD, 30, 60), new={5: "primary", 29: "standby"}, served_s=60)
    found = single_leader.check(recorded, 0)
    assert (found.verdict, found.why.partition(": ")[2]) == ("pass", f"{OLD}, {NEW}, {OLD}")
    assert (all_two_leader_periods(recorded), failover.check(recorded, 1).measured) == ([], 2)


def test_a_former_standby_that_promotes_itself_beside_the_leader_is_no_election() -> None:
    assert verdicts(held({0: DOWN, 10: "standby", 30: "primary"}, *writes(OLD, 30, 60))) == ["fail"] * 3


def test_a_missed_answer_of_a_leader_that_keeps_acknowledging_is_no_leader_change() -> None:
    recorded = held({1: TIMED_OUT, 2: "primary", 4: "standby"}, *writes(OLD, 0, 3))
    assert failover.check(recorded, 1).measured == 1


def test_a_leader_is_known_to_stay_only_while_it_shows_itself() -> None:
    assert leader_stays(held({}, new={}, served_s=END_S), 0).verdict == "pass"
    assert leader_stays(held({3: TIMED_OUT}, new={}, served_s=END_S), 0).verdict == "unknown"
    assert leader_stays(held({}, new={5: TIMED_OUT, 9: "standby"}, served_s=58), 0).verdict == "fail"


def test_a_write_names_its_server_by_the_identity_that_the_observer_saw() -> None:
    recorded = held({0: DOWN})
    for event in recorded.events:
        event.data["identity"] = f"who is {event.data.get('instance')}"
    recorded.operations += writes(f"who is {NEW}", 5, END_S, "postgresql/persistent")
    assert single_leader.check(recorded, 0).why.endswith(f"leaders in order: {OLD}, {NEW}")


def test_servers_that_all_work_at_once_and_masters_of_other_sets_are_not_two_leaders() -> None:
    roles = [event for n in (0, 1) for event in says(f"identity-{n}", {-2: "active"}, "identity")]
    roles += [event for n in (0, 1) for event in says(f"redis-master-{n}", {-2: "master"}, "redis")]
    assert all_two_leader_periods(a_round([], roles)) == []
    [both] = all_two_leader_periods(a_round([], roles + says("redis-replica-1", {-2: "replica", 9: "master"}, "redis")))
    assert both.store == "redis-2"


def test_a_refusal_shows_that_clients_tried_the_new_leader_while_the_old_one_still_accepted_writes() -> None:
    recorded = held({10: "standby"}, *writes(OLD, 0, 7), served_s=10)
    assert single_leader.check(recorded, 0).verdict == "unknown"
    refused = [replace(op, outcome="fail") for op in writes(NEW, 8, 10)]
    assert single_leader.check(replace(recorded, operations=recorded.operations + refused), 0).verdict == "pass"


def test_a_stock_clients_write_is_a_plain_one_where_other_writes_wait_for_a_replica() -> None:
    recorded = held(THAWS)
    recorded.applications = writes(OLD, 21, 22, "postgresql/stock")
    recorded.settings["patient_paths"] = ["postgresql/patient-plain"]
    recorded.patient += writes(OLD, -2, 0, "postgresql/patient-plain")
    assert verdicts(recorded) == ["pass"] * 3
    assert "5 writes without WAIT" in failover.check(recorded, 1, returns=True).why


def test_transfers_that_never_reached_the_new_leader_prove_nothing() -> None:
    recorded = held({}, *writes(OLD, 0, END_S), served_s=END_S)
    first, last = recorded.operations[0].id, recorded.operations[-1].id
    recorded.transfers = [
        Transfer(first, {"a": ("", 0), "b": ("", 0)}),
        Transfer(last, {"a": (first, -1), "b": (first, 1)}),
    ]
    assert transfers.reads_in_order(recorded, 0).why.startswith(f"{NEW} led at the end, but no transfer reached it")
