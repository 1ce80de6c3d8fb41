"""`python -m measurements.results` writes its tables from all runs, and touches nothing else on the page."""

from __future__ import annotations

import json
import shutil

import pytest
from click.testing import CliRunner

from chaosblink.judgement import kinds
from measurements import outcomes, results
from measurements.outcomes import Entry
from tests.synthetic_evidence import build

PAGE = "".join(
    f"Prose on {name}.\n<!-- results: {name} -->\nold {name}\n<!-- /results -->\n" for name in ("default", "staged")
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


def reference(tmp_path):
    return (tmp_path / "reference" / "results-by-experiment.md").read_text(encoding="utf-8")


@pytest.fixture(autouse=True)
def three_default_experiments(monkeypatch):
    monkeypatch.setattr(results, "tagged", lambda tag: DEFAULT if tag == "default" else set())


def test_every_run_is_counted_and_each_table_names_one_commit(runs, tmp_path):
    done, page = written(tmp_path, runs, runs / "first")
    assert done.exit_code == 0, done.output
    setup = "Target local, 2 cores, 8 GiB, OpenBao 2.7.2: `chaosblink run --rounds 2`"
    assert f"{setup} at commit aaaaaaa. Runs: **1 broken**." in page
    assert f"{setup} at commit bbbbbbb. Runs: 1 interrupted." in page
    assert "| `postgresql-primary-kill` | 1 | 13.1 s (12 s) |" in page
    assert "| plain writes: 1 of " in page
    assert "| `vault-leader-kill` | promoting 1/2 | 3.10 ms |" in page
    assert [line for line in page.splitlines() if line.startswith(("Prose", "<!--"))] == [
        line for line in PAGE.splitlines() if not line.startswith("old")
    ]


def test_every_experiment_has_a_row_and_a_run_changes_only_its_own_cells(runs, tmp_path):
    (tmp_path / "reference").mkdir()
    earlier = [("redis-master-kill", "local"), ("redis-master-kill", "kind"), ("removed", "local")]
    outcomes.write(tmp_path / "reference/outcomes.csv", [Entry(*each, "kept", "0000000", "") for each in earlier])
    _, page = written(tmp_path, runs / "second")
    _, newest, older, never = (listed := reference(tmp_path)).split("\n## ")
    assert "| `redis-master-kill` | 1 interrupted |  |" in newest
    assert older.splitlines()[3:] == ["| `redis-master-kill` |  | 1 kept |"]
    assert "| `node-kill` |" in never
    assert listed.count("0000000") == listed.count("bbbbbbb") == 1
    assert all(f"`{file.stem}`" in listed for file in kinds.files_in(results.EXPERIMENTS).values())
    assert "old staged" in page, "a table without runs stays"
    assert (written(tmp_path, runs / "second", text=page)[1], reference(tmp_path)) == (page, listed)


def test_a_later_run_does_not_hide_a_broken_one(runs, tmp_path):
    _, red = written(tmp_path, runs / "first")
    assert written(tmp_path, runs / "first", text=red)[1] == red, "a run counts once"
    _, page = written(tmp_path, runs / "second", text=red)
    assert "| `postgresql-primary-kill` | 1 interrupted; besides: **1 broken** |  |" in reference(tmp_path)
    assert "| 1 interrupted; besides: **1 broken** |" in page


def test_the_reference_page_is_what_the_record_generates():
    folder = results.PAGE.parent / "reference"
    names = {file.stem for file in kinds.files_in(results.EXPERIMENTS).values()}
    assert reference(folder.parent) == outcomes.page(outcomes.read(folder / "outcomes.csv"), names)


@pytest.mark.parametrize("text", ["Prose.\n", "<!-- results: default -->\nProse.\n" + PAGE, PAGE + PAGE])
def test_a_page_with_wrong_markers_is_left_alone(runs, tmp_path, text):
    done, page = written(tmp_path, runs / "second", text=text)
    assert (done.exit_code, page) == (2, text)
    assert "needs the lines `<!-- results: default -->`" in done.output


def test_a_folder_without_a_run_is_refused(tmp_path):
    done, page = written(tmp_path, tmp_path)
    assert (done.exit_code, page) == (2, PAGE)
    assert "holds no chaos run" in done.output
