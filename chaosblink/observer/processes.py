"""Reads the CPU and memory of all processes, in one pass over /proc.

psutil reads one process at a time and costs several times as much: this runs once a second over every process of the
machine and must not disturb what it measures.
"""

from __future__ import annotations

import os
import time
from dataclasses import dataclass

TICK_S = 1 / os.sysconf("SC_CLK_TCK")
PAGE = os.sysconf("SC_PAGE_SIZE")
PF_KTHREAD = 0x00200000


@dataclass(frozen=True, slots=True)
class Process:
    """One line of /proc: `cpu_s` includes reaped children, so that a backend that ends is not lost."""

    pid: int
    parent: int
    started: int
    cpu_s: float
    rss: int
    kernel: bool = False
    """Whether it is a kernel thread."""


class ProcessTable:
    """Reads a process again only if it has run since, or if its parent is gone: most of them sleep."""

    def __init__(self) -> None:
        self._known: dict[int, tuple[int, Process]] = {}

    def read(self) -> dict[int, Process]:
        """Return all processes of the machine, without those that end meanwhile."""
        pids = {int(name) for name in os.listdir("/proc") if name.isdigit()}  # noqa: PTH208 - Path objects are slow
        before, self._known = self._known, {}
        for pid in pids:
            try:
                ran = _ran_ns(pid)
                had, process = before.get(pid, (0, None))
                if not process or not ran or ran != had or (process.parent and process.parent not in pids):
                    process = _process(pid)
            except OSError:
                continue
            self._known[pid] = ran, process
        return {pid: process for pid, (_, process) in self._known.items()}


def _ran_ns(pid: int) -> int:
    """Read the clock that clock_getcpuclockid(3) names; 0 if /proc shows pids that this process cannot address."""
    try:
        return time.clock_gettime_ns(~pid << 3 | 2)
    except OSError:
        return 0


def _process(pid: int) -> Process:
    """Read /proc/PID/stat (proc(5)); OSError if the process has ended."""
    with open(f"/proc/{pid}/stat", "rb", buffering=0) as file:  # noqa: PTH123
        fields = file.read(1024).rpartition(b")")[2].split(maxsplit=22)
    cpu, kernel = sum(map(int, fields[11:15])) * TICK_S, bool(int(fields[6]) & PF_KTHREAD)
    return Process(pid, int(fields[1]), int(fields[19]), cpu, int(fields[21]) * PAGE, kernel)
