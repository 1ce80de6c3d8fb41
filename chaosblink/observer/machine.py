"""Measures this machine: idle and stolen time, the waits for a CPU, and how long a fixed piece of work takes."""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from chaosblink.history import MACHINE, STOLEN, Event
from chaosblink.observer.processes import TICK_S
from chaosblink.system.limits import control_groups

PRESSURE = (Path("/sys/fs/cgroup/cpu.pressure"), Path("/proc/pressure/cpu"))
"""Where the kernel reports how long tasks waited: in a container only its own, else all."""
RECORDS = [{"id": number, "name": str(number), "values": [number, number * 1.5, None]} for number in range(300)]
"""Written and read as JSON to measure the machine's speed: about 1 ms of work. Like a server's work, it takes up to 1.6
times as long while another virtual machine uses the same physical core; compression, for example, hardly slows down."""
STAT = Path("/proc/stat")
STEAL = 7
"""The field of /proc/stat with the time that a hypervisor has taken."""
_IDLE, _IOWAIT = 3, 4
_THROTTLING = ("nr_throttled", "nr_periods")


def sample() -> Event:
    """Return how long the work took, without any wait for a CPU: the platform's own load must not excuse it."""
    began, used = time.perf_counter_ns(), time.thread_time_ns()
    json.loads(json.dumps(RECORDS))
    took = time.perf_counter_ns() - began
    took = min(took, time.thread_time_ns() - used or took)  # some sandboxes count CPU time only in steps of 10 ms
    return Event(time.monotonic_ns(), MACHINE, {"work_us": round(took / 1e3)})


def slowness(other_samples: Callable[[], list[Event]] = list) -> float:
    """Measure for two seconds how many times as long work takes here as on the reference machine.

    `other_samples` returns the CPU use of other programs, which adds to the slowness.
    """
    from chaosblink.judgement.checkers.slowness import Slowness  # the checkers are slow to import

    return Slowness(_samples(other_samples)).between(0, sys.maxsize)


def _samples(other_samples: Callable[[], list[Event]]) -> list[Event]:
    """Return two seconds of samples, each after a pause as in a round."""
    events = other_samples()
    for _ in range(21):
        time.sleep(0.1)
        events += [sample(), *other_samples()]
    return events


def waited_us(places: tuple[Path, ...] = PRESSURE) -> int | None:
    """Return for how long at least one task has waited for a CPU; None without pressure stall information."""
    for place in places:
        with suppress(OSError, ValueError):  # the file exists but is unreadable if the kernel was started without it
            return int(place.read_text().partition("\n")[0].rpartition("total=")[2])
    return None


class IdleSampler:
    """The share of the time in which the cores that this process may use were idle, since the last sample."""

    def __init__(self) -> None:
        self._cores = {f"cpu{number}" for number in os.sched_getaffinity(0)}
        self._limits = [file for group in control_groups("cpu", Path("/")) if (file := group / "cpu.stat").exists()]
        self._before = self._counters()

    def sample(self) -> float:
        """Return the share, 0 to 1. It is 0 if a container's CPU limit was reached for most of the time."""
        before, self._before = self._before, self._counters()
        idle, ticks, throttled, periods = (now - then for now, then in zip(self._before, before, strict=True))
        return 0.0 if 2 * throttled > periods else round(idle / ticks, 2) if ticks else 1.0

    def _counters(self) -> tuple[int, int, int, int]:
        rows = [line.split() for line in STAT.read_text().splitlines()[1:] if line.startswith("cpu")]
        if len(rows) > len(self._cores):  # a container may list only its own cores, with other numbers
            rows = [row for row in rows if row[0] in self._cores]
        ticks = [sum(int(row[1 + field]) for row in rows) for field in range(STEAL + 1)]
        limits = [dict(line.split() for line in file.read_text().splitlines()) for file in self._limits]
        throttled, periods = (max((int(each.get(key, 0)) for each in limits), default=0) for key in _THROTTLING)
        return ticks[_IDLE] + ticks[_IOWAIT], sum(ticks), throttled, periods


class StealSampler:
    """CPU that a hypervisor gave to other machines since the last sample.

    A pod sees no processes but its own, so it cannot tell other programs on its node from the platform's.
    """

    def __init__(self) -> None:
        self._before: tuple[int, float] | None = None

    def sample(self) -> list[Event]:
        """Return one `stolen` event, none the first time."""
        now, stolen = time.monotonic_ns(), busy_s(STEAL)
        before, self._before = self._before, (now, stolen)
        return [Event(now, STOLEN, share(stolen - before[1], now - before[0]))] if before else []


def share(used_s: float, within_ns: int) -> dict[str, float]:
    """Return CPU time in percent of one core, and the number of cores."""
    return {"percent": round(max(0.0, used_s) / (within_ns / 1e9) * 100, 1), "cores": os.cpu_count() or 1}


def busy_s(*counted: int) -> float:
    """Return the CPU seconds of all processors since boot, in these fields of /proc/stat's first line."""
    fields = STAT.read_text().partition("\n")[0].split()[1:]
    return sum(int(fields[number]) for number in counted) * TICK_S
