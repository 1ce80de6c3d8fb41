"""Advice has one voice: the cause that was seen, and the change that meets the limit."""

from dataclasses import asdict, replace
from types import SimpleNamespace

import pytest

from chaosblink.history import Event, FinalRead
from chaosblink.judgement.checkers.maintenance import MAINTENANCE
from chaosblink.judgement.impact.downtime import downtimes_worst_first
from chaosblink.products.redis.waits import down_after_within, sentinel_waits
from chaosblink.recording import traits
from chaosblink.report.diagnosis.diagnosis import diagnose
from chaosblink.report.diagnosis.explanation import explain_outage
from chaosblink.report.rounds.figures import round_figures
from tests.support.synthetic_history import SECOND, T0, a_round, around, role
from tests.support.verdicts import a_verdict

PATH = "redis-1/fresh"
OLD, NEW = "redis-1-a", "redis-1-b"


def broken(checker, figure, bound, facts=(), **arguments):
    row = {"experiment": "e", "promise": checker, "verdict": "fail", "why": "", "bound": bound, "facts": [*facts]}
    promise = SimpleNamespace(id=checker, checker=checker, arguments=arguments, bound_key="redis.back_within")
    return [a_verdict(row | {"measured": {"rounds": [figure], "max": figure}}, promise)]


def says(server, name, *seconds):
    return [role(1000 * at, server, name, "redis") for at in seconds]


@pytest.mark.parametrize(("led_s", "mark"), [(31, "led. "), (50, "led (partly unexplained). ")])
@pytest.mark.parametrize("known", [{"detects_in_ms": 30_000}, {"waits": [*map(asdict, sentinel_waits(30_000, 1000))]}])
def test_headline_and_detail_blame_the_same_timeout(known, led_s, mark):
    events = [*says(OLD, "master", -1), *says(NEW, "replica", -1), *says(OLD, "", 0.01)]
    events += says(NEW, "master", led_s, led_s + 8)
    writes = around([("fail", led_s), ("ok", 8)], PATH, 50)
    recorded = a_round(writes, events, component="redis", set=1, victims=[OLD], **known)
    recorded.fault_events("bitten")[0].data.update(fault="kill", victims=[OLD], **traits.timeline_data("kill"))
    verdicts, rounds = broken("outage", 1000 * led_s, 20_000, paths=[PATH]), [round_figures(recorded)]
    [found] = diagnose({}, verdicts, rounds)
    detail, _ = explain_outage(downtimes_worst_first(verdicts, rounds)[0])
    assert f"{mark}{found.causes[0][:-1]} (`down-after-milliseconds`)" in detail
    assert found.fixes[0].startswith("Lower `down-after-milliseconds` to 10000.")


@pytest.mark.parametrize(
    ("limit", "other", "value"), [(30_000, 0, 15_000), (4000, 0, 1500), (8000, 5000, 2000), (2000, 0, 0)]
)
def test_the_proposed_timeout_leaves_room_for_the_rest_of_the_failover(limit, other, value):
    assert down_after_within(limit, other) == value


@pytest.mark.parametrize(("old_role", "is_cured"), [("master", True), ("replica", False)])
def test_a_forced_failover_is_named_with_its_cure_only_if_the_old_master_went_on_leading(old_role, is_cured):
    writes = [replace(op, server=OLD if op.end < T0 + SECOND else NEW) for op in around([("ok", 20)], PATH, 100)]
    held = [op.id for op in writes if not T0 + SECOND / 4 < op.end < T0 + SECOND]
    events = [*says(OLD, "master", -1), *says(NEW, "replica", -1), *says(OLD, old_role, 0.9, 10)]
    events += [*says(NEW, "master", 1, 20), *says(OLD, "replica", 10.05, 20)]
    events.append(Event(T0, MAINTENANCE, {"begins": "sh", "before": {}}))
    reads = [FinalRead("redis-1", NEW, "master", 9, held)]
    recorded = a_round(writes, events, reads, component="servers", victims=[])
    [found] = diagnose({"redis": {}}, broken("durability", 7, 0, stores="all"), [round_figures(recorded)])
    assert found.cures_loss == is_cured
    assert (f"The old leader went on leading: {OLD} and {NEW} both led for 9.0 s." in found.causes) == is_cured
    assert ("`CLIENT PAUSE 14000 WRITE`" in str(found.fixes)) == is_cured


@pytest.mark.parametrize(
    ("fault", "new_leader_writes", "is_named"),
    [("isolate", "ok", True), ("isolate", "fail", False), ("isolate", "unnamed", True), ("kill", "ok", False)],
)
def test_a_client_that_waits_for_a_partition_beside_a_working_leader_gets_the_cure(fault, new_leader_writes, is_named):
    events = [*says(OLD, "master", -1, 30, 59), *says(NEW, "replica", -1), *says(NEW, "master", 6, 30, 70)]
    outcome = new_leader_writes.replace("unnamed", "ok")
    writes = around([("fail", 6), (outcome, 54), ("ok", 10)], "redis-1/persistent", 100)
    writes = [replace(op, server=OLD if op.end < T0 + SECOND else NEW) for op in writes]
    writes += around([("fail", 61), ("ok", 9)], PATH, 100)
    if new_leader_writes == "unnamed":
        writes = [replace(op, server="") for op in writes]
    recorded = a_round(writes, events, component="redis", set=1, victims=[OLD], held_until=T0 + 60 * SECOND)
    recorded.fault_events("bitten")[0].data.update(fault=fault, victims=[OLD], **traits.timeline_data(fault))
    down = {"what": "down_at_undo", "round": recorded.number, "clients": [PATH]}
    [found] = diagnose({}, broken("outage", 61_000, 30_000, [down], paths=[PATH]), [round_figures(recorded)])
    assert (f"{NEW} took over, but clients stayed down while {OLD} was cut off" in str(found.causes)) == is_named
    assert ("`redis-cut-off`" in str(found.fixes)) == is_named
