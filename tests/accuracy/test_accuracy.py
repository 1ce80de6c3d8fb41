"""What `conformance` predicts is what a real kill does. `-s` prints the table."""

import pytest

from tests.accuracy import harness
from tests.support.servers.outcome import Outcome

LIMITS = {
    "Patroni 4: restore_command hangs on a stalled archive": harness.NOT_KNOWN,
    "Vault: only the leader can create the audit log": harness.NOT_KNOWN,
}
"""The misses that docs/reference/rules.md names. The output names both subjects."""


@pytest.mark.long
@pytest.mark.timeout(2400)
@pytest.mark.parametrize("product", sorted({case.product for case in harness.cases()}))
def test_every_forecast_is_right_except_for_the_known_limits(product):
    missed = harness.measure([case for case in harness.cases() if case.product == product])
    assert missed == {title: score for title, score in LIMITS.items() if title.startswith(f"{product}:")}


def test_the_cases_from_incidents_are_among_them():
    incidents = set(map(harness.title, harness.cases("cases_incidents")))
    assert LIMITS.keys() < incidents < set(map(harness.title, harness.cases()))


@pytest.mark.parametrize(
    ("verdict", "forecast", "outcome", "sound", "score"),
    [
        ("READY", "works", Outcome("db2"), True, harness.RIGHT),
        ("READY", "works", Outcome(), False, harness.FALSE_READY),
        ("READY", "works", Outcome("db2", "db1 did not rejoin"), False, harness.FALSE_READY),
        ("READY", "works", Outcome("db3"), True, harness.WRONG_ANSWER),
        ("READY", "works", Outcome("db2", lost_writes=True), True, harness.WRONG_ANSWER),
        ("NOT READY", "works", Outcome(), False, harness.WRONG_ANSWER),
        ("NOT READY", "works", Outcome("db2"), False, harness.WARNED),
        ("NOT READY", "works", Outcome("db2"), True, harness.FALSE_ALARM),
        ("NOT READY", "fails", Outcome("db2"), False, harness.FALSE_ALARM),
        ("NOT READY", "fails", Outcome(), False, harness.RIGHT),
        ("INCONCLUSIVE", "unknown", Outcome(), False, harness.NOT_KNOWN),
    ],
)
def test_a_prediction_is_scored_by_what_happened(verdict, forecast, outcome, sound, score):
    failover = {"outcome": forecast, "successors": [{"names": ["db2"], "lossless": True}]}
    assert harness.score({"verdict": verdict, "failovers": [failover], "rules": []}, outcome, sound) == score
