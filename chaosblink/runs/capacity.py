"""Measures a platform's capacity: the requests a second that it serves without a fault.

`--load 50%` and `--find-load` need it. The logins and each of the user's HTTP paths are measured in steps, each of
which keeps more requests open at once.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import harmonic_mean

from chaosblink.clients import locust, workload
from chaosblink.clients.paths import path_of
from chaosblink.clients.prober import Prober, Recorder
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.platforms import PlatformError, Target
from chaosblink.runs import load_step, rates, trial
from chaosblink.runs.streams import STARTS_WITHIN
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import Timeout

AT_ONCE = (2, 8, 32, 128)
"""The open requests of each step."""
GROWTH = 1.15
"""Throughput has stopped growing if a step does not serve this multiple of the one before."""
WARM_UP_S, STEP_S = 1.5, 5.0
"""Seconds that a step of logins ignores at its start, and seconds for which each step is measured."""


@dataclass(frozen=True, slots=True)
class Step:
    """The successful requests a second with some number of open requests, and how many requests failed."""

    per_second: float
    failed: int


def measured(target: Target, progress: Callable[[str], None]) -> float:
    """Return the requests a second that the platform serves if the logins and each path get equally many.

    Each is measured alone. They may share a bottleneck, so their times for one request are added.
    """
    capacities = []
    with trial.clients(target, progress) as spec:
        steps = {path.path: partial(_login_step, target, Path(spec.folder)) for path in workload.login_paths(spec)}
        steps |= {path.path: partial(_path_step, spec, path) for path in workload.own_paths(spec)}
        if not steps:
            raise PlatformError(rates.NOTHING_TO_LOAD)
        for name, step in steps.items():
            progress(f"measuring the capacity of {name}")
            capacities.append(highest(step))
            if not capacities[-1]:
                raise PlatformError(f"the capacity of {name} is unknown, because its requests fail without a fault")
    return round(harmonic_mean(capacities), 1)


def highest(step: Callable[[int], Step]) -> float:
    """Open more requests at once until the throughput stops growing or over 1 % fail; return the best throughput."""
    best, served = 0.0, 0
    for at_once in AT_ONCE:
        if _overloaded(result := step(at_once)):
            return _below_the_limit(step, best, served, at_once)
        before, best, served = best, max(best, result.per_second), at_once
        if best <= GROWTH * before:
            break
    return best


def _below_the_limit(step: Callable[[int], Step], best: float, served: int, refused: int) -> float:
    """Bisect between two numbers of open requests, because a limit on connections may be anywhere between them."""
    while refused > max(served + 1, GROWTH * served):
        middle = (served + refused) // 2
        if _overloaded(result := step(middle)):
            refused = middle
        elif result.per_second <= best:
            break
        else:
            best, served = result.per_second, middle
    return best


def _overloaded(step: Step) -> bool:
    return step.failed > max(1, step.per_second * STEP_S / 100)


def _login_step(target: Target, folder: Path, at_once: int) -> Step:
    log = folder / f"users-{at_once}.jsonl"
    command, environment = locust.headless(target, log, at_once, think_s=0)
    command += locust.in_processes(min(at_once // 8, locust.most_workers()))
    with ChildProcess("locust", command, folder / "locust.log", environment) as load:
        try:
            load_step.wait_for_first_request(load, log, STARTS_WITHIN, "Locust gets an answer")
        except Timeout as timeout:
            raise PlatformError(f"the capacity of the logins is unknown: {timeout}") from None
        step = load_step.measure(load, log, WARM_UP_S, STEP_S)
    outcomes = [request["ok"] for request in step.requests]
    return Step(sum(outcomes) / step.seconds, outcomes.count(False))


def _path_step(spec: Spec, path: PathSpec, at_once: int) -> Step:
    async def step() -> Step:
        recorder = Recorder(Path(spec.folder), [path.path])
        unbraked = PathSpec(path.path, 1, path.deadline_ms)
        return await _ManyAtATime(unbraked, path_of(spec, path), recorder, "capacity").sample(at_once)

    return asyncio.run(step())


class _ManyAtATime(Prober):
    """Drives a path in a closed loop."""

    async def sample(self, at_once: int) -> Step:
        """Keep this many operations open for the time of a step."""
        counts, began = self._recorder.counts[self._spec.path], time.monotonic()
        try:
            await self._path.open()
            while time.monotonic() < began + STEP_S:
                for _ in range(at_once - len(self._open)):
                    self._issue(time.monotonic_ns())
                await asyncio.wait(self._open, return_when=asyncio.FIRST_COMPLETED)
            per_second = counts["ok"] / (time.monotonic() - began)
            await self._until_all_ended()
            # Slow requests end in batches, and the step may have ended just before one.
            per_second = max(per_second, counts["ok"] / (time.monotonic() - began))
        finally:
            await self._path.close()
        return Step(per_second, counts["due"] - counts["ok"])
