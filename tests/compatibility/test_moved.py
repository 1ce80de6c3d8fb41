"""Imports that were written for an earlier release keep working."""

import importlib
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from blinkchamber import _retired
from blinkchamber._moved import present_name
from blinkchamber._retired_targets import completed
from blinkchamber.components import ALL
from chaosblink import components, faults, instances, plugins
from chaosblink.clients.paths import path_of
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.judgement.checkers import checker
from chaosblink.platforms import Target
from chaosblink.platforms.platform_file import Part
from chaosblink.runs.experiment import Experiment

pytestmark = pytest.mark.old_names

RELEASED = Path(__file__).parents[1] / "data/released_modules.txt"
"""Each line has a released module, and then its public names."""
PRINT_THE_MISSING = """
import importlib, sys
for module, *names in map(str.split, sys.stdin):
    if not module.endswith("__main__"):
        found = importlib.import_module(module)
        for name in names:
            if not hasattr(found, name):
                print(module, name)
"""


def test_every_released_module_still_has_its_names():
    """In a process of its own: some of them change how Python behaves."""
    command = [sys.executable, "-W", "ignore", "-c", PRINT_THE_MISSING]
    done = subprocess.run(command, input=RELEASED.read_text(), capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (0, ""), done.stderr


def test_released_members_and_arguments_still_work():
    for module in _retired.CHANGED:
        importlib.import_module(module if module.startswith("blinkchamber") else f"chaosblink.{module}")
    part = Part("vault", "space", "app=vault", 8200, "vault:8200", "account", "", "mymaster", "kv", host="bao")
    assert (part.mount, part.host, part.dbname, part.back_within) == ("kv", "bao", "", "30s")
    assert replace(part, port=1).mount == "kv"
    assert Part("vault", given={"port": 1}).given == {"port": 1}
    assert "vault-leader-kill" in [each.name for each in _retired.of(Part("vault"))]
    assert Experiment("mine", Path("mine.yaml"), {}, redis_set=2).set_number == 2
    with pytest.raises(ValueError, match="unknown path"):
        path_of(Spec("", "", [], []), PathSpec("nothing/fresh", 1, 1), None)


DROPPED_IN = {
    "components/ledger.py": """
from chaosblink.components.server import Commands, Server

class Ledger(Server):
    'Answers a ping.'

    name = "ledger"
    port = 7000
    question = Commands((("PING",),), needs=("ledger-password",))
""",
    "faults/slow_start.py": "class SlowStart:\n    def inject(self, victims): ...\n",
}


def test_a_component_and_a_fault_in_the_engines_folders_need_no_entry_point(tmp_path, monkeypatch):
    assert all(point.dist for group in plugins.FOLDERS for point in plugins.installed(group).values())
    for file, text in DROPPED_IN.items():
        (tmp_path / file).parent.mkdir()
        (tmp_path / file).write_text(text)
    for package in (components, faults):
        folder = tmp_path / package.__name__.rpartition(".")[2]
        monkeypatch.setattr(package, "__path__", [*package.__path__, str(folder)])
    monkeypatch.setattr(plugins, "__file__", str(tmp_path / "plugins.py"))
    monkeypatch.setattr("blinkchamber.components.NAMES", ["ledger"])
    plugins.forget()
    try:
        assert (ALL["ledger"].port, ALL["ledger"].groups[0].stem) == (7000, "ledger")
        assert faults.class_of("slow-start").__name__ == "SlowStart"
    finally:
        plugins.forget()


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
        "platforms.kubernetes.described.DescribedJob",
        "clients.stores.final_reads.LIST_WITHIN_S",
        "faults.BY_CLUSTER",
        "injection.stages.IN_HAND",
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
def test_the_start_script_of_a_running_platform_finds_its_program_without_a_warning(server: str):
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
