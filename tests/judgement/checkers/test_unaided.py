"""Service that returns only after we undo the fault is broken, however short the outage was."""

import json
from dataclasses import replace

import pytest

from chaosblink.history import Event, append_records
from chaosblink.injection.round_timeline import waiting_file_for
from chaosblink.judgement import run_promises
from chaosblink.judgement.checkers import outage
from chaosblink.judgement.checkers.full_redundancy import redundancy
from chaosblink.judgement.checkers.unaided import recovers_unaided
from chaosblink.judgement.promises import Promise
from chaosblink.recording.files import HOLD
from chaosblink.runs import fault_hold, service_monitor
from tests.support.synthetic_history import T0, a_round, around, history
from tests.support.synthetic_scenarios import MS, SECOND

PATH = "postgresql/persistent"


def held(down_s, held_s, events=(), **settings):
    operations = around([("fail", down_s), ("ok", 30)], interval_ms=100)
    return a_round(operations, events, paths={PATH: {"interval_ms": 100}}, held_until=T0 + held_s * SECOND, **settings)


def test_service_that_returns_while_the_fault_lasts_keeps_the_promise():
    found = recovers_unaided(held(3, 15), 0)
    assert (found.verdict, found.why) == ("pass", "2 clients were served while the fault lasted (15000 ms)")


def test_service_that_returns_after_the_undo_breaks_it():
    found = recovers_unaided(held(26, 25), 0)
    assert found.verdict == "fail"
    assert found.why == f"service for {PATH} returned only after we undid the fault, which had lasted 25000 ms"


def test_an_outage_within_its_bound_is_broken_if_an_expired_time_to_live_ended_it():
    expired = Event(T0 + 5 * SECOND, "fault", {"event": "reverted"})
    found = outage.check(held(6, 20, [expired]), 30_000, paths=[PATH])
    assert found.verdict == "fail"
    assert "returned only after we undid the fault" in found.why


def test_a_stock_client_that_hangs_until_the_undo_breaks_it():
    recorded = held(3, 25)
    first, *later = history([("ok", 10)], "postgresql/stock", 250, T0 + 25 * SECOND + MS)
    recorded.applications = [replace(first, start=T0 + MS), *later]
    assert "service for postgresql/stock returned only after" in recovers_unaided(recorded, 0).why


def test_a_client_that_was_silent_proves_nothing():
    recorded = held(3, 25)
    recorded.applications = history([("ok", 3)], "postgresql/stock", 250, T0)
    assert recovers_unaided(recorded, 0).verdict == "unknown"


def test_a_fault_that_was_not_held_proves_nothing():
    assert recovers_unaided(a_round(around([("ok", 30)])), 0).verdict == "unknown"


def test_the_time_to_redundancy_says_that_it_counts_from_the_end_of_the_fault():
    found = redundancy(held(3, 15, redundant_ms=15_300), 1000)
    assert found.why == "full redundancy after 300 ms from the end of the fault, which had lasted 15000 ms"


@pytest.mark.parametrize(
    ("outcome", "server", "ends_at_s", "unserved"),
    [("ok", "db-1", 5, ""), ("fail", "", 22, "were bad"), ("ok", "db-0", 22, "acknowledged by db-0")],
    ids=["after a window", "when the bound has passed", "not on the victim's own writes"],
)
def test_a_hold_ends(tmp_path, monkeypatch, outcome, server, ends_at_s, unserved):
    now = T0
    monkeypatch.setattr(fault_hold.time, "monotonic_ns", lambda: now)
    append_records(tmp_path / "timeline.jsonl", [Event(T0, "fault", {"event": "bitten", "victims": ["db-0"]})])
    clients = service_monitor.ServiceMonitor([], tmp_path / "stock", tmp_path / "load")
    clients.add_writers({PATH: {"interval_ms": 100}}, tmp_path / "history.jsonl")
    fault = fault_hold.FaultHold(tmp_path, clients, bound_s=6, slowest_ms=100)
    assert (fault.poll(), fault.released_ns) == ([], None)
    waiting_file_for(tmp_path / HOLD).touch()
    while not fault.released_ns:
        append_records(tmp_path / "history.jsonl", history([(outcome, 1)], PATH, 100, now, server))
        now += SECOND
        fault.poll()
    answer = json.loads((tmp_path / HOLD).read_text())
    assert answer["until"] == pytest.approx(T0 + ends_at_s * SECOND, abs=SECOND)
    assert bool(answer["unserved"]) == bool(unserved)
    assert unserved in "".join(answer["unserved"])


def test_service_is_not_overdue_by_a_bystanders_bound_if_its_own_counts_from_the_end_of_the_fault(tmp_path):
    def promise(checker, bound, **arguments):
        return Promise(checker, "any", "redis", ["thaw"], checker, bound, "ms", "any", "any", arguments)

    run_promises.store_promises(tmp_path, [promise("applications", 3000), promise("after_heal", 15_000, paths=[PATH])])
    assert fault_hold.longest_bound_s(tmp_path, "thaw", "local") == 15
