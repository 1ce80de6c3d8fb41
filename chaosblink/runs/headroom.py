"""Tells whether a platform has room for a fault: steady latencies, and idle CPU if it shares our machine."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Iterable
from pathlib import Path
from statistics import fmean, median

from chaosblink.history import MACHINE, Tail
from chaosblink.judgement.checkers.windows import LONGEST_NS, SHORTEST_NS
from chaosblink.judgement.slowness import SPARE_SHARE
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
    """Compare a prober's last 3 s with each equally long stretch before them."""
    answered = sorted((op for op in client.operations if op.outcome == "ok"), key=lambda op: -op.end)
    ages = [answered[0].end - op.end for op in answered]
    took_ms = [(op.end - op.start) / 1e6 for op, age in zip(answered, ages, strict=True) if age < RECENT_NS]
    size = max(SAMPLES, sum(age < SHORTEST_NS for age in ages))
    medians = [median(took_ms[at : at + size]) for at in range(0, len(took_ms) - size + 1, size)]
    if not medians or medians[0] <= RISE * min(medians) + JITTER_MS:
        return ""
    return f"{client.title} has slowed down from {min(medians):.0f} to {medians[0]:.0f} ms"
