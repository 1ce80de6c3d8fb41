"""Decides when a leader's fault may end: every client is served without the victim, or the bound has clearly passed.

Only the run sees the clients, so the experiment's probe `clients_are_served` asks it, and waits for the file HOLD.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Collection
from pathlib import Path

from chaosblink import text_files
from chaosblink.history import HOLD, read_events
from chaosblink.injection.journal import awaited
from chaosblink.judgement import promises
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.finding import Kind
from chaosblink.judgement.checkers.windows import FEWEST, LONGEST_NS
from chaosblink.platforms.method_settings import BOUNDS_HELD
from chaosblink.runs import for_pytest
from chaosblink.runs.streams import LOOK_EVERY_S
from chaosblink.runs.watch import Watch


class Hold:
    """The hold of one round's fault. Its times are ns of the run's clock."""

    def __init__(
        self, folder: Path, watch: Watch, bound_s: float, slowest_ms: float, patience_s: int | None = None
    ) -> None:
        """`slowest_ms` is the longest interval of any prober. `patience_s` replaces the wait for twice the bound."""
        self._file, self._watch, self._patience_s = folder / HOLD, watch, patience_s
        self._bound_ns, self._window_ns = int(bound_s * 1e9), max(LONGEST_NS, int((FEWEST + 1) * slowest_ms * 1e6))
        self._victims: set[str] = set()
        self._asked = self._deadline = self._next_look = 0
        self.ended = 0
        """When the fault was allowed to end; 0 until then, and if the experiment never asks."""
        for_pytest.announce(folder)

    def tend(self, needs_time: Callable[[], bool] = bool, giving_up: Callable[[], object] = bool) -> list[str]:
        """Let the fault end if it is time; return what is still wrong with clients if it ends without them.

        `needs_time` may keep the fault beyond its deadline. Otherwise `giving_up` is called before it is undone.
        """
        now = time.monotonic_ns()
        if self.ended or now < self._next_look or not awaited(self._file).exists():
            return []
        if not self._asked:
            self._begin(now)
        self._next_look = now + int(LOOK_EVERY_S * 1e9)
        unserved = self._watch.unserved(self._asked, self._victims)
        if unserved and (now < self._deadline or needs_time()):
            return []
        if for_pytest.keeps_fault(unserved):
            return []
        if unserved:
            giving_up()
        self.ended = time.monotonic_ns()
        text_files.write_text(self._file, json.dumps({"until": self.ended, "unserved": unserved}, indent=1))
        return unserved

    def _begin(self, now: int) -> None:
        events = read_events(self._file.with_name("timeline.jsonl"))
        bites = [event for event in events if event.data.get("event") == "bitten"]
        self._victims = {name for bite in bites for name in bite.data["victims"]}
        overdue = min((bite.at for bite in bites), default=now) + BOUNDS_HELD * self._bound_ns
        if self._patience_s is not None:
            overdue = now + int(self._patience_s * 1e9)
        self._asked, self._deadline = now, max(now, overdue) + self._window_ns


def longest_bound_s(run: Path, experiment: str, target: str, checkers: Collection[str] = ()) -> float:
    """Return the longest outage that an experiment's promises allow, or the longest bound of `checkers`; else 0."""
    about = [each.on(target) for each in promises.of_run(run) if experiment in each.experiments]
    checkers = checkers or {one.checker for one in about if checker(one.checker).kind in (Kind.OUTAGE, Kind.RECOVERY)}
    return max((each.bound / 1000 for each in about if each.bound and each.checker in checkers), default=0)
