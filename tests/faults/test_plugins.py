"""Another package adds a driver, a fault and an action."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from chaoslib.exceptions import ActivityFailed

import chaosblink
from chaosblink import actions, faults, probes
from chaosblink.injection import arguments, driver, guardian, journal
from chaosblink.injection.injection import inject
from tests.support.process_state import forget_entry_points

MODULE = """
from chaosblink.faults import Driver
from chaosblink.faults.effect import Effect, Victim

__all__ = ["kill", "unplug"]

class Unplug:
    def __init__(self, target): self.cable = target.state / "unplugged"
    def inject(self, victims): self.cable.touch(); return Effect("unplug", victims, 1, {})
    def revert(self, effect): self.cable.unlink(missing_ok=True)
    def residue(self, victims): return ["it is unplugged"] if self.cable.exists() else []

class Rack(Driver):
    def victims(self, selector, seed): return [Victim("box-1", 0, 0.0, {}, {"slot": 7})]

def kill(): ...
def unplug(ttl: float = 1.0) -> float: return ttl
"""
POINTS = """
[chaosblink.drivers]
rack = racks:Rack
[chaosblink.faults]
unplug = racks:Unplug
[chaosblink.actions]
racks = racks
"""


@pytest.fixture
def rack(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[SimpleNamespace]:
    (tmp_path / "racks.py").write_text(MODULE)
    (tmp_path / "racks-1.dist-info").mkdir()
    (tmp_path / "racks-1.dist-info/entry_points.txt").write_text(POINTS)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(guardian, "start_guardian", lambda _: None)
    forget_entry_points()
    yield SimpleNamespace(kind="rack", name="rack", state=tmp_path, cannot=lambda _: "")
    sys.modules.pop("racks", None)
    forget_entry_points()


def test_its_fault_is_journaled_injected_and_undone(rack):
    effect = inject(rack, "unplug", "box/any")
    assert journal.load(journal.entry_path(rack, effect.id)).victims[0].place == {"slot": 7}
    assert f"{effect.id}: it is unplugged" in driver.residue(rack)
    driver.undo_all(rack)
    assert driver.residue(rack) == []


def test_what_its_target_refuses_is_never_journaled(rack):
    rack.cannot = lambda fault: f"{fault} needs a key to the rack"
    with pytest.raises(faults.FaultError, match="unplug needs a key"):
        inject(rack, "unplug", "box/any")
    assert not journal.folder(rack).exists()


@pytest.mark.usefixtures("rack")
def test_its_action_joins_the_module_and_replaces_none():
    module = {"__name__": actions.__name__, "__all__": ["kill"], "kill": actions.kill}
    arguments.add_activities(module, "actions")
    assert module["kill"] is actions.kill
    arguments.convert_calls(module)
    assert (module["unplug"].__module__, module["unplug"]("2m")) == ("chaosblink.actions", 120)
    with pytest.raises(ActivityFailed, match="unplug: ttl takes"):
        module["unplug"]("soon")


def test_the_toolkit_discovers_every_action_and_probe():
    found = {(each["mod"], each["name"]) for each in chaosblink.discover()["activities"]}
    assert found == {(module.__name__, name) for module in (actions, probes) for name in module.__all__}


def test_a_guardian_finds_its_fault_without_any_client_library():
    program = """
import sys, types
from chaosblink.injection import driver, guardian
for kind in ("local", "node"):
    for name in ("kill", "pause", "isolate", "slow-disk", "switchover"):
        driver.create_fault(types.SimpleNamespace(kind=kind), name, {})
print(*{"chaoslib", "httpx", "hvac", "kubernetes", "psycopg", "redis"} & set(sys.modules))
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert (done.returncode, done.stdout.strip()) == (0, ""), done.stderr
