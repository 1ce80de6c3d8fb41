"""While a run holds a platform, no other process injects faults or undoes the run's faults."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from chaoslib.exceptions import ActivityFailed
from chaoslib.experiment import run_experiment
from click.testing import CliRunner

from blinkchamber.cli import platform_commands
from blinkchamber.lifecycle import platform_life
from blinkchamber.local.state_folder import refuse_while_held
from chaosblink import actions, activities, controls
from chaosblink.cli import main, run_commands
from chaosblink.injection import driver, journal
from chaosblink.injection.injection import inject
from chaosblink.platforms import PlatformError
from chaosblink.platforms.holding import exclusive_use
from chaosblink.system.holder import HOLDER_VARIABLE
from tests.support.process_target import ProcessTarget

RUN = """
import os, signal, sys
from pathlib import Path
sys.path.insert(0, sys.argv[1])
from tests.support.process_target import ProcessTarget
with ProcessTarget(Path(sys.argv[2])).hold():
    print(os.environ["CHAOSBLINK_HOLDER"], flush=True)
    signal.pause()
"""


def _provider(module: str, func: str, **arguments: Any) -> dict[str, Any]:
    return {"type": "python", "module": module, "func": func, "arguments": arguments}


EXPERIMENT = {
    "title": "an identity node is paused",
    "description": "only for this test",
    "controls": [{"name": "control", "provider": {"type": "python", "module": "chaosblink.controls"}}],
    "method": [
        {"type": "action", "name": "pause", "provider": _provider("chaosblink.actions", "pause", victim="identity/any")}
    ],
    "rollbacks": [{"type": "action", "name": "undo", "provider": _provider("chaosblink.actions", "revert")}],
}


@pytest.fixture
def opened(target: ProcessTarget, monkeypatch: pytest.MonkeyPatch) -> ProcessTarget:
    """The target, as the platform that actions and controls find."""
    for module in (actions, activities, controls):
        monkeypatch.setattr(module, "open_target", lambda: target)
    return target


def _chaos_run() -> dict[str, Any]:
    return run_experiment(dict(EXPERIMENT), settings={"runtime": {"rollbacks": {"strategy": "always"}}})


def test_an_experiment_beside_a_run_is_refused_and_undoes_nothing(
    opened: ProcessTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    with opened.hold():
        inject(opened, "pause", "identity/any", 60, 1)
        with monkeypatch.context() as another_terminal:
            another_terminal.delenv(HOLDER_VARIABLE)
            done = _chaos_run()
            with pytest.raises(PlatformError, match="another run holds"):
                driver.rollback(opened)
        assert (done["status"], done["run"], done["rollbacks"][0]["status"]) == ("interrupted", [], "failed")
        assert len(journal.open_faults(opened)) == 1
        assert len(driver.rollback(opened)) == 1


def test_the_runs_own_experiment_works_under_its_lock(opened: ProcessTarget) -> None:
    with opened.hold():
        assert _chaos_run()["status"] == "completed"


def test_an_experiment_keeps_runs_away_until_it_is_over(opened: ProcessTarget, monkeypatch: pytest.MonkeyPatch) -> None:
    seen: list[str] = []

    def looks(*_: Any, **__: Any) -> None:
        with pytest.raises(PlatformError) as refusal, opened.hold():
            pytest.fail("a run got in")
        seen.append(str(refusal.value))
        raise PlatformError("looked only")

    monkeypatch.setattr(activities, "inject", looks)
    assert _chaos_run()["status"] == "interrupted"
    assert len(seen) == 1
    with opened.hold():
        pass


def test_a_fault_without_a_control_keeps_runs_away_until_it_is_undone(opened: ProcessTarget) -> None:
    actions.pause("identity/any")
    with pytest.raises(PlatformError, match="another run holds"), opened.hold():
        pytest.fail("a run got in")
    actions.revert()
    with opened.hold():
        pass


def test_a_killed_run_neither_keeps_nor_passes_on_its_lock(
    opened: ProcessTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    arguments = [sys.executable, "-c", RUN, str(Path(__file__).parents[2]), str(opened.state)]
    with subprocess.Popen(arguments, stdout=subprocess.PIPE, text=True) as run:
        assert run.stdout is not None
        monkeypatch.setenv(HOLDER_VARIABLE, run.stdout.readline().strip())
        with exclusive_use(opened), pytest.raises(PlatformError, match="another run holds"), opened.hold():
            pytest.fail("two runs hold the platform")
        run.send_signal(signal.SIGKILL)
    with exclusive_use(opened):
        monkeypatch.delenv(HOLDER_VARIABLE)
        with pytest.raises(ActivityFailed, match="another run holds"):
            actions.pause("identity/any")


@pytest.mark.parametrize("command", ["restore-drill", "rollback", "switchover vault", "down"])
def test_no_command_changes_a_platform_that_a_run_holds(
    opened: ProcessTarget, monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    monkeypatch.setenv("CHAOSBLINK_STATE", str(opened.state / "none"))  # never a platform of this machine
    for module in (platform_commands, run_commands):
        monkeypatch.setattr(module, "open_target", lambda _: opened)
    monkeypatch.setattr(platform_commands, "open_local_target", lambda *_: opened)
    monkeypatch.setattr(platform_commands, "changeable_state_folder", lambda _: opened.state)
    with opened.hold(), monkeypatch.context() as another_terminal:
        another_terminal.delenv(HOLDER_VARIABLE)
        done = CliRunner().invoke(main, command.split())
    assert (done.exit_code, done.stderr.count("\n")) == (2, 1), done.output
    assert "another run" in done.stderr
    assert "holds platform" in done.stderr


def test_an_unlocked_platform_may_be_removed(opened: ProcessTarget) -> None:
    refuse_while_held(opened.state)
    with opened.hold():
        pass
    refuse_while_held(opened.state)
    with opened.hold(), pytest.raises(PlatformError, match=f"process {os.getpid()}"):
        refuse_while_held(opened.state)


def test_a_run_leaves_its_platform_to_another_run_that_uses_it(
    opened: ProcessTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    removed: list[str] = []
    monkeypatch.setattr(platform_life, "platform_state_folder", lambda _: opened.state)
    monkeypatch.setattr(platform_life.tear_down, "down", removed.append)
    said: list[str] = []
    with opened.hold():
        platform_life._remove("x", said.append)
    assert "stays up" in said[0]
    assert not removed
    platform_life._remove("x", said.append)
    assert removed == ["x"]
