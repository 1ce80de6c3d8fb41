"""Words the row of one of the user's own applications in the table of faults: its time without service, and its losses.

A `Verdict` is the result of one promise, which is an assertion about the experiment, with the `bound` that it sets.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from chaosblink.history import USER_PATH_PREFIX, store_of
from chaosblink.judgement.checkers.facts import BACK_ONLY_AFTER_UNDO, format_duration
from chaosblink.judgement.impact.applications import ApplicationImpact
from chaosblink.judgement.impact.downtime import (
    AFTER_HEAL_CHECKER,
)
from chaosblink.recording.verdicts import FAIL, NOT_RUN, PASS, worst_judgement
from chaosblink.report.cells import NOT_MEASURED, NOTHING_PROMISED, Cell
from chaosblink.report.cells.data import describe_allowed_loss, with_lost_writes
from chaosblink.report.cells.outage_time import explain_surprising_verdict, format_outage_ms, notes_on_older_rule
from chaosblink.report.rounds.outages import LIMIT_SUFFIXES


@dataclass(frozen=True, slots=True)
class ApplicationRow:
    """The row of one of the user's own applications: its time without service, and its lost writes."""

    name: str
    service: Cell
    data: Cell

    @property
    def title(self) -> str:
        """The heading of the row."""
        return f"your application: {self.name}"

    @property
    def verdict(self) -> str:
        """The worse verdict of its two cells."""
        return worst_judgement(self.service.verdict, self.data.verdict)


def application_row(application: ApplicationImpact, rate: str) -> ApplicationRow:
    """Word an application's row. `rate` is the requests a second that it got, or empty."""
    aftermath = [*application.after.worse, *([BACK_ONLY_AFTER_UNDO] if application.after.needed_undo else [])]
    details, remarks = [f"at {rate} requests a second"] if rate else [], [f"it {how}" for how in aftermath]
    if bound := application.time.bound:
        details += notes_on_older_rule(application.time)
        remarks += filter(None, [explain_surprising_verdict(application.time, bound, "requests")])
    service = replace(_application_service(application), details=details, remarks=remarks)
    return ApplicationRow(
        store_of(application.path).removeprefix(USER_PATH_PREFIX), service, _application_data(application)
    )


def _application_service(application: ApplicationImpact) -> Cell:
    if not (promise := application.service):
        return Cell(NOT_MEASURED, NOTHING_PROMISED, application.service_verdict, is_measured=False)
    after = LIMIT_SUFFIXES.get(promise.checker, "")
    ms = application.time.limited_ms if promise.worst is not None and application.time.by_round else promise.worst
    is_measured = ms is not None or promise.verdict == FAIL
    if ms is None:
        measured = figure = "not back" if is_measured else NOT_MEASURED
    else:
        measured = (
            f"down for {format_duration(ms)}{after}" if ms or promise.checker == AFTER_HEAL_CHECKER else "stayed up"
        )
        figure = format_outage_ms(ms)
    limit, numbers = format_duration(promise.bound) + after, {"worst": ms, "promised": promise.bound}
    cell = Cell(measured, limit, application.service_verdict, numbers, figure=figure, limit=limit)
    return replace(cell, is_measured=is_measured, is_unlimited=promise.bound is None)


def _application_data(application: ApplicationImpact) -> Cell:
    promise, lost, written = application.loss, application.writes.lost, application.writes.acknowledged
    verdict, promised = (promise.verdict, describe_allowed_loss(promise)) if promise else (NOT_RUN, NOTHING_PROMISED)
    if not lost and verdict != PASS:
        return Cell(NOT_MEASURED, promised, verdict, {"lost": lost}, is_measured=False)
    cell = Cell(f"{lost:,} of {written:,} lost", promised, verdict, {"lost": lost}, figure="none")
    return with_lost_writes(cell, lost, promise) if lost else cell
