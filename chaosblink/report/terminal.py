"""Prints a chaos run: the current round in one changing line, decided promises, and the summary (also as Markdown)."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from textwrap import shorten

from rich.console import Console
from rich.padding import Padding
from rich.progress import Progress, SpinnerColumn, TextColumn, TimeElapsedColumn
from rich.table import Column
from rich.text import Text

from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.recording.verdicts import FAIL, NOT_RUN, NOT_TIMED, PASS, UNKNOWN, Verdict
from chaosblink.report import console as report_console
from chaosblink.report.cells import Cell
from chaosblink.report.console import RunBar
from chaosblink.report.diagnosis.broken import Broken, reasons, urgency
from chaosblink.report.diagnosis.causes import Diagnosis
from chaosblink.report.overview import view
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.summary import Summary, all_reasons, headline
from chaosblink.report.wording import SYMBOLS, WHOLE, WORDS, title
from chaosblink.system.environment import MAILBOX_VARIABLE
from chaosblink.system.terminal import is_verbose

_PUZZLING_MS = 5000
"""An unexplained stage of this length is printed even if every promise was kept."""
LONGEST = 400
"""Characters of a reason; the report has all of it."""
_PUNCTUATION = re.compile(r"(?!(?<=\d)\.\d|[ ,;'()%/-])[!-/:-@\[-`{-~]")
WIDTH = 80
UNCUT = 10_000
"""Columns of a pipe, so that no line is wrapped."""
_WITHOUT_EVIDENCE = "Next: Missing evidence fails a run. Fix what is named above, and run again."
LISTED = 5
"""Reasons of broken promises that are printed: more would push the faults off the screen."""
COLOURS = report_console.COLOURS


class Terminal:
    """Shows a run's progress. A pipe gets a line for each round, and its steps only with `--verbose`."""

    def __init__(self, titles: Mapping[str, str] | None = None) -> None:
        """`titles` by experiment: a user's own files are not among the shipped ones."""
        self._titles = titles or {}
        self._console = Console(highlight=False, width=None if sys.stdout.isatty() else UNCUT)
        self._live = (
            is_live(self._console) and MAILBOX_VARIABLE not in os.environ
        )  # the user's command needs the terminal
        cut = Column(ratio=1, no_wrap=True, overflow="ellipsis")
        columns = SpinnerColumn(), TimeElapsedColumn(), TextColumn("{task.description}", markup=False, table_column=cut)
        # once a second: the measurement needs the machine
        self._line = Progress(*columns, console=self._console, transient=True, expand=True, refresh_per_second=1)
        self._round = ""
        self._bar = RunBar([])

    def expect(self, rounds: Iterable[tuple[str, int]]) -> None:
        """Add a bar with the time left, given the experiment and the usual seconds of each planned round."""
        self._bar = RunBar(rounds)
        self._line.columns = SpinnerColumn(), self._bar, self._line.columns[-1]

    def show(self, text: str) -> None:
        """Show what the run does now. A terminal replaces a round, and its indented steps, with the next one."""
        name, colon, rest = text.partition(": ")
        line, is_step = f"{self._title(name)}{colon}{rest}", text.startswith(" ")
        if self._live and isinstance(text, report_console.RoundLine):
            self.close()
            self._round = line
            self._bar.begin(name, text.planned)
            self._line.add_task(line, total=None)
            self._line.start()
        elif not is_step or (is_verbose() and not self._live):
            self._console.print(Text(line))
        elif self._line.task_ids:
            self._line.update(self._line.task_ids[0], description=f"{self._round}, {line.strip()}")

    def decided(self, verdicts: Sequence[Verdict]) -> None:
        """Count the promises of an experiment that was run, and list them with `--verbose`."""
        self.close()
        if all(verdict.verdict == NOT_RUN for verdict in verdicts):
            return
        kept = sum(verdict.verdict == PASS for verdict in verdicts)
        judged = sum(verdict.verdict != NOT_RUN for verdict in verdicts)
        named = self._title(verdicts[0].experiment)
        self._console.print(Text(f"{named}: {kept} of {judged} promises kept", "bold"))
        if not is_verbose():
            return
        reasons: dict[str, list[Verdict]] = {}
        for verdict in verdicts:
            reasons.setdefault("" if verdict.verdict == PASS else verdict.why, []).append(verdict)
        for why, sharing in reasons.items():
            for verdict in sharing:
                worst = verdict.measured.max
                took = f" ({format_duration(worst)})" if worst and verdict.unit.startswith("ms") else ""
                mark = Text(f"{SYMBOLS[verdict.verdict]} ", COLOURS[verdict.verdict])
                self._console.print(indented(mark + Text(verdict.sentence + took), 2))
            if why:
                self._console.print(indented(Text(shorten(why, LONGEST), "dim"), 4))

    def close(self) -> None:
        """Remove the changing line, if there is one."""
        if self._line.task_ids:
            self._line.stop()
            self._line.remove_task(self._line.task_ids[0])

    def _title(self, experiment: str) -> str:
        return self._titles.get(experiment) or title(experiment)


def is_live(console: Console) -> bool:
    """Return whether lines on the console can change; FORCE_COLOR makes rich treat a pipe as a terminal."""
    return console.is_interactive and console.file.isatty()


def indented(text: Text, by: int) -> Padding:
    """Indent a text, including its wrapped lines."""
    return Padding(text, (0, 0, 0, by), expand=False)


def print_summary(summary: Summary, console: Console | None = None) -> None:
    """Print the verdict, what was broken, a row for each fault, and what was not run; colours on a terminal only."""
    console = console or Console(width=None if sys.stdout.isatty() else WIDTH, highlight=False)
    word = Text(summary.verdict, style=f"bold {COLOURS[WHOLE[summary.verdict]]}")
    console.print(word + Text(f"   {summary.sentence}"))
    if summary.tested:
        console.print(Text(summary.tested, "bold"))
    *facts, ours = headline(summary)
    line = "   ".join([*facts, ours])
    console.print(Text(line if len(line) <= console.width else f"{'   '.join(facts)}\n{ours}"))
    if conditions := " ".join(note.text for note in view.tested(summary)):
        console.print(Text(conditions))
    _print_notes(view.above(summary), console, as_list=True)
    _print_failures(summary, console)
    _print_notes([view.Note(summary.comparison)], console)
    for line in summary.changed_figures:
        console.print(indented(Text(line), 2))
    for broken, more in all_reasons(summary) if is_verbose() else ():
        _print_reason(broken, more, broken.why, console)
        _print_repeat(broken, console)
    if summary.faults:
        console.print("", *report_console.table(summary.faults, console.width))
    _print_notes([view.Note(summary.people)], console)
    for fault in summary.faults:
        if notes := [*view.warnings(fault), *_details(fault)]:
            console.print(Text(f"\n{fault.title}:", "bold"))
            console.print(*(indented(Text(text, COLOURS.get(look, "")), 2) for text, look in notes))
    _print_notes(view.cautions(summary), console)
    _print_notes(view.skipped(summary), console, as_list=True)
    if is_verbose() or WHOLE[summary.verdict] != FAIL:  # after a failure, the reader has enough to do
        _print_notes([view.Note(" ".join(_untried(summary)))], console)
    method = [*view.method(summary), *map(view.Note, summary.scope.rules)] if is_verbose() else view.repeated(summary)
    _print_notes(method, console)


def _untried(summary: Summary) -> list[str]:
    """Return what was not tried, with a sentence in place of the page's grid."""
    return list(filter(None, [summary.coverage.gaps(), *(note.text for note in view.untried(summary))]))


def _print_notes(notes: Iterable[view.Note], console: Console, as_list: bool = False) -> None:
    """Print each note as a paragraph, or as an entry with a hanging indent."""
    for position, (text, look) in enumerate(note for note in notes if note.text):
        wrapped = _wrapped(Text.assemble((text, COLOURS.get(look, ""))), console, 0, 2 if as_list else 0)
        console.print(Text("" if as_list and position else "\n") + wrapped, soft_wrap=True)


def _details(fault: FaultRow) -> list[view.Note]:
    """Return what the page folds away, as far as it is asked for or no diagnosis explains the fault."""
    if is_verbose():
        return view.details(fault, in_full=True)
    if fault.verdict in (FAIL, UNKNOWN):
        return [*map(view.Note, fault.stages)] if fault.diagnoses else view.story(fault)
    puzzling = any(each.unexplained and each.ms >= _PUZZLING_MS for each in fault.spent)
    return view.story(fault)[:2] if puzzling or fault.writes.verdict == NOT_TIMED else []


def _print_failures(summary: Summary, console: Console) -> None:
    """Print the most urgent diagnoses, and the promises without one. `--verbose` lists every promise further down."""
    diagnoses = {(fault.experiment, one.promises[0]): one for fault in summary.faults for one in fault.diagnoses}
    leading = [
        each for fault in summary.faults for each in fault.broken if (each.experiment, each.promise) in diagnoses
    ]
    every = [(each, 0) for each in leading] + ([] if is_verbose() else reasons(_undiagnosed(summary)))
    every.sort(key=lambda each: urgency(each[0]))
    listed = [each for position, each in enumerate(every) if position < LISTED or each[0].lost_data or is_verbose()]
    last = {broken.reproduce: broken for broken, _ in listed}
    for broken, more in listed:
        if diagnosis := diagnoses.get((broken.experiment, broken.promise)):
            _print_diagnosis(broken.experiment, diagnosis, console)
        else:
            why = f"{broken.experiment}, {broken.told}" if broken.told else broken.why
            _print_reason(broken, more, shorten(why, LONGEST), console)
            if summary.verdict == "UNKNOWN" and broken.reproduce and broken is listed[0][0]:
                console.print(indented(Text(_WITHOUT_EVIDENCE), 2))
        if broken is last[broken.reproduce]:
            _print_repeat(broken, console)
    if len(every) > len(listed):
        console.print(f"\nand {len(every) - len(listed)} more in the report, or with --verbose")


def _undiagnosed(summary: Summary) -> list[Broken]:
    return [*summary.broken, *(each for fault in summary.faults for each in view.undiagnosed(fault))]


def _print_diagnosis(experiment: str, diagnosis: Diagnosis, console: Console) -> None:
    headline = Text.assemble(("\nBROKEN", COLOURS[FAIL]), f"  {experiment}: ", (diagnosis.headline, "bold"))
    console.print(_wrapped(headline, console, 0, 8), soft_wrap=True)
    for label, text in [*diagnosis.lines(), ("Evidence", diagnosis.evidence)]:
        line = Text.assemble((label and f"{label}: ", "bold"), text)
        console.print(_wrapped(line, console, 2, 4 if label else 2), soft_wrap=True)


def _wrapped(text: Text, console: Console, first: int, later: int) -> Text:
    """Wrap a text with a hanging indent, but never within a `command`, a path or a time."""
    wrapped, column = Text(" " * (first - 1)), first - 1
    for position, word in enumerate(re.finditer(r"(?:`[^`]*`|\(limit |\d s\b| (?= )|[^ ])+", text.plain)):
        if position and column + 1 + len(word[0]) > console.width:
            wrapped.append("\n" + " " * (column := later - 1))
        wrapped += Text(" " if column >= 0 else "") + text[word.start() : word.end()]
        column += 1 + len(word[0])
    return wrapped


def _print_reason(broken: Broken, more: int, why: str, console: Console) -> None:
    label = Text(f"\n{WORDS[broken.verdict].upper()}: ", style=COLOURS[broken.verdict])
    console.print(label + Text(view.reason(broken, more)[0]))
    console.print(indented(Text(why), 2))


def _print_repeat(broken: Broken, console: Console) -> None:
    if broken.reproduce:
        console.print(Text(f"  repeat it: {broken.reproduce}"), soft_wrap=True)


def markdown(summary: Summary, warned: Iterable[str] = ()) -> Iterator[str]:
    """Write the lines for a CI job's page, with users' text escaped. `warned` has the warnings from before the run."""
    yield f"## {SYMBOLS[WHOLE[summary.verdict]]} {summary.verdict}: {plain(summary.sentence)}\n"
    yield f"**{view.question(summary)}** {view.answer(summary)}"
    yield from _paragraphs(summary.comparison)
    yield from (f"- {plain(line)}" for line in summary.changed_figures)
    yield from _paragraphs(*(note.text for note in (*view.above(summary), *view.cautions(summary))))
    yield from _markdown_failures(summary)

    yield "\n### What was tested?"
    yield from [f"\n**{plain(summary.tested)}**"] if summary.tested else []
    yield from _paragraphs(" ".join(note.text for note in view.tested(summary)))
    yield f"\n{' · '.join(map(plain, [*summary.versions, *headline(summary)]))}"
    if summary.faults:
        yield "\n### What did users notice?"
        yield from _markdown_table(summary.faults)
        yield from _paragraphs(summary.people)
    if untried := [*_untried(summary), *(note.text for note in view.skipped(summary))]:
        yield "\n### What was not tried?\n"
        yield from (f"- {plain(line)}" for line in untried)
    yield from (f"\nBefore the run: {plain(line)}" for line in warned)
    if method := [note.text for note in view.method(summary)]:
        yield "\n<details><summary>How it was measured</summary>"
        yield from _paragraphs(*method)
        yield "\n</details>"


def _paragraphs(*texts: str) -> Iterator[str]:
    return (f"\n{plain(text)}" for text in texts if text)


def _markdown_failures(summary: Summary) -> Iterator[str]:
    """Write each diagnosis, and then each promise without one."""
    for fault in summary.faults:
        commands = {each.promise: each.reproduce for each in fault.broken}
        for each in fault.diagnoses:
            lines = [*each.lines(), ("Repeat it", commands.get(each.promises[0], ""))]
            texts = (plain(f"{label}: {text}" if label else text) for label, text in lines if text)
            yield "<br>".join([f"\n**{plain(fault.title)}: {plain(each.headline)}**", *texts])
    for broken, more in reasons(_undiagnosed(summary)):
        promise, found = view.reason(broken, more)
        again = f"<br>Repeat it: {plain(broken.reproduce)}" if broken.reproduce else ""
        yield f"\n**{WORDS[broken.verdict].upper()}: {plain(promise)}**<br>{plain(found)}{again}"


def _markdown_table(faults: Sequence[FaultRow]) -> Iterator[str]:
    shown = view.columns(faults)
    yield f"\n| | {' | '.join(['When this happens', *shown.values()])} |\n|---|---|{'---|' * len(shown)}"
    for fault in faults:
        for position, line in enumerate(view.lines(fault)):
            notes = [*line.remarks, *(note.text for note in view.warnings(fault) if not position)]
            first = plain(line.title) + "".join(f"<br><sub>{plain(note)}</sub>" for note in notes)
            if not position and (details := "<br>".join(plain(text) for text, _ in view.details(fault))):
                first += f"<details><summary>Details</summary>{details}</details>"
            cells = (_markdown_cell(line.cells[name]) if name in line.cells else "" for name in shown)
            yield f"| {SYMBOLS[line.verdict]} | {' | '.join([first, *cells])} |"


def _markdown_cell(answer: Cell) -> str:
    strong, (figure, terms) = "**" if answer.verdict == FAIL else "", view.cell(answer)
    return f"{strong}{plain(figure)}{strong}" + (terms and f"<br><sub>{plain(terms)}</sub>")


def plain(text: str) -> str:
    """Put text on one line and escape it for Markdown and HTML."""
    return _PUNCTUATION.sub(r"\\\g<0>", " ".join(text.split()))
