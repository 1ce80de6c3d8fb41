"""Decides what the table of faults says. The terminal, the HTML page and summary.md only lay it out.

Each fault has a row, and one more for each of the user's applications. Below them stand its diagnoses, the other
promises (assertions about the experiment) that it did not keep, and its warnings. Its details are folded away.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.recording.verdicts import FAIL, NOT_RUN, PASS, UNKNOWN
from chaosblink.report.cells import NOT_MEASURED, Cell
from chaosblink.report.diagnosis.broken import UnkeptPromise, and_more_suffix
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.notes import MAX_TEXT_LENGTH, Note, plain_notes
from chaosblink.report.overview.summary import Summary
from chaosblink.report.wording import (
    VERDICT_WORDS,
    truncate,
)

COLUMN_HEADINGS = {
    "writes": "Time without writes",
    "logins": "Time without logins",
    "slowest": "Slowest login",
    "data": "Data lost",
}


class TableRow(NamedTuple):
    """A row of the table, with its answers by column."""

    title: str
    verdict: str
    cells: dict[str, Cell]

    @property
    def remarks(self) -> list[str]:
        """What its figures alone would hide."""
        return [remark for answer in self.cells.values() for remark in answer.remarks]


def table_rows(fault: FaultRow) -> Iterator[TableRow]:
    """Yield a fault's row, and one for each of the user's applications."""
    ms = fault.logins.figures.get("slowest")
    slowest = Cell(format_duration(ms) if ms else NOT_MEASURED, "", NOT_RUN, is_measured=bool(ms))
    cells = {"writes": fault.writes, "logins": fault.logins, "slowest": slowest, "data": fault.data}
    yield TableRow(fault.title, fault.verdict, cells)
    yield from (
        TableRow(each.title, each.verdict, {"writes": each.service, "data": each.data}) for each in fault.applications
    )


def figure_and_small_print(answer: Cell) -> tuple[str, str]:
    """Return a cell's figure, and the small print below it: its limit, or a caveat."""
    limit = answer.limit if answer.is_unlimited else answer.limit and f"limit {answer.limit}"
    figure, _, caveat = (answer.figure or answer.measured).partition("; ")
    return figure, limit or caveat


def promise_count(fault: FaultRow) -> str:
    """Return `all 12 kept` or `2 broken`: the count is always that of the row's own verdict."""
    if fault.verdict == PASS:
        return f"all {fault.kept} kept" if fault.kept > 1 else VERDICT_WORDS[PASS]
    count = sum(each.verdict == fault.verdict for each in fault.broken)
    return f"{count or ''} {VERDICT_WORDS[fault.verdict]}".lstrip()


def describe_unkept(broken: UnkeptPromise, more: int) -> tuple[str, str]:
    """Return the name of a promise that was not kept, and what was found instead. `more` promises share that."""
    measured = f" (measured: {broken.measured})" if broken.measured else ""
    return f"{broken.quoted}{measured}{and_more_suffix(more)}", truncate(broken.told or broken.why, 2 * MAX_TEXT_LENGTH)


def columns_in_use(faults: Sequence[FaultRow]) -> dict[str, str]:
    """Return the headings of the columns in which anything was measured or promised."""
    cells = (cell for fault in faults for line in table_rows(fault) for cell in line.cells.items())
    filled = {name for name, answer in cells if answer.is_measured or answer.verdict != NOT_RUN}
    return {name: heading for name, heading in COLUMN_HEADINGS.items() if name in filled}


def undiagnosed_promises(fault: FaultRow) -> list[UnkeptPromise]:
    """Return the promises that were not kept, and that no diagnosis stands for."""
    return [each for each in fault.broken if not any(each.promise in one.promises for one in fault.diagnoses)]


def fault_warnings(fault: FaultRow) -> list[Note]:
    """Return what must not be folded away, unless a diagnosis already says it."""
    in_diagnoses = {advice for one in fault.diagnoses for advice in one.likely_settings}
    notes = [] if any(one.names_two_leaders for one in fault.diagnoses) else [Note(fault.two_leaders, FAIL)]
    notes += [Note(fault.caveat, UNKNOWN), *(Note(one) for one in fault.likely_settings if one not in in_diagnoses)]
    return [note for note in notes if note.text]


def fault_story(fault: FaultRow, in_full: bool = False) -> list[Note]:
    """Return how the fault went. A kept one quotes the servers only `in_full`."""
    clues = fault.clues if in_full or fault.verdict != PASS else []
    stages = [Note(each, "stage") for each in fault.stages]
    return [*plain_notes(fault.explanation, *clues), *stages, *plain_notes(fault.claimed, fault.evidence)]


def fault_details(fault: FaultRow, in_full: bool = False) -> list[Note]:
    """Return the figures that the cells leave out, followed by the story."""
    figures = [
        f"{line.title if position else COLUMN_HEADINGS[name]}: {'; '.join(answer.details)}."
        for position, line in enumerate(table_rows(fault))
        for name, answer in line.cells.items()
        if answer.details
    ]
    both = fault.two_leaders if any(one.names_two_leaders for one in fault.diagnoses) else ""  # else it is a warning
    return [*plain_notes(*figures, both), *fault_story(fault, in_full), *plain_notes(fault.load)]


def all_undiagnosed_promises(summary: Summary) -> list[UnkeptPromise]:
    return [*summary.broken, *(each for fault in summary.faults for each in undiagnosed_promises(fault))]
