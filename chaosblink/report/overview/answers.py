"""Answers three questions about a fault, each next to its promise: writes, logins and data."""

from __future__ import annotations

from collections.abc import Sequence

from chaosblink.judgement.impact.applications import own_paths
from chaosblink.judgement.impact.data import data_of
from chaosblink.judgement.impact.logins import logins_of
from chaosblink.judgement.impact.rulings import Judged
from chaosblink.judgement.impact.writes import writes_of
from chaosblink.report.cells.answer import Answer
from chaosblink.report.cells.applications import Application, application_row
from chaosblink.report.cells.data import data_cell
from chaosblink.report.cells.logins import logins_cell
from chaosblink.report.cells.writes import writes_cell
from chaosblink.report.rounds.figures import RoundFigures

Measured = Sequence[RoundFigures]


def writes(judged: Sequence[Judged], rounds: Measured = ()) -> Answer:
    """Return the whole time without writes in the worst round, and what else went wrong with writes."""
    return writes_cell(writes_of(judged, rounds))


def logins(judged: Sequence[Judged], rounds: Measured) -> Answer:
    """Return how many logins failed in all rounds and for how long."""
    return logins_cell(logins_of(judged, rounds))


def data(judged: Sequence[Judged], rounds: Measured) -> Answer:
    """Return how many acknowledged writes (or events) are gone over all rounds, also those that no promise covers."""
    return data_cell(data_of(judged, rounds))


def applications(judged: Sequence[Judged], rounds: Measured) -> list[Application]:
    """Return the answers for each of the user's paths, and for the locustfile."""
    return [application_row(each, rounds) for each in own_paths(judged, rounds)]
