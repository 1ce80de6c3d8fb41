"""The open-loop engine: starts and records one operation per interval, even if the last one is still waiting."""

from __future__ import annotations

import asyncio
import json
import time
from collections import defaultdict
from functools import partial
from pathlib import Path as File

from chaosblink.clients.connections import Attempt, Path
from chaosblink.clients.spec import PathSpec
from chaosblink.history import PATIENT, PATIENT_KINDS, Event, Operation, Outcome, kind_of, to_line


class Recorder:
    """Buffers lines until `flush`, which appends once per file, so that several processes may share a timeline."""

    def __init__(self, folder: File, paths: list[str], history: str = "history.jsonl") -> None:
        """Files are `history`, `patient.jsonl` and `timeline.jsonl` in `folder`, which must exist."""
        self._folder, self._history = folder, history
        self._lines: defaultdict[str, list[str]] = defaultdict(list)
        self.counts = {path: {"ok": 0, "fail": 0, "unknown": 0, "due": 0} for path in paths}

    def due(self, path: str) -> None:
        """Count an operation that fell due."""
        self.counts[path]["due"] += 1

    def operation(self, operation: Operation) -> None:
        """Keep a finished operation for the next flush."""
        self.counts[operation.path][operation.outcome] += 1
        file = PATIENT if kind_of(operation.path) in PATIENT_KINDS else self._history
        self._lines[file].append(to_line(operation))

    def event(self, event: Event) -> None:
        """Keep a timeline event for the next flush."""
        self._lines["timeline.jsonl"].append(to_line(event))

    def flush(self) -> None:
        """Append what was kept; OSError when the files cannot be written."""
        for name, lines in self._lines.items():
            if lines:
                with (self._folder / name).open("ab", buffering=0) as file:
                    file.write("".join(lines).encode())
                lines.clear()

    def status(self) -> str:
        """Return the counts so far as one JSON line."""
        return json.dumps(self.counts, separators=(",", ":"))


TICK_MS = 10
"""Period of the watchdog, ms (docs/measuring.md rule 11)."""
LATE_TICK_MS = 50
"""A tick later than this is an event of the timeline."""


class Prober:
    """Drives one path; every due operation is issued, late ones too, and recorded once."""

    def __init__(self, spec: PathSpec, path: Path, recorder: Recorder, prefix: str) -> None:
        """`prefix` makes ids unique over all processes that share a run."""
        self._spec = spec
        self._path = path
        self._recorder = recorder
        self._prefix = f"{prefix}-{spec.path.replace('/', '-')}"
        self._issued = 0
        self._open: set[asyncio.Task[None]] = set()

    async def run(self, first: int, stopping: asyncio.Event) -> None:
        """Issue operations from `first` (monotonic ns) until `stopping` is set, then wait for those still open."""
        preparing = asyncio.create_task(self._path.open())
        due, interval = first, round(self._spec.interval_ms * 1e6)
        while not stopping.is_set():
            while due <= time.monotonic_ns():
                self._issue(due)
                due += interval
            await asyncio.sleep(max(0.0, (due - time.monotonic_ns()) / 1e9))
        preparing.cancel()
        if self._open:
            # An operation ends by its deadline; the extra second is for a client that is slow to abort.
            await asyncio.wait(self._open, timeout=self._spec.deadline_ms / 1e3 + 1)
        await self._path.close()

    def _attempt(self, due: int) -> Attempt:
        self._issued += 1
        self._recorder.due(self._spec.path)
        return Attempt(f"{self._prefix}-{self._issued:06d}", due, time.monotonic_ns(), self._spec.deadline_ms / 1e3)

    def _issue(self, due: int) -> None:
        attempt = self._attempt(due)
        task = asyncio.ensure_future(self._path.operate(attempt))
        timer = asyncio.get_running_loop().call_later(attempt.deadline_s, self._expire, attempt, task)
        self._open.add(task)
        task.add_done_callback(partial(self._finished, attempt, timer))

    def _expire(self, attempt: Attempt, task: asyncio.Task[None]) -> None:
        outcome, reason = self._path.verdict(TimeoutError("deadline"), attempt)
        self._record(attempt, outcome, reason)
        if attempt.abort:
            attempt.abort()
        else:
            task.cancel()

    def _finished(self, attempt: Attempt, timer: asyncio.TimerHandle, task: asyncio.Task[None]) -> None:
        timer.cancel()
        self._open.discard(task)
        self._record_result(attempt, task)

    def _record_result(self, attempt: Attempt, task: asyncio.Task[None]) -> None:
        error = asyncio.CancelledError() if task.cancelled() else task.exception()
        if attempt.recorded:
            return
        if error is not None:
            self._record(attempt, *self._path.verdict(error, attempt))
        elif attempt.warning:
            self._record(attempt, "unknown", attempt.warning)
        else:
            self._record(attempt, "ok", "")

    def _record(self, attempt: Attempt, outcome: Outcome, reason: str) -> None:
        attempt.recorded = True
        end, path = time.monotonic_ns(), self._spec.path
        record = Operation(path, self._path.op, attempt.id, attempt.due, attempt.start, end, outcome, reason)
        if attempt.server and outcome == "ok":
            record = Operation(
                path, self._path.op, attempt.id, attempt.due, attempt.start, end, "ok", "", attempt.server
            )
        self._recorder.operation(record)


async def watchdog(recorder: Recorder) -> None:
    """Tick every 10 ms for ever; a tick more than 50 ms late becomes an event `tick` with `late` in ns."""
    expected = time.monotonic_ns()
    while True:
        expected += TICK_MS * 1_000_000
        await asyncio.sleep(max(0.0, (expected - time.monotonic_ns()) / 1e9))
        late = time.monotonic_ns() - expected
        if late > LATE_TICK_MS * 1_000_000:
            recorder.event(Event(time.monotonic_ns(), "tick", {"late": late}))
            expected = time.monotonic_ns()
