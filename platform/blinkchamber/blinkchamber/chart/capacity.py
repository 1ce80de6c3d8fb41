"""Compares this machine's cores and memory with what a BlinkChamber needs, and chooses the optional parts that fit.

`target` is `local` or `kind`. The core of the platform is always deployed; `OPTIONAL_PARTS` are optional. The argument
`zitadel` says that the real ZITADEL runs in place of its lighter stand-in.
"""

from __future__ import annotations

import math
import os
import platform
import resource
import subprocess
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple

import psutil

from blinkchamber.components.identity import runs_real_zitadel
from chaosblink.observer.machine import measure_slowness
from chaosblink.system.environment import tool_environment
from chaosblink.system.limits import allowed_cores, control_groups, numbers_in, physical_cores

GIB = 2**30


@dataclass(frozen=True, slots=True)
class MachineResources:
    """What this process may use: in a container its limits, which /proc/meminfo and the number of cores do not show."""

    cores: float
    """Real cores. The sizes below were measured on those, and a core's second thread adds only a fraction."""
    memory_gib: float
    free_gib: float = math.inf
    """Memory that is not in use now."""
    processes: float = math.inf
    """How many more processes and threads may be started."""
    is_slow: bool = False


class Size(NamedTuple):
    """What a part of the platform needs in a chaos run."""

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


def _size_needed(target: str, zitadel: bool, parts: Iterable[str] = ()) -> Size:
    """Return what a platform with these optional parts needs."""
    sizes = [CORE_PLATFORM_SIZES[target]]
    if zitadel:
        sizes.append(ZITADEL_EXTRA_SIZE)
    sizes += [OPTIONAL_PARTS[part] for part in parts]
    cores = sum(size.cores for size in sizes)
    memory_gib = sum(size.memory_gib for size in sizes)
    return Size(round(cores, 2), round(memory_gib, 2))


def size_with_all_parts(target: str, zitadel: bool = False) -> Size:
    """Return what a platform with all its parts needs."""
    return _size_needed(target, zitadel, OPTIONAL_PARTS)


def values_for_fitting_parts(target: str, machine: MachineResources, zitadel: bool = False) -> dict[str, Any]:
    """Return the chart's values that switch each part on or off, so that the platform fits the machine."""
    core = _size_needed(target, zitadel)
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
    """Return a sentence on why a component is not deployed, with the cores that its part would need."""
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
    parts_up_to_it = list(OPTIONAL_PARTS)[
        : list(OPTIONAL_PARTS).index(part) + 1
    ]  # the parts before it get their cores first
    needed = _size_needed(target, runs_real_zitadel(values), parts_up_to_it)
    return f"{absent} ({part} needs {needed.cores:g} cores)"


def why_machine_is_too_small(machine: MachineResources, values: dict[str, Any]) -> str:
    """Return which limit would kill a local platform's servers at random, and the next step; empty if none would."""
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
    """Return one line for the user: the size of the machine, and which parts are left out because they do not fit."""
    fitting_parts = values_for_fitting_parts(target, machine, runs_real_zitadel(values))
    missing = [part for part in OPTIONAL_PARTS if not fitting_parts[part]["enabled"] and not values[part]["enabled"]]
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


def this_machine(root: Path = Path("/")) -> MachineResources:
    """Return what this process may use now; `root` is where /proc and /sys lie."""
    if platform.system() != "Linux":
        return _container_engine_vm()
    memory = psutil.virtual_memory()
    total = float(memory.total)
    free = float(memory.available)
    processes = math.inf
    is_root = os.geteuid() == 0  # the limit on a user's processes does not apply to root
    if not is_root and (limit := resource.getrlimit(resource.RLIMIT_NPROC)[0]) != resource.RLIM_INFINITY:
        processes = limit
    for group in control_groups("memory", root):
        for limit_file, used_file, reclaimable in (
            ("memory.max", "memory.current", "inactive_file"),  # cgroups v2
            ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"),  # cgroups v1
        ):
            for maximum in numbers_in(group / limit_file):  # none if there is no limit
                used = sum(numbers_in(group / used_file)) - _statistic(group / "memory.stat", reclaimable)
                total = min(total, maximum)
                free = min(free, maximum - used)
    for group in control_groups("pids", root):
        for maximum in numbers_in(group / "pids.max"):
            processes = min(processes, maximum - sum(numbers_in(group / "pids.current")))
    cores = min(allowed_cores(root), physical_cores(root))
    return MachineResources(cores, memory_gib=total / GIB, free_gib=max(free, 0) / GIB, processes=processes)


def scaled_to_speed(machine: MachineResources) -> MachineResources:
    """Measure the speed of the machine; if it is slow, return it with fewer cores in proportion."""
    from chaosblink.judgement.checkers.slowness import SLOW_FACTOR  # the checkers are slow to import

    factor = measure_slowness()
    return replace(machine, cores=round(machine.cores / factor, 1), is_slow=True) if factor >= SLOW_FACTOR else machine


def _container_engine_vm() -> MachineResources:
    """Return the virtual machine in which Docker or Podman runs kind's nodes; this machine if neither answers."""
    for engine, fields in (("docker", "{{.NCPU}} {{.MemTotal}}"), ("podman", "{{.Host.CPUs}} {{.Host.MemTotal}}")):
        with suppress(OSError, ValueError, subprocess.SubprocessError):
            command = [engine, "info", "--format", fields]
            output = subprocess.check_output(command, env=tool_environment(), stderr=subprocess.DEVNULL, timeout=30)
            threads, memory = map(int, output.split())
            return MachineResources(min(threads, physical_cores()), memory / GIB)
    return MachineResources(physical_cores(), psutil.virtual_memory().total / GIB)


def _statistic(file: Path, name: str) -> float:
    """Return a figure from a file of `name value` lines; 0 if it is missing."""
    try:
        statistics = dict(line.split() for line in file.read_text().splitlines())
    except OSError:
        return 0
    return float(statistics.get(name, 0))
