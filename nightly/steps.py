"""Runs one step of a night, and keeps its log, its runs and its exit code in the step's folder."""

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

from blinkchamber.local.target import state_of
from chaosblink.interrupts import undisturbed
from chaosblink.locations import ROOT, RUNS
from nightly import nights
from nightly.parts import CHAOSBLINK, NAME, Part, Step

LOG, ENDED, INTERRUPTED = "log.txt", "ended.json", "interrupted"
TIMED_OUT = 124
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


def run(part: Part, step: Step, folder: Path) -> None:
    """Run a step. If it was interrupted before, that attempt is kept beside it."""
    if (folder / LOG).exists():  # a night that was killed could not take its runs
        _take_runs({each for each in RUNS.glob("*") if each.lstat().st_mtime >= folder.stat().st_mtime}, folder)
        attempts = len(list(folder.parent.glob(f"{INTERRUPTED}-*")))
        folder.rename(folder.with_name(f"{INTERRUPTED}-{attempts + 1}"))
    folder.mkdir(parents=True, exist_ok=True)
    if lacking := part.lacks():
        nights.write(folder / ENDED, Ended(None, said=f"it needs {' and '.join(lacking)}"))
        return
    log, before, began = folder / LOG, set(RUNS.glob("*")), time.monotonic()
    log.touch()
    try:
        if any(f"--name={NAME}" in each for each in step.commands) and state_of(NAME).exists():  # of a killed night
            call([*CHAOSBLINK, "down", "--target=local", f"--name={NAME}"], log, _CLEAN_UP_S)
        ends = [(call(command, log, step.within_s), last_words(log)) for command in step.commands]
    finally:
        with undisturbed():
            _take_runs(set(RUNS.glob("*")) - before, folder)
    code, said = next((end for end in ends if end[0]), ends[-1])
    nights.write(folder / ENDED, Ended(code, round(time.monotonic() - began, 1), said))


def call(command: Sequence[str], log: Path, within_s: float) -> int:
    """Run a command and return its exit code. It gets Ctrl-C if it takes too long, or if the night ends or dies."""
    with (
        log.open("a") as output,
        subprocess.Popen(
            ["setpriv", "--pdeathsig=INT", *command],
            cwd=ROOT,
            env={name: value for name, value in os.environ.items() if name not in _OF_MAKE},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        ) as process,
    ):
        try:
            with suppress(subprocess.TimeoutExpired):
                return process.wait(within_s)
        finally:
            _stop(process)
        print(f"\nit was stopped after {within_s / 60:.0f} minutes", file=output)
        return TIMED_OUT


def _stop(process: subprocess.Popen[bytes]) -> None:
    for number in (signal.SIGINT, signal.SIGKILL):
        if process.poll() is None:
            with undisturbed(), suppress(subprocess.TimeoutExpired):
                os.killpg(process.pid, number)
                process.wait(_CLEAN_UP_S)


def last_words(log: Path) -> str:
    """Return the line of a log that most likely says how its command ended."""
    lines = [line for line in log.read_text(errors="replace").splitlines() if not _NOISE.match(line)]
    errors = [line for line in lines[-20:] if line.startswith("chaosblink: ") and "interrupted" not in line]
    return (errors or lines or [""])[-1].strip("= ")[:400]


def _take_runs(new: set[Path], folder: Path) -> None:
    """Move the runs that the log names into the step's folder. Any other belongs to another command."""
    words = set(re.findall(r"[\w-]+", (folder / LOG).read_text(errors="replace")))
    for each in new:
        if each.name in words:
            shutil.move(each, folder)
