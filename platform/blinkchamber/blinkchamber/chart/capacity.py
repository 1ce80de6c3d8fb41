"""Chooses the optional parts of BlinkChamber that fit a machine's cores and memory."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import replace
from typing import Any, NamedTuple

from blinkchamber.chart.machine_resources import MachineResources
from blinkchamber.components.identity import has_login_v2, runs_real_zitadel


class Size(NamedTuple):
    cores: float
    memory_gib: float


CORE_PLATFORM_SIZES = {"local": Size(1.3, 1.25), "kind": Size(3.0, 6.5)}
"""By target: Vault, PostgreSQL, Redis, identity, events, edge and the run's clients; on kind also four nodes."""
ZITADEL_EXTRA_SIZE = Size(0.7, 0.75)
"""What ZITADEL itself needs beyond its stand-in, mostly for the logins that catch up after a failover."""
OPTIONAL_PARTS = {
    "monitoring": Size(0.2, 0.35),
    "backup": Size(0.1, 0.1),
    "mail": Size(0.1, 0.1),
    "storage": Size(0.1, 0.2),
}
"""Parts that `--set PART.enabled=false` leaves out. If not all fit, the first ones are deployed."""
PROCESSES_WITH_ALL_PARTS, PROCESSES_WITHOUT_PARTS = 800, 400
"""Processes and threads of a local platform and a run on it: with all optional parts, and with none."""


def _size_needed(target: str, real_zitadel: bool, parts: Iterable[str] = ()) -> Size:
    sizes = [CORE_PLATFORM_SIZES[target]]
    if real_zitadel:
        sizes.append(ZITADEL_EXTRA_SIZE)
    sizes += [OPTIONAL_PARTS[part] for part in parts]
    cores = sum(size.cores for size in sizes)
    memory_gib = sum(size.memory_gib for size in sizes)
    return Size(round(cores, 2), round(memory_gib, 2))


def size_with_all_parts(target: str, real_zitadel: bool = False) -> Size:
    return _size_needed(target, real_zitadel, OPTIONAL_PARTS)


def values_for_fitting_parts(target: str, machine: MachineResources, real_zitadel: bool = False) -> dict[str, Any]:
    core = _size_needed(target, real_zitadel)
    spare_cores = machine.cores - core.cores
    spare_memory = machine.memory_gib - core.memory_gib
    values = {}
    for part, size in OPTIONAL_PARTS.items():
        fits = size.cores <= round(spare_cores, 2) and size.memory_gib <= spare_memory
        if fits:
            spare_cores -= size.cores
            spare_memory -= size.memory_gib
        values[part] = {"enabled": fits}
    return values


def values_for_parts_fitting_memory(target: str, machine: MachineResources) -> dict[str, Any]:
    """Return the values of `values_for_fitting_parts` for a platform without load, which only the memory limits."""
    return values_for_fitting_parts(target, replace(machine, cores=math.inf))


def why_absent(component: str, target: str, values: dict[str, Any]) -> str:
    absent = f"{component} is not deployed"
    server = values.get("servers", {}).get(component) or {}
    part = server.get("part", "")
    if server.get("onlyOn", target) != target:
        return f"{component} needs a local platform"
    is_left_out = (
        target in CORE_PLATFORM_SIZES and part in OPTIONAL_PARTS and not values.get(part, {}).get("enabled", True)
    )
    if not is_left_out:
        return absent
    # The parts before it get their cores first.
    parts_up_to_it = list(OPTIONAL_PARTS)[: list(OPTIONAL_PARTS).index(part) + 1]
    needed = _size_needed(target, runs_real_zitadel(values), parts_up_to_it)
    return f"{absent} ({part} needs {needed.cores:g} cores)"


def why_machine_is_too_small(machine: MachineResources, values: dict[str, Any]) -> str:
    if machine.memory_gib < (least := CORE_PLATFORM_SIZES["local"].memory_gib):
        return (
            f"a local platform needs {least:g} GiB of memory, and {machine.memory_gib:.2f} are allowed here: "
            "raise the limit (a container: --memory)"
        )
    parts = [f"{part}.enabled=false" for part in OPTIONAL_PARTS if values[part]["enabled"]]
    needed = PROCESSES_WITH_ALL_PARTS if parts else PROCESSES_WITHOUT_PARTS
    if machine.processes >= needed:
        return ""
    fewer = f", or use --set {','.join(parts)}" if machine.processes >= PROCESSES_WITHOUT_PARTS else ""
    return (
        f"this platform needs {needed} processes and threads, and {machine.processes:.0f} more are allowed here: "
        f"raise the limit (a container: --pids-limit; a user: ulimit -u){fewer}"
    )


def describe_fit(target: str, machine: MachineResources, values: dict[str, Any]) -> str:
    fitting_parts = values_for_fitting_parts(target, machine, runs_real_zitadel(values))
    possible = [part for part in OPTIONAL_PARTS if not (part == "storage" and has_login_v2(values))]
    missing = [part for part in possible if not fitting_parts[part]["enabled"] and not values[part]["enabled"]]
    resources = (
        f"{machine.cores:g} {'core' if machine.cores == 1 else 'cores'} and {machine.memory_gib:.0f} GiB of memory"
    )
    resources = f"a slow machine, worth {resources}" if machine.is_slow else resources
    all_fit = all(part["enabled"] for part in fitting_parts.values())
    if not missing and not all_fit:  # the user has enabled the others all the same
        return f"{resources}: too little to time failovers with every part"
    if not missing:
        return f"{resources}: room for every part"
    settings = ",".join(f"{part}.enabled=true" for part in missing)
    return f"{resources}: without {', '.join(missing)}; --set {settings} adds them"
