"""Drives the clients during a fault experiment, and records each of their operations in the history.

A path is one kind of client of one store. `clients/__main__.py` starts one of two probers for each:

- `Prober` starts operations at a fixed rate, each with a deadline. It measures outages.
- `PatientProber` waits for every answer, however late. It finds writes that a deposed leader acknowledges.

Both hand their results to a `Recorder`. The `record_own_stalls` adds an event to the timeline, the log of everything
but operations, whenever this process itself was late. Times without a unit in their name are monotonic nanoseconds.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import time
from collections import defaultdict
from functools import partial
from math import inf
from pathlib import Path as File

from chaosblink.clients.connections import Attempt, Path
from chaosblink.clients.spec import PathSpec
from chaosblink.history import PATIENT_KINDS, Event, Operation, Outcome, client_kind_of, to_json_line
from chaosblink.recording.files import HISTORY, PATIENT_WRITES, TIMELINE


class Recorder:
    """Buffers lines until `flush`, which appends once per file, so that several processes may share a timeline."""

    def __init__(self, folder: File, paths: list[str], history: str = HISTORY) -> None:
        """`folder` must exist. `history` names its file for all operations except those of patient paths."""
        self._folder, self._history = folder, history
        self._lines: defaultdict[str, list[str]] = defaultdict(list)
        self.counts = {path: {"ok": 0, "fail": 0, "unknown": 0, "due": 0} for path in paths}

    def due(self, path: str) -> None:
        """Count an operation that fell due."""
        self.counts[path]["due"] += 1

    def operation(self, operation: Operation) -> None:
        """Keep a finished operation for the next flush."""
        self.counts[operation.path][operation.outcome] += 1
        file = PATIENT_WRITES if client_kind_of(operation.path) in PATIENT_KINDS else self._history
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


_SHORTEST_SLEEP_S = 0.001
"""uvloop rounds a sleep to milliseconds, so a loop with shorter ones would spin."""
TICK_MS = 40
"""Period of the watchdog, ms."""
LATE_TICK_MS = 50
"""A tick later than this is an event of the timeline."""
HELD_BACK = "not-sent-while-hanging"
"""The reason of an operation that `Brake` did not let through."""
IMPRECISION = 0.05
"""The share by which `Brake` may lengthen a measured outage."""
BRAKE_AFTER_NS = 10_000_000_000
"""An outage up to this length, such as an ordinary failover, is measured at the full rate."""
FEW_OPEN = 10
"""`Brake` never limits a path to fewer open operations than this."""


class Brake:
    """Slows down a path whose operations hang, because each abandoned connection still costs its server work.

    A hang begins with an operation that times out, and ends with the next success. After 10 s of it, the pause between
    operations grows to a twentieth of the hang so far, but at most to the deadline. An operation that is held back
    counts as failed, so an outage is never hidden or shortened.
    """

    def __init__(self, spec: PathSpec) -> None:
        self._interval_ns = spec.interval_ms * 1e6
        self._deadline_ns = spec.deadline_ms * 1e6
        # A load that the user has set is never lowered, and a pool limits its connections by itself.
        self._never_pauses = spec.loaded or client_kind_of(spec.path) == "persistent"
        due_per_deadline = spec.deadline_ms / (spec.interval_ms or spec.deadline_ms)
        self._most_open = max(FEW_OPEN, 2 * due_per_deadline)
        self._hangs_since: int | None = None
        self._sent_at = 0
        self._succeeded_at = 0

    def lets_through(self, now: int, still_open: int) -> bool:
        """Return whether an operation may start, and if so, note that it does."""
        if still_open >= self._most_open:
            return False
        if self._hangs_since is not None and now - self._hangs_since > BRAKE_AFTER_NS and not self._never_pauses:
            longest_pause_ns = min(IMPRECISION * (self._sent_at - self._hangs_since), self._deadline_ns)
            pause_if_skipped_ns = now + self._interval_ns - self._sent_at
            if pause_if_skipped_ns <= longest_pause_ns:
                return False
        self._sent_at = now
        return True

    def timed_out(self, started: int) -> None:
        """Note that an operation missed its deadline. That begins no hang if another has succeeded since its start."""
        if self._hangs_since is None and started > self._succeeded_at:
            self._hangs_since = started

    def succeeded(self, now: int) -> None:
        """Note that the path works."""
        self._hangs_since = None
        self._succeeded_at = now


class Prober:
    """Drives one path in an open loop: every due operation is issued, even if the last one waits, and recorded once."""

    def __init__(self, spec: PathSpec, path: Path, recorder: Recorder, prefix: str, most_open: int = 0) -> None:
        """`prefix` makes ids unique over all processes that share a run. `most_open` limits the open operations."""
        self._most_open = most_open or inf
        self._spec = spec
        self._path = path
        """The client that performs the operations."""
        self._recorder = recorder
        self._prefix = f"{prefix}-{spec.path.replace('/', '-')}"
        self._issued = 0
        self._open: set[asyncio.Task[None]] = set()
        self._brake = Brake(spec)

    async def run(self, first: int, stopping: asyncio.Event) -> None:
        """Issue operations from `first` (monotonic ns) until `stopping` is set, then wait for those still open."""
        preparing = asyncio.create_task(self._path.open())
        stopped = asyncio.create_task(stopping.wait())
        due = first
        while not stopping.is_set():
            while due <= time.monotonic_ns():
                self._issue(due)
                due += round(self._spec.interval_ms * 1e6)
            await asyncio.wait([stopped], timeout=max(_SHORTEST_SLEEP_S, (due - time.monotonic_ns()) / 1e9))
        preparing.cancel()
        await self._until_all_ended()
        await self._path.close()

    async def _until_all_ended(self) -> None:
        if self._open:
            # An operation ends by its deadline; the extra second is for a client that is slow to abort.
            await asyncio.wait(self._open, timeout=self._spec.deadline_ms / 1e3 + 1)

    def _attempt(self, due: int) -> Attempt:
        self._issued += 1
        self._recorder.due(self._spec.path)
        operation_id = f"{self._prefix}-{self._issued:06d}"
        return Attempt(operation_id, due, time.monotonic_ns(), self._spec.deadline_ms / 1e3)

    def _issue(self, due: int) -> None:
        """Start one operation with a timer for its deadline, or record it as failed if it must be held back."""
        attempt = self._attempt(due)
        if len(self._open) >= self._most_open or not self._brake.lets_through(attempt.start, len(self._open)):
            self._record(attempt, "fail", HELD_BACK)
            return
        task = asyncio.ensure_future(self._path.operate(attempt))
        timer = asyncio.get_running_loop().call_later(attempt.deadline_s, self._expire, attempt, task)
        self._open.add(task)
        task.add_done_callback(partial(self._finished, attempt, timer))

    def _expire(self, attempt: Attempt, task: asyncio.Task[None]) -> None:
        """Record an operation that has missed its deadline, and stop it."""
        outcome, reason = self._path.verdict(TimeoutError("deadline"), attempt)
        self._record(attempt, outcome, reason)
        self._brake.timed_out(attempt.start)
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
        if attempt.recorded:  # at its deadline
            return
        if error is not None:
            self._record(attempt, *self._path.verdict(error, attempt))
        elif attempt.warning:
            self._record(attempt, "unknown", attempt.warning)
        else:
            self._record(attempt, "ok", "")
            self._brake.succeeded(time.monotonic_ns())

    def _record(self, attempt: Attempt, outcome: Outcome, reason: str) -> None:
        attempt.recorded = True
        end = time.monotonic_ns()
        server = "" if outcome == "unknown" else attempt.server  # a refusal also shows that the server was reached
        operation = Operation(
            self._spec.path,
            self._path.op,
            attempt.id,
            attempt.due,
            attempt.start,
            end,
            outcome,
            reason,
            server,
            said=attempt.said,
        )
        self._recorder.operation(operation)


async def record_own_stalls(recorder: Recorder) -> None:
    """Tick every 40 ms for ever; a tick more than 50 ms late becomes an event `tick` with `late` in ns."""
    expected = time.monotonic_ns()
    while True:
        expected += TICK_MS * 1_000_000
        await asyncio.sleep(max(0.0, (expected - time.monotonic_ns()) / 1e9))
        late = time.monotonic_ns() - expected
        if late > LATE_TICK_MS * 1_000_000:
            recorder.event(Event(time.monotonic_ns(), "tick", {"late": late}))
            expected = time.monotonic_ns()


RECONNECT_AFTER_S = 0.5
"""Seconds between two attempts to connect during an outage, so that logins take no CPU from the failover."""
BACKLOG = 10
"""The most writes that a connection catches up on after a late answer. A thawed leader gets them without a pause."""
_LATE_NS = 2_000_000_000
"""An answer that took this long may come from a leader that is being replaced."""
_BURST_NS = 2_000_000_000
_BURST_INTERVAL_NS = 10_000_000
"""How long and how often a connection writes after such an answer, whatever the run's rates are. A leader that returns
during a promotion may lose writes for only some milliseconds."""


class PatientProber(Prober):
    """Drives a patient path in a closed loop: a connection starts a write only when its last one was answered.

    So it still receives the acknowledgement of a leader that was frozen or cut off. Each connection stays with its
    server until it breaks or the server refuses. Only the search for a leader has timeouts, as in a multi-host client.
    """

    async def run(self, first: int, stopping: asyncio.Event) -> None:
        """Write from `first` (monotonic ns) until `stopping` is set; a write that is then still open is unknown."""
        preparing = asyncio.create_task(self._path.open())
        apart_ns = round(self._spec.interval_ms * 1e6) // self._spec.connections
        first_writes = [first + number * apart_ns for number in range(self._spec.connections)]
        loops = [asyncio.create_task(self._loop(due, stopping)) for due in first_writes]
        await stopping.wait()
        preparing.cancel()
        await asyncio.wait(loops, timeout=self._spec.deadline_ms / 1e3)
        for loop in loops:
            loop.cancel()
        await asyncio.wait(loops)
        if self._open:
            await asyncio.wait(self._open, timeout=1)
        await self._path.close()

    async def _loop(self, due: int, stopping: asyncio.Event) -> None:
        """Write over one connection until `stopping` is set, the first time at `due`."""
        usual_interval_ns = round(self._spec.interval_ms * 1e6)
        burst_ends = 0
        while True:
            # Sleep until the next write is due, but wake at once for the stop.
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout((due - time.monotonic_ns()) / 1e9):
                    await stopping.wait()
            if stopping.is_set():
                return
            began = time.monotonic_ns()
            if await self._write():
                now = time.monotonic_ns()
                if now - began >= _LATE_NS:
                    burst_ends = now + _BURST_NS
                interval_ns = min(usual_interval_ns, _BURST_INTERVAL_NS) if now < burst_ends else usual_interval_ns
                oldest_to_catch_up = now - BACKLOG * interval_ns
                due = max(due + interval_ns, oldest_to_catch_up)
            else:
                due = time.monotonic_ns() + round(RECONNECT_AFTER_S * 1e9)

    async def _write(self) -> bool:
        """Write once, record the outcome and return whether the server answered without an error."""
        attempt = self._attempt(time.monotonic_ns())
        task = asyncio.ensure_future(self._path.operate(attempt))
        self._open.add(task)
        task.add_done_callback(self._open.discard)
        task.add_done_callback(lambda done: self._record_result(attempt, done))
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            if not task.done():
                self._expire(attempt, task)
            raise
        return not task.cancelled() and task.exception() is None
