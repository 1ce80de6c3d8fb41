"""Tells whether a platform has room for a fault: steady latencies, and idle CPU if it shares our machine."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Iterable
from pathlib import Path
from statistics import fmean, median

from chaosblink.history import MACHINE, Tail
from chaosblink.judgement.checkers.slowness import SPARE_SHARE
from chaosblink.judgement.checkers.windows import LONGEST_NS, SHORTEST_NS
from chaosblink.recording.clients import Client

RISE, JITTER_MS = 2.0, 50.0
"""A latency is steady while its median is at most this multiple of its recent best, plus this time."""
RECENT_NS = 2 * LONGEST_NS
"""A latency that has stayed at a higher level for this long is steady again."""
SAMPLES = 5
"""The fewest operations behind a median."""


class Headroom:
    """Follows the observer's samples of this machine. There are none if the servers run elsewhere."""

    def __init__(self, timeline: Path) -> None:
        self._timeline = Tail(timeline)
        self._idle: deque[tuple[int, float]] = deque()
        """The time (ns) and the cores' idle share of each sample in the last 3 s."""

    def lacking(self, clients: Iterable[Client]) -> list[str]:
        """Return why a fault should wait, although every client is served."""
        rising = [why for client in clients if client.is_prober and (why := _slowing_down(client))]
        return rising + self._busy()

    def _busy(self) -> list[str]:
        samples = (line for line in self._timeline.new_lines() if line["kind"] == MACHINE)
        self._idle.extend((line["at"], line["data"]["idle"]) for line in samples)
        while self._idle and self._idle[0][0] < time.monotonic_ns() - SHORTEST_NS:
            self._idle.popleft()
        idle = fmean([share for _, share in self._idle] or [1])
        return [f"this machine's cores are only {idle:.0%} idle"] if idle < SPARE_SHARE else []


def _slowing_down(client: Client) -> str:
    """Say how a client's latency has risen in the last 3 s, compared with earlier stretches; empty if it has not."""
    newest_first = sorted((op for op in client.operations if op.outcome == "ok"), key=lambda op: -op.end)
    ages = [newest_first[0].end - op.end for op in newest_first]
    took_ms = [(op.end - op.start) / 1e6 for op, age in zip(newest_first, ages, strict=True) if age < RECENT_NS]
    per_stretch = max(SAMPLES, sum(age < SHORTEST_NS for age in ages))
    starts = range(0, len(took_ms) - per_stretch + 1, per_stretch)
    medians = [median(took_ms[start : start + per_stretch]) for start in starts]
    if not medians or medians[0] <= RISE * min(medians) + JITTER_MS:
        return ""
    return f"{client.title} has slowed down from {min(medians):.0f} to {medians[0]:.0f} ms"
