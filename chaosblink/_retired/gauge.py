"""Tells a run, while it goes on, whether its machine is slow and whether any CPU is left."""

from __future__ import annotations

import time
from pathlib import Path

import psutil

from chaosblink.history import Event, Tail
from chaosblink.judgement.slowness import SMOOTHED_NS, Slowness
from chaosblink.observer.machine import waited_us
from chaosblink.runs.false_start import SATURATED

LEAST_IDLE = 0.15
"""It is also saturated if its cores are idle for less than this share of the time."""
SLOWER = 1.5
"""Latencies cannot be compared if a slow machine was this many times as quick before."""
LASTING_NS = 10_000_000_000
"""Rates are lowered only for a machine that has been slow for this long."""


class Gauge:
    """The observer's samples of the machine, judged as the recording will be."""

    def __init__(self, timeline: Path) -> None:
        self._timeline, self._slowness = Tail(timeline), Slowness()
        self._first: int | None = None

    def slow_since(self, moment: int) -> float:
        """Return the slowness since this moment (ns) as a whole if the machine was slow, and otherwise 0."""
        machine, now = self._read(), time.monotonic_ns()
        return machine.between(moment, now) if machine.is_slow(moment, now) else 0.0

    def slow_now(self) -> float:
        """Return the slowness of the last few seconds if the machine was slow, and otherwise 0."""
        return self.slow_since(time.monotonic_ns() - SMOOTHED_NS)

    def stays_slow(self) -> float:
        """Return the slowness if the machine has been slow for `LASTING_NS`, and otherwise 0."""
        since = time.monotonic_ns() - LASTING_NS
        found = self.slow_since(since)
        return found if self._first is not None and self._first <= since else 0.0

    def slower_than_before(self, moment: int) -> bool:
        """Return whether the machine stays slow, and was so much quicker before this moment that latencies differ."""
        return self.stays_slow() > SLOWER * self._slowness.between(moment - LASTING_NS, moment) > 0

    def starved(self, usage: Usage) -> float:
        """Return the slowness if the machine has been slow and saturated since `usage` began, and still is slow."""
        return self.slow_since(usage.since) if self.slow_now() and usage.saturated() else 0.0

    def was_slow(self, since: int) -> bool:
        """Return whether there was a slow stretch after this moment (ns)."""
        return any(end > since for _, end in self._read().stretches())

    def _read(self) -> Slowness:
        for line in self._timeline.new_lines():
            self._first = self._first or line["at"]
            self._slowness.add(Event(line["at"], line["kind"], line["data"]))
        return self._slowness


class Usage:
    """The use of the cores from now on. The platform adds to it, so it never shows by itself that a machine is slow."""

    def __init__(self) -> None:
        self.since, self._waited, self._times = time.monotonic_ns(), waited_us(), psutil.cpu_times()

    def saturated(self) -> bool:
        """Return whether hardly any CPU was left. Only the waits show that in a container with a CPU limit."""
        passed_s, waited, times = (time.monotonic_ns() - self.since) / 1e9, waited_us(), psutil.cpu_times()
        if waited is not None and self._waited is not None and (waited - self._waited) / 1e6 > SATURATED * passed_s:
            return True
        idle_s = times.idle + times.iowait - self._times.idle - self._times.iowait
        return bool(idle_s < LEAST_IDLE * passed_s * (psutil.cpu_count() or 1))
