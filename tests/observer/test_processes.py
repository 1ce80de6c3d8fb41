"""CPU use of other programs: unseen processes count too; the run, instances and kernel threads do not."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from blinkchamber import samplers
from blinkchamber.samplers import read_processes
from chaosblink.observer import processes
from chaosblink.observer.machine import StealSampler
from chaosblink.observer.processes import CLOCK_TICK_S, Process
from chaosblink.observer.spec import ProcessLocation
from chaosblink.waiting import until

RUN, WRITER, SERVER, BACKEND, SUCCESSOR, STRANGER, KERNEL = 100, 101, 200, 201, 202, 300, 2
PARENTS = {RUN: 1, WRITER: RUN, SERVER: 1, BACKEND: SERVER, STRANGER: 1, KERNEL: 0}


class Machine:
    """A machine whose processes, time and /proc/stat are made up."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.used = dict.fromkeys(PARENTS, 50.0)
        self.unseen = self.stolen = self.interrupts = 1000.0
        self.seconds = 7.0
        self._stat = folder / "stat"
        clock = SimpleNamespace(monotonic_ns=lambda: int(self.seconds * 1e9))
        monkeypatch.setattr("chaosblink.observer.machine.PROC_STAT", self._stat)
        monkeypatch.setattr("chaosblink.observer.machine.time", clock)
        monkeypatch.setattr(samplers, "time", clock)
        self.sampler = samplers.OthersSampler(RUN)
        self.percent()

    def percent(self) -> float | None:
        """What the next sample says, None for the first one."""
        seconds = [self.unseen, 0.0, sum(self.used.values()), 999.0, 0.0, self.interrupts, self.interrupts, self.stolen]
        self._stat.write_text("cpu  " + " ".join(f"{s / CLOCK_TICK_S:.0f}" for s in seconds) + " 0 0\ncpu0 1 2 3\n")
        processes = {
            pid: Process(pid, PARENTS.get(pid, 1), 1, cpu_s, 1, kernel=pid == KERNEL)
            for pid, cpu_s in self.used.items()
        }
        members = {"postgresql-0": [pid for pid in (SERVER, BACKEND, SUCCESSOR) if pid in processes]}
        events = self.sampler.sample(processes, members)
        return events[0].data["percent"] if events else None


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    return Machine(tmp_path, monkeypatch)


def test_an_unrelated_process_counts(machine: Machine) -> None:
    machine.seconds += 2
    machine.used[STRANGER] += 1.0
    assert machine.percent() == 50.0


@pytest.mark.parametrize("what", ["unseen", "stolen"])
def test_cpu_use_without_a_visible_process_counts(machine: Machine, what: str) -> None:
    machine.seconds += 2
    setattr(machine, what, 1001.0)
    assert machine.percent() == 50.0


@pytest.mark.parametrize("pid", [RUN, WRITER, SERVER, BACKEND, KERNEL])
def test_the_run_the_platform_and_the_kernel_do_not_count(machine: Machine, pid: int) -> None:
    machine.seconds += 2
    machine.used[pid] += 1.5
    machine.interrupts += 3
    assert machine.percent() == 0.0


def test_in_a_pod_only_stolen_time_is_recorded_and_not_as_other_programs(machine: Machine) -> None:
    sampler = StealSampler()
    assert sampler.sample() == []
    machine.seconds += 2
    machine.unseen += 1.5  # may be the platform's pods
    machine.stolen += 0.5
    machine.percent()
    assert [(event.kind, event.data["percent"]) for event in sampler.sample()] == [("stolen", 25.0)]


def test_the_last_work_of_a_killed_server_does_not_count_as_other_load(machine: Machine) -> None:
    machine.seconds += 2
    machine.unseen += 50 + 50 + 1  # the machine's total still includes the dead processes
    del machine.used[SERVER], machine.used[BACKEND]
    assert machine.percent() is None
    machine.seconds += 2
    machine.used[STRANGER] += 1.0
    assert machine.percent() == 50.0


def test_killed_children_do_not_count_as_other_load_although_their_successors_hide_the_loss(machine: Machine) -> None:
    machine.used[BACKEND] = machine.used[SERVER] = 0.5
    machine.seconds += 2
    machine.percent()
    machine.seconds += 2
    machine.unseen += 1.0
    del machine.used[SERVER], machine.used[BACKEND]
    machine.used[SUCCESSOR] = 1.2
    assert machine.percent() is None


def test_a_young_process_stays_with_its_instance_when_it_exits(tmp_path: Path) -> None:
    sampler = samplers.CpuSampler({"postgresql-0": ProcessLocation(directory=str(tmp_path))})
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, cwd=tmp_path) as child:
        assert sampler.members(read_processes()) == {"postgresql-0": [child.pid]}
        child.kill()
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        assert sampler.members(read_processes()) == {"postgresql-0": [child.pid]}


def test_kernel_threads_are_distinguished_from_processes() -> None:
    processes = read_processes()
    assert not any(process.kernel for process in processes.values() if process.rss)
    assert all(process.kernel for process in processes.values() if process.parent == KERNEL)


def test_a_table_reads_again_only_processes_that_ran() -> None:
    script = (
        "import time\nprint(flush=True)\ninput()\nwhile time.process_time() < 0.5: pass\nprint(flush=True)\ninput()"
    )
    table = processes.ProcessTable()
    with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        until(lambda: table.read()[child.pid] is table.read()[child.pid], 10, "the sleeping child is not read again")
        child.stdin.write(b"\n")
        child.stdin.flush()
        child.stdout.readline()
        assert table.read()[child.pid].cpu_s >= 0.45
        child.kill()
    assert child.pid not in table.read()
