"""Notices a round that a saturated machine kept from reaching its fault, and sets it aside.

Such a false start says nothing about the platform, so the run starts the round again.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from chaosblink.experiments.plan import PlannedRound
from chaosblink.history import read_events
from chaosblink.judgement.checkers.slowness import Slowness
from chaosblink.observer.machine import waited_us
from chaosblink.platforms import PlatformError
from chaosblink.recording.files import TIMELINE
from chaosblink.waiting import Timeout

SATURATED = 0.75
"""The machine is saturated if tasks wait for a CPU for more than this share of the time."""


class FalseStart(PlatformError):
    """A round ended before its fault, through our own trouble or on a saturated machine.

    `slowness` is how many times as long as usual work took meanwhile; 0 unless the machine was slow too.
    """

    def __init__(self, why: str, slowness: float = 0.0) -> None:
        super().__init__(why)
        self.slowness = slowness


@contextmanager
def noticed(go: Path) -> Iterator[None]:
    """Turn an error before the fault into FalseStart if the machine was saturated. The file `go` releases it."""
    began, waited_before = time.monotonic_ns(), waited_us()
    try:
        yield
    except (Timeout, PlatformError) as error:
        ended, waited_after = time.monotonic_ns(), waited_us()
        if go.exists() or waited_before is None or waited_after is None:
            raise
        share = min(1.0, 1000 * (waited_after - waited_before) / (ended - began))
        if share <= SATURATED:
            raise
        timelines = go.parents[1].glob(f"streams-*/{TIMELINE}")
        machine = Slowness(event for file in timelines for event in read_events(file) if event.at > began)
        slowness = machine.between(began, ended) if machine.is_slow(began, ended) else 0.0
        raise FalseStart(f"{error}; tasks waited for a CPU {share:.0%} of the time", slowness) from None


def set_aside(run: Path, planned: PlannedRound, error: FalseStart) -> PlannedRound:
    """Rename the round's folder so that it is not judged, and return the round for its next start."""
    again, folder = replace(planned, false_starts=(*planned.false_starts, str(error))), run / planned.folder
    if folder.exists():
        folder.rename(folder.with_name(f"false-start-{planned.round:02d}-{len(again.false_starts)}"))
    return again
