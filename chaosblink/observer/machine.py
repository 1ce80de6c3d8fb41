"""Measures this machine: how long tasks have waited for a CPU, and how long a fixed piece of work takes."""

from __future__ import annotations

import json
import time
from contextlib import suppress
from pathlib import Path

from chaosblink.history import MACHINE, Event

PRESSURE = (Path("/sys/fs/cgroup/cpu.pressure"), Path("/proc/pressure/cpu"))
"""Where the kernel reports how long tasks waited: in a container only its own, else all."""
RECORDS = [{"id": number, "name": str(number), "values": [number, number * 1.5, None]} for number in range(300)]
"""Written and read as JSON to measure the machine's speed: about 1 ms of work. Like a server's work, it takes up to 1.6
times as long while another virtual machine uses the same physical core; compression, for example, hardly slows down."""


def sample() -> Event:
    """Return how long the work took, without any wait for a CPU: the platform's own load must not excuse it."""
    began, used = time.perf_counter_ns(), time.thread_time_ns()
    json.loads(json.dumps(RECORDS))
    took = time.perf_counter_ns() - began
    took = min(took, time.thread_time_ns() - used or took)  # some sandboxes count CPU time only in steps of 10 ms
    return Event(time.monotonic_ns(), MACHINE, {"work_us": round(took / 1e3)})


def waited_us(places: tuple[Path, ...] = PRESSURE) -> int | None:
    """Return for how long at least one task has waited for a CPU; None without pressure stall information."""
    for place in places:
        with suppress(OSError, ValueError):  # the file exists but is unreadable if the kernel was started without it
            return int(place.read_text().partition("\n")[0].rpartition("total=")[2])
    return None
