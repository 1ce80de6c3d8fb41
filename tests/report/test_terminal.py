"""What a chaos run prints: its rounds, then the promises they decided."""

from __future__ import annotations

import os
import pty
import re
import subprocess
import sys

import pytest

from chaosblink.report.progress import ProgressDisplay

RUN = """
from chaosblink.recording.verdicts import Measured, Verdict
from chaosblink.report.progress import ProgressDisplay, RoundLine

def verdict(sentence, word, why=""):
    about = ["vault-leader-kill", "an-id", sentence, "vault", 8000, None, "ms"]
    return Verdict(*about, Measured([2642.3], median=2642.3, max=2642.3, n=1), word, why, [], "")

terminal = ProgressDisplay()
terminal.expect([("vault-leader-kill", 50)] * 2)
terminal.show("seed 7, 2 rounds")
terminal.show(RoundLine("vault-leader-kill: round 1 of 2"))
terminal.show("  reading every store on every server")
terminal.show(RoundLine("vault-leader-kill: round 2 of 2"))
late = "round 1: [bold]late[/bold]"
votes, leads = verdict("It votes", "fail", late), verdict("It leads", "fail", late)
terminal.decided([votes, verdict("Vault writes", "pass"), leads])
terminal.decided([verdict("It needs a cluster", "not run")])
terminal.show(RoundLine("vault-leader-kill: round 1 of 1"))
terminal.close()
"""


def test_a_pipe_gets_a_line_for_each_round_and_each_experiment() -> None:
    done = subprocess.run([sys.executable, "-c", RUN], capture_output=True, text=True, check=True)
    said = [line.removeprefix("The Vault leader is killed: ") for line in done.stdout.splitlines()]
    assert said == ["seed 7, 2 rounds", "round 1 of 2", "round 2 of 2", "1 of 3 promises kept", "round 1 of 1"]


def test_a_verbose_run_prints_every_step_and_every_promise(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBLINK_VERBOSE", "1")
    done = subprocess.run([sys.executable, "-c", RUN], capture_output=True, text=True, check=True)
    assert done.stderr == ""
    assert done.stdout.splitlines() == [
        "seed 7, 2 rounds",
        "The Vault leader is killed: round 1 of 2",
        "  reading every store on every server",
        "The Vault leader is killed: round 2 of 2",
        "The Vault leader is killed: 1 of 3 promises kept",
        "  ✗ It votes (2.7 s)",
        "  ✗ It leads (2.7 s)",
        "    round 1: [bold]late[/bold]",
        "  ✓ Vault writes (2.7 s)",
        "The Vault leader is killed: round 1 of 1",
    ]


@pytest.mark.parametrize("variable", ["FORCE_COLOR", "TTY_COMPATIBLE", "CLICOLOR_FORCE"])
@pytest.mark.long
def test_a_pipe_with_forced_colours_has_the_same_lines(variable: str) -> None:
    command = [sys.executable, "-c", RUN]
    plain = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    done = subprocess.run(command, capture_output=True, text=True, check=True, env=os.environ | {variable: "1"})
    assert re.sub("\x1b\\[[0-9;]*m", "", done.stdout) == plain


def test_on_a_terminal_one_line_is_updated_and_then_cleared() -> None:
    ours, theirs = pty.openpty()
    environment = os.environ | {"TERM": "xterm", "COLUMNS": "100"}
    process = subprocess.Popen([sys.executable, "-c", RUN], stdout=theirs, stderr=theirs, env=environment)
    os.close(theirs)
    told = b""
    while True:
        try:
            told += os.read(ours, 65536)
        except OSError:  # the other end is closed: the program has ended
            break
    os.close(ours)
    assert process.wait() == 0
    text = told.decode()
    assert "round 1 of 2, reading every store" in text
    assert "~2 min left" in text
    assert "\x1b[2K" in text, "the line is wiped"
    assert "\nThe Vault leader is killed: round" not in text
    assert text.rindex("\x1b[?25h") > text.rindex("\x1b[?25l"), "the cursor is shown again"


def test_a_round_has_the_title_of_the_experiment_that_runs(capsys: pytest.CaptureFixture[str]) -> None:
    terminal = ProgressDisplay({"postgresql-new-leader-dies": "Two primaries are killed"})
    terminal.show("postgresql-new-leader-dies: round 1 of 1")
    assert capsys.readouterr().out == "Two primaries are killed: round 1 of 1\n"
