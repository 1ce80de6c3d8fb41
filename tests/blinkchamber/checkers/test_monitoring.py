"""The checkers reject late, duplicate, unexpected and missing alerts, and missing metrics."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from chaosblink.history import Event
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.rounds import Round

SECOND = 1_000_000_000
T0 = 100 * SECOND
EXPECTED = {"postgresql": "PostgreSQLDown"}
DEPLOYED = Event(0, "monitoring", {"deployed": True, "why": ""})


def recorded(*metrics: Event) -> Round:
    bitten = Event(T0, "fault", {"event": "bitten"})
    return Round("x", 1, Path(), {"component": "postgresql"}, events=[bitten], metrics=[DEPLOYED, *metrics])


def told(seconds: float, status: str = "firing", alert: str = "PostgreSQLDown") -> Event:
    return Event(T0 + int(seconds * SECOND), "alert", {"alert": alert, "status": status, "instance": "postgresql-1"})


def value(seconds: float, number: float) -> Event:
    return Event(T0 + int(seconds * SECOND), "sample", {"expression": "lag", "series": "", "value": number})


def judged(name: str, case: Round, **arguments: Any) -> tuple[str, float | None]:
    found = get_checker(name).check(case, 74000.0 if name == "alert" else 30.0, **arguments)
    return found.verdict, found.measured


def test_an_alert_that_comes_once_and_ends_is_right() -> None:
    early = told(-30, alert="CertificateEnds")  # was known before the fault
    assert judged("alert", recorded(early, told(68), told(90, "resolved")), expected=EXPECTED) == ("pass", 68000.0)


@pytest.mark.parametrize(
    "metrics",
    [
        [],
        [told(80), told(90, "resolved")],
        [told(68)],
        [told(68), told(70), told(90, "resolved")],
        [told(68), told(69, alert="RedisDown"), told(90, "resolved")],
    ],
    ids=["never", "late", "never resolved", "twice", "beside another"],
)
def test_any_other_alert_fails(metrics: list[Event]) -> None:
    assert judged("alert", recorded(*metrics), expected=EXPECTED)[0] == "fail"


def test_a_metric_is_judged_by_its_highest_value_after_the_fault() -> None:
    assert judged("metric", recorded(value(-5, 99), value(5, 20), value(10, 3)), expression="lag") == ("pass", 20.0)
    assert judged("metric", recorded(value(5, 31), value(10, 3)), expression="lag") == ("fail", 31.0)


@pytest.mark.parametrize("metrics", [[], [value(-5, 1)], [value(5, float("nan"))]], ids=["none", "before", "no number"])
def test_a_metric_without_a_value_keeps_no_promise(metrics: list[Event]) -> None:
    assert judged("metric", recorded(*metrics), expression="lag")[0] == "unknown"


def test_a_metric_that_falls_silent_keeps_no_promise() -> None:
    assert judged("metric", recorded(value(5, 1), value(40, 1)), expression="lag")[0] == "unknown"
    ends_early = recorded(value(5, 1))
    ends_early.metrics[0] = Event(T0 + 40 * SECOND, "monitoring", DEPLOYED.data)
    assert judged("metric", ends_early, expression="lag")[0] == "unknown"


def test_without_monitoring_it_is_not_run_and_with_a_silent_one_unknown() -> None:
    case = recorded(told(68), told(90, "resolved"))
    case.metrics = [Event(0, "monitoring", {"deployed": False, "why": "monitoring is not deployed"})]
    assert judged("alert", case, expected=EXPECTED) == ("not run", None)
    case.metrics = [Event(0, "monitoring", {"deployed": True, "why": "no Prometheus answers"})]
    assert judged("metric", case, expression="lag") == ("unknown", None)
    case.metrics = []
    assert judged("metric", case, expression="lag") == ("unknown", None)
