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

_UNWRAPPED_WIDTH = 10_000
"""Columns of a pipe, so that no line is wrapped."""


class RoundLine(str):
    """The message with which a round begins: `EXPERIMENT: ...`. A retry is not `planned`."""

    planned = True


class RunBar(ProgressColumn):
    """The bar for a whole run. Each round is expected to take its usual time, scaled as the finished ones were."""

    def __init__(self, rounds: Iterable[tuple[str, int]], clock: Callable[[], float] = monotonic) -> None:
        """`rounds` has the experiment and the usual seconds of each planned round."""
        super().__init__()
        self._clock = clock
        self._rounds_ahead = [(experiment, usual_s or _DEFAULT_ROUND_S) for experiment, usual_s in rounds]
        self._usual_s_by_experiment = dict(self._rounds_ahead)
        self._run_began = clock()
        self._round_began = self._run_began
        self._finished_usual_s = 0  # of all finished rounds together
        self._current_usual_s = 0

    def begin(self, experiment: str, planned: bool = True) -> None:
        """Note that a round begins. The rounds that were planned before it will not run any more."""
        self._round_began = self._clock()
        self._finished_usual_s += self._current_usual_s
        self._current_usual_s = self._usual_s_by_experiment.get(experiment, _DEFAULT_ROUND_S)
        this_round = (experiment, self._current_usual_s)
        if planned and this_round in self._rounds_ahead:
            del self._rounds_ahead[: self._rounds_ahead.index(this_round) + 1]

    def left_s(self) -> float:
        """Estimate the seconds until the run ends."""
        slowdown = (self._round_began - self._run_began) / self._finished_usual_s if self._finished_usual_s else 1
        done_s = min(self._clock() - self._round_began, _MAX_SHARE_DONE * slowdown * self._current_usual_s)
        ahead_usual_s = sum(usual_s for _, usual_s in self._rounds_ahead)
        return slowdown * (self._current_usual_s + ahead_usual_s) - done_s

    def render(self, task: Task) -> Table:  # noqa: ARG002
        """Draw the bar and the minutes that are left."""
        spent_s = self._clock() - self._run_began
        left_s = self.left_s()
        grid = Table.grid(padding=(0, 1))
        bar = ProgressBar(total=spent_s + left_s, completed=spent_s, width=12)
        grid.add_row(bar, f"~{math.ceil(left_s / 60)} min left")
        return grid


class ProgressDisplay:
    """Shows a run's progress. A terminal has one status line that changes, and a pipe gets a line for each round.

    Call `expect` once if the rounds are known, `show` for every message, `decided` after each experiment, and `close`
    at the end.
    """

    def __init__(self, titles: Mapping[str, str] | None = None) -> None:
        """`titles` are by experiment. Without them, only the experiments that we ship have one."""
        self._titles = titles or {}
        self._console = Console(highlight=False, width=None if sys.stdout.isatty() else _UNWRAPPED_WIDTH)
        users_command_needs_terminal = MAILBOX_VARIABLE in os.environ
        self._has_status_line = is_live(self._console) and not users_command_needs_terminal
        one_line = Column(ratio=1, no_wrap=True, overflow="ellipsis")
        self._status_line = Progress(
            SpinnerColumn(),
            TimeElapsedColumn(),
            TextColumn("{task.description}", markup=False, table_column=one_line),
            console=self._console,
            transient=True,
            expand=True,
            refresh_per_second=1,  # seldom, because the measurement needs the CPU
        )
        self._current_round = ""
        self._bar = RunBar([])

    def expect(self, rounds: Iterable[tuple[str, int]]) -> None:
        """Add a bar with the time left, given the experiment and the usual seconds of each planned round."""
        self._bar = RunBar(rounds)
        text_column = self._status_line.columns[-1]
        self._status_line.columns = SpinnerColumn(), self._bar, text_column

    def show(self, message: str) -> None:
        """Show what the run does now. An indented message is a step of the current round."""
        experiment, colon, rest = message.partition(": ")
        text = f"{self._title(experiment)}{colon}{rest}"
        is_step = message.startswith(" ")
        if self._has_status_line and isinstance(message, RoundLine):
            self.close()
            self._current_round = text
            self._bar.begin(experiment, message.planned)
            self._status_line.add_task(text, total=None)
            self._status_line.start()
        elif not is_step or (is_verbose() and not self._has_status_line):
            self._console.print(Text(text))
        elif self._status_line.task_ids:
            description = f"{self._current_round}, {text.strip()}"
            self._status_line.update(self._status_line.task_ids[0], description=description)

    def decided(self, verdicts: Sequence[Verdict]) -> None:
        """Count the kept promises of an experiment that has ended, and list them all with `--verbose`."""
        self.close()
        judged = sum(verdict.verdict != NOT_RUN for verdict in verdicts)
        if not judged:
            return
        kept = sum(verdict.verdict == PASS for verdict in verdicts)
        self._console.print(Text(f"{self._title(verdicts[0].experiment)}: {kept} of {judged} promises kept", "bold"))
        if is_verbose():
            self._list_promises(verdicts)

    def close(self) -> None:
        """Remove the status line, if one is shown. The next round brings it back."""
        if self._status_line.task_ids:
            self._status_line.stop()
            self._status_line.remove_task(self._status_line.task_ids[0])

    def _list_promises(self, verdicts: Sequence[Verdict]) -> None:
        """Print each promise with its worst time. Those that failed for the same reason are followed by it once."""
        by_reason: dict[str, list[Verdict]] = {}
        for verdict in verdicts:
            by_reason.setdefault("" if verdict.verdict == PASS else verdict.why, []).append(verdict)
        for why, group in by_reason.items():
            for verdict in group:
                worst = verdict.measured.max
                took = f" ({format_duration(worst)})" if worst and verdict.unit.startswith("ms") else ""
                symbol = Text(f"{VERDICT_SYMBOLS[verdict.verdict]} ", COLOURS[verdict.verdict])
                self._console.print(indented(symbol + Text(verdict.sentence + took), 2))
            if why:
                self._console.print(indented(Text(shorten(why, MAX_REASON_LENGTH), "dim"), 4))

    def _title(self, experiment: str) -> str:
        return self._titles.get(experiment) or experiment_title(experiment)


def is_live(console: Console) -> bool:
    """Return whether lines on the console can change; FORCE_COLOR makes rich treat a pipe as a terminal."""
    return console.is_interactive and console.file.isatty()
