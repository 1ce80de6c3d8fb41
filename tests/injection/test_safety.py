"""What keeps a platform safe from its suite: the journal comes first, the guardian outlives the run, rollback heals."""

from __future__ import annotations

import errno
import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import psutil
import pytest

from chaosblink.faults import FaultError
from chaosblink.faults.effect import snapshot_victim
from chaosblink.faults.pause import Pause
from chaosblink.injection import driver, guardian, journal
from chaosblink.injection.injection import inject
from chaosblink.waiting import until
from tests.support.process_target import ProcessTarget

HEALED_WITHIN_S = 60.0
"""Healing takes a second on an idle machine, but a new process can need more than 15 s with both cores busy."""
RUN = """
import signal, sys
from pathlib import Path
sys.path.insert(0, sys.argv[1])
from tests.support.process_target import ProcessTarget, guardian_of
from chaosblink.injection import guardian
from chaosblink.injection.injection import inject
target = ProcessTarget(Path(sys.argv[2]))
guardian.PROGRAM = guardian_of(target)
inject(target, "pause", "identity/any", ttl=float(sys.argv[3]), seed=1)
print("injected", flush=True)
signal.pause()
"""


def _run_and_kill(target: ProcessTarget, ttl: float) -> None:
    """Inject a pause from a separate run, then kill that run's whole process group."""
    arguments = [sys.executable, "-c", RUN, str(Path(__file__).parents[2]), str(target.state), str(ttl)]
    run = subprocess.Popen(arguments, stdout=subprocess.PIPE, start_new_session=True)
    assert run.stdout is not None
    with run.stdout as said:
        assert said.readline() == b"injected\n"
    os.killpg(run.pid, signal.SIGKILL)
    run.wait()


def _paused(target: ProcessTarget) -> list[int]:
    pids = [pid for instance in target.instances() for pid in target.processes(instance)]
    return [pid for pid in pids if psutil.Process(pid).status() == psutil.STATUS_STOPPED]


def test_the_fault_is_on_disk_before_the_process_is_touched(
    target: ProcessTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen: dict[str, Any] = {}

    def looks(*_: Any) -> None:
        (place,) = journal.open_faults(target)
        seen.update(json.loads(place.read_text()), paused=_paused(target))
        raise FaultError("looked only")

    monkeypatch.setattr(Pause, "inject", looks)
    with pytest.raises(FaultError, match="looked only"):
        inject(target, "pause", "identity/any", 60, 1)
    assert seen["status"] == "planned"
    assert seen["victims"][0]["pid"] in map(int, seen["victims"][0]["processes"])
    assert seen["paused"] == []
    assert journal.open_faults(target) == []


def test_no_fault_without_a_guardian(target: ProcessTarget, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(guardian, "PROGRAM", ("false",))
    with pytest.raises(FaultError, match="did not arm itself"):
        inject(target, "pause", "identity/any", 60, 1)
    assert _paused(target) == []


def test_the_guardian_heals_once_the_run_was_killed(target: ProcessTarget) -> None:
    _run_and_kill(target, ttl=600)
    until(lambda: not _paused(target), HEALED_WITHIN_S, "the guardian has continued the processes")
    until(lambda: not journal.open_faults(target), HEALED_WITHIN_S, "the entry is closed")
    assert driver.residue(target) == []


def test_the_guardian_heals_although_another_process_has_the_runs_pid(target: ProcessTarget) -> None:
    entry = journal.plan(target, "pause", {}, "identity/any", [snapshot_victim(target, target.instances()[0])], 600)
    Pause(target).inject(entry.victims)
    place = journal.entry_path(target, entry.id)
    journal.update(place, injector=f"{os.getpid()} 1")
    guardian.start_guardian(place)
    until(lambda: not _paused(target), HEALED_WITHIN_S, "the guardian has continued the processes")


def test_the_guardian_heals_at_the_time_to_live(target: ProcessTarget) -> None:
    place = journal.entry_path(target, inject(target, "pause", "identity/any", 600, 1).id)
    assert len(_paused(target)) == 3
    journal.update(place, expires=journal.load(place).expires - 598)  # as if all but 2 s had passed
    until(lambda: not _paused(target), HEALED_WITHIN_S, "the guardian has continued the processes")


def test_the_guardian_that_outlives_a_run_heals_on_sigterm(target: ProcessTarget) -> None:
    inject(target, "pause", "identity/any", 600, 1)
    waiting = subprocess.Popen(guardian.PROGRAM, stdout=subprocess.PIPE, text=True)
    assert waiting.stdout is not None
    assert "waiting" in waiting.stdout.readline()
    assert _paused(target)
    waiting.send_signal(signal.SIGTERM)
    said, _ = waiting.communicate(timeout=30)
    assert (waiting.returncode, _paused(target)) == (0, [])
    assert "undone, nothing is left" in said


def test_rollback_heals_at_once(target: ProcessTarget) -> None:
    inject(target, "pause", "identity/any", 600, 1)
    assert len(_paused(target)) == 3
    (line,) = driver.rollback(target)
    assert "undone" in line
    assert _paused(target) == []
    assert driver.residue(target) == []
    assert driver.rollback(target) == []


def test_the_guardian_ends_when_another_process_has_undone_its_fault(target: ProcessTarget) -> None:
    inject(target, "pause", "identity/any", 600, 1)
    assert _guardians(target)
    driver.rollback(target)
    until(lambda: not _guardians(target), HEALED_WITHIN_S, "the guardian has ended")


def test_a_run_that_dies_between_plan_and_injection_leaves_nothing(target: ProcessTarget) -> None:
    victims = [journal.Victim("identity-0", 1, 0.0, {})]
    entry = journal.plan(target, "pause", {}, "identity/any", victims, 60)
    assert driver.residue(target) == [f"{entry.id} is still open (planned)"]
    driver.rollback(target)
    assert driver.residue(target) == []


def test_a_fault_that_cannot_be_undone_stays_open_and_is_named(
    target: ProcessTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(driver, "HEAL_TIMEOUT_S", 0.3)
    inject(target, "pause", "identity/any", 600, 1)
    with monkeypatch.context() as broken:
        broken.setattr(Pause, "revert", lambda *_: None)
        with pytest.raises(FaultError, match="are stopped"):
            driver.rollback(target)
    assert len(journal.open_faults(target)) == 1
    assert len(driver.rollback(target)) == 1


def test_an_entry_of_an_earlier_boot_has_expired(target: ProcessTarget, monkeypatch: pytest.MonkeyPatch) -> None:
    entry = journal.plan(target, "pause", {}, "identity/any", [], 600)
    assert entry.seconds_left > 590
    monkeypatch.setattr(journal, "boot_id", lambda: "another")
    assert entry.seconds_left == 0
    driver.rollback(target)


def _guardians(target: ProcessTarget) -> list[int]:
    ours = str(target.state)
    return [p.pid for p in psutil.process_iter(["cmdline"]) if ours in (p.info["cmdline"] or []) and p.pid > 1]


SEEDS = (1, 6)
"""Each draws another instance."""


def test_faults_are_undone_even_on_a_full_disk(target: ProcessTarget, monkeypatch: pytest.MonkeyPatch) -> None:
    hit = {inject(target, "pause", "identity/any", 600, seed).victims[0].instance for seed in SEEDS}
    assert len(hit) == 2

    def full(*_: Any) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as disk:
        disk.setattr(journal, "save", full)
        with pytest.raises(FaultError, match="No space left on device; make room there"):
            driver.undo_all(target)
        assert _paused(target) == []
    assert len(driver.undo_all(target)) == 2
