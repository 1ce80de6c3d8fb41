"""A bar for the whole run, with an estimate of the time that is left."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from time import monotonic

from rich.progress import ProgressColumn, Task
from rich.progress_bar import ProgressBar
from rich.table import Table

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
