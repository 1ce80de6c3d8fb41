"""Runs the tests of the packages below platform/, each with its own root.

`platform/` cannot be on this run's path: it would hide the standard library's module of that name.
"""

from __future__ import annotations

import subprocess
import sys
import tomllib
from pathlib import Path

import eventrelay
import pytest
import videoapp
import yaml

import chaosblink

PLATFORM = Path(__file__).resolve().parents[2] / "platform"


@pytest.mark.long
@pytest.mark.parametrize("package", ["identity", "eventrelay", "videoapp"])
def test_every_test_of_the_package_passes(package: str) -> None:
    folder = PLATFORM / package
    command = [sys.executable, "-m", "pytest", "-q", f"--rootdir={folder}", str(folder / "tests")]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    print(done.stdout)
    assert done.returncode == 0, done.stdout + done.stderr
    assert " passed" in done.stdout.splitlines()[-1], done.stdout


def test_all_packages_and_the_chart_have_one_version() -> None:
    """The servers' images are built from their own folders, so these cannot read the engine's version."""
    projects = [tomllib.loads(path.read_text())["project"] for path in PLATFORM.glob("*/pyproject.toml")]
    stated = {project["version"] for project in projects if "version" in project}
    stated |= {eventrelay.__version__, videoapp.__version__}
    chart = yaml.safe_load((PLATFORM / "chart/Chart.yaml").read_text())
    images = yaml.safe_load((PLATFORM / "chart/values.yaml").read_text())["images"].values()
    stated |= {image["tag"] for image in images if image["repository"].startswith("blinkchamber.test/")}
    assert stated | {chart["version"], chart["appVersion"]} == {chaosblink.__version__}
