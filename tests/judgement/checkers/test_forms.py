"""Logins through the forms, five seconds apart, around a fault at second 8."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaosblink.history import Event, Operation, append_records
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.files import FORM_LOGINS

SECOND = 1_000_000_000


@pytest.mark.parametrize(
    ("outcomes", "verdict", "measured", "says"),
    [
        ("+++++++", "pass", 0, "0 of 7"),
        ("++--+++", "pass", 7000, "2 of 7"),
        ("+++++-+", "fail", 17000, "name:500"),
        ("+++-", "fail", None, "when the round ended"),
        ("--+++++", "fail", None, "before the fault"),
        ("++", "unknown", None, "not recorded"),
        ("", "unknown", None, "not recorded"),
    ],
)
def test_the_forms_must_work_before_and_after_the_fault(
    tmp_path: Path, outcomes: str, verdict: str, measured: float | None, says: str
) -> None:
    for number, sign in enumerate(outcomes):
        start, ended = 5 * number * SECOND, ("ok", "") if sign == "+" else ("fail", "name:500")
        append_records(tmp_path / FORM_LOGINS, [Operation("forms", "login", "", start, start, start + SECOND, *ended)])
    recorded = Round("kill", 1, tmp_path, events=[Event(8 * SECOND, "fault", {"event": "bitten"})])
    found = get_checker("form_logins")(recorded, 12000)
    assert (found.verdict, found.measured) == (verdict, measured)
    assert says in found.why
