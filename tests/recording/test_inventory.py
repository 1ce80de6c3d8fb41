"""A run that has lost evidence never passes, and judging it again keeps its failures."""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from chaosblink.judgement.verdicts import EVIDENCE_COMPLETE_ID, write_verdicts
from chaosblink.recording import circumstances, inventory, own_tests
from chaosblink.recording.files import CIRCUMSTANCES, INVENTORY
from chaosblink.runs import evidence
from chaosblink.system.text_files import FileError
from tests.support.signoff.runs import EXPERIMENT, _quick_reports, call, edit, keys  # noqa: F401
from tests.support.synthetic_run import build

ROUND, RETRY = f"{EXPERIMENT}/round-01", f"{EXPERIMENT}/round-02"
SUITES, TESTS = "conformance.json", "tests.jsonl"


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A run that has passed, with conformance, tests, and a second round that the plan does not name."""
    run = build(tmp_path_factory.mktemp("whole"), [EXPERIMENT], 2)
    edit(run / "plan.json", lambda plan: plan["rounds"].pop())
    edit(run / "run.json", lambda facts: facts.update(format=1, chaosblink="0.7.0"))
    passed = json.loads((run / "verdicts.json").read_text())[0] | {"experiment": "conformance", "evidence": []}
    (run / SUITES).write_text(json.dumps([passed | {"promise": name} for name in "ab"]))
    for name in "ab":
        own_tests.record(run, name, "pass")
    with circumstances.failed_until_finished(run):
        pass
    call(0, "report", run)
    return run


@pytest.fixture(params=["with an inventory", "of an earlier release"])
def run(request: pytest.FixtureRequest, whole: Path, tmp_path: Path) -> Path:
    ignored = [] if request.param == "with an inventory" else [INVENTORY]
    return shutil.copytree(whole, tmp_path / "run", ignore=shutil.ignore_patterns(*ignored))


def words(run: Path) -> dict[str, str]:
    return {each.promise: each.verdict for each in write_verdicts(run) if each.verdict not in ("pass", "not run")}


def empty(file: Path) -> None:
    file.write_text("")


def drop_the_last_entry(file: Path) -> None:
    if file.suffix == ".json":
        edit(file, list.pop)
    else:
        file.write_text("".join(file.read_text().splitlines(keepends=True)[:-1]))


@pytest.mark.parametrize(
    ("name", "damage"),
    [
        *((name, Path.unlink) for name in ("run.json", SUITES, TESTS, f"{RETRY}/round.json")),
        *((name, empty) for name in ("run.json", TESTS)),
        *((name, drop_the_last_entry) for name in (SUITES, TESTS)),
        (RETRY, shutil.rmtree),
    ],
)
def test_a_loss_counts_until_the_file_is_restored(
    whole: Path, run: Path, name: str, damage: Callable[[Path], None]
) -> None:
    damage(run / name)
    assert words(run)[EVIDENCE_COMPLETE_ID] == words(run)[EVIDENCE_COMPLETE_ID] == "unknown"
    shutil.copytree(whole, run, dirs_exist_ok=True, ignore=shutil.ignore_patterns(INVENTORY, "verdicts.json"))
    assert words(run) == {}


def test_a_recording_that_has_lost_its_writes_is_not_blamed_on_the_servers(run: Path) -> None:
    evidence.redact_and_seal([run / RETRY])
    kept = (history := run / RETRY / "history.jsonl").read_text()
    empty(history)
    assert {*words(run).values()} == {"unknown"}
    history.write_text(kept)
    assert words(run) == {}


def test_every_file_that_is_judged_is_listed(whole: Path, tmp_path: Path) -> None:
    run = shutil.copytree(whole, tmp_path / "run")
    files = [*(run / ROUND).glob("*.json*"), *(run / name for name in ("plan.json", "promises.json"))]
    for file in files:
        empty(file)
    assert len(inventory.describe_losses(run)) == len(files) > 10


@pytest.mark.parametrize("name", [SUITES, "promises.json", "circumstances.json"])
def test_no_command_passes_a_run_that_has_lost_a_file(whole: Path, run: Path, keys: Path, name: str) -> None:  # noqa: F811
    (run / name).unlink()
    missing = f"{name} is missing"
    call(2, "sign", run, "--key", keys / "own")
    assert missing in call(2, "compare", whole, run)
    assert missing in call(2, "combine", run, "--into", run.with_name("all"))
    assert missing in call(1 if name == SUITES else 2, "report", run)
    assert missing in call(2, "sign", run, "--key", keys / "own")
    assert not (run / name).exists()


def test_a_failure_outlives_its_file(run: Path) -> None:
    own_tests.record(run, "c", "fail")
    assert words(run) == {"c": "fail"}
    (run / TESTS).unlink()
    assert words(run) == words(run) == {"c": "fail", EVIDENCE_COMPLETE_ID: "unknown"}


def test_a_failure_outlives_a_recording_that_no_longer_shows_it(run: Path) -> None:
    edit(run / SUITES, lambda tests: tests[0].update(verdict="fail"))
    assert words(run) == {"a": "fail"}
    edit(run / SUITES, lambda tests: tests[0].update(verdict="pass"))
    assert words(run) == {"a": "fail"}


def test_a_killed_run_needs_its_circumstances(whole: Path, tmp_path: Path) -> None:
    run = shutil.copytree(whole, tmp_path / "run", ignore=shutil.ignore_patterns(INVENTORY, "verdicts.json"))
    with circumstances.failed_until_finished(run):
        killed = shutil.copytree(run, tmp_path / "killed", ignore=shutil.ignore_patterns(CIRCUMSTANCES))
    assert "circumstances.json is missing" in call(2, "report", killed)


def test_a_report_during_the_run_does_not_count(run: Path) -> None:
    with circumstances.failed_until_finished(run):
        write_verdicts(run)
        (run / RETRY).rename(run / EXPERIMENT / "interrupted-02")
    assert words(run) == {}


def test_a_damaged_inventory_is_not_replaced(run: Path) -> None:
    empty(run / INVENTORY)
    with pytest.raises(FileError, match=r"inventory\.json is damaged"):
        write_verdicts(run)
