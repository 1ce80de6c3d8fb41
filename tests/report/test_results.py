"""`python -m measurements.results` writes its tables from all runs, and touches nothing else on the page."""

from __future__ import annotations

import json
import shutil

import pytest
from click.testing import CliRunner

from measurements import results
from tests.synthetic_evidence import build

PAGE = "".join(
    f"Prose on {name}.\n<!-- results: {name} -->\nold {name}\n<!-- /results -->\n"
    for name in ("default", "staged", "experiments")
)
DEFAULT = {"postgresql-primary-kill", "vault-leader-kill", "redis-master-kill"}


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    """A broken run, and one of another commit that was interrupted before any round."""
    parent = tmp_path_factory.mktemp("runs")
    first, second = build(parent / "first"), parent / "second"
    facts = json.loads((first / "run.json").read_text(encoding="utf-8"))
    facts["command"] = "chaosblink run --seed 7 --rounds 2 --baseline /home/someone/run"
    second.mkdir()
    shutil.copy(first / "plan.json", second)
    for folder, commit in ((first, "aaaaaaa"), (second, "bbbbbbb")):
        (folder / "run.json").write_text(json.dumps(facts | {"commit": commit}), encoding="utf-8")
    return parent


def written(tmp_path, *folders, text=PAGE):
    page = tmp_path / "results.md"
    page.write_text(text, encoding="utf-8")
    done = CliRunner().invoke(results.main, ["--page", str(page), *map(str, folders)])
    return done, page.read_text(encoding="utf-8")


def test_every_run_is_counted(runs, tmp_path, monkeypatch):
    monkeypatch.setattr(results, "tagged", lambda tag: DEFAULT if tag == "default" else set())
    done, page = written(tmp_path, runs, runs / "first")
    assert done.exit_code == 0, done.output
    assert (
        "Target local, 2 cores, 8 GiB, OpenBao 2.7.2: `chaosblink run --rounds 2` at commits aaaaaaa, bbbbbbb. "
        "2 runs: 1 interrupted, **1 broken**."
    ) in page
    assert "| `postgresql-primary-kill` | 1 | 13.1 s (12 s) |" in page
    assert "| plain writes: 1 of " in page
    assert "| `vault-leader-kill` | promoting 1/2 | 3.10 ms |" in page
    assert "| `postgresql-primary-kill` | 1 interrupted, **1 broken** (aaaaaaa, bbbbbbb) | not measured |" in page
    assert [line for line in page.splitlines() if line.startswith(("Prose", "<!--"))] == [
        line for line in PAGE.splitlines() if not line.startswith("old")
    ]


def test_every_experiment_has_a_row_and_a_run_changes_only_its_own_cells(runs, tmp_path):
    earlier = "| `redis-master-kill` | kept (0000000) | 2 kept (1111111) |\n| `removed` | kept (0000000) | - |"
    _, page = written(tmp_path, runs / "second", text=PAGE.replace("old experiments", earlier))
    assert "| `redis-master-kill` | interrupted (bbbbbbb) | 2 kept (1111111) |" in page
    assert "| `node-kill` | - | not measured |" in page
    assert "| `storm` | not measured | - |" in page
    assert page.count("\n| `") == len(list(results.EXPERIMENTS.rglob("*.yaml")))
    assert "old staged" in page, "a table without runs stays"
    assert written(tmp_path, runs / "second", text=page)[1] == page


def test_a_later_run_does_not_hide_a_broken_one(runs, tmp_path, monkeypatch):
    monkeypatch.setattr(results, "tagged", lambda tag: DEFAULT if tag == "default" else set())
    _, red = written(tmp_path, runs / "first")
    assert written(tmp_path, runs / "first", text=red)[1] == red, "a run counts once"
    _, page = written(tmp_path, runs / "second", text=red)
    assert "| `postgresql-primary-kill` | interrupted (bbbbbbb); besides: **1 broken** | not measured |" in page
    assert "| 1 interrupted; besides: **1 broken** |" in page
    assert page.count("| `postgresql-primary-kill` | local | **broken** | aaaaaaa |") == 1


def test_broken_runs_that_only_a_cell_shows_are_kept_too(runs, tmp_path):
    earlier = "| `redis-master-kill` | 1 kept, **2 broken** (0000000, 1111111) | not measured |"
    _, page = written(tmp_path, runs / "second", text=PAGE.replace("old experiments", earlier))
    assert "| `redis-master-kill` | interrupted (bbbbbbb); besides: **2 broken** |" in page
    assert page.count("| local | **broken** | 0000000 or 1111111 |") == 2


@pytest.mark.parametrize("text", ["Prose.\n", "<!-- results: experiments -->\nProse.\n" + PAGE, PAGE + PAGE])
def test_a_page_with_wrong_markers_is_left_alone(runs, tmp_path, text):
    done, page = written(tmp_path, runs / "second", text=text)
    assert (done.exit_code, page) == (2, text)
    assert "needs the lines `<!-- results: experiments -->`" in done.output


def test_a_folder_without_a_run_is_refused(tmp_path):
    done, page = written(tmp_path, tmp_path)
    assert (done.exit_code, page) == (2, PAGE)
    assert "holds no chaos run" in done.output
