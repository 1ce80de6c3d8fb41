"""Decides what the first page says, and in which order. The terminal, the page and summary.md only lay it out.

It answers four questions: may I release this, what was tested, what did users notice, and what was not tried.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.recording.verdicts import FAIL, NOT_RUN, PASS, UNKNOWN
from chaosblink.report.cells import NOT_MEASURED, Cell
from chaosblink.report.diagnosis.broken import Broken, alike
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.summary import Summary
from chaosblink.report.wording import WORDS, counted, cut, listed

HEADINGS = {
    "writes": "Time without writes",
    "logins": "Time without logins",
    "slowest": "Slowest login",
    "data": "Data lost",
}
LEFT = "Left on your systems"
_ANSWERS = {
    "BROKEN": "No: not every promise was kept. Fix what is broken, and run again.",
    "UNKNOWN": "Not yet: evidence is missing, so this run cannot show that it is safe.",
    "INCONCLUSIVE": "Not yet: the test machine was too slow or too busy to tell.",
}
"""By the verdict on a run that has failed."""
_LONGEST = 300
"""Characters of a reason, or of a list of names."""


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
    slowest = Cell(format_duration(ms) if ms else NOT_MEASURED, "", NOT_RUN, is_measured=bool(ms))
    cells = {"writes": fault.writes, "logins": fault.logins, "slowest": slowest, "data": fault.data}
    yield Line(fault.title, fault.verdict, cells)
    yield from (
        Line(each.title, each.verdict, {"writes": each.service, "data": each.data}) for each in fault.applications
    )


def cell(answer: Cell) -> tuple[str, str]:
    """Return a cell's figure, and the small print below it: its limit, or a caveat."""
    limit = answer.limit if answer.is_unlimited else answer.limit and f"limit {answer.limit}"
    figure, _, caveat = (answer.figure or answer.measured).partition("; ")
    return figure, limit or caveat


def promises(fault: FaultRow) -> str:
    """Return `all 12 kept` or `2 broken`: the count is always that of the row's own verdict."""
    if fault.verdict == PASS:
        return f"all {fault.kept} kept" if fault.kept > 1 else WORDS[PASS]
    count = sum(each.verdict == fault.verdict for each in fault.broken)
    return f"{count or ''} {WORDS[fault.verdict]}".lstrip()


def reason(broken: Broken, more: int) -> tuple[str, str]:
    """Return the name of a promise that was not kept, and what was found instead. `more` promises share that."""
    measured = f" (measured: {broken.measured})" if broken.measured else ""
    return f"{broken.quoted}{measured}{alike(more)}", cut(broken.told or broken.why, 2 * _LONGEST)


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


def question(summary: Summary) -> str:
    """Return the question that the verdict answers."""
    return "Is this maintenance safe?" if summary.coverage.is_maintenance else "May I release this?"


def answer(summary: Summary) -> str:
    """Say in one sentence what the verdict means."""
    if summary.verdict == "KEPT":
        if not summary.rounds:
            return "Yes, as far as it was tested: nothing failed, but no fault was tried."
        during = "while it ran" if summary.coverage.is_maintenance else "under each fault"
        return f"Yes, as far as it was tested: the platform kept to its limits {during}."
    if summary.exit_code == 0:
        return "Only with exceptions: not every promise was kept, but this run lets those below pass."
    harms = [each.headline for fault in summary.faults for each in fault.diagnoses if each.headline]
    if summary.verdict == "BROKEN" and harms and not summary.notes:  # a note may excuse the first harm
        return f"No: {cut(harms[0], _LONGEST)}."
    return _ANSWERS[summary.verdict]


def above(summary: Summary) -> list[Note]:
    """Return what qualifies the verdict."""
    points = summary.single_points
    return [
        *(Note(line, FAIL) for line in summary.scope.vanished),
        *(Note(line, UNKNOWN) for line in (summary.advice, *summary.notes) if line),
        *(Note(line, FAIL if points.found and not at else "") for at, line in enumerate(points.sentences())),
    ]


def cautions(summary: Summary, most: int | None = None) -> list[Note]:
    """Return what needs attention although it does not decide the verdict, with at `most` so many warnings."""
    left = [f"{LEFT}: {' '.join(each.split())}" for each in summary.left_behind]
    return [Note(line, UNKNOWN) for line in (*summary.scope.warnings[:most], *left)]


def tested(summary: Summary) -> list[Note]:
    """Return the stand-ins, applications and load. Stand-ins that `summary.tested` names are not repeated."""
    unnamed = [each for each in summary.stand_ins if each.lower() not in summary.tested.lower()]
    plain = [each for each in unnamed if each not in summary.about_stand_ins]
    sentences = [summary.about_stand_ins[each] for each in unnamed if each not in plain]
    applications = list(dict.fromkeys(each.name for fault in summary.faults for each in fault.applications))
    return _notes(
        f"Stand-ins ran in place of {listed(plain)}." if plain else "",
        *sentences,
        f"Of your applications, we measured {cut(listed(applications), _LONGEST)}." if applications else "",
        summary.load,
    )


def untried(summary: Summary) -> list[Note]:
    """Return what the run did not try, besides the gaps in its grid."""
    harsher = dict.fromkeys(line for fault in summary.faults for line in fault.untried)
    limits = " ".join(filter(None, [*summary.scope.limits, summary.coverage.not_applicable()]))
    return _notes(*summary.coverage.sentences(), *harsher, limits)


def skipped(summary: Summary) -> Iterator[Note]:
    """Yield what should have run, and did not."""
    for why, what in summary.not_run.items():
        quoted = ", ".join(f'"{each}"' for each in what)
        label = "It is" if why.startswith("turned off: ") else "Reason:"
        yield Note(f"Not run: {cut(quoted, _LONGEST)}. {label} {cut(why, _LONGEST).rstrip('.')}.")
    for why, tests in summary.skipped_tests.items():
        yield Note(f"Tests that were skipped or did not count ({why}): {', '.join(tests)}", UNKNOWN)


def repeated(summary: Summary) -> list[Note]:
    """Count the attempts that did not count. `method` has their reasons."""
    count = len(summary.timed_again)
    return _notes(f"{counted(count, 'round')} had to be repeated." if count else "")


def method(summary: Summary) -> list[Note]:
    """Return how the figures were measured."""
    late = f"In {summary.disturbed} of {summary.rounds} rounds the measuring clients ran late."
    return _notes(
        *(f"Repeated: {each}" for each in summary.timed_again),
        f"{late} A round is repeated if they could have missed a breach." if summary.disturbed else "",
        summary.logins_through and f"Logins were measured through {summary.logins_through}.",
        summary.rates,
        summary.sent,
        " ".join(summary.scope.sizes),
    )
