"""Notices a round that a saturated machine kept from reaching its fault, and sets it aside for another start."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from chaosblink.observer.machine import waited_us
from chaosblink.platforms import PlatformError
from chaosblink.runs.plan import PlannedRound
from chaosblink.waiting import Timeout

SATURATED = 0.75
"""The machine is saturated if tasks wait for a CPU for more than this share of the time."""


class FalseStart(PlatformError):
    """A round ended before its fault on a saturated machine."""


@contextmanager
def noticed(go: Path) -> Iterator[None]:
    """Turn an error into FalseStart if the machine was saturated and the file that releases the fault is missing."""
    began, before = time.monotonic(), waited_us()
    try:
        yield
    except (Timeout, PlatformError) as error:
        after = waited_us()
        if go.exists() or before is None or after is None:
            raise
        share = min(1.0, (after - before) / 1e6 / (time.monotonic() - began))
        if share <= SATURATED:
            raise
        raise FalseStart(f"{error}; tasks waited for a CPU {share:.0%} of the time") from None


def set_aside(run: Path, planned: PlannedRound, error: FalseStart) -> PlannedRound:
    """Rename the round's folder so that it is not judged, and return the round for its next start."""
    again, folder = replace(planned, false_starts=(*planned.false_starts, str(error))), run / planned.folder
    folder.rename(folder.with_name(f"false-start-{planned.round:02d}-{len(again.false_starts)}"))
    return again
