"""Chooses a run's one load before its first fault, by timing single operations and then trying the whole load."""

from __future__ import annotations

import asyncio
import os
import secrets
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from math import inf
from pathlib import Path
from statistics import median

import psutil

from chaosblink.clients import extras, locust, stores, workload
from chaosblink.clients.paths import path_of
from chaosblink.clients.prober import Prober, Recorder
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.companions.companion import Companion
from chaosblink.environment import WORKER_PODS
from chaosblink.history import Operation, kind_of, read_operations, store_of
from chaosblink.interrupts import undisturbed
from chaosblink.judgement.machine import REFERENCE_US
from chaosblink.limits import allowed_cores
from chaosblink.observer import machine
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes import names
from chaosblink.runs import ledger, rates, scratch
from chaosblink.runs.rates import Cost, Rates
from chaosblink.runs.streams import STARTS_WITHIN
from chaosblink.waiting import Timeout, until

FEWEST, MOST, ENOUGH_S = 3, 15, 1.0
"""A path is timed at least FEWEST times, and then until it has MOST operations or has taken ENOUGH_S."""
IDLE_SAMPLES, IDLE_SAMPLE_S = 11, 0.3
"""The median of these samples of the idle CPU and of its speed ignores a short burst, such as a scrape."""
TIMED_OUT = 0.99
"""The share of its deadline after which a failed operation has timed out; a timer may fire a millisecond early."""
_ROOM, _ROOM_FOR_QUICK_PROBES = 0.1, 0.6
"""The cores that the usual load must leave idle, and the cores of the reference machine that a quicker pace must."""
_COSTLY_LOGIN_MS = 200.0
"""Slower logins must leave half of the spare CPU idle, or they could not catch up after an outage."""
_CORES_FOR_A_BOOT = 4
"""A lost node of kind boots again with all its pods, which fills fewer cores than these under the usual load."""
_SCARCE = 0.2
"""Timeouts in a trial are blamed on the machine if its cores were idle for less than this share of the time."""
_NO_CPU, _TIMEOUTS = "this machine is short of CPU", "operations timed out although this machine had idle CPU"


def measured_rates(target: Target, progress: Callable[[str], None], loses_a_node: bool = False) -> Rates:
    """Return the rates for a platform that has no fault and no other load of this run."""
    spare = None
    if any(map(target.whereabouts, target.instances())):
        spare = spare_cores()
    elif names.in_pod():  # its node may be that of the servers, as on kind; if not, theirs may be fuller
        spare = min(spare_cores(), rates.ROUND_CORES)
    found = rates.chosen(costs(target, progress), spare, target.settings)
    found = replace(found, takes_arrivals=extras.of(target).takes_arrivals(spare or 0))
    is_short = (spare or 0) < rates.ROUND_CORES  # Kubernetes needs a core in a failover
    in_a_small_cluster = names.in_pod() and (
        is_short or (loses_a_node and (psutil.cpu_count() or 1) < _CORES_FOR_A_BOOT)
    )
    if found.takes_arrivals and (in_a_small_cluster or not found.arriving):
        why = _NO_CPU if in_a_small_cluster else f"a login takes over {rates.CHEAP_LOGIN_MS:g} ms without any load"
        found = replace(found, lower_load=rates.LOWER_LOADS[0], lowered_because=why)
    if not found.arriving or "pace" in found.given or WORKER_PODS in os.environ:  # pods do not share /tmp
        return found
    for lower in _candidates(found)[1:]:
        why = _obstacle(target, found, progress)
        # A platform that times out by itself must not earn less than the usual load.
        if not why or (why == _TIMEOUTS and lower.lower_load != found.lower_load):
            break
        stays_low = found.lower_load and lower.lower_load == found.lower_load
        found = replace(lower, lowered_because=found.lowered_because if stays_low else why)
    return found


def _candidates(highest: Rates) -> list[Rates]:
    """Return the loads to try, from the highest down. The probers slow down before fewer people arrive."""
    paced = [highest.at(pace) for pace in rates.SPARE_CORES if pace >= highest.pace]
    return paced + [replace(paced[-1], lower_load=load) for load in rates.LOWER_LOADS if load < highest.arriving]


def _obstacle(target: Target, load: Rates, progress: Callable[[str], None]) -> str:
    """Try a load, and return why it is too much; empty if it was served in time with CPU left for a failover."""
    progress(f"  trying {load.stated}")
    with trial(target, progress) as spec:
        folder = Path(spec.folder)
        told, requests = replace(spec, paths=load.applied(spec.paths)), folder / "logins.jsonl"
        probing = [sys.executable, "-m", "chaosblink.clients", str(told.write(folder / "workload.json"))]
        command, environment = locust.arriving(target, requests, load.arriving, 1)
        with (
            Companion("probers", probing, folder / "probers.log") as probers,
            Companion("locust", command, folder / "locust.log", environment) as people,
        ):
            with suppress(Timeout):  # the first round reports a platform that does not answer
                until(lambda: people.ended or (requests.exists() and requests.stat().st_size), STARTS_WITHIN, "a login")
            began, cores = time.monotonic_ns(), machine.IdleSampler()
            idle, slowness = _idle_cores(2 * IDLE_SAMPLES)
            idle_share = cores.sample()  # unlike `idle`, it notices a container's CPU limit
            probers.check()
            people.check()
        operations = [op for op in read_operations(folder / "history.jsonl") if op.start > began]
    limits = {path.path: path.deadline_ms for path in told.paths}
    if any(_ms(op) >= limits.get(op.path, inf) * TIMED_OUT for op in operations):
        return _NO_CPU if idle_share < _SCARCE else _TIMEOUTS
    return "" if _leaves_room(load, idle, slowness) else _NO_CPU


def _leaves_room(load: Rates, idle: float, slowness: float) -> bool:
    """Return whether the cores that were idle under a load are enough for a failover."""
    if (load.paths[rates.LOGIN].cost_ms or 0) > _COSTLY_LOGIN_MS and idle / slowness < (load.spare_cores or 0) / 2:
        return False
    if load.pace != rates.QUARTER:
        return idle / slowness >= _ROOM_FOR_QUICK_PROBES
    return bool(load.lower_load) or idle >= _ROOM


def spare_cores() -> float:
    """Return the idle CPU that this process may use, in cores of the reference machine."""
    idle, slowness = _idle_cores(IDLE_SAMPLES)
    return round(idle / slowness, 2)


def _idle_cores(count: int) -> tuple[float, float]:
    """Return the idle cores and their slowness, each the median of so many samples."""
    allowed = os.sched_getaffinity(0)

    def idle() -> float:
        busy = psutil.cpu_percent(IDLE_SAMPLE_S, percpu=True)
        # A container may list only its own cores, with other numbers.
        mine = busy if len(busy) <= len(allowed) else [busy[core] for core in allowed if core < len(busy)]
        return sum(1 - percent / 100 for percent in mine)

    # The speed is sampled between pauses, as in a round. Samples in a row may all fall into one quick moment.
    samples = [(idle(), machine.sample().data["work_us"]) for _ in range(count)]
    free = min(median(cores for cores, _ in samples), allowed_cores())
    slowness = median(work_us for _, work_us in samples) / REFERENCE_US
    return float(free), max(1.0, slowness)


def costs(target: Target, progress: Callable[[str], None]) -> dict[str, Cost]:
    """Time each path that opens a connection for every operation, one operation at a time, and remove what it wrote."""
    with trial(target, progress) as spec:
        return {_name(path): Cost(path.interval_ms, asyncio.run(cost(spec, path))) for path in spec.paths}


def failing(target: Target, progress: Callable[[str], None]) -> list[str]:
    """Try the same paths, and return those that refuse their operations or let them time out."""
    with trial(target, progress) as spec:
        took = {path: asyncio.run(cost(spec, path)) for path in spec.paths}
    return [path.path for path, ms in took.items() if ms is None or ms >= path.deadline_ms * TIMED_OUT]


@contextmanager
def trial(target: Target, progress: Callable[[str], None]) -> Iterator[Spec]:
    """Yield the settings of clients that work outside a round, and remove their data and sessions afterwards."""
    with tempfile.TemporaryDirectory() as folder:
        spec = workload.clients(target, f"rates-{secrets.token_hex(4)}", Path(folder), [])
        spec = replace(spec, paths=_connecting(spec))
        ledger.add(target, spec)
        try:
            yield spec
        finally:
            with undisturbed():
                left = scratch.remove(target, [spec])
            for line in left:
                progress(f"could not remove {line}; {scratch.NEXT_STEP}")


def _connecting(spec: Spec) -> list[PathSpec]:
    """Return the login, the path with new connections of each kind of store, and the user's own paths."""
    kinds = dict.fromkeys(store.partition("-")[0] for store in stores.written_to(spec))
    fresh = [path for kind in kinds for path in workload.focus_paths(kind, 1) if kind_of(path.path) == "fresh"]
    return [*workload.login_paths(spec), *workload.allowed(spec, fresh), *workload.own_paths(spec)]


def _name(path: PathSpec) -> str:
    return rates.for_all_sets(path.path) if stores.is_store(store_of(path.path)) else path.path


async def cost(told: Spec, path: PathSpec) -> float | None:
    """Return the median ms of a path's operations; None if it only refuses them.

    An operation that misses its deadline cost at least that long. A quick error says nothing about the cost.
    """
    recorder = Recorder(Path(told.folder), [path.path])
    try:
        client = path_of(told, path)
    except (OSError, ValueError):  # the first round reports what this client lacks
        return None
    await OneAtATime(path, client, recorder, "cost").sample()
    recorder.flush()
    mine = [op for op in read_operations(Path(told.folder, "history.jsonl")) if op.path == path.path]
    took = [_ms(op) for op in mine if op.outcome == "ok" or _ms(op) >= path.deadline_ms * TIMED_OUT]
    return round(median(took), 1) if took else None


def _ms(operation: Operation) -> float:
    return (operation.end - operation.start) / 1e6


class OneAtATime(Prober):
    """Drives a path in a closed loop, so that no operation waits for another."""

    async def sample(self) -> None:
        """Record a few operations. Stop early if they fail, because wrong passwords could lock a user out."""
        counts = self._recorder.counts[self._spec.path]
        try:
            with suppress(TimeoutError):  # the operations then tell what is wrong
                await asyncio.wait_for(self._path.open(), self._spec.deadline_ms / 1e3)
            enough_at = time.monotonic() + ENOUGH_S
            while counts["due"] < FEWEST or (counts["due"] == counts["ok"] < MOST and time.monotonic() < enough_at):
                self._issue(time.monotonic_ns())
                await self._until_all_ended()
        finally:
            await self._path.close()
