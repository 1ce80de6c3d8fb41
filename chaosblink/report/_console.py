"""What the terminal draws: a table with a row of figures for each fault, and a bar for the whole run."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from time import monotonic

from rich.console import RenderableType
from rich.padding import Padding
from rich.progress import ProgressColumn, Task
from rich.progress_bar import ProgressBar
from rich.table import Column, Table
from rich.text import Text

from chaosblink.report._overview.fault_row import Fault, _questions
from chaosblink.report.answers import AFTER, NOT_MEASURED, NOTHING, Answer, _failed_logins, seconds
from chaosblink.report.verdict_view import FAIL, NO_FIGURE, NOT_RUN, NOT_TIMED, PASS, SYMBOLS, UNKNOWN

COLOURS = {PASS: "green", FAIL: "red", UNKNOWN: "magenta", NOT_RUN: "yellow", NOT_TIMED: "yellow"}
_HEADINGS = {
    "writes": "writes down\n/ limit",
    "logins": "logins down\n/ limit",
    "slowest": "slowest\nlogin",
    "data": "data\nlost",
}
_FIRST = "when this happens"
_GAP = 2


@dataclass(slots=True)
class _Row:
    mark: Text
    title: str
    cells: dict[str, Text] = field(default_factory=dict)
    remarks: list[str] = field(default_factory=list)


def table(faults: Sequence[Fault], width: int) -> Iterator[RenderableType]:
    """Yield the table's parts. A title that does not fit into `width` columns wraps within its own column."""
    asked = _questions(faults)
    shown = [name for name in _HEADINGS if name.replace("slowest", "logins") in asked]
    heading = _Row(Text(), f"\n{_FIRST}", {name: Text(_HEADINGS[name]) for name in shown})
    rows = [heading, *(row for fault in faults for row in _rows(fault))]
    widths = [max(len(line) for row in rows for line in row.cells.get(name, Text()).split()) for name in shown]
    room = max(len(_FIRST), width - 2 - sum(widths) - _GAP * len(widths))
    widths = [2, min(room, max(Text(row.title).cell_len for row in rows)), *(_GAP + each for each in widths)]
    for row in rows:
        grid = Table.grid(*(Column(width=each, overflow="fold") for each in widths))
        cells = (Padding.indent(row.cells.get(name, ""), _GAP) for name in shown)
        grid.add_row(row.mark, Text(row.title), *cells, style="dim" if row is heading else "")
        yield grid
        yield from (Padding.indent(Text(remark), 4) for remark in row.remarks)


def styled(figure: str, verdict: str) -> Text:
    """Return a figure in bold, and in its verdict's colour unless all is well."""
    return Text(figure, "bold" if verdict in (PASS, NOT_RUN) else f"bold {COLOURS[verdict]}")


def _rows(fault: Fault) -> Iterator[_Row]:
    row = _Row(Text(SYMBOLS[fault.verdict], COLOURS[fault.verdict]), fault.title)
    _add_time(row, "writes", fault.writes, fault.writes.measured.partition(", ")[0].removeprefix("up to "))
    _add_logins(row, fault.logins)
    _add_loss(row, fault.data)
    verdicts = [each.verdict for each in (fault.writes, fault.logins, fault.data)]
    if fault.verdict not in (*verdicts, *(each.verdict for each in fault.applications)):
        row.remarks += [f"{each.measured} instead of: {each.sentence}" for each in fault.broken if each.measured][:1]
    yield row
    for each in fault.applications:
        row = _Row(Text(SYMBOLS[each.verdict], COLOURS[each.verdict]), each.title)
        ms = each.service.figures.get("worst")
        _add_time(row, "writes", each.service, each.service.measured.partition(", ")[0] if ms is None else _time(ms))
        _add_loss(row, each.data)
        yield row


def _time(ms: float) -> str:
    return seconds(ms) if ms else "none"


def _add_time(row: _Row, column: str, answer: Answer, figure: str) -> None:
    """Add `4.2 / 6 s`, or `16.2 > 6 s`. A limit on only a part of that time goes below the row."""
    limit, judged = answer.figures.get("promised"), answer.figures.get("judged", answer.figures.get("worst"))
    part = next((words for words in AFTER.values() if answer.promised.endswith(words)), "")
    if figure == NOT_MEASURED:
        figure = "?" if answer.verdict == UNKNOWN else NO_FIGURE
    elif limit and part and judged is not None:
        row.remarks.append(f"{column} down{part}: {seconds(judged)} (limit {seconds(limit)})")
    elif limit:
        figure = f"{figure.removesuffix(' s')} {'>' if (judged or 0) > limit else '/'} {seconds(limit)}"
    elif figure != "none" and answer.verdict in (FAIL, NOT_TIMED) and answer.promised.startswith("no "):
        figure = f"{figure.removesuffix(' s')} > 0 s"
    row.cells[column] = styled(figure, answer.verdict)
    if (more := answer.measured.partition(", ")[2]) and not (">" in figure and more.startswith("but a client library")):
        row.remarks.append(more.removeprefix("but "))
    row.remarks += [line for line in answer.details if line.endswith(" failed") and answer.verdict != PASS]


def _add_logins(row: _Row, answer: Answer) -> None:
    down, slowest = answer.figures.get("down"), answer.figures.get("slowest")
    over = "over " if answer.figures.get("never_back") else ""
    _add_time(row, "logins", answer, NOT_MEASURED if down is None else over + _time(down))
    row.cells["slowest"] = styled(seconds(slowest) if slowest else NO_FIGURE, PASS)
    if failed := _failed_logins(answer):
        row.remarks.append(f"{' and '.join(failed)} failed")


def _add_loss(row: _Row, answer: Answer) -> None:
    lost = answer.figures.get("lost")
    if answer.measured.startswith(NOT_MEASURED):
        figure = NO_FIGURE if answer.verdict == NOT_RUN else "?"
    else:
        figure = f"{lost:,.0f}" if lost else "none"
    row.cells["data"] = styled(figure, answer.verdict)
    if lost and (answer.verdict != FAIL or answer.promised.startswith("only")):
        row.remarks.append(f"{figure} lost; {_allowance(answer.promised)}")
    elif not lost and (answer.verdict == FAIL or answer.measured.startswith("none ")):
        row.remarks.append(f"data lost: {answer.measured}")


def _allowance(promised: str) -> str:
    if promised.startswith("only "):
        return f"allowed: writes {promised.removeprefix('only ')}"
    return "no promise covers them" if promised in (NOTHING, "none") else "allowed: writes without WAIT"


_USUAL_S = 60
"""The length of a round whose experiment does not state one."""
_NEARLY = 0.95
"""A round that takes longer than expected stays at this share."""


class RunBar(ProgressColumn):
    """Expects each round to take its usual time, scaled by how long the finished rounds took."""

    def __init__(self, rounds: Iterable[tuple[str, int]], clock: Callable[[], float] = monotonic) -> None:
        """`rounds` has the experiment and the usual seconds of each planned round."""
        super().__init__()
        self._ahead = [(name, usual_s or _USUAL_S) for name, usual_s in rounds]
        self._usual_s, self._clock = dict(self._ahead), clock
        self._first = self._latest = clock()
        self._finished_s = self._current_s = 0

    def begin(self, experiment: str, planned: bool = True) -> None:
        """Note that a round begins. The rounds that were planned before it will not run any more."""
        self._latest = self._clock()
        self._finished_s += self._current_s
        self._current_s = self._usual_s.get(experiment, _USUAL_S)
        if planned and (this := (experiment, self._current_s)) in self._ahead:
            del self._ahead[: self._ahead.index(this) + 1]

    def left_s(self) -> float:
        """Return the estimate."""
        pace = (self._latest - self._first) / self._finished_s if self._finished_s else 1
        spent = min(self._clock() - self._latest, _NEARLY * pace * self._current_s)
        return pace * (self._current_s + sum(usual_s for _, usual_s in self._ahead)) - spent

    def render(self, task: Task) -> Table:  # noqa: ARG002
        """Draw the bar and the minutes."""
        spent, left = self._clock() - self._first, self.left_s()
        grid = Table.grid(padding=(0, 1))
        grid.add_row(ProgressBar(spent + left, spent, width=12), f"~{math.ceil(left / 60)} min left")
        return grid
