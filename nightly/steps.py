"""Runs one step of a night, and keeps its log, its runs and its exit code in the step's folder.

A step is a few commands, such as `chaosblink run` or `make test-long`. Those write their runs to reports/runs as usual,
and the step moves them into its folder afterwards.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from blinkchamber import creator
from blinkchamber.local.state_folder import platform_state_folder
from chaosblink.instances import PlatformError
from chaosblink.judgement.deciding.outcome_rules import EXIT_NOT_POSSIBLE
from chaosblink.recording.files import RUN
from chaosblink.system.interrupts import interrupts_ignored, interrupts_postponed
from chaosblink.system.locations import ROOT, RUNS_FOLDER
from chaosblink.waiting import Timeout, until
from nightly import nights
from nightly.parts import CHAOSBLINK, NAME, Experiments, Part, Search, Step

LOG, ENDED, INTERRUPTED = "log.txt", "ended.json", "interrupted"
"""A step's log, the file that says how it ended, and the prefix for the folders of interrupted attempts."""
TIMED_OUT = 124
"""The exit code of a command that took too long, as with `timeout`."""
CREATOR = f"a night in {ROOT}"
"""Recorded in a platform that a night starts, so that a night never removes the user's own."""
_OWN_PLATFORM = f"--name={NAME}"
_CTRL_C = (130, -signal.SIGINT, -signal.SIGTERM)
"""The exit codes of a command that was interrupted, as at a shutdown that reaches it before the night."""
_CLEAN_UP_S = 600
"""Seconds for an interrupted command to undo its fault, write its report and remove its platform."""
_OF_MAKE = ("MAKEFLAGS", "MAKELEVEL", "MAKEOVERRIDES", "MFLAGS", "OPTIONS", "PARTS", "ROUNDS", "ZITADEL")
"""The variables of `make nightly`, which mean something else to the targets that it calls."""
_NOISE = re.compile(r"make(\[\d+\])?: |report: |platform \S+ removed|\s|$")
"""Matches the lines with which make, tox and a run end, whatever has happened."""


@dataclass(frozen=True, slots=True)
class Ended:
    """A step's first failure, or else its success. `code` is None if the machine lacks what it needs."""

    code: int | None
    seconds: float = 0
    said: str = ""
    """The line of its log that says how it ended."""
    tested: nights.Tested | None = None
    """What the night that ran it was testing; the step may come from another machine."""


def is_due(part: Part, folder: Path) -> bool:
    """Return whether a step has not ended, or could not begin its run. A step with a result is never repeated."""
    if not (ended := nights.read(folder / ENDED, Ended)):
        return True
    return isinstance(part, Experiments) and ended.code == EXIT_NOT_POSSIBLE and not any(folder.glob(f"*/{RUN}"))


def run(part: Part, step: Step, folder: Path, tested: nights.Tested) -> None:
    """Run a step. If it was interrupted before, that attempt is kept beside it."""
    _check_code(tested)
    platform_exists = any(_OWN_PLATFORM in each for each in step.commands) and platform_state_folder(NAME).exists()
    if platform_exists and creator.recorded_in(platform_state_folder(NAME)) != CREATOR:
        raise PlatformError(
            f"a night needs the name {NAME!r}, and did not create the platform that has it: "
            f"remove that with `chaosblink down --name {NAME}`, and give yours another --name"
        )
    folder.with_name(nights.RESULT).unlink(missing_ok=True)
    if (folder / LOG).exists():  # a night that was killed could not take its runs
        _take_runs({each for each in RUNS_FOLDER.glob("*") if each.lstat().st_mtime >= folder.stat().st_mtime}, folder)
        attempts = len(list(folder.parent.glob(f"{INTERRUPTED}-*")))
        folder.rename(folder.with_name(f"{INTERRUPTED}-{attempts + 1}"))
    folder.mkdir(parents=True, exist_ok=True)
    if lacking := part.lacks():
        nights.write(folder / ENDED, Ended(None, said=f"it needs {' and '.join(lacking)}", tested=tested))
        return
    log, before, began = folder / LOG, set(RUNS_FOLDER.glob("*")), time.monotonic()
    log.touch()
    try:
        if platform_exists:  # a killed night has left it
            call([*CHAOSBLINK, "down", "--target=local", _OWN_PLATFORM], log, _CLEAN_UP_S)
        last_line = error_in if isinstance(part, Experiments | Search) else last_words
        ends = [(call(command, log, step.within_s), last_line(log)) for command in step.commands]
    finally:
        with interrupts_ignored():
            _take_runs(set(RUNS_FOLDER.glob("*")) - before, folder)
    code, line = next((end for end in ends if end[0]), ends[-1])
    _check_code(tested)
    nights.write(folder / ENDED, Ended(code, round(time.monotonic() - began, 1), line, tested))


def _check_code(tested: nights.Tested) -> None:
    if nights.code() != (tested.commit, tested.new_files):
        raise PlatformError("the checkout has changed during the night: undo that to go on, or begin a new night")


def call(command: Sequence[str], log: Path, within_s: float) -> int:
    """Run a command and return its exit code. It gets Ctrl-C if it takes too long, or if the night ends or dies."""
    own = {creator.VARIABLE: CREATOR} if _OWN_PLATFORM in command else {}
    with (
        interrupts_postponed() as interrupts,
        log.open("a") as output,
        subprocess.Popen(
            ["setpriv", "--pdeathsig=INT", *command],
            cwd=ROOT,
            env={name: value for name, value in os.environ.items() if name not in _OF_MAKE} | own,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        ) as process,
    ):
        try:
            with suppress(Timeout):
                until(lambda: interrupts or process.poll() is not None, within_s, "the command ends", every=0.05)
                if interrupts or process.returncode in _CTRL_C:
                    raise KeyboardInterrupt
                return process.returncode
        finally:
            _stop(process)
        print(f"\nit was stopped after {within_s / 60:.0f} minutes", file=output)
        return TIMED_OUT


def _stop(process: subprocess.Popen[bytes]) -> None:
    for number in (signal.SIGINT, signal.SIGKILL):
        if process.poll() is None:
            with interrupts_ignored(), suppress(subprocess.TimeoutExpired):
                os.killpg(process.pid, number)
                process.wait(_CLEAN_UP_S)


def last_words(log: Path) -> str:
    """Return the line of a log that most likely says how its command ended."""
    return error_in(log) or (_last_lines(log) or [""])[-1].strip("= ")[:400]


def error_in(log: Path) -> str:
    """Return the error with which `chaosblink` ended; empty if it printed none."""
    errors = [line for line in _last_lines(log) if line.startswith("chaosblink: ") and "interrupted" not in line]
    return errors[-1][:400] if errors else ""


def _last_lines(log: Path) -> list[str]:
    return [line for line in log.read_text(errors="replace").splitlines() if not _NOISE.match(line)][-20:]


def _take_runs(new: set[Path], folder: Path) -> None:
    """Move the runs that the log names into the step's folder. Any other belongs to another command."""
    words = set(re.findall(r"[\w-]+", (folder / LOG).read_text(errors="replace")))
    for each in new:
        if each.name in words:
            shutil.move(each, folder)
