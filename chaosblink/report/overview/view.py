"""Decides what the first page says, and in which order. The terminal, the page and summary.md only lay it out."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from chaosblink.judgement.checkers.facts import seconds
from chaosblink.recording.verdicts import FAIL, NOT_RUN, PASS, UNKNOWN
from chaosblink.report.cells import NOT_MEASURED, Cell
from chaosblink.report.diagnosis.broken import Broken
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.summary import Summary

HEADINGS = {
    "writes": "Time without writes",
    "logins": "Time without logins",
    "slowest": "Slowest login",
    "data": "Data lost",
}
AGAIN = "Rounds that were repeated"
LEFT = "Left on your systems"
_MOST = 3
"""The most repeated rounds that the first page lists."""


class Note(NamedTuple):
    """A remark, and its look: the verdict in whose colour it is shown, or `stage`."""

    text: str
    look: str = ""


class Line(NamedTuple):
    """A row of the table, with its answers by column."""

    title: str
    verdict: str
    cells: dict[str, Cell]

    @property
    def remarks(self) -> list[str]:
        """What its figures alone would hide."""
        return [remark for answer in self.cells.values() for remark in answer.remarks]


def lines(fault: FaultRow) -> Iterator[Line]:
    """Yield a fault's row, and one for each of the user's applications."""
    ms = fault.logins.figures.get("slowest")
    slowest = Cell(seconds(ms) if ms else NOT_MEASURED, "", NOT_RUN, is_measured=bool(ms))
    cells = {"writes": fault.writes, "logins": fault.logins, "slowest": slowest, "data": fault.data}
    yield Line(fault.title, fault.verdict, cells)
    yield from (
        Line(each.title, each.verdict, {"writes": each.service, "data": each.data}) for each in fault.applications
    )


def cell(answer: Cell) -> tuple[str, str]:
    """Return a cell's figure, and its limit."""
    terms = answer.limit if answer.is_unlimited else answer.promised and f"promised: {answer.promised}"
    return answer.figure or answer.measured, terms


def columns(faults: Sequence[FaultRow]) -> dict[str, str]:
    """Return the headings of the columns in which anything was measured or promised."""
    cells = (cell for fault in faults for line in lines(fault) for cell in line.cells.items())
    filled = {name for name, answer in cells if answer.is_measured or answer.verdict != NOT_RUN}
    return {name: heading for name, heading in HEADINGS.items() if name in filled}


def undiagnosed(fault: FaultRow) -> list[Broken]:
    """Return the promises that were not kept, and that no diagnosis stands for."""
    return [each for each in fault.broken if not any(each.promise in one.promises for one in fault.diagnoses)]


def warnings(fault: FaultRow) -> list[Note]:
    """Return what must not be folded away, unless a diagnosis already says it."""
    in_diagnoses = {advice for one in fault.diagnoses for advice in one.likely_settings}
    notes = [] if any(one.names_two_leaders for one in fault.diagnoses) else [Note(fault.two_leaders, FAIL)]
    notes += [Note(fault.caveat, UNKNOWN), *(Note(one) for one in fault.likely_settings if one not in in_diagnoses)]
    return [note for note in notes if note.text]


def story(fault: FaultRow, in_full: bool = False) -> list[Note]:
    """Return how the fault went. A kept one quotes the servers only `in_full`."""
    clues = fault.clues if in_full or fault.verdict != PASS else []
    stages = [Note(each, "stage") for each in fault.stages]
    return [*_notes(fault.explanation, *clues), *stages, *_notes(fault.claimed, fault.evidence)]


def details(fault: FaultRow, in_full: bool = False) -> list[Note]:
    """Return the figures that the cells leave out, followed by the story."""
    figures = [
        f"{line.title if position else HEADINGS[name]}: {'; '.join(answer.details)}."
        for position, line in enumerate(lines(fault))
        for name, answer in line.cells.items()
        if answer.details
    ]
    both = fault.two_leaders if any(one.names_two_leaders for one in fault.diagnoses) else ""  # else it is a warning
    return [*_notes(*figures, both), *story(fault, in_full), *_notes(fault.load)]


def _notes(*texts: str) -> list[Note]:
    return [Note(text) for text in texts if text]


def above(summary: Summary) -> list[Note]:
    """Return what qualifies the verdict."""
    points = summary.single_points
    return [
        *(Note(line, FAIL) for line in summary.scope.vanished),
        *(Note(line, UNKNOWN) for line in (summary.advice, *summary.notes) if line),
        *(Note(line, FAIL if points.found and not at else "") for at, line in enumerate(points.sentences())),
    ]


def below(summary: Summary) -> Iterator[Note]:
    """Yield what the run left undone."""
    for why, what in summary.not_run.items():
        yield Note(f"Not run ({why}): {'; '.join(what)}")
    for why, tests in summary.skipped_tests.items():
        yield Note(f"Tests that were skipped or did not count ({why}): {', '.join(tests)}", UNKNOWN)
    if again := summary.timed_again:
        more = f"; and {len(again) - _MOST} more, listed with their promises" if again[_MOST:] else ""
        yield Note(f"{AGAIN}: {'; '.join(again[:_MOST])}{more}")
    yield from (Note(f"{LEFT}: {' '.join(left.split())}", UNKNOWN) for left in summary.left_behind)


def reach(summary: Summary, most: int | None = None) -> Iterator[Note]:
    """Yield how far the verdict reaches, with at `most` so many warnings."""
    yield from (Note(line, UNKNOWN) for line in summary.scope.warnings[:most])
    if summary.scope.limits:
        yield Note(" ".join(summary.scope.limits))


def method(summary: Summary) -> Iterator[Note]:
    """Yield how the figures were measured."""
    if summary.disturbed:
        late = f"In {summary.disturbed} of {summary.rounds} rounds the measuring clients ran late."
        yield Note(f"{late} A round is repeated if they could have missed a breach.")
    if summary.logins_through:
        yield Note(f"Logins were measured through {summary.logins_through}.")
    if summary.rates:
        yield Note(summary.rates)
