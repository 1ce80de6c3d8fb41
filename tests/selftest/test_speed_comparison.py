"""The command that compares two commits' speed runs a checkout, and invents no figure."""

from __future__ import annotations

import json
from pathlib import Path

from click.testing import CliRunner

from selftest.measurements import compare


def test_it_runs_the_side_without_a_folder_and_says_what_was_not_measured(tmp_path: Path) -> None:
    steps = [{"load": 30, "verdict": "pass", "recovery_s": 7}, {"load": 75, "verdict": "fail", "recovery_s": 15}]
    search = {"experiment": compare.KILL, "title": "", "capacity": 150, "cores": 2, "shares_cores": True}
    (tmp_path / "highest-load.json").write_text(json.dumps(search | {"steps": steps, "finished": True}))
    (tmp_path / "Makefile").write_text("chaos:\n\tmkdir -p reports/runs/1 && cp *.json reports/runs/1 && false\n")
    said = CliRunner().invoke(compare.main, ["--base", str(tmp_path), "--after", str(tmp_path)]).output
    assert said.count("30 of 150 requests a second") == 2
    assert said.count("not measured") == 10
    assert (tmp_path / "reports/runs/1" / compare.CPU_FILE).exists()


def test_only_the_cpu_during_the_rounds_counts(tmp_path: Path) -> None:
    (file := tmp_path / compare.CPU_FILE).write_text(json.dumps([[0, 0], [10e9, 20], [20e9, 35], [30e9, 35]]))
    assert compare._cores(file, 5 * 10**9, 25 * 10**9) == "1.50 cores"


def test_an_unknown_commit_is_refused_before_anything_runs() -> None:
    done = CliRunner().invoke(compare.main, ["--base", "no-such-commit"])
    assert (done.exit_code, "choose another --base" in done.output) == (2, True)
