"""Typical applications that run beside the probers: `python -m chaosblink.clients.applications SPEC.json`.

Each writes four times a second through the stock client of its protocol, with that client's own defaults. After an
error it backs off and retries with the same client; it is never restarted. Each write is one line of
`applications.jsonl`.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import random
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from chaosblink.clients import stores
from chaosblink.clients.address_book import follow, update_instances
from chaosblink.clients.prober import Recorder
from chaosblink.clients.spec import PathSpec, Spec, read_spec
from chaosblink.clients.stores import Acknowledged, Write
from chaosblink.clients.workload import allowed
from chaosblink.history import UNANSWERED, UNUSED, Operation, Outcome, kind_of, store_of
from chaosblink.instances import LIBRARIES, Service
from chaosblink.recording.files import APPLICATIONS
from chaosblink.system.child_process import watch

EVERY_S = 0.25
"""Seconds between two writes."""
LONGEST_PAUSE_S = 1.0
"""Seconds of the longest back-off after errors."""


def clients_of(spec: Spec) -> dict[str, Callable[[Spec], Write]]:
    """Return the applications that the platform's stores and accounts allow, by their paths."""
    every = [stores.of(spec, name) for name in stores.written_to(spec)]
    paths = [PathSpec(f"{store.name}/{kind}", 0, 0) for store in every for kind in store.stock_clients]
    return {_marked(spec, path.path): partial(client, path.path) for path in allowed(spec, paths)}


def _marked(spec: Spec, path: str) -> str:
    """Mark the path of a library that the user's applications do not use. `a+b` is one way to use the library `a`."""
    named = spec.services.get(store_of(path).partition("-")[0], Service()).value(LIBRARIES)
    return path + UNUSED if named and kind_of(path).partition("+")[0].lower() not in named.split(",") else path


def client(path: str, spec: Spec) -> Write:
    """Return a write through the stock client that a path names."""
    return stores.of(spec, store_of(path)).stock_client(kind_of(path))


def work(
    name: str,
    write: Write,
    record: Callable[[Operation], object],
    stopping: threading.Event,
    waiting: dict[str, int] | None = None,
) -> None:
    """Write sequentially until `stopping` is set, and record each write. `waiting` has its start while it runs."""
    number = failed = 0
    waiting = {} if waiting is None else waiting
    while not stopping.wait(pause(failed)):
        number += 1
        start = waiting[name] = time.monotonic_ns()
        try:
            result = write()
            reason, failed = "", 0
        except Exception as error:  # an application would get any of these; the message may quote values
            result, reason, failed = None, type(error).__name__, failed + 1
        del waiting[name]
        outcome: Outcome = "fail" if reason else "ok"
        end = time.monotonic_ns()
        server, stored = result if isinstance(result, Acknowledged) else ("", "")
        record(Operation(name, "write", stored or f"{name}-{number}", start, start, end, outcome, reason, server))


def pause(failed: int) -> float:
    """Return the seconds until the next write: a random wait whose limit doubles with each consecutive failure."""
    return random.uniform(EVERY_S, min(EVERY_S * 2 ** min(failed, 8), LONGEST_PAUSE_S)) if failed else EVERY_S


async def run(spec: Spec) -> None:
    """Run every application until this process is told to stop. Writes that still wait then are recorded too."""
    over, stopping, loop = asyncio.Event(), threading.Event(), asyncio.get_running_loop()
    clients = clients_of(spec)
    recorder = Recorder(Path(spec.folder), list(clients), APPLICATIONS)
    waiting: dict[str, int] = {}

    def record(operation: Operation) -> None:
        loop.call_soon_threadsafe(recorder.operation, operation)

    for name, connect in clients.items():
        arguments = (name, await asyncio.to_thread(connect, spec), record, stopping, waiting)
        threading.Thread(target=work, args=arguments, daemon=True).start()
    watching = asyncio.create_task(watch(over))
    following = asyncio.create_task(follow(spec.book, partial(update_instances, spec.instances)))
    while not over.is_set():
        recorder.flush()
        print(recorder.status(), flush=True)
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(over.wait(), 1)
    stopping.set()
    watching.cancel()
    following.cancel()
    for name, start in waiting.copy().items():
        end = time.monotonic_ns()
        recorder.operation(Operation(name, "write", f"{name}-last", start, start, end, "unknown", UNANSWERED))
    recorder.flush()


def main() -> None:
    """Run the applications of a spec; a write that hangs does not keep the process alive."""
    spec = read_spec(Path(sys.argv[1]))
    with stores.guarded(spec, stores.written_to(spec)):
        asyncio.run(run(spec))
    os._exit(0)


if __name__ == "__main__":
    main()
