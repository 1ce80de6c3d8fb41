"""Answers three questions about a fault, each next to its promise: writes, logins and data."""

from __future__ import annotations

from collections.abc import Sequence

from chaosblink.judgement._impact.applications import own_paths
from chaosblink.judgement._impact.data import data_of
from chaosblink.judgement._impact.logins import LOGINS, logins_of
from chaosblink.judgement._impact.rulings import NORMAL, STEADY, Judged
from chaosblink.judgement._impact.writes import STALL_MS, writes_of
from chaosblink.judgement.checkers.facts import seconds
from chaosblink.report._cells.answer import AFTER, NOT_MEASURED, NOTHING, Answer, Numbers
from chaosblink.report._cells.applications import Application, application_row
from chaosblink.report._cells.data import KINDS_OF_WRITES, data_cell
from chaosblink.report._cells.logins import logins_cell
from chaosblink.report._cells.writes import NO_FAILURE, writes_cell
from chaosblink.report.figures import RoundFigures

__all__ = ["Answer", "Application", "Measured", "Numbers", "applications", "data", "logins", "seconds", "writes"]
__all__ += ["AFTER", "KINDS_OF_WRITES", "LOGINS", "NORMAL", "NOTHING", "NOT_MEASURED"]
__all__ += ["NO_FAILURE", "STALL_MS", "STEADY", "Judged"]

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
