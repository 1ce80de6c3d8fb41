"""Writes what a child process (clients, applications or observer) sees during a fault experiment to the round's folder.

Finished operations go to the history, and all other events to the timeline. Both are files with one JSON line each.
A path is the name of one kind of client of one store, such as `etcd/fresh`.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections import defaultdict
from pathlib import Path

from chaosblink.history import PATIENT_KINDS, Event, Operation, client_kind_of, to_json_line
from chaosblink.recording.files import HISTORY, PATIENT_WRITES, TIMELINE

TICK_MS = 40
"""How often `record_own_stalls` wakes."""
LATE_TICK_MS = 50
"""A tick later than this is an event of the timeline."""


class Recorder:
    """Buffers lines until `flush`, which appends once per file, so that several processes may share a timeline."""

    def __init__(self, folder: Path, paths: list[str], history: str = HISTORY) -> None:
        """`folder` must exist. `history` names its file for all operations except those of patient paths."""
        self._folder = folder
        self._history_file = history
        self._lines: defaultdict[str, list[str]] = defaultdict(list)
        """The lines that the next flush appends, by the name of their file."""
        self.counts = {path: {"ok": 0, "fail": 0, "unknown": 0, "due": 0} for path in paths}

    def due(self, path: str) -> None:
        """Count an operation that fell due."""
        self.counts[path]["due"] += 1

    def operation(self, operation: Operation) -> None:
        """Keep a finished operation for the next flush."""
        self.counts[operation.path][operation.outcome] += 1
        file = PATIENT_WRITES if client_kind_of(operation.path) in PATIENT_KINDS else self._history_file
        self._lines[file].append(to_json_line(operation))

    def event(self, event: Event) -> None:
        """Keep a timeline event for the next flush."""
        self._lines[TIMELINE].append(to_json_line(event))

    def flush(self) -> None:
        """Append what was kept; OSError when the files cannot be written."""
        for name, lines in self._lines.items():
            if lines:
                with (self._folder / name).open("ab") as file:  # unbuffered, a short write would go unnoticed
                    file.write("".join(lines).encode())
                lines.clear()

    def status(self) -> str:
        """Return the counts so far as one JSON line."""
        return json.dumps(self.counts, separators=(",", ":"))


async def record_own_stalls(recorder: Recorder) -> None:
    """Record an event `tick` whenever this process wakes late, so that its own stalls are not blamed on a server."""
    expected_ns = time.monotonic_ns()
    while True:
        expected_ns += TICK_MS * 1_000_000
        await asyncio.sleep(max(0.0, (expected_ns - time.monotonic_ns()) / 1e9))
        late_ns = time.monotonic_ns() - expected_ns
        if late_ns > LATE_TICK_MS * 1_000_000:
            recorder.event(Event(time.monotonic_ns(), "tick", {"late": late_ns}))
            expected_ns = time.monotonic_ns()
