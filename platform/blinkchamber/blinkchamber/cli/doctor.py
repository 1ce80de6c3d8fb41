"""`chaosblink doctor`: checks what this machine can run, and shows what is missing for the rest.

There are three purposes: a local platform, network partitions in it, and a kind cluster. Each `Check` names the
purposes that need it; one that names none is only a note.
"""

from __future__ import annotations

import json
import math
import os
import re
import resource
import shutil
import subprocess
import sys
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import click
import psutil

from blinkchamber.chart import capacity, vault_download, vault_program
from blinkchamber.components.postgresql import pg_bin
from blinkchamber.components.vault import is_hashicorp
from blinkchamber.local import network, preflight
from blinkchamber.local.target import local_platform_names, read_record
from chaosblink.platforms import DEFAULT_NAME, PlatformError
from chaosblink.system.environment import tool_environment
from chaosblink.system.limits import allowed_cores
from chaosblink.system.locations import PLATFORM_FOLDER
from chaosblink.system.state import nearest_existing, state_root

LOCAL, PARTITIONS, KIND = "local platform", "partitions", "kind cluster"
PURPOSES = {
    LOCAL: "chaosblink up, make chaos",
    PARTITIONS: "faults on the network between instances",
    KIND: "chaosblink up --target kind, with or without an image registry",
}
MIN_MEMORY_GIB = {
    LOCAL: capacity.CORE_PLATFORM_SIZES["local"].memory_gib,
    KIND: capacity.CORE_PLATFORM_SIZES["kind"].memory_gib,
}
MIN_DISK_GIB = {LOCAL: 1.0, KIND: 15.0}
MIN_OPEN_FILES = 4096
"""supervisord's `minfds` (platform/local/supervisord.conf.j2)."""


@dataclass(frozen=True, slots=True)
class Check:
    """Something that this machine has or lacks, and that the purposes in `needed_for` require."""

    name: str
    ok: bool
    found: str
    needed_for: tuple[str, ...] = ()
    remedy: str = ""


def run_checks() -> list[Check]:
    """Return all checks in the order in which a person would make them; none changes the machine."""
    try:
        preflight.check_system()
    except PlatformError as error:
        return [Check("Linux", False, str(error), (LOCAL, PARTITIONS)), _engine_check()]
    return [
        *_machine_checks(),
        *_privilege_checks(),
        *_program_checks(),
        *_vault_checks(),
        *_platform_checks(),
        *_kind_checks(),
    ]


def missing_by_purpose(checks: list[Check]) -> dict[str, list[str]]:
    """Return what each purpose lacks here; an empty list means that it can be run."""
    return {purpose: [c.name for c in checks if not c.ok and purpose in c.needed_for] for purpose in PURPOSES}


def as_data(checks: list[Check]) -> dict[str, Any]:
    """Return the results for other programs: `can` by purpose, `missing` by purpose, and every check."""
    missing = missing_by_purpose(checks)
    return {
        "can": {purpose: not names for purpose, names in missing.items()},
        "missing": missing,
        "checks": [asdict(check) for check in checks],
    }


def render(checks: list[Check]) -> str:
    """Return the results for a person, with colours on a terminal only."""
    from rich.console import Console  # slow to import, and every command imports this module
    from rich.table import Table

    table = Table(box=None, pad_edge=False)
    for heading in ("", "what", "found", "needed for"):
        table.add_column(heading, overflow="fold")
    for check in checks:
        mark = _status_label(check)
        remedy = f"\n[yellow]{check.remedy}[/]" if check.remedy and not check.ok else ""
        table.add_row(mark, check.name, f"{check.found}{remedy}", ", ".join(check.needed_for))
    console = Console(file=sys.stdout, width=None if sys.stdout.isatty() else 140, highlight=False)
    with console.capture() as capture:
        console.print(table)
        for purpose, names in missing_by_purpose(checks).items():
            verdict = f"[red]cannot run here[/]: {', '.join(names)}" if names else "[green]can run here[/]"
            console.print(f"{purpose} ({PURPOSES[purpose]}): {verdict}")
    return capture.get()


def _status_label(check: Check) -> str:
    if check.ok:
        return "[green]ok[/]"
    return "[red]no[/]" if check.needed_for else "[yellow]note[/]"


def _machine_checks() -> list[Check]:
    machine = capacity.this_machine()
    load = os.getloadavg()[0]
    python = sys.version_info
    cores = allowed_cores()
    free = machine.free_gib
    counted = f"{cores:g}" if cores == machine.cores else f"{cores:g} threads of {machine.cores:g} real ones"
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)  # the hard limit
    root = state_root()
    disk = psutil.disk_usage(str(nearest_existing(root))).free / 2**30  # the folder may not exist yet
    return [
        Check("CPython 3.11 or later", python >= (3, 11), f"{python.major}.{python.minor}.{python.micro}", (LOCAL,)),
        Check("two cores", cores >= 2, counted, (LOCAL, KIND), "clients and servers share them: add cores"),
        *[
            Check(f"{need:g} GiB of memory for a {purpose}", free >= need, f"{free:.1f} GiB available", (purpose,))
            for purpose, need in MIN_MEMORY_GIB.items()
        ],
        *[
            Check(f"{need:g} GiB of disk for a {purpose}", disk >= need, f"{disk:.0f} GiB free at {root}", (purpose,))
            for purpose, need in MIN_DISK_GIB.items()
        ],
        *[_parts_check(purpose, target, machine) for purpose, target in ((LOCAL, "local"), (KIND, "kind"))],
        Check(
            f"{capacity.PROCESSES_WITH_ALL_PARTS} processes",
            machine.processes >= capacity.PROCESSES_WITH_ALL_PARTS,
            "no limit" if math.isinf(machine.processes) else f"{machine.processes:.0f} more are allowed",
            (LOCAL,),
            "a container: --pids-limit; a user: ulimit -u",
        ),
        Check("open files", files == resource.RLIM_INFINITY or files >= MIN_OPEN_FILES, f"limit {files}", (LOCAL,)),
        Check(
            "a quiet machine", load < cores, f"load {load:.1f} on {cores:g} cores", remedy="timings are unreliable now"
        ),
    ]


def _parts_check(purpose: str, target: str, machine: capacity.MachineResources) -> Check:
    """Say which parts of a platform are left out here by default."""
    chosen = capacity.values_for_fitting_parts(target, machine)
    size = capacity.size_with_all_parts(target)
    found = capacity.describe_fit(target, machine, chosen)
    name = f"every part of a {purpose} ({size.cores:g} cores, {size.memory_gib:g} GiB)"
    return Check(name, all(part["enabled"] for part in chosen.values()), found)


def _privilege_checks() -> list[Check]:
    """Check for the rights that partitions need: a network namespace for each server, joined by a filtering bridge."""
    root = os.geteuid() == 0
    possible = network.namespaces_possible()
    refusal = network.why_no_namespaces() if root else "only root can make one"
    namespaces = "made one" if possible else "unshare --net was refused"
    bridge = refusal or "made one inside a namespace, with an nft table of family bridge"
    remedy = "packages iproute2 and nftables, kernel modules bridge and nf_tables; a container needs CAP_NET_ADMIN"
    hint = "a container needs CAP_SYS_ADMIN for them"
    # Without a working container engine, we run kind's nodes with Podman ourselves, which needs namespaces too.
    needs_namespaces = (PARTITIONS,) if _engine_check().ok else (PARTITIONS, KIND)
    return [
        Check("root", root, f"uid {os.geteuid()}", (PARTITIONS,), "run as root; without it a platform uses loopback"),
        Check("network namespaces", possible, namespaces, needs_namespaces, hint),
        Check("a bridge that drops frames", not refusal, bridge, (PARTITIONS,), remedy),
        *(
            Check(name, not why, why or "fine", (LOCAL,))
            for name, why in preflight.obstacles_by_requirement(DEFAULT_NAME, not refusal).items()
        ),
    ]


VERSION_FLAGS = {"haproxy": "-v", "ip": "-V"}
"""Options that print a program's version, if not `--version`."""


def _program_checks() -> list[Check]:
    checks = []
    for name, package in preflight.PACKAGE_BY_PROGRAM.items():
        place = _which(name)
        found = _version(place, VERSION_FLAGS.get(name, "--version")) if place else "not installed"
        needed = PARTITIONS if name in preflight.NAMESPACE_PROGRAMS else LOCAL
        remedy = f"package {package}: {preflight.how_to_install()}"
        checks.append(Check(name, bool(place), found, (needed,), remedy))
    servers = pg_bin()
    found = ", ".join(_version(f"{servers}/{program}", "--version") for program in ("postgres", "repmgr") if servers)
    remedy = preflight.how_to_install()
    checks.append(Check("PostgreSQL with repmgr", bool(servers), found, (LOCAL,), remedy))
    missing = " ".join(preflight.missing_packages(namespaces=False))
    checks.append(Check("packages of all parts", not missing, f"missing: {missing or 'none'}", remedy=remedy))
    try:
        bao = _version(str(preflight.openbao_path()), "version")
        return [*checks, Check("OpenBao", bool(bao), bao or "it does not run", (LOCAL,))]
    except PlatformError as error:
        return [*checks, Check("OpenBao", False, str(error), (LOCAL,))]


def _vault_checks() -> list[Check]:
    name = "HashiCorp Vault"
    if not os.path.lexists(cached := vault_download.cached_program()):
        return [Check(name, False, "not downloaded yet; a new platform fetches it, unless it runs OpenBao")]
    try:
        program, version = vault_program.find(str(cached))
    except PlatformError as error:
        return [Check(name, False, str(error))]
    return [Check(name, True, f"{version} at {program}")]


def _platform_checks() -> list[Check]:
    found = [
        f"{layout.name} ({phase}) with {'HashiCorp Vault' if is_hashicorp(layout.values) else 'OpenBao'}"
        for layout, phase in map(read_record, local_platform_names())
    ]
    busy = "they compete for processor time: `chaosblink down --name NAME`"
    return [Check("at most one platform is up", len(found) < 2, ", ".join(found) or "none", remedy=busy)]


def _engine_check() -> Check:
    """Look for a container engine that can run kind from pulled images.

    For root on Debian, Podman does not count here: there we build the images from packages, and `_kind_checks`
    checks what that needs.
    """
    builds_its_own = os.geteuid() == 0 and shutil.which("apt-get")
    for name in ("docker",) if builds_its_own else ("docker", "podman"):
        if _output_or_none(name, "info") is not None:
            return Check("container engine", True, f"{name} answers", (KIND,))
    remedy = "install and start Docker or Podman; Docker also needs this user in the group docker"
    return Check("container engine", False, "none answers", (KIND,), remedy)


def _kind_checks() -> list[Check]:
    """Check for a working container engine, or else for all that building kind's nodes with Podman needs."""
    engine = _engine_check()
    has_engine = engine.ok
    is_root = os.geteuid() == 0
    podman = _version(_which("podman"), "--version")
    engine_found = engine.found if has_engine else f"podman: {podman or 'not installed'}"
    cgroups = "v2" if Path("/sys/fs/cgroup/cgroup.controllers").exists() else "v1"
    writable = os.access("/sys/fs/cgroup", os.W_OK)
    own_access = "writable" if writable else "not writable"
    access = "managed by Docker" if has_engine else own_access
    return [
        Check("container engine", has_engine or bool(podman), engine_found, (KIND,), engine.remedy),
        _kind_packages_check(has_engine),
        _go_check(has_engine),
        Check("cgroups", has_engine or writable, f"{cgroups}, {access}", (KIND,), "run as root"),
        Check("root, or a Docker daemon that answers", has_engine or is_root, f"uid {os.geteuid()}", (KIND,)),
    ]


def _kind_packages_check(has_engine: bool) -> Check:
    lines = [] if has_engine else (PLATFORM_FOLDER / "kind" / "packages.txt").read_text().splitlines()
    packages = [name for line in lines for name in line.partition("#")[0].split()]
    missing = " ".join(name for name in packages if _output_or_none("dpkg-query", "-W", name) is None)
    installed = f"missing: {missing}" if missing else "all installed"
    found = "not needed" if has_engine else installed
    name = "packages for a cluster without an image registry"
    return Check(name, not missing, found, (KIND,), f"as root: apt-get install {missing}")


def _go_check(has_engine: bool) -> Check:
    version = re.search(r"go(\d+)\.(\d+)", _version(_which("go"), "version"))
    new_enough = version is not None and (int(version[1]), int(version[2])) >= (1, 24)
    without_go = "not needed" if has_engine else "not installed"
    found = version[0] if version else without_go
    return Check("Go 1.24 or later", has_engine or new_enough, found, (KIND,), "or Docker, which needs no Go")


def _which(program: str) -> str:
    return shutil.which(program, path=f"{tool_environment()['PATH']}:/usr/local/go/bin") or ""


def _version(*command: str) -> str:
    """Return the first line of a program's version text; empty if it does not run."""
    lines = (_output_or_none(*command) or "").splitlines()
    return next((line.strip()[:80] for line in lines if line.strip()), "")


def _output_or_none(*command: str) -> str | None:
    """Return what a program printed; None when it does not run or fails."""
    try:
        done = subprocess.run(command, env=tool_environment(), capture_output=True, text=True, check=False, timeout=10)
    except (OSError, subprocess.TimeoutExpired):
        return None
    return None if done.returncode else done.stdout + done.stderr


@click.command(name="doctor")
@click.option("--json", "as_json", is_flag=True, help="Print JSON for other programs.")
def examine_machine(as_json: bool) -> None:
    """Show what this machine can and cannot run, and why.

    Exit code 0 when a local platform can be brought up, else 1.
    """
    checks = run_checks()
    click.echo(json.dumps(as_data(checks), indent=1) if as_json else render(checks))
    sys.exit(1 if missing_by_purpose(checks)[LOCAL] else 0)
