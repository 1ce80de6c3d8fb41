"""A night of small shell commands: it goes on after failures and interruptions, and only a whole part passes."""

from __future__ import annotations

import json
import shlex
import shutil
import signal
import subprocess
from types import SimpleNamespace

import pytest

from chaosblink.recording.files import SIGNATURE
from chaosblink.system import version
from chaosblink.waiting import until
from nightly import nights, steps
from nightly.parts import PARTS, Experiments, Part, Step
from tests.support.nights import latest, night

INTERRUPT_ONCE = (
    "[ -e seen ] || { touch seen; trap 'touch cleaned; exit 130' INT; kill -TERM $PPID; "
    "for _ in $(seq 200); do sleep 0.1; done; }"
)
KILL = "postgresql-primary-kill"
SHORT = ("--only", KILL, "--rounds", "1")


@pytest.fixture
def scripts(monkeypatch):
    """Replace the suite's four parts with scripts, each of which notes its name in the file `ran`."""

    def replace(*lines, needs=()):
        for name, line in zip(("defects", "track-record", "test-long", "test-hosts"), lines, strict=False):
            command = shlex.join(["sh", "-c", f"echo {name} >>ran; {line}"])
            monkeypatch.setitem(PARTS, name, Part(name, "suite", name, (command,), needs=needs))

    replace(*["true"] * 4)
    return replace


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


def test_a_step_gets_its_ctrl_c_if_the_signal_comes_while_it_is_being_started(home, scripts, monkeypatch):
    start = subprocess.Popen.__init__

    def slow_start(process, command, *more, **options):
        start(process, command, *more, **options)
        if command[0] == "setpriv":
            until(home.with_name("ready").exists, 60, "the step has set its trap")
            signal.raise_signal(signal.SIGTERM)

    monkeypatch.setattr(subprocess.Popen, "__init__", slow_start)
    scripts(INTERRUPT_ONCE.replace("kill -TERM $PPID", "touch ready"))
    assert night(home, "defects").exit_code == 130
    assert home.with_name("cleaned").exists()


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
    (steps.RUNS_FOLDER / "1-local").mkdir()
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
        ("gate --known absent.yaml", "absent.yaml"),
        ("gate --steps 1 --prune 1", "do not go together"),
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


def test_a_run_that_could_not_begin_is_tried_again_and_its_log_is_no_reason(home, runs):
    runs("echo gate >>ran; echo round 3 begins; exit 2")
    for _ in range(2):
        assert night(home, *SHORT, "--night=7").exit_code == 2
    assert (ran(home), "round 3" in latest(home), "exit code 2" in latest(home)) == (["gate"] * 2, False, True)


@pytest.mark.usefixtures("scripts")
def test_a_night_runs_in_pieces_and_repeats_no_step(home):
    assert [(night(home, "suite", "--steps=3").exit_code, len(ran(home))) for _ in range(2)] == [(2, 3), (0, 4)]


def test_a_step_that_was_interrupted_before_its_night_is_repeated(home, scripts):
    scripts("[ -e seen ] || { touch seen; exit 130; }")
    assert [night(home, "defects", "--night=7").exit_code for _ in range(2)] == [130, 0]


def test_a_night_stops_when_its_code_changes_and_goes_on_when_that_is_undone(home, scripts, monkeypatch):
    edit = home.with_name("edit")
    monkeypatch.setattr(nights, "code", lambda: ("abc1234", "changed" * edit.exists()))
    scripts("true", "[ -e seen ] || touch seen edit")
    assert "the checkout has changed" in night(home, "suite", "--night=7").output
    assert "another commit" in night(home, "suite", "--night=7").output
    edit.unlink()
    assert night(home, "suite").exit_code == 0
    assert ran(home) == ["defects", "track-record", "track-record", "test-long", "test-hosts"]


def test_new_code_counts_by_its_content_and_a_log_does_not(tmp_path, monkeypatch):
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    monkeypatch.setattr(version, "_ROOT", tmp_path)
    (tmp_path / "suites").mkdir()
    seen = []
    for name, text in (("nohup.out", "a"), ("suites/new.py", "a"), ("suites/new.py", "b")):
        (tmp_path / name).write_text(text)
        seen.append(nights.code()[1])
    version.commit.cache_clear()
    assert (seen[0], len({*seen})) == ("", 3)


@pytest.mark.usefixtures("scripts")
def test_a_step_of_another_night_does_not_count(home):
    night(home, "defects", "--night=other", "--set=edge.replicaCount=3")
    shutil.copytree(home / "other/defects/step-1", home / "7/defects/step-1")
    assert night(home, "defects", "--night=7", "--page-only").exit_code == 2
    assert "step-1 ran with other code or options" in latest(home)


def test_pruning_spares_the_last_night_that_passed(home, scripts):
    for name, script in (("older", "true"), ("baseline", "true"), ("red", "false"), ("last", "false")):
        scripts(script)
        night(home, "defects", "--night", name)
    night(home, "--prune=1")
    assert [each.folder.name for each in nights.every(home)] == ["last", "baseline"]


@pytest.mark.usefixtures("scripts")
def test_a_night_of_release_0_5_0_opens_and_is_a_baseline(home):
    tested = {"commit": "e03e8de9", "subject": "", "size": {"rounds": 20, "load": 22, "only": []}}
    plan = {"tested": tested | {"values_digest": "2e38e77b"}, "parts": ["defects"], "began": "2020-01-02T03:00:00Z"}
    nights.write(home / "old/night.json", plan)
    nights.write(home / "old/defects/result.json", {"word": "PASSED", "seconds": 5, "said": ["38 passed"]})
    assert night(home, "defects", "--night=old", "--page-only").exit_code == 0
    assert ("commit e03e8de9" in latest(home), "38 passed" in latest(home)) == (True, True)
    assert night(home, "defects", "--night=old", "--page-only", "--rounds=30").exit_code == 2
    night(home, "defects")
    assert "the same result as in old" in latest(home)


@pytest.mark.parametrize(("made_by", "code", "commands"), [("", 2, 0), (steps.CREATOR, 0, 2)], ids=["user", "night"])
def test_a_night_removes_only_a_platform_that_a_night_has_left(home, tmp_path, monkeypatch, made_by, code, commands):
    monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
    (left := tmp_path / "state/nightly").mkdir(parents=True)
    (left / "creator").write_text(made_by)
    note = ("sh", "-c", 'echo "$CHAOSBLINK_CREATOR" >>ran', "sh")
    monkeypatch.setattr(steps, "CHAOSBLINK", note)
    monkeypatch.setitem(PARTS, "defects", Part("defects", "suite", "", (shlex.join([*note, "--name=nightly"]),)))
    (noted := home.with_name("ran")).touch()
    assert night(home, "defects").exit_code == code
    assert noted.read_text().splitlines() == [steps.CREATOR] * commands
