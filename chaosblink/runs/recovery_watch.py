"""Keeps watching a round's recovery after that round has ended, until the next fault or the end of the experiment.

A round ends soon after its clients are served again. The logins, the stock clients and Locust go on, and what they
record until the next fault still belongs to that round. So a late relapse is charged to the fault that came before it.
"""

from __future__ import annotations

import time
from dataclasses import dataclass

from chaosblink.judgement.checkers.windows import MAX_WINDOW_NS
from chaosblink.runs.service_monitor import ServiceMonitor

MIN_CALM_NS = MAX_WINDOW_NS
"""A recovery is watched for at least this long (10 s) after the outage."""


@dataclass(frozen=True, slots=True)
class RecoveryWatch:
    """The recovery of a round that ended in normal service. Its times are ns of the monotonic clock."""

    monitor: ServiceMonitor
    """That round's monitor, which still follows the clients that go on."""
    outage_ended_at: int
    relapses_from: int | None
    """From when a failure is a relapse; None if the round itself has given up waiting for relapses to cease."""

    def reasons_to_go_on(self) -> list[str]:
        """Return why the recovery is not yet proven to last."""
        if time.monotonic_ns() < self.outage_ended_at + MIN_CALM_NS and self.monitor.clients():
            return ["service has only just returned"]
        if troubles := self.monitor.troubles():
            return troubles
        return [] if self.relapses_from is None else self.monitor.reasons_to_expect_relapse(self.relapses_from)
