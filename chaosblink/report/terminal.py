"""Prints a chaos run: the current round in one changing line, decided promises, and the summary (also as Markdown)."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from textwrap import shorten

from rich.console import Console
from rich.padding import Padding
from rich.progress import Progress, SpinnerColumn, TextColumn, TimeElapsedColumn
from rich.table import Column, Table
from rich.text import Text

from chaosblink.environment import MAILBOX
from chaosblink.judgement.verdicts import Verdict
from chaosblink.report import _console
from chaosblink.report._console import RunBar
from chaosblink.report._findings.broken import _urgency, reasons
from chaosblink.report._findings.diagnosis import Diagnosis
from chaosblink.report._overview.fault_row import _questions, _undiagnosed, _warnings
from chaosblink.report.answers import Answer, _as_felt, seconds
from chaosblink.report.summary import Broken, Fault, Summary, alike, all_reasons, headline
from chaosblink.report.verdict_view import FAIL, NOT_RUN, NOT_TIMED, PASS, SYMBOLS, UNKNOWN, WHOLE, WORDS, title
from chaosblink.terminal import is_verbose

HEADINGS = ("when this happens", "time without writes", "logins", "data lost")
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
_WITHOUT_EVIDENCE = "Next: Missing evidence fails a run. Fix what is named above, and run again."
LISTED = 5
"""Reasons of broken promises that are printed: more would push the faults off the screen."""
COLOURS = _console.COLOURS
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
        self._bar = RunBar([])

    def expect(self, rounds: Iterable[tuple[str, int]]) -> None:
        """Add a bar with the time left, given the experiment and the usual seconds of each planned round."""
        self._bar = RunBar(rounds)
        self._line.columns = SpinnerColumn(), self._bar, self._line.columns[-1]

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
            self._bar.begin(name, planned=not text.endswith("again"))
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
    """Print the verdict, what was broken, a row for each fault, and what was not run; colours on a terminal only."""
    console = console or Console(width=None if sys.stdout.isatty() else WIDTH, highlight=False)
    word = Text(summary.verdict, style=f"bold {COLOURS[WHOLE[summary.verdict]]}")
    console.print(word + Text(f"   {summary.sentence}"))
    *facts, ours = headline(summary)
    line = "   ".join([*facts, ours])
    console.print(Text(line if len(line) <= console.width else f"{'   '.join(facts)}\n{ours}"))
    if summary.stand_ins:
        console.print(Text(_stand_ins(summary), "dim"))
    if summary.load:
        console.print(Text(summary.load))
    for note in filter(None, [summary.advice, *summary.notes, *summary.scope.vanished]):
        console.print(Text(note, "yellow"), soft_wrap=note != summary.advice)
    _print_failures(summary, console)
    if is_verbose():
        _print_in_detail(summary.faults, console)
        for broken, more in all_reasons(summary):
            _print_reason(broken, more, broken.why, console)
            _print_repeat(broken, console)
    elif summary.faults:
        console.print("", *_console.table(summary.faults, console.width))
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
    _print_scope(summary, console)


def _print_scope(summary: Summary, console: Console) -> None:
    """Print how far the verdict reaches. After a broken promise, that is left to `--verbose` and the page."""
    scope = summary.scope
    if is_verbose() or WHOLE[summary.verdict] != FAIL:
        for warning in scope.warnings:
            console.print(Text(f"\n{warning}", "yellow"))
        if sentences := [*scope.limits, *(scope.rules if is_verbose() else ())]:
            console.print(Text(f"\n{' '.join(sentences)}"))


def _print_failures(summary: Summary, console: Console) -> None:
    """Print the most urgent diagnoses, and the promises without one. `--verbose` lists every promise further down."""
    told = {(fault.experiment, one.promises[0]): one for fault in summary.faults for one in fault.diagnoses}
    leading = [each for fault in summary.faults for each in fault.broken if (each.experiment, each.promise) in told]
    others = [*summary.broken, *(each for fault in summary.faults for each in _undiagnosed(fault))]
    every = [(each, 0) for each in leading] + ([] if is_verbose() else reasons(others))
    every.sort(key=lambda each: _urgency(each[0]))
    listed = [each for position, each in enumerate(every) if position < LISTED or each[0].lost_data or is_verbose()]
    last = {broken.reproduce: broken for broken, _ in listed}
    for broken, more in listed:
        if diagnosis := told.get((broken.experiment, broken.promise)):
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
    said = Text(f"\n{WORDS[broken.verdict].upper()}: ", style=COLOURS[broken.verdict])
    if broken.verdict == UNKNOWN:
        broken = replace(broken, sentence=f'the promise "{broken.sentence}"')
    console.print(said + Text(_promise(broken, more)))
    console.print(indented(Text(why), 2))


def _print_repeat(broken: Broken, console: Console) -> None:
    if broken.reproduce:
        console.print(Text(f"  repeat it: {broken.reproduce}"), soft_wrap=True)


def _answers(fault: Fault) -> Iterator[tuple[str, str, dict[str, Answer]]]:
    """Yield the title, the verdict and the answers of a fault's row, and of each application's row below it."""
    yield fault.title, fault.verdict, {"writes": fault.writes, "logins": _as_felt(fault.logins), "data": fault.data}
    for each in fault.applications:
        yield each.title, each.verdict, {"writes": each.service, "data": each.data}


def _print_in_detail(faults: Sequence[Fault], console: Console) -> None:
    for position, fault in enumerate(faults):
        console.print("", _detailed(fault, _questions(faults), heading=position == 0))
        _print_notes(fault, _notes(fault), console)
        if fault.verdict in (FAIL, UNKNOWN, NOT_TIMED):
            kept = f"{SYMBOLS[fault.verdict]} {fault.kept} of {fault.promises} promises kept"
            console.print(indented(Text(kept, COLOURS[fault.verdict]), 2))


def _detailed(fault: Fault, asked: Sequence[str], heading: bool) -> Table:
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="dim", show_header=heading)
    table.add_column(HEADINGS[0], width=17, overflow="fold")
    for question in asked:
        table.add_column(_COLUMNS[question], width={"writes": 20, "logins": 16, "data": 21}[question], overflow="fold")
    for name, _, answers in _answers(fault):
        table.add_row(Text(name), *(_cell(answers[question]) if question in answers else "" for question in asked))
    return table


def _cell(answer: Answer) -> Text:
    below = "".join(f"\n{line}" for line in answer.details)
    return Text.assemble(
        _console.styled(answer.measured, answer.verdict), below, (f"\npromised: {answer.promised}", "dim")
    )


def _print_notes(fault: Fault, notes: Sequence[str], console: Console) -> None:
    for note in notes:
        style = {fault.caveat: "yellow", fault.two_leaders: "bold red"}.get(note, "")
        console.print(indented(Text(note, style), 2))


def _urgent_notes(fault: Fault) -> list[str]:
    """Return all notes on a fault that failed without a diagnosis, and otherwise only the warnings."""
    if fault.diagnoses:
        told = any(each.names_two_leaders for each in fault.diagnoses)
        return list(filter(None, ["" if told else fault.two_leaders, *fault.stages, fault.caveat, *_warnings(fault)]))
    if fault.verdict in (FAIL, UNKNOWN):
        return _notes(fault)
    puzzling = any(each.unexplained and each.ms >= _PUZZLING_MS for each in fault.spent)
    late = [fault.explanation, *fault.clues[:1]] if puzzling or fault.writes.verdict == NOT_TIMED else []
    return list(filter(None, [fault.two_leaders, *late, fault.caveat, *fault.likely_settings]))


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
    for fault in summary.faults:
        for each in fault.diagnoses:
            lines = (plain(f"{label}: {text}" if label else text) for label, text in each.lines())
            yield "<br>".join([f"\n**{plain(fault.title)}: {plain(each.headline)}**", *lines])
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
    scope = summary.scope
    yield from (f"\n{plain(line)}" for line in (*scope.vanished, *scope.warnings, " ".join(scope.limits)) if line)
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
