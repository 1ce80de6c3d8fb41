"""A night of small shell commands: it goes on after failures and interruptions, and only a whole part passes."""

from __future__ import annotations

import json
import shlex
import shutil
import signal
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from chaosblink.signoff.files import SIGNATURE
from nightly import nights, results, steps
from nightly.__main__ import main
from nightly.parts import PARTS, Experiments, Part, Step
from tests.support import synthetic_run

INTERRUPT_ONCE = (
    "[ -e seen ] || { touch seen; trap 'touch cleaned; exit 130' INT; kill -TERM $PPID; "
    "for _ in $(seq 200); do sleep 0.1; done; }"
)
KILL = "postgresql-primary-kill"
SHORT = ("--only", KILL, "--rounds", "1")


@pytest.fixture
def home(tmp_path, monkeypatch):
    """The folder of the nights. Commands run in the folder above it."""
    (tmp_path / "runs").mkdir()
    monkeypatch.setattr(steps, "ROOT", tmp_path)
    for module in (steps, results):
        monkeypatch.setattr(module, "RUNS", tmp_path / "runs")
    handlers = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    yield tmp_path / "nights"
    for number, handler in handlers.items():
        signal.signal(number, handler)


@pytest.fixture
def scripts(monkeypatch):
    """Replace the suite's four parts with scripts, each of which notes its name in the file `ran`."""

    def replace(*lines, needs=()):
        for name, line in zip(("defects", "track-record", "test-long", "test-hosts"), lines, strict=False):
            command = shlex.join(["sh", "-c", f"echo {name} >>ran; {line}"])
            monkeypatch.setitem(PARTS, name, Part(name, "suite", name, (command,), needs=needs))

    replace(*["true"] * 4)
    return replace


def night(home, *words):
    return CliRunner().invoke(main, ["--folder", str(home), *words], catch_exceptions=False)


def latest(home, file="index.html"):
    return (nights.every(home)[0].folder / file).read_text()


def ran(home):
    return home.with_name("ran").read_text().split()


def test_a_failed_part_stops_no_other_and_the_page_names_the_change(home, scripts):
    assert night(home, "suite").exit_code == 0
    assert [each["answer"] for each in json.loads(latest(home, "summary.json"))["answers"]] == ["Not asked.", "Yes."]
    scripts("echo '<b>1 missed'; echo 'make: *** Error 1'; exit 2")
    assert (night(home, "suite").exit_code, len(ran(home))) == (1, 8)
    for words in ("No: defects failed.", "went from PASSED to FAILED", "&lt;b&gt;1 missed"):
        assert words in latest(home)
    assert "<b>" not in latest(home, "summary.md")


def test_one_part_passes_alone_but_does_not_answer_its_question(home, scripts, monkeypatch):
    monkeypatch.setenv("OPTIONS", "--new")
    scripts('[ -z "$OPTIONS" ]')
    assert (night(home, "defects").exit_code, ran(home)) == (0, ["defects"])
    assert "Not known without track-record, test-long, test-hosts." in latest(home)


def test_a_part_that_cannot_run_is_not_green(home, scripts):
    scripts("true", needs=("no-such-program",))
    assert night(home, "suite").exit_code == 2
    assert "it needs no-such-program" in latest(home)


def test_an_interrupted_night_goes_on_and_keeps_its_failures(home, scripts):
    scripts("false", INTERRUPT_ONCE)
    assert night(home, "suite").exit_code == 130
    assert home.with_name("cleaned").exists()
    assert "it did not end" in latest(home)
    assert night(home, "suite").exit_code == 1
    assert ran(home) == ["defects", "track-record", "track-record", "test-long", "test-hosts"]
    assert len(nights.every(home)) == 1


@pytest.mark.parametrize("other", ["--new", "--rounds=2", "--set=rates.pace=2"])
def test_other_options_begin_a_new_night(home, scripts, other):
    scripts(INTERRUPT_ONCE)
    assert [night(home, "defects").exit_code, night(home, "defects", other).exit_code] == [130, 0]
    assert len(nights.every(home)) == 2


@pytest.mark.usefixtures("scripts")
def test_the_page_of_several_machines_notices_a_missing_shard(home, monkeypatch):
    monkeypatch.setattr(Part, "steps", lambda *_: [Step([["true"]])] * 3)
    for number, code in (("1", 2), ("2", 0)):
        assert night(home, "defects", "--night=7", "--shard", number, "2").exit_code == 0
        assert night(home, "defects", "--night=7", "--page-only").exit_code == code
        assert ("1 of 3 steps did not end" in latest(home)) == bool(code)
    assert "another commit or other options" in night(home, "defects", "--night=7", "--rounds=2").output


@pytest.mark.usefixtures("scripts")
def test_the_page_shows_a_failed_step_before_its_part_ends(home, monkeypatch):
    monkeypatch.setattr(Part, "steps", lambda *_: [Step([["false"]]), Step([["cp", "nights/7/index.html", "seen"]])])
    night(home, "defects", "--night=7")
    assert "No: defects failed." in home.with_name("seen").read_text()


def test_a_hung_step_is_stopped(home, monkeypatch):
    monkeypatch.setattr(Part, "steps", lambda *_: [Step([["sleep", "20"]], within_s=0.1)])
    assert night(home, "bitnami").exit_code == 1
    assert "stopped after" in latest(home)


def test_a_step_takes_only_its_own_runs(home, scripts):
    scripts("mkdir runs/1-local runs/1-local-2; echo report: runs/1-local-2/index.html")
    night(home, "defects")
    assert [each.name for each in home.glob("*/defects/step-1/1-*")] == ["1-local-2"]


@pytest.mark.usefixtures("scripts")
def test_the_run_of_a_killed_night_is_kept(home):
    (step := home / "killed/defects/step-1").mkdir(parents=True)
    (step / steps.LOG).write_text("report: runs/1-local/index.html")
    (steps.RUNS / "1-local").mkdir()
    night(home, "defects", "--night=killed")
    assert (step.with_name("interrupted-1") / "1-local").exists()


@pytest.mark.usefixtures("scripts")
def test_pruning_spares_signed_nights_and_foreign_folders(home):
    for name in ("signed", "old", "last"):
        night(home, "defects", "--night", name)
    (home / "signed/defects/step-1" / SIGNATURE).touch()
    (home / "notes").mkdir()
    assert night(home, "--prune=1").exit_code == 0
    assert {each.name for each in home.iterdir() if each.is_dir()} == {"signed", "last", "notes"}


@pytest.fixture
def runs(monkeypatch):
    """Put a script in the place of `chaosblink run`."""

    def replace(script):
        monkeypatch.setattr(Experiments, "steps", lambda *_: [Step([["sh", "-c", script]], rounds=1)])

    replace("true")
    return replace


@pytest.mark.usefixtures("runs")
@pytest.mark.parametrize(
    ("words", "says"),
    [
        ("gates", "no part or group 'gates'"),
        ("--only typo", "can run 'typo'"),
        (f"gate local --only {KILL}", "local has no experiment"),
        ("gate --load 10", "22<="),
        ("gate --night ../x", "give a name"),
        ("gate --page-only", "add --night"),
        ("gate --night x --shard 3 2", "no shard 3 of 2"),
        ("gate --night x --prune 1", "do not go together"),
    ],
)
def test_bad_input_is_refused_before_anything_is_written(home, words, says):
    done = night(home, *words.split())
    assert (done.exit_code, says in done.output, home.exists()) == (2, True, False)


@pytest.mark.usefixtures("runs")
def test_a_night_needs_the_folder_to_itself_and_enough_disk(home, monkeypatch):
    with nights.locked(home):
        assert "another night is running" in night(home, *SHORT).output
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=1e6))
    assert "needs about 7 MB, but 1 are free" in night(home, *SHORT).output


@pytest.mark.parametrize(
    ("script", "why"), [("true", "recorded no run"), ("echo chaosblink: no root; exit 2", "no root")]
)
def test_experiments_without_a_run_are_incomplete(home, runs, script, why):
    runs(script)
    assert night(home, *SHORT).exit_code == 2
    assert why in latest(home)


@pytest.mark.long
def test_nights_are_compared_and_a_loss_counts_even_before_an_interruption(home, runs):
    for name, broken in (("sound", None), ("lossy", "lost")):
        synthetic_run.build(home.with_name(name), [KILL], 1, broken)
    runs("cp -r sound runs; echo sound")
    assert [night(home, *SHORT).exit_code for _ in range(2)] == [0, 0]
    assert "gate, since" in latest(home)
    runs("cp -r lossy runs; echo lossy; exit 1")
    assert night(home, *SHORT).exit_code == 1
    assert f"{KILL}/nothing-acknowledged-is-lost is newly broken" in latest(home)
    runs(f"cp -r lossy runs; echo lossy; {INTERRUPT_ONCE}")
    assert night(home, *SHORT).exit_code == 130
    runs("cp -r sound runs; echo sound")
    assert night(home, *SHORT).exit_code == 1
    assert "Before an interruption" in latest(home)
