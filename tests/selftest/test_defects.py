"""The planted defects still fit the project, only the right verdict detects them, and false alarms are counted."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest
from click.testing import CliRunner

from blinkchamber.locations import CHART, SUITES
from chaosblink.experiments.methods import with_all_steps
from chaosblink.instances import PlatformError
from chaosblink.judgement import promises
from chaosblink.system.locations import ROOT
from chaosblink.system.yaml_files import read_yaml
from selftest.defects import __main__ as runner
from selftest.defects import catalog, false_alarms, planting
from tests.support.synthetic_run import build

NAMES = sorted(file.stem for file in catalog.FOLDER.glob("*.yaml"))


@pytest.fixture(scope="module")
def experiments_of() -> dict[str, tuple[str, ...]]:
    return {promise.id: promise.experiments for promise in promises.load()}


@pytest.mark.parametrize("name", NAMES)
def test_a_defect_still_applies(name: str, experiments_of: dict[str, tuple[str, ...]]) -> None:
    defect = catalog.load([name])[name]  # tries its patches
    for file, text in catalog.patched([planting.NO_REPEATS, planting.SHORT_EXTRA_WATCH, *defect.patches]).items():
        assert text != (ROOT / file).read_text()
        if file.endswith(".py"):
            compile(text, file, "exec")
    for variable in (value.partition(".env.")[2].partition("=")[0] for value in defect.values if ".env." in value):
        assert any(variable in script.read_text() for script in CHART.glob("files/*/*.sh"))
    if defect.experiment:
        assert defect.experiment in experiments_of[defect.breaks]
    else:
        files = [ROOT / defect.test] if defect.test else (SUITES / defect.suite).glob("*.py")
        function = defect.breaks.rpartition("/")[2].replace("-", "_")
        assert any(f"{function}(" in file.read_text() for file in files)


def test_the_manual_explains_every_key_of_a_defect() -> None:
    page = (ROOT / "selftest/defects/README.md").read_text()
    assert [key for key in catalog.Defect.__struct_fields__ if f"`{key}`" not in page] == []


def test_every_sample_has_three_defects_and_each_gets_its_turn() -> None:
    defects = catalog.load()
    samples = [catalog.sample(defects, number) for number in range(7)]
    assert {len(each) for each in samples} == {3}
    assert {name for each in samples for name in each} == {name for name, defect in defects.items() if defect.ci}


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("patches: [{file: tox.ini, old: no such text, new: x}]", "occurs 0 times"),
        ("patches: [{file: tox.ini, old: testenv, new: x}]", "must occur once"),
        ("patches: [{file: ../tox.ini, old: a, new: x}]", "not a path within"),
        ("patches: [{file: missing, old: a, new: x}]", "No such file"),
        ("valeus: [a=b]", "unknown field `valeus`"),
        ("values: [a=b]\nsuite: vault", "exactly one of"),
        ("values: [a=b]\nrounds: 0", ">= 1"),
        ("values: [", "while parsing"),
        ("", "give values"),
    ],
)
def test_a_bad_file_is_refused_in_one_line(tmp_path: Path, text: str, said: str) -> None:
    (tmp_path / "bad.yaml").write_text(f"title: t\nbreaks: b\nbecause: c\nexperiment: e\n{text}")
    with pytest.raises(PlatformError, match=rf"^.*bad\.yaml.*{said}.*$"):
        catalog.load(folder=tmp_path)


def test_only_the_copy_is_patched_and_servers_import_from_it(tmp_path: Path) -> None:
    patch = catalog.Patch("platform/identity/zitadel_standin/passwords.py", "LONGEST = 72", "LONGEST = 7")
    program = "from zitadel_standin.passwords import LONGEST; raise SystemExit(LONGEST)"
    with planting.copied([patch], tmp_path / "log") as copy:
        assert copy.run("python3", "-I", "-c", program) == 7
        assert patch.old in (ROOT / patch.file).read_text()
    assert not copy.root.exists()


@pytest.fixture(scope="module")
def broken(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(tmp_path_factory.mktemp("run"), ["postgresql-primary-kill"], 2, "never-back", seed=2)


@pytest.mark.parametrize(
    ("promise", "because", "detected"),
    [
        ("postgresql-writes-back", "did not recover", True),
        ("postgresql-writes-back", "another reason", False),
        ("fault-is-gone", ".", False),
        ("no-such-promise", ".", False),
    ],
)
def test_only_the_named_promise_and_reason_count(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, broken: Path, promise: str, because: str, detected: bool
) -> None:
    defect = catalog.Defect("title", promise, because, experiment="postgresql-primary-kill", command="true", rounds=2)
    monkeypatch.setattr(planting, "attempt", lambda *_: planting.result(defect, broken))
    assert runner.detect("name", defect, tmp_path) is detected
    assert (tmp_path / "results.jsonl").read_text().count("\n") == (1 if detected else 2)


@pytest.mark.parametrize("verdict", ["not timed", "unknown", "not run"])
def test_a_busy_machine_detects_nothing(verdict: str) -> None:
    defect = catalog.Defect("title", "promise", "late", experiment="any", command="true")
    assert not defect.detected_by(verdict, "late")


@pytest.mark.parametrize(
    ("verdicts", "detected"),
    [
        (["not timed", "not timed", "fail"], True),
        (["not timed", "not timed", "not timed"], False),
        (["not timed", "pass"], False),
        (["unknown"], False),
    ],
)
def test_a_round_that_was_not_timed_is_repeated_at_most_twice(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, verdicts: list[str], detected: bool
) -> None:
    defect = catalog.Defect("title", "promise", "late", experiment="any", command="true")
    monkeypatch.setattr(planting, "attempt", lambda _, number, __: (verdicts[number - 1], "late"))
    assert runner.detect("name", defect, tmp_path) is detected
    assert (tmp_path / "results.jsonl").read_text().count("\n") == len(verdicts)


@pytest.mark.parametrize("rounds", [1, 15, 300, 100_000])
def test_the_bound_agrees_with_its_closed_forms(rounds: int) -> None:
    assert false_alarms.upper_bound(0, rounds) == pytest.approx(1 - 0.05 ** (1 / rounds))
    assert false_alarms.upper_bound(1, 1) == 1
    rate = false_alarms.upper_bound(1, rounds + 1)
    assert (1 - rate) ** rounds * (1 + rounds * rate) == pytest.approx(0.05)


def test_rounds_add_up_without_copies_and_planted_defects(tmp_path: Path, broken: Path) -> None:
    def counted() -> tuple[int, str]:
        done = CliRunner().invoke(false_alarms.main, [str(tmp_path)])
        return done.exit_code, "".join(line for line in done.output.splitlines() if "confidence" in line)

    assert counted() == (2, "")
    shutil.copytree(build(tmp_path / "a", ["postgresql-primary-kill"], 1), tmp_path / "copy")
    facts = shutil.copytree(broken, tmp_path / "b") / "run.json"
    assert counted() == (1, "1 of 3 rounds: at most 86.5 % false alarms, 95 % confidence")
    facts.write_text(json.dumps(json.loads(facts.read_text()) | {"commit": "abc" + planting.PLANTED}))
    assert counted() == (0, "0 of 1 rounds: at most 95 % false alarms, 95 % confidence")


def test_shorter_waits_leave_the_default_experiments_usable(tmp_path: Path) -> None:
    shutil.copytree(ROOT / "experiments", tmp_path / "experiments")
    (tmp_path / "platform").mkdir()
    described = Path(shutil.copy(ROOT / "platform/description.yaml", tmp_path / "platform"))
    (defect,) = catalog.load(["pgpool-writes-to-standby"]).values()
    planting._shorten(defect, tmp_path)
    assert f"within: {defect.wait_s}" in described.read_text()
    assert with_all_steps(read_yaml(tmp_path / f"experiments/{defect.experiment}.yaml"))["method"]


def test_a_defect_is_left_out_without_the_programs_that_it_needs() -> None:
    defects = catalog.load(["identity-page-without-form", "redis-aof-off"])
    assert list(catalog.with_programs(defects, ["zitadel.program=release"])) == ["redis-aof-off"]
    ready = catalog.with_programs(defects, ["zitadel.program=release", "zitadel.login=."])
    assert ready["identity-page-without-form"].values == ("zitadel.program=release", f"zitadel.login={Path.cwd()}")
    assert ready["redis-aof-off"] == defects["redis-aof-off"]
    refused = CliRunner().invoke(runner.main, ["identity-page-without-form"])
    assert (refused.exit_code, "needs --set zitadel.program=PATH" in refused.output) == (2, True)
