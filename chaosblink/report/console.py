"""What the terminal draws: a table with a row of figures for each fault, and a bar for the whole run."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from time import monotonic

from rich.console import RenderableType
from rich.padding import Padding
from rich.progress import ProgressColumn, Task
from rich.progress_bar import ProgressBar
from rich.table import Column, Table
from rich.text import Text

from chaosblink.recording.verdicts import FAIL, NOT_RUN, NOT_TIMED, PASS, UNKNOWN
from chaosblink.report.cells import Cell
from chaosblink.report.overview import view
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.wording import NO_FIGURE, SYMBOLS

COLOURS = {PASS: "green", FAIL: "red", UNKNOWN: "magenta", NOT_RUN: "yellow", NOT_TIMED: "yellow"}
_HEADINGS = {
    "writes": "writes down\n/ limit",
    "logins": "logins down\n/ limit",
    "slowest": "slowest\nlogin",
    "data": "data\nlost",
}
_FIRST = "when this happens"
_GAP = 2


def table(faults: Sequence[FaultRow], width: int) -> Iterator[RenderableType]:
    """Yield the table's parts. A title that does not fit into `width` columns wraps within its own column."""
    shown, lines = view.columns(faults), [line for fault in faults for line in view.lines(fault)]
    rows = [[Text(), *(Text(each, "dim") for each in (f"\n{_FIRST}", *(_HEADINGS[name] for name in shown)))]]
    for line in lines:
        cells = (_cell(line.cells[name]) if name in line.cells else Text() for name in shown)
        rows.append([Text(SYMBOLS[line.verdict], COLOURS[line.verdict]), Text(line.title), *cells])
    _, titles, *widths = (
        max(part.cell_len for cell in each for part in cell.split()) for each in zip(*rows, strict=True)
    )
    room = max(len(_FIRST), width - 2 - sum(widths) - _GAP * len(widths))
    widths = [2, min(room, titles), *(_GAP + each for each in widths)]
    for row, remarks in zip(rows, [[], *(line.remarks for line in lines)], strict=True):
        grid = Table.grid(*(Column(width=each, overflow="fold") for each in widths))
        grid.add_row(*row[:2], *(Padding.indent(cell, _GAP) for cell in row[2:]))
        yield grid
        yield from (Padding.indent(Text(remark), 4) for remark in remarks)


def _cell(answer: Cell) -> Text:
    """Return `4.2 / 6 s` or `16.2 > 6 s`, in its verdict's colour unless all is well."""
    figure, limit = answer.figure or answer.measured, answer.figures.get("promised")
    if not answer.is_measured:
        figure = "?" if answer.verdict in (UNKNOWN, FAIL) else NO_FIGURE
    elif answer.is_unlimited:
        return Text(f"{figure}, {answer.limit}", "bold yellow")
    elif answer.limit:
        beyond = not limit or (answer.figures.get("judged", answer.figures.get("worst")) or 0) > limit
        figure = f"{figure.removesuffix(' s')} {'>' if beyond else '/'} {answer.limit}"
    return Text(figure, "bold" if answer.verdict in (PASS, NOT_RUN) else f"bold {COLOURS[answer.verdict]}")


_USUAL_S = 60
"""The length of a round whose experiment does not state one."""
_NEARLY = 0.95
"""A round that takes longer than expected stays at this share."""


class RoundLine(str):
    """The line of progress with which a round begins. A retry is not `planned`."""

    planned = True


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
