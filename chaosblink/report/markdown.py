"""Writes a run's summary as Markdown (summary.md), which a CI job shows on its page.

`view` and `fault_view` decide what it says. Any text may come from a user or a server, so all of it is escaped.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence

from chaosblink.recording.verdicts import FAIL
from chaosblink.report.cells import Cell
from chaosblink.report.diagnosis.broken import group_by_reason
from chaosblink.report.overview import view
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.fault_view import (
    all_undiagnosed_promises,
    columns_in_use,
    describe_unkept,
    fault_details,
    fault_warnings,
    figure_and_small_print,
    table_rows,
)
from chaosblink.report.overview.summary import Summary, headline_facts
from chaosblink.report.overview.view import untried_sentences
from chaosblink.report.wording import RUN_VERDICT_STYLE, VERDICT_SYMBOLS, VERDICT_WORDS

_PUNCTUATION = re.compile(r"(?!(?<=\d)\.\d|[ ,;'()%/-])[!-/:-@\[-`{-~]")


def summary_markdown(summary: Summary, warned: Iterable[str] = ()) -> Iterator[str]:
    """Write the lines for a CI job's page, with users' text escaped. `warned` has the warnings from before the run."""
    symbol = VERDICT_SYMBOLS[RUN_VERDICT_STYLE[summary.verdict]]
    yield f"## {symbol} {summary.verdict}: {escape_markdown(summary.sentence)}\n"
    yield f"**{view.verdict_question(summary)}** {view.verdict_answer(summary)}"
    yield from _paragraphs(summary.comparison)
    yield from (f"- {escape_markdown(line)}" for line in summary.changed_figures)
    yield from _paragraphs(*(note.text for note in (*view.notes_on_verdict(summary), *view.cautions(summary))))
    yield from _markdown_failures(summary)

    yield "\n### What was tested?"
    yield from [f"\n**{escape_markdown(summary.tested)}**"] if summary.tested else []
    yield from _paragraphs(" ".join(note.text for note in view.notes_on_setup(summary)))
    yield f"\n{' · '.join(map(escape_markdown, [*summary.versions, *headline_facts(summary)]))}"
    if summary.faults:
        yield "\n### What did users notice?"
        yield from _markdown_table(summary.faults)
        yield from _paragraphs(summary.people)
    if untried := [*untried_sentences(summary), *(note.text for note in view.notes_on_skipped(summary))]:
        yield "\n### What was not tried?\n"
        yield from (f"- {escape_markdown(line)}" for line in untried)
    yield from (f"\nBefore the run: {escape_markdown(line)}" for line in warned)
    if method := [note.text for note in view.notes_on_method(summary)]:
        yield "\n<details><summary>How it was measured</summary>"
        yield from _paragraphs(*method)
        yield "\n</details>"


def _paragraphs(*texts: str) -> Iterator[str]:
    return (f"\n{escape_markdown(text)}" for text in texts if text)


def _markdown_failures(summary: Summary) -> Iterator[str]:
    """Write each diagnosis, and then each promise without one."""
    for fault in summary.faults:
        commands = {each.promise: each.reproduce for each in fault.broken}
        for each in fault.diagnoses:
            lines = [*each.lines(), ("Repeat it", commands.get(each.promises[0], ""))]
            texts = (escape_markdown(f"{label}: {text}" if label else text) for label, text in lines if text)
            yield "<br>".join([f"\n**{escape_markdown(fault.title)}: {escape_markdown(each.headline)}**", *texts])
    for broken, more in group_by_reason(all_undiagnosed_promises(summary)):
        promise, found = describe_unkept(broken, more)
        again = f"<br>Repeat it: {escape_markdown(broken.reproduce)}" if broken.reproduce else ""
        label = VERDICT_WORDS[broken.verdict].upper()
        yield f"\n**{label}: {escape_markdown(promise)}**<br>{escape_markdown(found)}{again}"


def _markdown_table(faults: Sequence[FaultRow]) -> Iterator[str]:
    shown = columns_in_use(faults)
    yield f"\n| | {' | '.join(['When this happens', *shown.values()])} |\n|---|---|{'---|' * len(shown)}"
    for fault in faults:
        for position, line in enumerate(table_rows(fault)):
            notes = [*line.remarks, *(note.text for note in fault_warnings(fault) if not position)]
            first = escape_markdown(line.title) + "".join(f"<br><sub>{escape_markdown(note)}</sub>" for note in notes)
            if not position and (details := "<br>".join(escape_markdown(text) for text, _ in fault_details(fault))):
                first += f"<details><summary>Details</summary>{details}</details>"
            cells = (_markdown_cell(line.cells[name]) if name in line.cells else "" for name in shown)
            yield f"| {VERDICT_SYMBOLS[line.verdict]} | {' | '.join([first, *cells])} |"


def _markdown_cell(answer: Cell) -> str:
    strong, (figure, terms) = "**" if answer.verdict == FAIL else "", figure_and_small_print(answer)
    return f"{strong}{escape_markdown(figure)}{strong}" + (terms and f"<br><sub>{escape_markdown(terms)}</sub>")


def escape_markdown(text: str) -> str:
    """Put text on one line and escape it for Markdown and HTML."""
    return _PUNCTUATION.sub(r"\\\g<0>", " ".join(text.split()))
