"""What the observer records of the machine: how long tasks waited for a CPU, and the time of a fixed piece of work."""

from __future__ import annotations

import asyncio
from pathlib import Path
from types import SimpleNamespace

import pytest

from chaosblink.history import MACHINE_EVENT, STOLEN_CPU_EVENT, Event
from chaosblink.observer import __main__ as observer
from chaosblink.observer import machine
from chaosblink.observer.spec import AgentCpu, ObserverSpec

TOLD = "some avg10=76.21 avg60=82.94 avg300=52.25 total=255246659\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=0\n"


def test_a_containers_own_file_comes_first(tmp_path: Path) -> None:
    container, host = tmp_path / "cpu.pressure", tmp_path / "cpu"
    host.write_text(TOLD)
    assert machine.cpu_pressure_us((container, host)) == 255_246_659
    container.write_text(TOLD.replace("255246659", "17"))
    assert machine.cpu_pressure_us((container, host)) == 17


def test_a_kernel_without_pressure_stall_information_gives_no_signal(tmp_path: Path) -> None:
    (tmp_path / "empty").write_text("")
    assert machine.cpu_pressure_us((tmp_path / "none", tmp_path / "empty", tmp_path)) is None


def test_a_sample_costs_a_few_milliseconds() -> None:
    assert 0 < min(machine.run_benchmark().data["work_us"] for _ in range(5)) < 20_000


def test_in_a_cluster_the_observer_records_the_pace_and_stolen_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(observer, "AgentSampler", lambda _: SimpleNamespace(sample=list))
    spec = ObserverSpec("", [], [], cpu_hz=1000, agents=AgentCpu("", "", {}, {}, {}))

    async def until_stolen() -> list[Event]:
        events: asyncio.Queue[Event] = asyncio.Queue()
        recorder = SimpleNamespace(event=events.put_nowait)
        sampling = asyncio.gather(observer._sample_speed(recorder), observer._sample_cpu(spec, recorder))
        found = [await asyncio.wait_for(events.get(), 30)]
        while found[-1].kind == MACHINE_EVENT:
            found.append(await asyncio.wait_for(events.get(), 30))
        sampling.cancel()
        return found

    found = asyncio.run(until_stolen())
    assert (found[0].kind, found[-1].kind) == (MACHINE_EVENT, STOLEN_CPU_EVENT)
