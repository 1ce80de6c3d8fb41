"""Draws the table of faults in the terminal: a row of figures for each fault, with its remarks below."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from rich.console import RenderableType
from rich.padding import Padding
from rich.table import Column, Table
from rich.text import Text

from chaosblink.recording.verdicts import FAIL, NOT_RUN, PASS, UNKNOWN
from chaosblink.report.cells import Cell
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.fault_view import columns_in_use, table_rows
from chaosblink.report.terminal_style import COLOURS
from chaosblink.report.wording import NO_FIGURE, VERDICT_SYMBOLS

_HEADINGS = {
    "writes": "writes down\n/ limit",
    "logins": "logins down\n/ limit",
    "slowest": "slowest\nlogin",
    "data": "data\nlost",
}
_FAULT_HEADING = "when this happens"
_GAP = 2


def fault_table(faults: Sequence[FaultRow], width: int) -> Iterator[RenderableType]:
    """Yield the table's parts. A title that does not fit into `width` columns wraps within its own column."""
    shown, lines = columns_in_use(faults), [line for fault in faults for line in table_rows(fault)]
    rows = [[Text(), *(Text(each, "dim") for each in (f"\n{_FAULT_HEADING}", *(_HEADINGS[name] for name in shown)))]]
    for line in lines:
        cells = (_cell_text(line.cells[name]) if name in line.cells else Text() for name in shown)
        rows.append([Text(VERDICT_SYMBOLS[line.verdict], COLOURS[line.verdict]), Text(line.title), *cells])
    _, titles, *widths = (
        max(part.cell_len for cell in each for part in cell.split()) for each in zip(*rows, strict=True)
    )
    room = max(len(_FAULT_HEADING), width - 2 - sum(widths) - _GAP * len(widths))
    widths = [2, min(room, titles), *(_GAP + each for each in widths)]
    for row, remarks in zip(rows, [[], *(line.remarks for line in lines)], strict=True):
        grid = Table.grid(*(Column(width=each, overflow="fold") for each in widths))
        grid.add_row(*row[:2], *(Padding.indent(cell, _GAP) for cell in row[2:]))
        yield grid
        yield from (Padding.indent(Text(remark), 4) for remark in remarks)


def _cell_text(answer: Cell) -> Text:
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
