"""Chooses a run's load if the user sets none: as much as the machine's spare cores can easily carry.

Cores are counted as those of a reference machine, so a machine that is twice as slow has half as many. Nothing here
times the platform, because a slow release must not earn a lighter load.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import psutil

from chaosblink.clients import extras, workload
from chaosblink.clients.paths import logins_of
from chaosblink.observer import machine
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes import names
from chaosblink.runs import rates, specs, trial
from chaosblink.runs.rates import Cost, Rates
from chaosblink.system import plugins
from chaosblink.system.limits import allowed_cores

KUBERNETES_CORES = 0.7
"""The cores of the reference machine that Kubernetes itself takes on kind, where all nodes share one machine."""
LOGINS_PER_SECOND = 6
"""The logins of the usual load, including those that catch up after an outage. Each computes one password hash."""
LOADS = {16: 176.0, 8: 88.0, 2: 44.0, 0.3: rates.USUAL_LOAD}
"""Locust's requests a second by the spare cores that they need. One process can send each of them."""
LOW_LOAD, LOWEST_LOAD = 10.0, 4.0
"""Locust's requests a second without spare cores, and on a machine below `_CORES_FOR_THE_LOW_LOAD`."""
_CORES_FOR_THE_LOW_LOAD = 0.5
_CORES_FOR_A_BOOT = 4
"""A lost node of kind boots again with all its pods, which fills fewer cores than these under the usual load."""
_COSTLIEST_HASH_MS = 300.0
"""A costlier password hash leaves no room for the usual load."""


def of(target: Target, loses_a_node: bool = False) -> Rates:
    """Return the rates for a platform on this machine, except where its settings state them."""
    spec = workload.clients(target, "rates", Path(), [])
    hash_ms = logins_of(spec).hash_ms
    costs = {
        trial.name(path): Cost(path.interval_ms, hash_ms if path.path == rates.LOGIN else None)
        for path in trial.connecting(spec)
    }
    if not (names.in_pod() or any(map(target.whereabouts, target.instances()))):
        return rates.chosen(costs, None, target.settings)

    slow, platform_cores = slowness(target), extras.of(target).cores_under_load()
    node_cores = psutil.cpu_count() or 1
    cores = (node_cores if names.in_pod() else allowed_cores()) / slow  # a pod's CPU limit is not that of the servers
    spare = cores - (platform_cores + LOGINS_PER_SECOND * hash_ms / 1000 if platform_cores else 0)
    if names.in_pod():  # its node may be that of the servers, as on kind; if not, theirs may be fuller
        spare = min(spare - KUBERNETES_CORES, allowed_cores() / slow, rates.ROUND_CORES)
    chosen = rates.chosen(costs, round(max(0.0, spare), 2), target.settings)
    if not platform_cores or chosen.given.keys() & {"users", "logins"}:
        return chosen
    boots_here = loses_a_node and names.in_pod() and node_cores < _CORES_FOR_A_BOOT
    return _with_arrivals(chosen, cores, hash_ms, boots_here)


def _with_arrivals(chosen: Rates, cores: float, hash_ms: float, boots_here: bool) -> Rates:
    """Let Locust's people arrive at a fixed rate, unless even the low load would need too many password hashes."""
    if hash_ms * LOW_LOAD / rates.USUAL_LOAD > _COSTLIEST_HASH_MS:
        return chosen
    fitting = next((load for needed, load in LOADS.items() if (chosen.spare_cores or 0) >= needed), LOW_LOAD)
    if hash_ms > _COSTLIEST_HASH_MS:
        load, why = LOW_LOAD, "the password hash is costly"
    elif boots_here:
        load, why = LOW_LOAD, "a lost node boots again on the same cores"
    elif "pace" in chosen.given:
        load, why = rates.USUAL_LOAD, ""
    else:
        load, why = LOWEST_LOAD if cores < _CORES_FOR_THE_LOW_LOAD else fitting, rates.NO_CPU
    return replace(chosen, people=load, lowered_because=why if load < rates.USUAL_LOAD else "")


def slowness(target: Target) -> float:
    """Return the machine's slowness, at least 1. Other programs add to it, but the platform's own processes do not."""
    spec = specs.observer(target, Path(), [])
    samplers = [kind(spec) for kind in plugins.every("samplers").values()] if spec.processes else []
    return max(1.0, machine.slowness(lambda: [event for each in samplers for event in each.sample()]))
