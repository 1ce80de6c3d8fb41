"""After a slow stretch, a round waits long enough to tell a late server from one that never returns."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from chaosblink.components.server import Redundancy
from chaosblink.history import Event, read_events, write_lines
from chaosblink.judgement import promises
from chaosblink.runs import extra_time
from tests.checkers.test_not_timed_stretches import ALWAYS, BACK, judged, machine, promise, recorded
from tests.synthetic_history import T0
from tests.synthetic_scenarios import SECOND

SILENT, COPYING, WHOLE = Redundancy(False, "silent"), Redundancy(False, "copying"), Redundancy(True, "whole")


def said(answer: Redundancy, at_s: float = 1, component: str = "postgresql") -> Event:
    data = {"component": component, "redundant": answer.ok, "why": answer.why}
    return Event(T0 + round(at_s * SECOND), "redundant", data)


@pytest.mark.parametrize(
    ("before", "within", "added"),
    [
        ([said(WHOLE), said(SILENT)], 30, ["copying", "whole"]),
        ([said(SILENT), said(WHOLE, component="pgpool")], 30, ["copying", "whole"]),
        ([said(SILENT), said(WHOLE)], 30, []),
        ([said(SILENT, component="pgpool")], 30, []),
        ([said(SILENT)], 0, []),
    ],
    ids=["not back", "only another component is back", "back", "never asked", "nothing is promised"],
)
def test_only_a_component_that_is_not_back_is_asked_again(
    before: list[Event], within: float, added: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(extra_time, "ASK_EVERY_S", 0)
    timeline, answers, lines = tmp_path / "timeline.jsonl", iter([SILENT, COPYING, COPYING, WHOLE]), []
    write_lines(timeline, before)
    extra_time.until_redundant(timeline, "postgresql", lambda: next(answers), within, lines.append)
    assert [event.data["why"] for event in read_events(timeline)[len(before) :]] == added
    assert len(lines) == bool(added)


def test_the_wait_ends_if_the_server_never_returns(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(extra_time, "ASK_EVERY_S", 0)
    write_lines(timeline := tmp_path / "timeline.jsonl", [said(SILENT)])
    extra_time.until_redundant(timeline, "postgresql", lambda: SILENT, 0.02, print)
    assert read_events(timeline) == [said(SILENT)]


@pytest.mark.parametrize(("name", "seconds"), [("kill", 60), ("freeze", 30), ("restart", 0)])
def test_the_extra_time_is_the_promised_one(name: str, seconds: float, tmp_path: Path) -> None:
    own = {"kill": promise("redundancy", 60000, "ms"), "freeze": promise("redundancy", 30000, "ms"), "restart": BACK}
    promises.store(tmp_path, [replace(each, id=where, experiments=[where]) for where, each in own.items()])
    assert extra_time.bound_s(tmp_path, name, "local") == seconds


@pytest.mark.parametrize(
    ("watched_s", "back_s", "verdict"), [(20, None, "unknown"), (31, None, "fail"), (31, 25, "not timed")]
)
def test_twice_the_bound_is_enough_for_a_verdict_on_a_slow_machine(
    watched_s: float, back_s: float | None, verdict: str
) -> None:
    events = [*machine(ALWAYS), said(SILENT), *([said(WHOLE, back_s)] if back_s else [])]
    whole = recorded(events, redundant_ms=back_s and 1000 * back_s)
    cut = replace(whole, events=[event for event in whole.events if event.at <= T0 + watched_s * SECOND])
    assert judged(promise("redundancy", 15000, "ms"), cut).verdict == verdict
