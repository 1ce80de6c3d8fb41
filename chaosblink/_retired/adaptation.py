"""Changes the rates of a run that is under way. Each class holds the members that its namesake has lost."""

from __future__ import annotations

import json
import signal
import time
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

from chaosblink import text_files
from chaosblink._retired.control import Control
from chaosblink._retired.gauge import Gauge, Usage
from chaosblink._retired.judgement import LIGHTEST
from chaosblink.judgement.checkers.windows import LONGEST_NS
from chaosblink.judgement.recorded_run import RUN, read_object
from chaosblink.limits import allowed_cores
from chaosblink.runs.rates import FULL, HALF, QUARTER, Rates, of_run, pace_for

_SHARES = {FULL: "full", HALF: "halved", QUARTER: "quartered", LIGHTEST: "the lightest"}
STARVES_FOR_S = 90.0
_OVERLOADS = 3.0
MOST_CHANGES = 6
"""After this many changes, a run's rates only fall, because each change restarts the clients."""


def pace_at(slowness: float) -> int:
    """Return the pace that this machine carries at this slowness, if the platform needs half of its cores."""
    return pace_for(allowed_cores() / slowness / 2)


def lower(run: Path, pace: int, when: str, slowness: float) -> bool:
    """Lower the pace of a run's later rounds, record why, and return whether it changed. A user's pace stays."""
    before = of_run(run)
    if pace <= before.pace or "pace" in before.given:
        return False
    _change(run, before, pace, f"{when}, because work took {slowness:.1f} times as long as on the reference machine")
    return True


def rise(run: Path, when: str) -> bool:
    """Go up one pace, and return whether it changed. Only a run that began at full rates gets more than half."""
    before = of_run(run)
    first = HALF if before.spare_cores is None else min(pace_for(before.spare_cores), HALF)
    if before.pace <= first or "pace" in before.given or len(before.changes) >= MOST_CHANGES:
        return False
    quicker = max(pace for pace in _SHARES if pace < before.pace)
    _change(run, before, quicker, f"{when}, because the machine had time to spare")
    return True


def _change(run: Path, before: Rates, pace: int, why: str) -> None:
    start = "They were" if before.changes else f"The rates were {_SHARES[before.pace]} at first, and"
    after = replace(before.at(pace), changes=(*before.changes, f"{start} {_SHARES[pace]} {why}"))
    text_files.write_text(run / RUN, json.dumps(read_object(run / RUN, {}) | after.facts(), indent=1))


class Companion:
    """See `companions.companion`."""

    def lighten(self: Any) -> None:
        """Make a process of probers or Locust drop to the lightest load."""
        self._process.send_signal(signal.SIGUSR1)


class RoundUnderWay:
    """See `runs.round`."""

    @cached_property
    def control(self: Any) -> Control:
        """A control experiment, which the round itself never begins."""
        return Control(self._streams.gauge, self._progress)


class Streams:
    """See `runs.streams`."""

    @cached_property
    def gauge(self: Any) -> Gauge:
        """The observer's samples from now on."""
        return Gauge(self._folder / "timeline.jsonl")

    @cached_property
    def usage(self) -> Usage:
        """The use of the cores from now on."""
        return Usage()

    @cached_property
    def outdated(self) -> bool:
        """Whether the clients no longer have the rates in run.json."""
        return False

    def follow_machine(self: Any, when: str) -> bool:
        """Lower the rates in run.json if the machine stays slow; return whether the clients are outdated."""
        if not self.outdated and (slowness := self.gauge.stays_slow()):
            starved = self.gauge.starved(self.usage)
            pace = LIGHTEST if starved >= _OVERLOADS else QUARTER if starved else pace_at(slowness)
            self.outdated = lower(self._run, pace, when, slowness)
        return bool(self.outdated)

    def starves(self: Any) -> bool:
        """Return whether the machine has been slow and without spare CPU for so long that less load is worth a try."""
        is_long = time.monotonic_ns() - self.usage.since > STARVES_FOR_S * 1e9
        return self.rates.pace != LIGHTEST and is_long and bool(self.gauge.starved(self.usage))

    def lighten(self: Any) -> None:
        """Drop the logins to the lightest load."""
        self.outdated = True
        for each in self._clients:
            if each is self._logins or (each.name == "locust" and self.rates.arriving and not self.rates.load):
                Companion.lighten(each)


class Watch:
    """See `runs.watch`."""

    def failing(self: Any, since: float) -> bool:
        """Return whether an operation that began after `since` (ns) has been bad just now."""
        bad = (op for client in self._read() for op in client.operations if op.outcome != "ok" and op.start > since)
        return any(op.end > time.monotonic_ns() - LONGEST_NS for op in bad)
