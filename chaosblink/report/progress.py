"""Shows the progress of a chaos run in the terminal: the current round, the time left, and each experiment's result.

A round is one repetition of an experiment, and a promise is an assertion about that experiment.
"""

from __future__ import annotations

import math
import os
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from textwrap import shorten
from time import monotonic

from rich.console import Console
from rich.progress import Progress, ProgressColumn, SpinnerColumn, Task, TextColumn, TimeElapsedColumn
from rich.progress_bar import ProgressBar
from rich.table import Column, Table
from rich.text import Text

from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.recording.verdicts import NOT_RUN, PASS, Verdict
from chaosblink.report.terminal_style import COLOURS, MAX_REASON_LENGTH, indented
from chaosblink.report.wording import VERDICT_SYMBOLS, experiment_title
from chaosblink.system.environment import MAILBOX_VARIABLE
from chaosblink.system.terminal import is_verbose

_DEFAULT_ROUND_S = 60
"""The length of a round whose experiment does not state one."""
_MAX_SHARE_DONE = 0.95
"""A round that takes longer than expected stays at this share."""


class RoundLine(str):
    """The line of progress with which a round begins. A retry is not `planned`."""

    planned = True


class RunBar(ProgressColumn):
    """Expects each round to take its usual time, scaled by how long the finished rounds took."""

    def __init__(self, rounds: Iterable[tuple[str, int]], clock: Callable[[], float] = monotonic) -> None:
        """`rounds` has the experiment and the usual seconds of each planned round."""
        super().__init__()
        self._ahead = [(name, usual_s or _DEFAULT_ROUND_S) for name, usual_s in rounds]
        self._usual_s, self._clock = dict(self._ahead), clock
        self._first = self._latest = clock()
        self._finished_s = self._current_s = 0

    def begin(self, experiment: str, planned: bool = True) -> None:
        """Note that a round begins. The rounds that were planned before it will not run any more."""
        self._latest = self._clock()
        self._finished_s += self._current_s
        self._current_s = self._usual_s.get(experiment, _DEFAULT_ROUND_S)
        if planned and (this := (experiment, self._current_s)) in self._ahead:
            del self._ahead[: self._ahead.index(this) + 1]

    def left_s(self) -> float:
        """Return the estimate."""
        pace = (self._latest - self._first) / self._finished_s if self._finished_s else 1
        spent = min(self._clock() - self._latest, _MAX_SHARE_DONE * pace * self._current_s)
        return pace * (self._current_s + sum(usual_s for _, usual_s in self._ahead)) - spent

    def render(self, task: Task) -> Table:  # noqa: ARG002
        """Draw the bar and the minutes."""
        spent, left = self._clock() - self._first, self.left_s()
        grid = Table.grid(padding=(0, 1))
        grid.add_row(ProgressBar(spent + left, spent, width=12), f"~{math.ceil(left / 60)} min left")
        return grid


_UNWRAPPED_WIDTH = 10_000
"""Columns of a pipe, so that no line is wrapped."""


class ProgressDisplay:
    """Shows a run's progress. A pipe gets a line for each round, and its steps only with `--verbose`."""

    def __init__(self, titles: Mapping[str, str] | None = None) -> None:
        """`titles` by experiment: a user's own files are not among the shipped ones."""
        self._titles = titles or {}
        self._console = Console(highlight=False, width=None if sys.stdout.isatty() else _UNWRAPPED_WIDTH)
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
        if self._live and isinstance(text, RoundLine):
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
                mark = Text(f"{VERDICT_SYMBOLS[verdict.verdict]} ", COLOURS[verdict.verdict])
                self._console.print(indented(mark + Text(verdict.sentence + took), 2))
            if why:
                self._console.print(indented(Text(shorten(why, MAX_REASON_LENGTH), "dim"), 4))

    def close(self) -> None:
        """Remove the changing line, if there is one."""
        if self._line.task_ids:
            self._line.stop()
            self._line.remove_task(self._line.task_ids[0])

    def _title(self, experiment: str) -> str:
        return self._titles.get(experiment) or experiment_title(experiment)


def is_live(console: Console) -> bool:
    """Return whether lines on the console can change; FORCE_COLOR makes rich treat a pipe as a terminal."""
    return console.is_interactive and console.file.isatty()
