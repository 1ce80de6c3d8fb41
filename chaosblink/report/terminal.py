"""Prints a chaos run: the current round in one changing line, decided promises, and the summary (also as Markdown)."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from textwrap import shorten

from rich.console import Console
from rich.padding import Padding
from rich.progress import Progress, SpinnerColumn, TextColumn, TimeElapsedColumn
from rich.table import Column, Table
from rich.text import Text

from chaosblink.environment import MAILBOX
from chaosblink.judgement.verdicts import Verdict
from chaosblink.report._broken import _first_reasons
from chaosblink.report._fault_row import _questions
from chaosblink.report.answers import NO_FAILURE, Answer, seconds
from chaosblink.report.summary import Broken, Fault, Summary, alike, all_reasons, headline
from chaosblink.report.verdict_view import FAIL, NOT_RUN, NOT_TIMED, PASS, SYMBOLS, UNKNOWN, WHOLE, WORDS, title
from chaosblink.terminal import is_verbose

HEADINGS = ("when this happens", "time without writes", "failed logins", "data lost")
_COLUMNS = dict(zip(("writes", "logins", "data"), HEADINGS[1:], strict=True))
_PUZZLING_MS = 5000
"""An unexplained stage of this length is printed even if every promise was kept."""
LONGEST = 400
"""Characters of a reason; the report has all of it."""
_PUNCTUATION = re.compile(r"(?!(?<=\d)\.\d|[ ,;'()%/-])[!-/:-@\[-`{-~]")
WIDTH = 80
UNCUT = 10_000
"""Columns of a pipe, so that no line is wrapped."""
AGAIN = "Rounds that were repeated, because the clients ran late or the round did not start"
LEFT = "Left on your systems"
_SKIPPED = "Tests that were skipped or did not count"
LISTED = 5
"""Reasons of broken promises that are printed: more would push the faults off the screen."""
COLOURS = {PASS: "green", FAIL: "red", UNKNOWN: "magenta", NOT_RUN: "yellow", NOT_TIMED: "yellow"}
PASSING = re.compile(r"^\s|: (round|server) \d+ (of \d+|again)$")
"""Lines that the next one replaces on a terminal: a round, and its steps (indented)."""


class Terminal:
    """Shows a run's progress. A pipe gets a line for each round, and its steps only with `--verbose`."""

    def __init__(self, titles: Mapping[str, str] | None = None) -> None:
        """`titles` by experiment: a user's own files are not among the shipped ones."""
        self._titles = titles or {}
        self._console = Console(highlight=False, width=None if sys.stdout.isatty() else UNCUT)
        self._live = is_live(self._console) and MAILBOX not in os.environ  # the user's command needs the terminal
        cut = Column(ratio=1, no_wrap=True, overflow="ellipsis")
        columns = SpinnerColumn(), TimeElapsedColumn(), TextColumn("{task.description}", markup=False, table_column=cut)
        # once a second: the measurement needs the machine
        self._line = Progress(*columns, console=self._console, transient=True, expand=True, refresh_per_second=1)
        self._round = ""

    def show(self, text: str) -> None:
        """Show what the run does now; a terminal replaces finished steps with the next line."""
        name, colon, rest = text.partition(": ")
        text = f"{self._title(name)}{colon}{rest}"
        if not self._live or not PASSING.search(text):
            if is_verbose() or not text.startswith(" "):
                self._console.print(Text(text))
            return
        if not text[0].isspace():
            self.close()
            self._round = text
            self._line.add_task(text, total=None)
            self._line.start()
        elif self._line.task_ids:
            self._line.update(self._line.task_ids[0], description=f"{self._round}, {text.strip()}")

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
                worst = verdict.measured.get("max")
                took = f" ({seconds(worst)})" if worst and verdict.unit.startswith("ms") else ""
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
    """Print the verdict, a row for each fault, and what was broken or not run; colours on a terminal only."""
    console = console or Console(width=None if sys.stdout.isatty() else WIDTH, highlight=False)
    word = Text(summary.verdict, style=f"bold {COLOURS[WHOLE[summary.verdict]]}")
    console.print(word + Text(f"   {summary.sentence}"))
    console.print(Text("   ".join(headline(summary))))
    if summary.load:
        console.print(Text(summary.load))
    for note in filter(None, [summary.advice, *summary.notes]):
        console.print(Text(note, "yellow"), soft_wrap=note != summary.advice)
    if is_verbose():
        _print_in_detail(summary.faults, console)
    elif summary.faults:
        console.print("", _rows(summary.faults))
    _print_reasons(summary, console)
    for fault in [] if is_verbose() else summary.faults:
        if notes := _urgent_notes(fault):
            console.print(Text(f"\n{fault.title}:", "bold"))
            _print_notes(fault, notes, console)
    if summary.comparison:
        console.print(Text(f"\n{summary.comparison}"))
    for position, line in enumerate(summary.single_points.sentences()):
        console.print(Text(line) if position else Text(f"\n{line}", "bold"))
    for why, what in summary.not_run.items():
        console.print(Text(f"\nnot run ({why}): {'; '.join(what)}"))
    for why, tests in summary.skipped_tests.items():
        console.print(Text("\n  ".join([f"\n{_SKIPPED} ({why}):", *tests])), soft_wrap=True)
    if summary.timed_again:
        console.print(Text(f"\n{AGAIN}: {'; '.join(summary.timed_again)}"))
    for left in summary.left_behind:
        console.print(Text(f"\n{LEFT}: ", "yellow") + Text(" ".join(left.split())))
    if summary.stand_ins:
        console.print(Text(f"\n{_stand_ins(summary)}", "dim"))


def _print_reasons(summary: Summary, console: Console) -> None:
    every = all_reasons(summary)
    listed = len(every) if is_verbose() else len(_first_reasons((broken for broken, _ in every), LISTED))
    for broken, more in every[:listed]:
        said = Text(f"\n{WORDS[broken.verdict].upper()}: ", style=COLOURS[broken.verdict])
        console.print(said + Text(_promise(broken, more)))
        console.print(indented(Text(shorten(broken.why, LONGEST)), 2))
        if broken.reproduce:
            console.print(Text(f"  repeat it: {broken.reproduce}"), soft_wrap=True)
    if len(every) > listed:
        console.print(f"\nand {len(every) - listed} more in the report, or with --verbose")


def _answers(fault: Fault) -> Iterator[tuple[str, str, dict[str, Answer]]]:
    """Yield the title, the verdict and the answers of a fault's row, and of each application's row below it."""
    yield fault.title, fault.verdict, {"writes": fault.writes, "logins": fault.logins, "data": fault.data}
    for each in fault.applications:
        yield each.title, each.verdict, {"writes": each.service, "data": each.data}


def _rows(faults: Sequence[Fault]) -> Table:
    """Return a row for each fault with only its figures, and the promised time without writes."""
    asked = _questions(faults)
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="dim")
    table.add_column(f"  {HEADINGS[0]}", overflow="fold")
    for question in asked:
        table.add_column("\n".join(_COLUMNS[question].rsplit(" ", 1)), overflow="fold", max_width=20)
        if question == "writes":
            table.add_column("limit", overflow="fold", max_width=12, style="dim")
    for name, verdict, answers in (row for fault in faults for row in _answers(fault)):
        cells = [_figure(answers[question]) if question in answers else Text() for question in asked]
        if "writes" in asked:
            cells.insert(1, Text(answers["writes"].promised.replace(NO_FAILURE, "0 s")))
        table.add_row(Text.assemble((SYMBOLS[verdict], COLOURS[verdict]), f" {name}"), *cells)
    return table


def _print_in_detail(faults: Sequence[Fault], console: Console) -> None:
    for position, fault in enumerate(faults):
        console.print("", _table(fault, _questions(faults), heading=position == 0))
        _print_notes(fault, _notes(fault), console)
        if fault.verdict in (FAIL, UNKNOWN, NOT_TIMED):
            kept = f"{SYMBOLS[fault.verdict]} {fault.kept} of {fault.promises} promises kept"
            console.print(indented(Text(kept, COLOURS[fault.verdict]), 2))


def _table(fault: Fault, asked: Sequence[str], heading: bool) -> Table:
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="dim", show_header=heading)
    table.add_column(HEADINGS[0], width=17, overflow="fold")
    for question in asked:
        table.add_column(_COLUMNS[question], width={"writes": 20, "logins": 16, "data": 21}[question], overflow="fold")
    for name, _, answers in _answers(fault):
        table.add_row(Text(name), *(_cell(answers[question]) if question in answers else "" for question in asked))
    return table


def _figure(answer: Answer) -> Text:
    return Text(answer.measured, "bold" if answer.verdict in (PASS, NOT_RUN) else f"bold {COLOURS[answer.verdict]}")


def _cell(answer: Answer) -> Text:
    below = "".join(f"\n{line}" for line in answer.details)
    return Text.assemble(_figure(answer), below, (f"\npromised: {answer.promised}", "dim"))


def _print_notes(fault: Fault, notes: Sequence[str], console: Console) -> None:
    for note in notes:
        style = {fault.caveat: "yellow", fault.two_leaders: "bold red"}.get(note, "")
        console.print(indented(Text(note, style), 2))


def _urgent_notes(fault: Fault) -> list[str]:
    """Return all notes on a fault that failed or was long unexplained, and otherwise only the warnings."""
    puzzling = any(each.unexplained and each.ms >= _PUZZLING_MS for each in fault.spent)
    if fault.verdict in (FAIL, UNKNOWN) or puzzling:
        return _notes(fault)
    late = fault.explanation if fault.writes.verdict == NOT_TIMED else ""
    return list(filter(None, [fault.two_leaders, late, fault.caveat, *fault.likely_settings]))


def _notes(fault: Fault) -> list[str]:
    return list(
        filter(
            None,
            [
                fault.two_leaders,
                fault.explanation,
                *fault.clues,
                *fault.stages,
                fault.caveat,
                fault.claimed,
                fault.evidence,
                *fault.likely_settings,
            ],
        )
    )


def _promise(broken: Broken, more: int) -> str:
    measured = f" (measured: {broken.measured})" if broken.measured else ""
    return f"{broken.sentence}{measured}{alike(more)}"


def _stand_ins(summary: Summary) -> str:
    named = [each for each in summary.stand_ins if each not in summary.about_stand_ins]
    return " ".join([f"Tested with stand-ins for {', '.join(named)}.", *summary.about_stand_ins.values()])


def markdown(summary: Summary) -> Iterator[str]:
    """Write the lines for a CI job's page, with the names from a run or a user escaped."""
    yield f"## {SYMBOLS[WHOLE[summary.verdict]]} {summary.verdict}: {plain(summary.sentence)}\n"
    yield " · ".join(map(plain, headline(summary)))
    if summary.load:
        yield f"\n{plain(summary.load)}"
    yield from (f"\n{plain(note)}" for note in [summary.advice, *summary.notes] if note)
    if summary.comparison:
        yield f"\n{plain(summary.comparison)}"
    yield from (f"\n{plain(line)}" for line in summary.single_points.sentences())
    asked = _questions(summary.faults)
    if summary.faults:
        headings = [HEADINGS[0], *(_COLUMNS[question] for question in asked)]
        yield f"\n| | {' | '.join(map(str.capitalize, headings))} |\n|---|{'---|' * len(headings)}"
    for fault in summary.faults:
        notes = "".join(f"<br><sub>{plain(note)}</sub>" for note in _notes(fault))
        for position, (name, verdict, answers) in enumerate(_answers(fault)):
            cells = [plain(name) + ("" if position else notes)]
            cells += [_markdown_cell(answers[question]) if question in answers else "" for question in asked]
            yield f"| {SYMBOLS[verdict]} | {' | '.join(cells)} |"
    for broken, more in all_reasons(summary):
        again = f"<br>Repeat it: {plain(broken.reproduce)}" if broken.reproduce else ""
        said = f"{WORDS[broken.verdict].upper()}: {plain(_promise(broken, more))}"
        yield f"\n**{said}**<br>{plain(shorten(broken.why, LONGEST))}{again}"
    for why, what in summary.not_run.items():
        yield f"\nNot run ({plain(why)}): {plain('; '.join(what))}"
    for why, tests in summary.skipped_tests.items():
        yield f"\n{_SKIPPED} ({plain(why)}): {plain(', '.join(tests))}"
    if summary.timed_again:
        yield f"\n{AGAIN}: {plain('; '.join(summary.timed_again))}"
    for left in summary.left_behind:
        yield f"\n**{LEFT}:** {plain(left)}"
    if summary.logins_through:
        yield f"\nLogins were measured through {plain(summary.logins_through)}."
    if summary.rates:
        yield f"\nLoad: {plain(summary.rates)}"
    if summary.stand_ins:
        yield f"\n{plain(_stand_ins(summary))}"


def _markdown_cell(answer: Answer) -> str:
    strong = "**" if answer.verdict == FAIL else ""
    below = "<br>".join([*map(plain, answer.details), f"promised: {plain(answer.promised)}"])
    return f"{strong}{plain(answer.measured)}{strong}<br><sub>{below}</sub>"


def plain(text: str) -> str:
    """Put text on one line and escape it for Markdown and HTML."""
    return _PUNCTUATION.sub(r"\\\g<0>", " ".join(text.split()))
