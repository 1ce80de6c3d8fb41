"""`python -m chaosblink.clients SPEC.json`: run all paths of a spec until told to stop.

Stops at SIGTERM or SIGINT, when a pipe on stdin is closed, or when the parent is gone; open operations are finished
within their deadlines first. Prints one JSON line a second:
{"path": {"ok": n, "fail": n, "unknown": n, "due": n}, ...}.
"""

from __future__ import annotations

import asyncio
import resource
import sys
import time
from functools import partial
from pathlib import Path as File

import uvloop

from chaosblink.clients import budget, stores
from chaosblink.clients.address_book import follow, update_instances
from chaosblink.clients.paths import path_of
from chaosblink.clients.prober import PatientProber, Prober, Recorder, watchdog
from chaosblink.clients.spec import Spec, read_spec
from chaosblink.history import store_of
from chaosblink.instances import PlatformError
from chaosblink.system.child_process import quieten, take_precedence, watch

FLUSH_S = 0.2
"""At most this much of a history is lost when the process is killed."""
_HEAD_START_NS = 200_000_000
"""For the paths to connect. An operation that fails without a token would delay the first clean window."""


async def run(spec: Spec) -> None:
    """Run all paths concurrently until the process is told to stop."""
    stopping = asyncio.Event()
    quieten(asyncio.get_running_loop())
    recorder = Recorder(File(spec.folder), [path.path for path in spec.paths])
    follows = follow(spec.book, partial(update_instances, spec.instances))
    prefix = f"{time.monotonic_ns() // 1_000_000:x}"
    probers = [
        (PatientProber if path.patient else Prober)(path, path_of(spec, path), recorder, prefix, most_open)
        for path, most_open in (budget.fitted(spec, each) for each in spec.paths)
    ]
    chores = [
        asyncio.create_task(job) for job in (watch(stopping), watchdog(recorder), _print_status(recorder), follows)
    ]
    # Spread the starts over 10 ms, so that paths with equal intervals are not always due at the same instant.
    begin = time.monotonic_ns() + _HEAD_START_NS
    spread = 10_000_000 // max(1, len(probers))
    async with asyncio.TaskGroup() as group:
        for number, prober in enumerate(probers):
            group.create_task(prober.run(begin + number * spread, stopping))
        flushing = group.create_task(_flush(recorder))  # its error ends the process, so that the run notices
        await stopping.wait()  # also without a path: a round takes an early end for a crash
        flushing.cancel()
    for chore in chores:
        chore.cancel()
    recorder.flush()
    _print(recorder.status())


async def _flush(recorder: Recorder) -> None:
    while True:
        await asyncio.sleep(FLUSH_S)
        recorder.flush()


async def _print_status(recorder: Recorder) -> None:
    while True:
        _print(recorder.status())
        await asyncio.sleep(1)


def _print(line: str) -> None:
    try:
        print(line, flush=True)
    except BrokenPipeError:
        return  # the parent no longer reads; `watch` ends the process


def main() -> int:
    """Return 0 after an orderly stop, 2 when the spec cannot be used."""
    if len(sys.argv) != 2:
        print("usage: python -m chaosblink.clients SPEC.json", file=sys.stderr)
        return 2
    try:
        spec = read_spec(File(sys.argv[1]))
        for path in spec.paths:
            path_of(spec, path)
    except (OSError, ValueError, TypeError, KeyError, PlatformError) as error:
        print(f"spec {sys.argv[1]}: {type(error).__name__}: {error}", file=sys.stderr)
        return 2
    if any(path.loaded for path in spec.paths):  # each open request has a socket
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with stores.guarded(spec, (store_of(path.path) for path in spec.paths)):
        take_precedence()
        uvloop.run(run(spec))
    return 0


if __name__ == "__main__":
    sys.exit(main())
