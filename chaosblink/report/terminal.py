"""Prints a chaos run: the current round in one changing line, decided promises, and the summary (also as Markdown)."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable
from textwrap import shorten

from rich.console import Console
from rich.text import Text

from chaosblink.recording.verdicts import FAIL, NOT_TIMED, UNKNOWN
from chaosblink.report.diagnosis.broken import UnkeptPromise, group_by_reason, urgency
from chaosblink.report.diagnosis.diagnosis import Diagnosis
from chaosblink.report.overview import view
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.fault_view import (
    all_undiagnosed_promises,
    describe_unkept,
    fault_details,
    fault_story,
    fault_warnings,
)
from chaosblink.report.overview.notes import Note
from chaosblink.report.overview.summary import Summary, all_reasons, headline_facts
from chaosblink.report.overview.view import untried_sentences
from chaosblink.report.terminal_style import COLOURS, MAX_REASON_LENGTH, indented
from chaosblink.report.terminal_table import fault_table
from chaosblink.report.wording import RUN_VERDICT_STYLE, VERDICT_WORDS
from chaosblink.system.terminal import is_verbose

_LONG_UNEXPLAINED_MS = 5000
"""An unexplained stage of this length is printed even if every promise was kept."""
PIPE_WIDTH = 80
_WITHOUT_EVIDENCE = "Next: Missing evidence fails a run. Fix what is named above, and run again."
MAX_FAILURES = 5
"""Reasons of broken promises that are printed: more would push the faults off the screen."""


def print_summary(summary: Summary, console: Console | None = None) -> None:
    """Print the verdict, what was broken, a row for each fault, and what was not run; colours on a terminal only."""
    console = console or Console(width=None if sys.stdout.isatty() else PIPE_WIDTH, highlight=False)
    word = Text(summary.verdict, style=f"bold {COLOURS[RUN_VERDICT_STYLE[summary.verdict]]}")
    console.print(word + Text(f"   {summary.sentence}"))
    if summary.tested:
        console.print(Text(summary.tested, "bold"))
    *facts, ours = headline_facts(summary)
    line = "   ".join([*facts, ours])
    console.print(Text(line if len(line) <= console.width else f"{'   '.join(facts)}\n{ours}"))
    if conditions := " ".join(note.text for note in view.notes_on_setup(summary)):
        console.print(Text(conditions))
    _print_notes(view.notes_on_verdict(summary), console, as_list=True)
    _print_failures(summary, console)
    _print_notes([Note(summary.comparison)], console)
    for line in summary.changed_figures:
        console.print(indented(Text(line), 2))
    for broken, more in all_reasons(summary) if is_verbose() else ():
        _print_reason(broken, more, broken.why, console)
        _print_repeat(broken, console)
    if summary.faults:
        console.print("", *fault_table(summary.faults, console.width))
    _print_notes([Note(summary.people)], console)
    for fault in summary.faults:
        if notes := [*fault_warnings(fault), *_details_to_print(fault)]:
            console.print(Text(f"\n{fault.title}:", "bold"))
            console.print(*(indented(Text(text, COLOURS.get(look, "")), 2) for text, look in notes))
    _print_notes(view.cautions(summary), console)
    _print_notes(view.notes_on_skipped(summary), console, as_list=True)
    if is_verbose() or RUN_VERDICT_STYLE[summary.verdict] != FAIL:  # after a failure, the reader has enough to do
        _print_notes([Note(" ".join(untried_sentences(summary)))], console)
    method = (
        [*view.notes_on_method(summary), *map(Note, summary.scope.rules)]
        if is_verbose()
        else view.notes_on_repeats(summary)
    )
    _print_notes(method, console)


def _print_notes(notes: Iterable[Note], console: Console, as_list: bool = False) -> None:
    """Print each note as a paragraph, or as an entry with a hanging indent."""
    for position, (text, look) in enumerate(note for note in notes if note.text):
        wrapped = _wrap(Text.assemble((text, COLOURS.get(look, ""))), console, 0, 2 if as_list else 0)
        console.print(Text("" if as_list and position else "\n") + wrapped, soft_wrap=True)


def _details_to_print(fault: FaultRow) -> list[Note]:
    """Return what the page folds away, as far as it is asked for or no diagnosis explains the fault."""
    if is_verbose():
        return fault_details(fault, in_full=True)
    if fault.verdict in (FAIL, UNKNOWN):
        return [*map(Note, fault.stages)] if fault.diagnoses else fault_story(fault)
    puzzling = any(each.unexplained and each.ms >= _LONG_UNEXPLAINED_MS for each in fault.spent)
    return fault_story(fault)[:2] if puzzling or fault.writes.verdict == NOT_TIMED else []


def _print_failures(summary: Summary, console: Console) -> None:
    """Print the most urgent diagnoses, and the promises without one. `--verbose` lists every promise further down."""
    diagnoses = {(fault.experiment, one.promises[0]): one for fault in summary.faults for one in fault.diagnoses}
    leading = [
        each for fault in summary.faults for each in fault.broken if (each.experiment, each.promise) in diagnoses
    ]
    every = [(each, 0) for each in leading] + (
        [] if is_verbose() else group_by_reason(all_undiagnosed_promises(summary))
    )
    every.sort(key=lambda each: urgency(each[0]))
    listed = [
        each for position, each in enumerate(every) if position < MAX_FAILURES or each[0].lost_data or is_verbose()
    ]
    last = {broken.reproduce: broken for broken, _ in listed}
    for broken, more in listed:
        if diagnosis := diagnoses.get((broken.experiment, broken.promise)):
            _print_diagnosis(broken.experiment, diagnosis, console)
        else:
            why = f"{broken.experiment}, {broken.told}" if broken.told else broken.why
            _print_reason(broken, more, shorten(why, MAX_REASON_LENGTH), console)
            if summary.verdict == "UNKNOWN" and broken.reproduce and broken is listed[0][0]:
                console.print(indented(Text(_WITHOUT_EVIDENCE), 2))
        if broken is last[broken.reproduce]:
            _print_repeat(broken, console)
    if len(every) > len(listed):
        console.print(f"\nand {len(every) - len(listed)} more in the report, or with --verbose")


def _print_diagnosis(experiment: str, diagnosis: Diagnosis, console: Console) -> None:
    headline = Text.assemble(("\nBROKEN", COLOURS[FAIL]), f"  {experiment}: ", (diagnosis.headline, "bold"))
    console.print(_wrap(headline, console, 0, 8), soft_wrap=True)
    for label, text in [*diagnosis.lines(), ("Evidence", diagnosis.evidence)]:
        line = Text.assemble((label and f"{label}: ", "bold"), text)
        console.print(_wrap(line, console, 2, 4 if label else 2), soft_wrap=True)


def _wrap(text: Text, console: Console, first: int, later: int) -> Text:
    """Wrap a text with a hanging indent, but never within a `command`, a path or a time."""
    wrapped, column = Text(" " * (first - 1)), first - 1
    for position, word in enumerate(re.finditer(r"(?:`[^`]*`|\(limit |\d s\b| (?= )|[^ ])+", text.plain)):
        if position and column + 1 + len(word[0]) > console.width:
            wrapped.append("\n" + " " * (column := later - 1))
        wrapped += Text(" " if column >= 0 else "") + text[word.start() : word.end()]
        column += 1 + len(word[0])
    return wrapped


def _print_reason(broken: UnkeptPromise, more: int, why: str, console: Console) -> None:
    label = Text(f"\n{VERDICT_WORDS[broken.verdict].upper()}: ", style=COLOURS[broken.verdict])
    console.print(label + Text(describe_unkept(broken, more)[0]))
    console.print(indented(Text(why), 2))


def _print_repeat(broken: UnkeptPromise, console: Console) -> None:
    if broken.reproduce:
        console.print(Text(f"  repeat it: {broken.reproduce}"), soft_wrap=True)
