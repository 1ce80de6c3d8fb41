"""Imports that were written for an earlier release keep working."""

import importlib
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from blinkchamber.locations import CHART
from chaosblink import instances
from chaosblink._moved import present_name
from chaosblink.judgement.checkers import checker
from chaosblink.platforms import Target
from chaosblink.platforms._earlier import completed

RELEASED = (Path(__file__).parent / "released_modules.txt").read_text().split()


def test_every_module_of_the_release_can_still_be_imported():
    """In a process of its own: some of them change how Python behaves."""
    tries = "import importlib, sys\nfor name in sys.argv[1:]: importlib.import_module(name)"
    names = [name for name in RELEASED if not name.endswith("__main__")]
    done = subprocess.run([sys.executable, "-c", tries, *names], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_an_old_name_is_the_very_same_module_and_warns():
    with pytest.warns(DeprecationWarning, match="chaosblink.checkers.outage is now chaosblink.judgement"):
        old = importlib.import_module("chaosblink.checkers.outage")
    new = importlib.import_module("chaosblink.judgement.checkers.outage")
    assert old is new
    assert new.__spec__.name == new.__name__


def test_a_checker_that_was_a_module_is_still_that_checker():
    with pytest.warns(DeprecationWarning, match="after_heal"):
        old = importlib.import_module("chaosblink.checkers.after_heal")
    assert old.check == checker("after_heal").check
    assert old.NEEDS == ("history.jsonl", "timeline.jsonl", "t0")


@pytest.mark.parametrize(
    "name",
    [
        "platforms.kubernetes.described.DescribedTarget",
        "platforms.kubernetes.described.DescribedJob",
        "clients.stores.final_reads.LIST_WITHIN_S",
        "faults.BY_CLUSTER",
        "injection.timed_faults.IN_HAND",
        "judgement.checkers.coverage.OTHERS_SHARE",
        "runs.run_folder.OPTIONAL_STAND_INS",
    ],
)
def test_a_name_that_left_its_module_is_still_found_there_and_warns(name):
    module, _, last = f"chaosblink.{name}".rpartition(".")
    with pytest.warns(DeprecationWarning, match=f"{name} is now (chaosblink|blinkchamber)"):
        assert getattr(importlib.import_module(module), last)
    assert not hasattr(importlib.import_module(module), "never_there")


def test_a_module_that_stayed_is_not_redirected():
    assert present_name("chaosblink.faults.kill") is None
    assert present_name("chaosblink.faults.journal") == "chaosblink.injection.journal"


def test_a_package_runs_by_its_old_name():
    done = subprocess.run([sys.executable, "-m", "chaosblink.workloads"], capture_output=True, text=True)
    assert done.stderr == "usage: python -m chaosblink.clients SPEC.json\n"


@pytest.mark.parametrize("server", ["canary", "certificates"])
def test_a_start_script_runs_its_program_by_the_old_name_without_a_warning(server: str):
    script = (CHART / "files" / server / "start.sh").read_text()
    assert f"-m chaosblink.clients.{server}\n" in script
    command = [sys.executable, "-W", "always", "-m", f"chaosblink.clients.{server}"]
    done = subprocess.run(command, capture_output=True, text=True, env={})
    assert "KeyError" in done.stderr  # it begins, and its settings are missing
    assert "Warning" not in done.stderr


def test_a_target_of_an_earlier_release_gets_todays_defaults():
    earlier = SimpleNamespace(name="mine", instances=list, cannot=lambda fault: f"no {fault}")
    target = completed(earlier)
    assert (target.name, target.cannot("kill"), target.facts()) == ("mine", "no kill", {"versions": {}})
    with pytest.warns(DeprecationWarning, match="is_ours"):
        assert (instances.is_ours(earlier), target.ours, Target().ours) == (True, True, False)
