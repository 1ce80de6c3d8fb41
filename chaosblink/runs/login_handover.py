"""Keeps logins under observation between two experiments.

Each experiment has its own login prober, a child process. When an experiment ends, its prober keeps running until the
next experiment's has started. The logins of that gap are then added to the next experiment's first round.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from chaosblink.runs.round_slicing import read_json_lines
from chaosblink.system.child_process import ChildProcess


class LoginHandover:
    """Holds the previous experiment's login prober, from `take_over` until `stop`."""

    def __init__(self) -> None:
        self._prober: ChildProcess | None = None
        self._history = Path()
        self._since_ns = 0

    def take_over(self, prober: ChildProcess, history: Path, since_ns: int) -> None:
        """Keep a running prober, which appends to `history`. Its experiment ended at `since_ns` (monotonic)."""
        self._prober = prober
        self._history = history
        self._since_ns = since_ns

    def stop(self) -> list[dict[str, Any]]:
        """Stop the prober, if there is one, and return its logins in the gap. If it has died, none count."""
        prober = self._prober
        self._prober = None
        if prober is None:
            return []
        prober.stop()
        if prober.died:
            return []
        return [login for login in read_json_lines(self._history) if login["end"] >= self._since_ns]
