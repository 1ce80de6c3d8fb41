"""Lets a patient writer write, and waits for its success."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

from chaosblink.clients.paths import make_client
from chaosblink.clients.patient_prober import PatientProber
from chaosblink.clients.recorder import Recorder
from chaosblink.clients.spec import PathSpec
from chaosblink.history import read_operations
from chaosblink.recording.files import PATIENT_WRITES
from chaosblink.waiting import until

LAST_ANSWER_MS = 200


def write(spec, name, meanwhile, every_ms=20, last_answer_ms=LAST_ANSWER_MS):
    """Return the operations of three connections; `meanwhile` runs in a thread and gets the counts so far."""

    async def run():
        path = PathSpec(name, every_ms, last_answer_ms, connections=3)
        recorder, stopping = Recorder(Path(spec.folder), [name]), asyncio.Event()
        writing = asyncio.create_task(
            PatientProber(path, make_client(spec, path), recorder, "t").run(time.monotonic_ns(), stopping)
        )
        try:
            await asyncio.to_thread(meanwhile, recorder.counts[name])
        finally:
            stopping.set()
            await writing
        recorder.flush()

    asyncio.run(run())
    assert not Path(spec.folder, "history.jsonl").exists()
    return read_operations(Path(spec.folder, PATIENT_WRITES))


def succeed(counts):
    had = counts["ok"]
    until(lambda: counts["ok"] >= had + 6, 20, "six more writes", every=0.02)
