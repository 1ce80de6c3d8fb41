"""Plants a defect in a temporary copy of the project, and runs the copy's own commands on it."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import venv
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from blinkchamber.local.state_folder import platform_state_folder
from blinkchamber.local.tear_down import down
from chaosblink.judgement import verdicts
from chaosblink.recording.facts import Fact
from chaosblink.recording.files import VERDICTS
from chaosblink.runs.recovery_watch import LAST_WATCH_VARIABLE
from chaosblink.system.environment import tool_environment
from chaosblink.system.interrupts import interrupts_ignored
from chaosblink.system.locations import ROOT
from chaosblink.system.ownership import usual_umask
from chaosblink.system.version import commit
from selftest.defects.catalog import Defect, Patch, patched

FOLDERS = ("chaosblink", "experiments", "loadtests", "platform", "scripts", "suites", "tests")
FILES = ("conftest.py", "pyproject.toml")
PACKAGES = (".", "platform/blinkchamber", "platform/eventrelay", "platform/identity", "platform/videoapp")
_PRODUCT = ["--set=vault.product=vault"] if os.environ.get("CI") else []
"""In CI, a failed download must not replace Vault with OpenBao."""
SMALL = "monitoring.enabled=false,backup.enabled=false,mail.enabled=false,storage.enabled=false"
NO_REPEATS = Patch("chaosblink/judgement/verdicts.py", "TIMING_REPEATS = 2", "TIMING_REPEATS = 0")
"""A broken platform may not survive its first round, so every further round gets a new one."""
SHORT_EXTRA_WATCH = Patch("chaosblink/judgement/checkers/relapses.py", "EXTRA_WATCH_S = 90.0", "EXTRA_WATCH_S = 5.0")
"""For a defect with `wait_s`, whose relapses will not cease."""
PLANTED = " with a planted defect"
"""Follows the commit in run.json, so that no reader mistakes the run for one of the sound platform."""
WITHIN_S = 1200
"""Seconds for one command: twice the limit of an experiment."""
Result = tuple[str, str, *tuple[Fact, ...]]
"""The verdict on a defect's promise, its reason, and its facts."""


@dataclass(frozen=True, slots=True)
class Copy:
    """A patched copy of the project, with a Python that imports from it."""

    root: Path
    log: Path

    def run(self, *command: str, **variables: str) -> int:
        """Run a command in the copy and return its exit code; if interrupted, let it clean up first."""
        path = os.pathsep.join([str(self.root / ".venv/bin"), tool_environment()["PATH"]])
        env = tool_environment(PATH=path, CHAOSBLINK_COMMIT=commit() + PLANTED, **variables)
        env.pop("PYTHONDONTWRITEBYTECODE", None)  # else every command compiles the same libraries again
        with (
            self.log.open("a") as log,
            subprocess.Popen(command, cwd=self.root, env=env, stdout=log, stderr=log, process_group=0) as process,
        ):
            try:
                return process.wait(WITHIN_S)
            except subprocess.TimeoutExpired:
                return 1
            finally:
                with interrupts_ignored():
                    process.terminate()
                    try:
                        process.wait(90)
                    except subprocess.TimeoutExpired:
                        process.kill()


@contextmanager
def copied(patches: Iterable[Patch], log: Path) -> Iterator[Copy]:
    """Yield a patched copy, and remove it afterwards."""
    with tempfile.TemporaryDirectory(prefix="chaosblink-defect-") as place, usual_umask():
        root = Path(place)
        root.chmod(0o755)  # servers run as other users
        for folder in FOLDERS:
            shutil.copytree(ROOT / folder, root / folder)
        for file in FILES:
            shutil.copy(ROOT / file, root)
        for file, text in patched(patches).items():
            (root / file).write_text(text, encoding="utf-8")
        _add_python(root)
        yield Copy(root, log)


def _add_python(root: Path) -> None:
    """Create an environment with the copy's packages before ours: servers and clients never see PYTHONPATH."""
    home = root / ".venv"
    venv.create(home, symlinks=True)
    lines = [str(root / package) for package in PACKAGES]
    lines.append(f"import site; site.addsitedir({sysconfig.get_path('purelib')!r})")
    (next(home.glob("lib/*/site-packages")) / "copy.pth").write_text("\n".join(lines) + "\n")
    script = home / "bin/chaosblink"
    script.write_text(
        "#!/usr/bin/env python\nfrom chaosblink.cli import main\nif __name__ == '__main__':\n    main()\n"
    )
    script.chmod(0o755)
    for program in Path(sys.executable).parent.iterdir():
        if not (link := home / "bin" / program.name).exists():
            link.symlink_to(program)


def attempt(defect: Defect, seed: int, folder: Path) -> Result:
    """Plant the defect, run one round, and keep the run in `folder` and its output beside it."""
    if defect.tamper:
        return _tampered(defect, seed, folder)
    return _tested(defect, folder) if defect.test else _recorded(defect, seed, folder)


def _recorded(defect: Defect, seed: int, folder: Path) -> Result:
    name = f"defects-{os.getpid()}"
    values = [f"--set={each}" for each in (SMALL, *defect.values)]
    check = ["run", defect.experiment, f"--rounds={1 + defect.later_rounds}", f"--seed={seed}"]
    check += ["--load", defect.load] if defect.load else []
    if defect.suite:
        check = ["conformance", f"--suite={defect.suite}", "--workers=0"]
    shorter = [SHORT_EXTRA_WATCH] if defect.wait_s else []
    with copied([NO_REPEATS, *shorter, *defect.patches], Path(f"{folder}.log")) as copy:
        _shorten(defect, copy.root)
        try:
            if copy.run("chaosblink", "up", f"--name={name}", *_PRODUCT, *values):
                return "not run", "the platform did not come up"
            if defect.command and copy.run("sh", "-ec", defect.command, CHAOSBLINK_PLATFORM=name):
                return "not run", "the defect's command failed"
            watch = {} if defect.last_watch else {LAST_WATCH_VARIABLE: "0"}
            code = copy.run("chaosblink", *check, f"--name={name}", **watch)
        finally:
            with interrupts_ignored():
                if platform_state_folder(name).exists():
                    down(name)
        for file in list(copy.root.glob("reports/runs/*/verdicts.json")):
            shutil.move(file.parent, folder)
    verdict, why, *_ = found = result(defect, folder)
    return ("not run", f"exit code {code}, although {why}") if verdict == defect.verdict and code == 0 else found


def _shorten(defect: Defect, root: Path) -> None:
    """Skip what cannot change the verdict: the suite's other tests, and long waits for a recovery that never comes."""
    if defect.suite:
        test = defect.breaks.partition("/")[2].replace("-", "_")
        with (root / "suites" / defect.suite / "conftest.py").open("a") as conftest:
            conftest.write(f"\ndef pytest_configure(config):\n    config.option.keyword = {test!r}\n")
    if defect.wait_s:
        for file in (*root.glob("experiments/**/*.yaml"), root / "platform/description.yaml"):
            file.write_text(re.sub(r"within: \d+", f"within: {defect.wait_s}", file.read_text()))


def _tampered(defect: Defect, seed: int, folder: Path) -> Result:
    """Damage a copy of a sound recording, which all such defects share, and judge it again."""
    sound = folder.with_name(f"sound-{defect.experiment}-{seed}")
    if not sound.exists():
        _recorded(defect, seed, sound)
    verdict, why, *_ = result(defect, sound)
    if verdict != "pass":
        return "not run", f"{sound.name} does not keep the promise without the defect: {why}"
    shutil.copytree(sound, folder)
    with copied((), Path(f"{folder}.log")) as copy:
        recorded = next(folder.glob("*/round-*"))
        (folder / VERDICTS).unlink()
        if copy.run("sh", "-ec", f'cd "$ROUND"\n{defect.tamper}', ROUND=str(recorded)):
            return "not run", "the defect's command failed"
        copy.run("chaosblink", "report", str(folder))
    return result(defect, folder)


def _tested(defect: Defect, folder: Path) -> Result:
    """Run a test of the rendered chart, for what only a cluster would show."""
    file = folder / "junit.xml"
    with copied(defect.patches, Path(f"{folder}.log")) as copy:
        code = copy.run("python", "-m", "pytest", f"{defect.test}::{defect.breaks}", f"--junitxml={file}")
    if code == 1 and file.exists() and (failure := ElementTree.parse(file).find(".//failure")) is not None:
        return "fail", " ".join(failure.get("message", "").split())
    return "not run" if code else "pass", f"pytest ended with exit code {code}"


def result(defect: Defect, run: Path) -> Result:
    """Return a run's verdict on the promise that the defect must break; no other verdict counts."""
    judged = verdicts.read_verdicts(run) if (run / VERDICTS).exists() else []
    found: list[Result] = [
        (each.verdict, each.why, *each.facts) for each in judged if each.promise.partition("[")[0] == defect.breaks
    ]
    missing = ("not run", f"there is no verdict on {defect.breaks}")
    return max(found, key=lambda each: (defect.detected_by(*each), each[0] != "pass"), default=missing)
