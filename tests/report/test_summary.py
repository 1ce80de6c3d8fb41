"""The summary of a run: three answers beside their promises, the same on the page, in the terminal and for CI."""

from __future__ import annotations

import io
import json
from dataclasses import replace
from pathlib import Path

import pytest
from rich.console import Console

from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.judgement.promises import load
from chaosblink.publish.outputs import judge_and_report, print_run_summary
from chaosblink.recording.recorded_run import read_run
from chaosblink.recording.verdicts import Verdict
from chaosblink.report.markdown import escape_markdown, summary_markdown
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.summary import Summary, read_summary
from chaosblink.report.rounds.figures import measure_experiment
from chaosblink.report.terminal import print_summary
from chaosblink.report.wording import experiment_title
from tests.support.answers import data, logins, writes
from tests.support.synthetic_run import build
from tests.support.verdicts import a_verdict

PROMISES = {promise.id: promise for promise in load()}
HOSTILE = "<img src=x>|[a](javascript:b)`*_\n# c"


def verdict(promise: str, rounds: list[float | None], word: str = "pass") -> Verdict:
    """A verdict on one of the platform's promises."""
    known = [value for value in rounds if value is not None]
    measured = {"rounds": rounds, "median": sorted(known)[len(known) // 2] if known else None}
    measured["max"] = max(known, default=None)
    about = PROMISES[promise]
    return a_verdict({"verdict": word, "bound": about.bound, "unit": about.unit, "measured": measured}, about)


@pytest.fixture(scope="module")
def broken(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A published run of two experiments, the first of which breaks its promise on the outage in round 1."""
    run = build(tmp_path_factory.mktemp("broken"), ["identity-node-kill", "vault-leader-kill"], 2)
    spoiled = build(tmp_path_factory.mktemp("slow"), ["vault-leader-kill"], 1, broken="slow")
    target = run / "vault-leader-kill" / "round-01"
    for file in (spoiled / "vault-leader-kill" / "round-01").glob("*.json*"):
        (target / file.name).write_bytes(file.read_bytes())
    judge_and_report(run)
    return run


def test_writes_without_a_recording_are_not_called_measured() -> None:
    found = writes([verdict("vault-writes-back", [None], "unknown")])
    assert (found.measured, found.promised, found.verdict) == ("not measured", "8 s", "unknown")


def test_late_logins_break_a_shared_promise_but_leave_the_writes_their_own_time(tmp_path: Path) -> None:
    run = build(tmp_path, ["postgresql-primary-kill"], 1, broken="slow-logins")
    [experiment] = read_run(run).experiments
    about = replace(PROMISES["postgresql-switchover-writes-back"], bound=12_000)
    both = replace(verdict(about.id, [13_100.0], "fail"), bound=about.bound)
    found = writes([both], measure_experiment(experiment).rounds)
    assert found.verdict == "fail"
    assert found.remarks == ["writes were back in time, but their promise also covers logins"]
    assert 4_000 < (found.figures["worst"] or 0) < 8_000


def test_a_time_beyond_its_bound_never_looks_like_the_bound() -> None:
    assert format_duration(12_000) == "12 s"
    assert format_duration(12_001) == "12.1 s"


def test_a_loss_that_is_promised_to_be_short_says_how_short() -> None:
    assert data([verdict("partition-loss-is-bounded", [0])], []).promised == "only within 4 s after the fault"
    assert data([verdict("nothing-acknowledged-is-lost", [None], "unknown")], []).measured == "not measured"


def test_a_missing_recording_shows_neither_no_loss_nor_phantoms(earlier_run: Path) -> None:
    for file in earlier_run.glob("postgresql-primary-kill/*/history.jsonl"):
        file.unlink()
    judge_and_report(earlier_run)
    [cell] = [each.data for each in read_summary(earlier_run).faults if each.experiment == "postgresql-primary-kill"]
    assert (cell.verdict, cell.measured, cell.figure, cell.figures["phantom"]) == ("unknown", "not measured", "", 0)


def test_logins_without_a_promise_are_not_called_kept() -> None:
    assert logins([], []).verdict == "not run"


def test_the_fault_that_broke_a_promise_comes_first_and_says_how_to_repeat_it(broken: Path) -> None:
    summary = read_summary(broken)
    assert summary.verdict == "BROKEN"
    assert [fault.verdict for fault in summary.faults] == ["fail", "pass"]
    first: FaultRow = summary.faults[0]
    assert first.title == "The Vault leader is killed"
    assert first.writes.verdict == "fail"
    assert first.writes.figures["worst"] == pytest.approx(14_000, abs=100)
    assert "--seed 1" in first.broken[0].reproduce
    assert f"{summary.kept} of {summary.promises} promises kept" in summary.sentence


def test_the_terminal_and_the_job_page_match_the_first_page(broken: Path, capsys: pytest.CaptureFixture[str]) -> None:
    print_run_summary(broken)
    told = capsys.readouterr().out
    assert "\x1b" not in told, "no colours in a pipe"
    commands = [line for line in told.splitlines() if "repeat it:" in line]
    assert commands, "one can copy it in one piece"
    assert all(len(line) <= 80 for line in told.splitlines() if line not in commands and not line.startswith("- {"))
    page = (broken / "summary.md").read_text(encoding="utf-8")
    for fault in read_summary(broken).faults:
        assert fault.writes.measured.removeprefix("up to ").removesuffix(" s") in told
        assert all(escape_markdown(part) in page for part in fault.data.figure.split("; "))
        assert all(escape_markdown(answer.figure) in page for answer in (fault.writes, fault.logins))
    assert json.loads((broken / "summary.json").read_text(encoding="utf-8"))["verdict"] == "BROKEN"


def test_a_reason_that_many_promises_share_is_shown_once(broken: Path) -> None:
    summary = read_summary(broken)
    alike = replace(summary.faults[0].broken[0], told="history.jsonl is missing")
    faults = [replace(summary.faults[0], broken=[alike, alike, alike], diagnoses=[])]
    told = io.StringIO()
    print_summary(replace(summary, faults=faults, broken=[]), Console(file=told, width=80))
    assert told.getvalue().count("history.jsonl is missing") == 1
    assert "2 more for the same reason" in " ".join(told.getvalue().split())


def test_names_chosen_by_a_user_stay_text(broken: Path) -> None:
    summary: Summary = read_summary(broken)
    told = summary_markdown(replace(summary, faults=[replace(summary.faults[0], title=HOSTILE)]))
    row = next(line for line in told if "img" in line)
    assert r"\<img src\=x\>\|\[a\](javascript\:b)\`\*\_ \# c" in row


def test_the_job_page_has_the_warnings_from_before_the_run(tmp_path: Path) -> None:
    run = build(tmp_path, ["vault-leader-kill"], 1)
    facts = json.loads((run / "run.json").read_text())
    (run / "run.json").write_text(json.dumps(facts | {"warnings": [HOSTILE]}))
    judge_and_report(run)
    assert f"Before the run: {escape_markdown(HOSTILE)}" in (run / "summary.md").read_text().splitlines()


def test_a_fault_has_the_title_of_its_experiment() -> None:
    assert experiment_title("node-kill") == "The node of the PostgreSQL primary is lost"
    assert experiment_title("no such experiment") == "no such experiment"
