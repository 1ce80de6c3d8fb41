"""The command that compares two commits' speed runs a checkout, and invents no figure."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from selftest.measurements import compare
from selftest.measurements.checkout import DURATIONS, Checkout, Time
from tests.support import synthetic_run

KILL = "vault-leader-kill"
MAKEFILE = """
chaos:
\tmkdir -p reports/runs && cp -r run reports/runs/1$(ROUNDS)
\t@echo running the conformance suites
\tsleep 0.3 && echo [] > reports/runs/1$(ROUNDS)/conformance.json && false
"""


@pytest.fixture
def run(tmp_path: Path) -> Path:
    return synthetic_run.build(tmp_path / "run", [KILL], rounds=2)


def rows(*arguments: str | Path) -> dict[str, list[str]]:
    """Return the cells of the printed tables, by their row's first."""
    done = CliRunner().invoke(compare.main, [*map(str, arguments)])
    assert done.exit_code == 0, done.output
    cells = [line.removeprefix("| ").removesuffix(" |").split(" | ") for line in done.stdout.splitlines()]
    return {first: others for first, *others in cells}


def side_that_runs(code: str, folder: Path) -> Checkout:
    side = Checkout("a stand-in", cpu_limit_s=1, runs=[])
    side.program = folder / "program"
    side.program.write_text(f"#!{sys.executable}\n{code}")
    side.program.chmod(0o700)
    return side


def test_it_runs_the_side_without_a_folder_and_says_what_was_not_measured(run: Path, tmp_path: Path) -> None:
    (tmp_path / "Makefile").write_text(MAKEFILE)
    table = rows("--base", tmp_path, "--after", run, "--only=chaos", "--only=suites")
    durations = json.loads((tmp_path / "reports/runs/1" / DURATIONS).read_text())
    assert 0 < durations["suites"] < durations["chaos"]
    assert table["`make chaos` once installed"] == [f"{durations['chaos']:.1f} s", "not measured", ""]
    assert table["its conformance suites"] == [f"{durations['suites']:.1f} s", "not measured", ""]
    assert not any("kind" in title or "CPU" in title for title in table)


def test_it_pools_the_given_runs_and_needs_no_checkout_for_them(run: Path) -> None:
    sides = ["--base=no-such-commit", "--before", run, "--after", run, "--after", run]
    table = rows(*sides, "--only=round", "--only=outages")
    before, after, ratio = table["an average round of the six experiments"]
    assert (before, ratio) == (after, "1.00")
    rounds_before, rounds_after, writes_before, writes_after, *_ = table[f"`{KILL}`"]
    assert (rounds_before, rounds_after) == ("2", "4")
    assert writes_before == writes_after != "not measured"


def test_without_the_owners_chart_its_figure_is_not_measured(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("OWNERS_CHART", raising=False)
    assert ["not measured", "not measured", ""] in rows("--only=chart").values()


def test_a_command_is_stopped_at_the_limit_and_its_ratio_is_only_a_bound(tmp_path: Path) -> None:
    stopped = side_that_runs("while True: pass", tmp_path).cpu_time("report", scratch=tmp_path, exit_codes=(0,))
    assert compare._time_text(stopped) == "no answer within the limit of 1 s"
    assert compare._ratio_text(stopped, Time(0.25)) == "under 0.25"


@pytest.mark.parametrize("code", ["raise SystemExit(2)", "raise KeyError"])
def test_a_command_that_fails_has_no_time(code: str, tmp_path: Path) -> None:
    assert side_that_runs(code, tmp_path).cpu_time("report", scratch=tmp_path, exit_codes=(0, 1)) is None


def test_an_unknown_commit_is_refused_before_anything_runs() -> None:
    done = CliRunner().invoke(compare.main, ["--base", "no-such-commit"])
    assert (done.exit_code, "choose another --base" in done.output) == (2, True)
