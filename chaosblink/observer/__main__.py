"""`python -m chaosblink.observer SPEC.json`: records the servers' roles and the use of CPU during a round.

It appends to the round's timeline until it is signalled or its parent is gone. It prints one JSON line a second with
its own cost: {"seconds": n, "cpu_percent": n}.
"""

from __future__ import annotations

import asyncio
import itertools
import json
import sys
import time
from pathlib import Path
from typing import Any

import uvloop

from chaosblink.clients.address_book import follow
from chaosblink.clients.prober import Recorder
from chaosblink.history import Event
from chaosblink.observer import machine
from chaosblink.observer.agent_cpu import AgentSampler
from chaosblink.observer.spec import ObserverSpec, read_observer_spec
from chaosblink.observer.watches import Watches
from chaosblink.system import plugins
from chaosblink.system.child_process import quieten, take_precedence, watch

FLUSH_S = 0.2
PACE_EVERY_S = 0.25
"""Seconds between two samples of the machine's speed, which take about 1 ms each."""
_AGENTS_EVERY = 4
"""The agents are asked at every fourth sample. Their figures only feed a chart, and each costs a request to the API."""


async def run(spec: ObserverSpec) -> None:
    """Poll and sample until the process is told to stop."""
    stopping = asyncio.Event()
    quieten(asyncio.get_running_loop())
    recorder = Recorder(Path(spec.folder), [])
    watches = Watches(spec, recorder)
    jobs = [
        watch(stopping),
        _write(recorder),
        _sample_cpu(spec, recorder),
        watches.run(),
        follow(spec.book, watches.turn),
    ]
    if spec.shares_cores:  # otherwise this machine says nothing about that of the servers
        jobs.append(_sample_speed(recorder))
    tasks = [asyncio.create_task(job) for job in jobs]
    stopped: asyncio.Task[Any] = asyncio.create_task(stopping.wait())
    # A poller's error is a bug and must be visible, so the first task that fails ends the process.
    done, _ = await asyncio.wait({*tasks, stopped}, return_when=asyncio.FIRST_COMPLETED)
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    recorder.flush()
    for task in done - {stopped}:
        await task


async def _sample_speed(recorder: Recorder) -> None:
    idle = machine.IdleSampler()
    while True:
        event = machine.sample()
        event.data["idle"] = idle.sample()
        recorder.event(event)
        await asyncio.sleep(PACE_EVERY_S)


async def _sample_cpu(spec: ObserverSpec, recorder: Recorder) -> None:
    if spec.processes:
        samplers = [kind(spec) for kind in plugins.every("samplers").values()]
        while True:
            for event in [event for each in samplers for event in each.sample()]:
                recorder.event(event)
            await asyncio.sleep(1 / spec.cpu_hz)
    if spec.agents:
        agents, stolen = AgentSampler(spec.agents), machine.StealSampler()
        for turn in itertools.cycle(range(_AGENTS_EVERY)):
            for event in [*stolen.sample(), *([] if turn else await asyncio.to_thread(agents.sample))]:
                recorder.event(event)
            await asyncio.sleep(1 / spec.cpu_hz)
    await asyncio.Future()  # until cancelled


async def _write(recorder: Recorder) -> None:
    """Flush five times a second. Once a second, print this process's CPU use and record it as a `cpu` event."""
    before, used, reports = time.monotonic(), time.process_time(), 0
    while True:
        await asyncio.sleep(FLUSH_S)
        recorder.flush()
        now = time.monotonic()
        if now - before >= 1:
            percent = round((time.process_time() - used) / (now - before) * 100, 1)
            recorder.event(Event(time.monotonic_ns(), "cpu", {"instance": "observer", "percent": percent, "rss": 0}))
            reports += 1
            print(json.dumps({"seconds": reports, "cpu_percent": percent}), flush=True)
            before, used = now, time.process_time()


def main() -> int:
    """Return 0 after an orderly stop, 2 when the spec cannot be used."""
    if len(sys.argv) != 2:
        print("usage: python -m chaosblink.observer SPEC.json", file=sys.stderr)
        return 2
    try:
        spec = read_observer_spec(Path(sys.argv[1]))
        Watches(spec, Recorder(Path(spec.folder), []))
    except (OSError, ValueError, TypeError, KeyError) as error:
        print(f"spec {sys.argv[1]}: {type(error).__name__}: {error}", file=sys.stderr)
        return 2
    take_precedence()
    uvloop.run(run(spec))
    return 0


if __name__ == "__main__":
    sys.exit(main())
