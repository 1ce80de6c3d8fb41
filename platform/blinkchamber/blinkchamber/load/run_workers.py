"""Starts and runs Locust's worker pods for a chaos run in a cluster that needs more load than one process can send.

The run's own pod has one core and may not create pods. So the user's machine starts the workers (`beside`), and each
of them calls `serve`. They share the run's node and volume, so they use its clock and write into its folder.
"""

from __future__ import annotations

import math
import socket
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from blinkchamber.cluster.release_suite import ReleaseJob
from chaosblink.clients import locust
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import Api
from chaosblink.platforms.kubernetes.job import Job
from chaosblink.runs import rates
from chaosblink.system.child_process import ChildProcess
from chaosblink.system.interrupts import undisturbed
from chaosblink.waiting import until

LOOK_EVERY_S = 0.25
"""Seconds between two checks of the master. That is less than a master takes to start, so no end is missed."""


def needed(command: list[str], values: Mapping[str, Any]) -> int:
    """Return the number of pods for a command; 0 if its own pod generates the load.

    If `--load` is a percentage, the rate is not known before the run, so only `rates.workers` gives it pods.
    """
    count = int((values.get(rates.RATES) or {}).get("workers", 0))
    if "--load" in command:
        load, is_share = rates.read_load(command[command.index("--load") + 1])
        count = count or (1 if is_share else math.ceil(load / locust.WORKER_RATE))
    elif "--find-load" not in command:
        return 0
    return count if count > 1 else 0


@contextmanager
def beside(api: Api, run: Job, count: int, options: str) -> Iterator[None]:
    """Give a run its worker pods, and remove them afterwards. The run is stopped if they do not start."""
    pods = ExitStack()
    try:
        with ExitStack() as on_error:
            on_error.callback(run.stop)
            for _ in range(count):
                worker = ReleaseJob(api, ["load", "--worker-of", run.name], options, beside=run.name)
                pods.callback(worker.remove)
                worker.address()
            on_error.pop_all()
        yield
    finally:
        with undisturbed():
            pods.close()


def serve(api: Api, target: Target, run: str) -> None:
    """Be a worker of each master that this Job starts, one for every experiment, until the Job ends."""
    while address := _next_master(api, run):
        command = locust.alone(target, "--worker", "--master-host", address, "--loglevel", "WARNING")
        with ChildProcess("locust", command, Path(tempfile.gettempdir(), "locust.log"), locust.environment(target)):
            until(lambda: not _listens(address), math.inf, "the master has ended", every=LOOK_EVERY_S)


def _next_master(api: Api, run: str) -> str:
    """Wait until the Job has a master and return its address; empty if the Job has ended."""

    def masters() -> list[str]:
        pods = [each["status"] for each in api.pods(names.NAMESPACE, f"batch.kubernetes.io/job-name={run}")]
        alive = [each.get("podIP") for each in pods if each["phase"] in ("Pending", "Running")]
        return [each for each in alive if each and _listens(each)] if alive else [""]

    return until(masters, math.inf, "the run has a master", every=1.0)[0]


def _listens(address: str) -> bool:
    try:
        socket.create_connection((address, locust.MASTER_PORT), timeout=5).close()
    except OSError:
        return False
    return True
