"""One leader acknowledges at a time, and one fault causes one leader change."""

from __future__ import annotations

from dataclasses import replace

import pytest

from chaosblink.history import Event, Operation
from chaosblink.judgement.checkers import failover, single_leader
from tests.support.synthetic_history import T0, a_round, role
from tests.support.synthetic_scenarios import MS


def ack(server: str, start_ms: float, end_ms: float) -> Operation:
    start, end = T0 + round(start_ms * MS), T0 + round(end_ms * MS)
    return Operation("postgresql/fresh", "write", f"{server}@{start_ms:g}", start, start, end, "ok", "", server)


ORDERLY = [ack("old", -20, -18), ack("old", -10, 3), ack("new", 4000, 4005), ack("new", 4010, 4012)]


def test_one_leader_after_the_other_is_fine() -> None:
    finding = single_leader.check(a_round(ORDERLY), 0)
    assert finding.verdict == "pass"
    assert "leaders in order: old, new" in finding.why


def test_an_acknowledgement_of_the_old_leader_after_the_new_ones_first_is_reported() -> None:
    finding = single_leader.check(a_round([*ORDERLY, ack("old", 4006, 4009)]), 0)
    assert (finding.verdict, finding.measured) == ("fail", 1)
    assert "old acknowledged 1 writes" in finding.why
    assert "old@4006" in finding.why
    assert "acknowledged again later, so either both led at once or the lead went back and forth" in finding.why


def test_overlapping_brackets_prove_nothing() -> None:
    # It was sent before the new leader's first acknowledgement came back, so their order is unknown.
    finding = single_leader.check(a_round([*ORDERLY, ack("old", 4004, 4009)]), 0)
    assert (finding.verdict, finding.measured) == ("pass", 0)


def test_a_leadership_that_went_back_is_reported_as_such() -> None:
    finding = single_leader.check(a_round([*ORDERLY, ack("old", 9000, 9002)]), 0)
    assert (finding.verdict, finding.measured) == ("fail", 1)
    assert "new acknowledged no more" in finding.why


def test_acknowledgements_that_name_no_server_are_unknown() -> None:
    nameless = [replace(op, server="") for op in ORDERLY]
    finding = single_leader.check(a_round([*ORDERLY, *nameless]), 0)
    assert finding.verdict == "unknown"
    assert "4 of 8" in finding.why


def test_nothing_acknowledged_is_unknown() -> None:
    assert single_leader.check(a_round([replace(op, outcome="fail") for op in ORDERLY]), 0).verdict == "unknown"


BEFORE = [role(-900, "postgresql-0", "primary"), role(-900, "postgresql-1", "standby")]
FAILED_OVER = [
    *BEFORE,
    role(40, "postgresql-0", ""),
    role(3000, "postgresql-1", "primary"),
    role(3500, "postgresql-1", ""),
    role(4000, "postgresql-1", "primary"),
    role(9000, "postgresql-0", "standby"),
]


def test_a_failover_is_reported_with_the_time_of_the_new_leader() -> None:
    found = failover.find_failover(a_round([], FAILED_OVER))
    assert (found.kind, found.promotions, found.new_leader) == ("failed over", ["postgresql-1"], "postgresql-1")
    assert found.new_leader_ms == 2998.0


def test_an_old_leader_that_resumes_restarted_in_place() -> None:
    found = failover.find_failover(
        a_round([], [*BEFORE, role(40, "postgresql-0", ""), role(900, "postgresql-0", "primary")])
    )
    assert (found.kind, found.promotions) == ("restarted in place", ["postgresql-0"])


def test_a_restart_too_fast_to_be_seen_is_a_restart_in_place() -> None:
    assert (
        failover.find_failover(a_round([], [*BEFORE, role(50, "postgresql-0", "primary")])).kind == "restarted in place"
    )


def test_an_old_leader_that_resumes_before_another_is_promoted_makes_two_changes() -> None:
    resumed = [*BEFORE, role(40, "postgresql-0", ""), role(900, "postgresql-0", "primary")]
    finding = failover.check(a_round([], [*resumed, role(4000, "postgresql-1", "primary")]), 1)
    assert (finding.verdict, finding.measured) == ("fail", 2)
    assert "postgresql-0 then postgresql-1" in finding.why


@pytest.mark.parametrize(
    ("silence", "started", "changes"),
    [
        ({"down": False}, "at noon", 1),
        ({"down": False}, "just now", 2),
        ({"down": False}, None, 2),
        ({"down": True}, "at noon", 2),
        ({}, "at noon", 2),
    ],
)
def test_timeouts_are_no_leader_change_if_the_same_process_answers_again(silence, started, changes) -> None:
    def saying(event: Event, **more: object) -> Event:
        return replace(event, data=event.data | more)

    events = [
        saying(BEFORE[0], identity="at noon"),
        BEFORE[1],
        saying(role(540, "postgresql-0", ""), **silence),
        saying(role(900, "postgresql-0", "primary"), identity=started),
        saying(role(1500, "postgresql-0", ""), down=True),
        role(4000, "postgresql-1", "primary"),
    ]
    assert failover.check(a_round([], events), 1).measured == changes


def test_an_old_leader_that_comes_back_as_leader_beside_the_new_one_is_a_second_change() -> None:
    found = failover.find_failover(a_round([], [*FAILED_OVER[:-1], role(9000, "postgresql-0", "primary")]))
    assert found.kind == "several failovers"


def test_a_third_leader_is_a_second_failover() -> None:
    found = failover.find_failover(a_round([], [*FAILED_OVER, role(12_000, "postgresql-2", "primary")]))
    assert found.promotions == ["postgresql-1", "postgresql-2"]


@pytest.mark.parametrize("roles", [[], BEFORE, [role(3000, "postgresql-1", "primary")]])
def test_roles_that_name_no_leader_before_or_after_are_unknown(roles: list[Event]) -> None:
    assert failover.check(a_round([], roles), 1).verdict == "unknown"


def test_other_redis_sets_and_components_do_not_count() -> None:
    roles = [
        role(-900, "redis-master-1", "master", "redis"),
        role(40, "redis-master-1", "", "redis"),
        role(2000, "redis-replica-1", "master", "redis"),
        role(2000, "redis-replica-2", "master", "redis"),
        role(2000, "postgresql-1", "primary"),
    ]
    finding = failover.check(a_round([], roles, component="redis", selector="redis/master@2"), 1)
    assert finding.verdict == "pass"
    assert "redis-replica-1 led after 1998 ms" in finding.why


def test_the_new_leader_is_the_successor_although_the_old_one_still_claims_to_lead() -> None:
    cut_off = [*BEFORE, role(50, "postgresql-0", "primary"), role(20_000, "postgresql-1", "primary")]
    found = failover.find_failover(a_round([], cut_off))
    assert (found.kind, found.new_leader, found.new_leader_ms) == ("failed over", "postgresql-1", 19_998.0)


SERVED = [ack("postgresql-0", -20, -18), ack("postgresql-1", 4000, 4005)]


def flicker(at_ms: float) -> list[Event]:
    """A failover in which the restarted old primary says for 0.3 s that it leads."""
    return [*FAILED_OVER, role(at_ms, "postgresql-0", "primary"), role(at_ms + 300, "postgresql-0", "")]


@pytest.mark.parametrize("at_ms", [900, 5000], ids=["before the promotion", "after the promotion"])
def test_a_restarted_old_leader_counts_only_if_it_acknowledged_a_write(at_ms: int) -> None:
    idle = failover.check(a_round(SERVED, flicker(at_ms)), 1)
    assert (idle.verdict, idle.why.partition(";")[0]) == ("pass", "failed over: postgresql-1 led after 2998 ms")
    for server in ("postgresql-0", ""):
        served = a_round([*SERVED, ack(server, at_ms + 100, at_ms + 105)], flicker(at_ms))
        assert failover.check(served, 1).verdict == "fail"


def test_a_claim_counts_if_the_clients_do_not_know_the_old_leader_by_name() -> None:
    assert failover.check(a_round([ack("raft-7f3a", -20, -18)], flicker(900)), 1).verdict == "fail"


def test_a_claim_counts_if_it_lasts_or_if_the_successor_stepped_down_for_it() -> None:
    lasts = [*FAILED_OVER, role(9500, "postgresql-0", "primary")]
    back_and_forth = [*flicker(5000), role(4900, "postgresql-1", "standby"), role(6000, "postgresql-1", "primary")]
    assert [failover.check(a_round(SERVED, roles), 1).measured for roles in (lasts, back_and_forth)] == [2, 2]


def test_a_leader_that_only_restarted_is_told_from_a_failover() -> None:
    def killed(victim: str, roles: list[Event]) -> bool:
        recorded = a_round(SERVED[:1], roles)
        recorded.fault_events("bitten")[0].data["proof"] = {"victims": [{"instance": victim, "gone_at": T0}]}
        return failover.leader_only_restarted(recorded)

    resumed = [*BEFORE, role(40, "postgresql-0", ""), role(900, "postgresql-0", "primary")]
    assert killed("postgresql-0", resumed)
    assert not killed("postgresql-0", FAILED_OVER)
    assert not killed("postgresql-1", resumed), "the leader was not the victim"
    assert "nothing failed over" in failover.check(a_round(SERVED[:1], resumed), 1).why


def test_a_leader_that_outlasts_its_fault_is_not_said_to_have_restarted() -> None:
    stayed = a_round(SERVED[:1], [*BEFORE, role(300, "postgresql-0", "primary")])
    assert failover.check(stayed, 1).why == "nothing failed over: postgresql-0 led after 298 ms"
