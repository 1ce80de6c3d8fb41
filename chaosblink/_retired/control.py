"""The control experiment: if service does not return on a slow machine, does it return at the lightest load?"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any, Protocol

from chaosblink._retired.gauge import Gauge, Usage
from chaosblink._retired.judgement import CONTROL, NOT_RECOVERED, RECOVERED, TOO_SLOW
from chaosblink.platforms import PlatformError
from chaosblink.runs.streams import waited_in_vain

CONTROL_S = 60.0
"""Seconds that the platform gets to recover at the lightest load."""
PATIENCE_S = 25.0
"""Seconds after a fault's end in which service may return to normal by itself: two windows, and a deadline."""


class TooSlow(PlatformError):
    """The machine is slow, and has no CPU left, and lower rates cannot change that."""

    def __init__(self, slowness: float) -> None:
        super().__init__(
            f"this machine cannot carry the platform: work takes {slowness:.1f} times as long as on the reference "
            "machine, and no CPU is left"
        )


class Overloaded(TooSlow):
    """A whole round starved the machine."""


class _Clients(Protocol):
    def lighten(self) -> None: ...


class Control:
    """One round's control experiment."""

    def __init__(self, gauge: Gauge, progress: Callable[[str], None]) -> None:
        self._gauge, self._progress = gauge, progress
        self.clients: list[_Clients] = []
        """The clients whose load it drops."""
        self._usage: Usage | None = None
        self._failed = False
        self.too_slow: TooSlow | None = None
        """Set once the experiment has shown that waiting is of no use."""
        self.is_open = False
        """Whether the platform still has time to recover at the lightest load."""

    def look(self, troubled: Callable[[], object]) -> None:
        """Begin the experiment, or check whether its time is up. Poll this once service is overdue."""
        if self._usage is None:
            if (slowness := self._gauge.slow_now()) and troubled():
                self._progress(
                    f"service is not back, and work takes {slowness:.1f} times as long: trying the lightest load"
                )
                self._usage, self.is_open = Usage(), True
                for each in self.clients:
                    each.lighten()
        elif not self.too_slow and time.monotonic_ns() - self._usage.since > CONTROL_S * 1e9:
            self.is_open = False
            if (slowness := self._gauge.starved(self._usage)) and troubled():
                self.too_slow = TooSlow(slowness)
                self._progress("the lightest load does not help either: ending the round")

    def needs_time(self) -> bool:
        """Return whether the fault must stay for the experiment. A recovery after its undo would prove nothing."""
        self.look(lambda: True)
        self._failed = self._usage is not None and not self.is_open
        return self.is_open

    def waited_in_vain(self, troubles: Callable[[], list[str]], within: float) -> list[str]:
        """Wait until there are no troubles, and return any that remain. Lasting troubles start the experiment."""
        began, left = time.monotonic(), ["service was not seen to be normal"]

        def lasting() -> list[str]:
            nonlocal left
            left, waited = troubles(), time.monotonic() - began
            if waited > PATIENCE_S or self._usage:
                self.look(lambda: left)
            return [] if self.too_slow or (waited > within and not self.is_open) else left

        waited_in_vain(lasting, within + 2 * CONTROL_S)
        return left

    def facts(self, normal: bool) -> dict[str, Any]:
        """Return the entry of round.json, given whether service is normal again; nothing without an experiment."""
        if self._usage is None:
            return {}
        outcome = TOO_SLOW if self.too_slow else RECOVERED if normal and not self._failed else NOT_RECOVERED
        return {CONTROL: {"at": self._usage.since, "outcome": outcome}}
