"""The platform's own monitoring data is drawn, even if it has only an alert or only a metric."""

from __future__ import annotations

from pathlib import Path

import pytest

from blinkchamber.metrics_chart import metrics
from chaosblink.history import Event
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.report.graphs import chart_round
from chaosblink.report.graphs.time_series import TimeAxis

SECOND = 1_000_000_000
ALERT = Event(70 * SECOND, "alert", {"alert": "RedisDown", "status": "firing"})
SAMPLE = Event(5 * SECOND, "sample", {"expression": "max(lag)", "value": 3.0})


@pytest.mark.parametrize("told", [[ALERT], [SAMPLE], [ALERT, SAMPLE]], ids=["alert", "metric", "both"])
def test_it_is_drawn(told: list[Event]) -> None:
    drawn = metrics(Round("x", 1, Path(), metrics=told), TimeAxis(0, -20.0, 90.0, 75.0))
    assert drawn is not None
    assert ("RedisDown firing after 70.0 s" in str(drawn)) == (ALERT in told)


def test_silence_is_not_drawn() -> None:
    silent = Round("x", 1, Path(), metrics=[Event(0, "monitoring", {"deployed": True, "why": ""})])
    assert metrics(silent, TimeAxis(0, -20.0, 90.0, 75.0)) is None


def test_only_five_components_are_drawn_and_equal_ones_in_order() -> None:
    names = ["vault", "edge", "pgpool", "identity", "sentinel", "canary"]
    events = [Event(0, "cpu", {"instance": f"{name}-0", "percent": 5.0}) for name in names]
    drawn = chart_round.cpu_graph(Round("x", 1, Path(), events=events), TimeAxis(0, -20.0, 90.0, 75.0))
    assert ", ".join(f"{name} 5 %" for name in sorted(names)[:5]) + "<" in str(drawn)
