"""Redundancy, residue, proof and configured bounds, and a round's files that are missing or broken."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from chaosblink.history import Event, FinalRead, HistoryError, read_operations, to_json_line
from chaosblink.judgement.checkers import UnknownChecker, get_checker, proof
from chaosblink.judgement.checkers.full_redundancy import redundancy
from chaosblink.judgement.checkers.outage import below_configured, configured
from chaosblink.judgement.checkers.proof import residue
from chaosblink.recording.round_folder import load
from tests.support.synthetic_history import T0, a_round, around, history
from tests.support.synthetic_scenarios import SECOND


def answered(seconds: float, redundant: bool, component: str = "postgresql") -> Event:
    data = {"component": component, "redundant": redundant, "why": "" if redundant else "postgresql-0 does not stream"}
    return Event(T0 + round(seconds * SECOND), "redundant", data)


def test_full_redundancy_within_its_bound_passes() -> None:
    events = [answered(0.1, False), answered(9, True), answered(20, False, "vault")]
    assert redundancy.check(a_round([], events, redundant_ms=9000.0), 10_000).verdict == "pass"


def test_full_redundancy_too_late_fails() -> None:
    assert redundancy.check(a_round([], redundant_ms=9000.0), 8000).verdict == "fail"


def test_full_redundancy_never_seen_is_unknown_and_says_why() -> None:
    finding = redundancy.check(a_round([], [answered(0.1, False)], redundant_ms=None), 8000)
    assert finding.verdict == "unknown"
    assert "does not stream" in finding.why


def test_redundancy_lost_again_fails() -> None:
    events = [answered(0.1, False), answered(5, True), answered(8, False)]
    assert "lost again" in redundancy.check(a_round([], events, redundant_ms=5000.0), 8000).why


def test_redundancy_seen_before_the_failure_was_noticed_does_not_count() -> None:
    events = [answered(0.01, True), answered(0.1, False), answered(9, True)]
    assert redundancy.check(a_round([], events, redundant_ms=10.0), 8000).measured == 9000.0


@pytest.mark.parametrize(("held", "complete", "verdict"), [(2, True, "pass"), (1, True, "fail"), (0, False, "unknown")])
def test_a_standby_is_back_only_if_it_has_its_leaders_writes(held: int, complete: bool, verdict: str) -> None:
    written = history([("ok", 0.02)])
    ids = [op.id for op in written]
    leader = FinalRead("postgresql", "postgresql-1", "primary", T0, ids)
    standby = FinalRead("postgresql", "postgresql-0", "standby", T0, ids[:held], complete)
    recorded = a_round(written, [answered(5, True)], [leader, standby], redundant_ms=5000.0)
    assert redundancy.check(recorded, 8000).verdict == verdict


HEALED = Event(T0 + SECOND, "fault", {"event": "healed"})


def test_a_round_without_residue_passes() -> None:
    assert residue.check(a_round([], [HEALED], residue=[]), 0).verdict == "pass"


def test_residue_is_named() -> None:
    finding = residue.check(a_round([], [HEALED], residue=["postgresql-0 is down"]), 0)
    assert (finding.verdict, finding.measured) == ("fail", 1)
    assert "postgresql-0 is down" in finding.why


def test_residue_that_several_undos_found_is_named_once() -> None:
    finding = residue.check(a_round([], [HEALED], residue=["postgresql-0 is down"] * 3), 0)
    assert finding.why.count("postgresql-0 is down") == 1


def test_residue_on_the_timeline_fails_whatever_round_json_says() -> None:
    left = Event(T0 + 2 * SECOND, "fault", {"event": "residue", "proof": {"residue": ["a process in state T"]}})
    assert "state T" in residue.check(a_round([], [HEALED, left], residue=[]), 0).why


@pytest.mark.parametrize(("events", "facts"), [([], {"residue": []}), ([HEALED], {})])
def test_unchecked_residue_is_unknown(events: list[Event], facts: dict) -> None:
    assert residue.check(a_round([], events, **facts), 0).verdict == "unknown"


def bitten(**entry: object) -> Event:
    return Event(T0, "fault", {"event": "bitten", "proof": {"victims": [{"instance": "postgresql-0", **entry}]}})


def test_a_victim_whose_process_is_gone_is_proven() -> None:
    assert proof.check(a_round([], [bitten(pid=4, gone_at=T0)]), 0).verdict == "pass"


@pytest.mark.parametrize("entry", [{}, {"pid": 4, "gone_at": None}])
def test_a_victim_without_proof_is_unknown(entry: dict) -> None:
    finding = proof.check(a_round([], [bitten(**entry)]), 0)
    assert finding.verdict == "unknown"
    assert "no proof that the fault hit postgresql-0" in finding.why


def test_a_second_fault_that_never_took_effect_is_unknown() -> None:
    second = {"event": "injecting", "id": "2", "fault": "disk-loss", "selector": "redis/replica@3"}
    finding = proof.check(a_round([], [bitten(pid=4, gone_at=T0), Event(T0 + SECOND, "fault", second)]), 0)
    assert finding.verdict == "unknown"
    assert "disk-loss of redis/replica@3" in finding.why


def test_a_fault_that_something_else_has_ended_is_unknown() -> None:
    lapsed = Event(T0 + SECOND, "fault", {"event": "lapsed", "fault": "pause", "victims": ["postgresql-0"]})
    finding = proof.check(a_round([], [bitten(pid=4, frozen_at=T0), lapsed]), 0)
    assert finding.verdict == "unknown"
    assert finding.why == "something else ended the fault before we did: pause of postgresql-0"


def test_a_fault_without_victims_or_effect_is_unknown() -> None:
    assert proof.check(a_round([], [bitten(pid=4)], victims=[]), 0).verdict == "unknown"
    silent = a_round([])
    silent.events = []
    assert "no proof that the fault hit" in proof.check(silent, 0).why


BOUNDS = {"postgresql": {"ms": 11_000.0, "formula": "3 x 2 s + promotion", "inputs": {}}}


def test_a_configured_bound_within_the_promise_passes_and_one_above_fails() -> None:
    recorded = a_round([], bounds=BOUNDS)
    assert configured.check(recorded, 12_000).verdict == "pass"
    finding = configured.check(recorded, 10_000)
    assert finding.verdict == "fail"
    assert "3 x 2 s + promotion" in finding.why


def test_without_a_configured_bound_nothing_is_known() -> None:
    recorded = a_round(around([("ok", 5)]), bounds={})
    assert configured.check(recorded, 12_000).verdict == "unknown"
    assert below_configured.check(recorded, None, paths=["{store}/persistent"]).verdict == "unknown"


def test_an_outage_above_the_configured_bound_fails() -> None:
    recorded = a_round(around([("fail", 2), ("ok", 5)]), bounds={"postgresql": {"ms": 1500}})
    assert "allowed: 1500 ms" in below_configured.check(recorded, None, paths=["{store}/persistent"]).why


def test_missing_files_are_problems_and_not_errors(tmp_path: Path) -> None:
    recorded = load(tmp_path / "x" / "round-07")
    assert (recorded.experiment, recorded.number) == ("x", 7)
    assert "folder" in recorded.why_unusable()
    (tmp_path / "round.json").write_text("[]")
    assert "not a JSON object" in load(tmp_path).problems["round.json"]


def test_a_last_line_cut_short_is_left_out(tmp_path: Path) -> None:
    operations = history([("ok", 0.05)])
    file = tmp_path / "history.jsonl"
    file.write_text("".join(map(to_json_line, operations))[:-5])
    assert read_operations(file) == operations[:-1]


@pytest.mark.parametrize("line", ["nonsense", json.dumps({"foreign": 1}), "[]", "3"])
def test_a_foreign_line_is_named(tmp_path: Path, line: str) -> None:
    file = tmp_path / "history.jsonl"
    file.write_text(to_json_line(history([("ok", 0.01)])[0]) + line + "\n")
    with pytest.raises(HistoryError, match=r"history\.jsonl, line 2"):
        read_operations(file)


@pytest.mark.parametrize("name", ["no_such_checker", "finding", "../outage"])
def test_a_checker_is_a_module_with_a_check(name: str) -> None:
    with pytest.raises(UnknownChecker):
        get_checker(name)


@pytest.mark.parametrize(
    ("written", "one_set", "with_logins"),
    [
        ("{}", False, True),
        ('{"described": true}', True, False),
        ('{"described": true, "under_load": true}', True, True),
    ],
)
def test_a_round_of_an_earlier_release_gets_the_facts_that_it_implied(tmp_path, written, one_set, with_logins):
    (tmp_path / "round.json").write_text(written)
    assert (load(tmp_path).one_set, load(tmp_path).with_logins) == (one_set, with_logins)


@pytest.mark.parametrize(
    ("settings", "store"),
    [({"component": "mongos", "led": "mongodb"}, "mongodb"), ({"component": "pgpool"}, "postgresql")],
    ids=["recorded", "an earlier release"],
)
def test_a_fault_in_a_proxy_is_judged_by_the_store_behind_it(tmp_path: Path, settings: dict, store: str) -> None:
    (tmp_path / "round.json").write_text(json.dumps(settings))
    assert load(tmp_path).store == store
