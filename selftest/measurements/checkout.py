"""Installs a checkout of BlinkChaos and times its commands, for `compare`."""

from __future__ import annotations

import json
import os
import resource
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

import click

from chaosblink.instances import PlatformError
from chaosblink.recording.files import CONFORMANCE
from chaosblink.system.locations import ROOT

DURATIONS = "durations.json"
"""Added to a run's folder: the seconds of its target of `make`, and those of its `suites`."""
_SUITES_BEGIN = "running the conformance suites"
_RUN_FOLDERS = "reports/runs/[0-9]*"


class Time(NamedTuple):
    """A measured time. That of a command which was stopped is only a lower bound."""

    seconds: float
    was_stopped: bool = False


@dataclass
class Checkout:
    """One side of the comparison. It is cloned and installed only when a figure needs it."""

    name: str
    """A checkout's folder, or a commit of this repository."""
    cpu_limit_s: int
    runs: list[Path]

    @cached_property
    def folder(self) -> Path:
        """The checkout. A commit is cloned into build/, which `make clean` removes."""
        if Path(self.name, "Makefile").exists():
            return Path(self.name).resolve()
        asked = ["git", "rev-parse", "--verify", "--short", "--end-of-options", f"{self.name}^{{commit}}"]
        found = subprocess.run(asked, cwd=ROOT, capture_output=True, text=True, check=False)
        if found.returncode:
            raise PlatformError(f"{self.name!r} is neither a checkout nor a commit here: choose another --base")
        clone = ROOT / "build" / found.stdout.strip()
        if not clone.exists():
            subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, clone], check=True)
        subprocess.run(["git", "checkout", "--quiet", "--detach", clone.name], cwd=clone, check=True)
        return clone

    @cached_property
    def program(self) -> Path:
        """The `chaosblink` of `make chaos`. It has run once, so that Python need not compile it while it is timed."""
        program = self.folder / ".tox/chaos/bin/chaosblink"
        tox = ".venv/bin/tox"
        for step in (["make", "-s", tox], [tox, "run", "-qq", "-e", "chaos", "--notest"], [str(program), "--version"]):
            if subprocess.run(step, cwd=self.folder, stdout=sys.__stderr__, check=False).returncode:
                raise PlatformError(f"{self.folder} could not be installed: the output above says why")
        return program

    def cpu_time(self, *arguments: str | Path, scratch: Path, exit_codes: tuple[int, ...]) -> Time | None:
        """Return the CPU time of `chaosblink` and its children; None if it ends with none of the `exit_codes`."""
        command = [self.program, *arguments]
        click.echo(f"{self.name}: timing `chaosblink {arguments[0]}`", err=True)
        before = os.times()
        done = subprocess.run(command, cwd=scratch, capture_output=True, check=False, preexec_fn=self._limit_cpu)
        after = os.times()
        if done.returncode == -signal.SIGXCPU:
            return Time(self.cpu_limit_s, was_stopped=True)
        # A crash has the same exit code as a finding.
        if done.returncode not in exit_codes or b"Traceback" in done.stderr:
            click.echo(done.stdout + done.stderr + b"exit code %d" % done.returncode, err=True)
            return None
        return Time(after.children_user + after.children_system - before.children_user - before.children_system)

    def _limit_cpu(self) -> None:
        resource.setrlimit(resource.RLIMIT_CPU, (self.cpu_limit_s, self.cpu_limit_s + 1))

    def make(self, target: str) -> None:
        """Time `make chaos` or `make kind`, and add its run to `runs`, whatever its verdict.

        A run of one round comes first, and is not timed. It installs the programs and builds the images.
        """
        self._timed_make(target, "ROUNDS=1", "OPTIONS=--experiment vault-leader-kill")
        self.runs.append(self._timed_make(target))

    def _timed_make(self, target: str, *variables: str) -> Path:
        earlier_runs = set(self.folder.glob(_RUN_FOLDERS))
        began, suites_began = time.monotonic(), None
        with subprocess.Popen(["make", target, *variables], cwd=self.folder, stdout=subprocess.PIPE, text=True) as make:
            for line in make.stdout or ():
                click.echo(line, nl=False, err=True)
                if _SUITES_BEGIN in line:
                    suites_began = time.time()
        durations = {target: time.monotonic() - began}
        new_runs = [run for run in set(self.folder.glob(_RUN_FOLDERS)) - earlier_runs if any(run.glob("*/round-*"))]
        if not new_runs:
            raise PlatformError(f"`make {target}` in {self.folder} recorded no run: its output above says why")
        run = min(new_runs)
        if suites_began and (run / CONFORMANCE).exists():  # the suites write that file when they end
            durations["suites"] = (run / CONFORMANCE).stat().st_mtime - suites_began
        (run / DURATIONS).write_text(json.dumps(durations))
        return run
