"""Keep the imports of earlier releases working, with a warning. The engine loads this through an entry point."""

from __future__ import annotations

import importlib
import os
import sys
import warnings
from collections.abc import Callable, Sequence
from functools import partial
from importlib.abc import InspectLoader, Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

from blinkchamber._left import LEFT
from blinkchamber._retired import CHANGED
from blinkchamber._retired_members import MEMBERS, restore
from chaosblink._old_names import Completing

MOVED = {
    "_moved": "blinkchamber._moved",
    "agent": "injection.agent",
    "agent.certificates": "platforms.kubernetes.agent_certificates",
    "agent.cgroups": "injection.agent.node",
    "agent.client": "platforms.kubernetes.agent_client",
    "agent.foreign": "injection.agent.node",
    "agent.permission": "injection.agent.server",
    "agent.token": "platforms.kubernetes.agent_client",
    "checkers": "judgement.checkers",
    "checkers.disturbance": "judgement.checkers.coverage",
    "checkers.event_reads": "judgement.checkers.events",
    "cli.combine_command": "cli.run_commands",
    "cli.hunt_command": "blinkchamber.cli.suite_commands",
    "clients.described": "clients.stores",
    "clients.final_reads": "clients.stores.final_reads",
    "clients.http_path": "clients.https.own_path",
    "clients.patient": "clients.prober",
    "clients.postgresql": "products.postgresql.writer",
    "clients.redis": "products.redis.writer",
    "clients.routes": "clients.workload",
    "clients.stores.postgresql": "products.postgresql.store",
    "clients.stores.redis": "products.redis.store",
    "clients.stores.vault": "products.vault.store",
    "clients.sweeper": "products.postgresql.sweeper",
    "clients.vault": "products.vault.writer",
    "cluster_commands": "cli.cluster_commands",
    "cluster_life": "runs.cluster_life",
    "completion": "cli.completion",
    "components.alertmanager": "blinkchamber.components.monitoring",
    "components.canary": "blinkchamber.components.monitoring",
    "components.deployment": "components.server",
    "components.dovecot": "blinkchamber.components.mail",
    "components.fileservice": "blinkchamber.components.storage",
    "components.foreign": "components.server",
    "components.libpq": "products.postgresql.libpq",
    "components.mailfront": "blinkchamber.components.mail",
    "components.plugins": "blinkchamber._retired_clients",
    "components.postfix": "blinkchamber.components.mail",
    "components.prometheus": "blinkchamber.components.monitoring",
    "components.protocol": "components.server",
    "components.receiver": "blinkchamber.components.monitoring",
    "components.replica": "blinkchamber.components.storage",
    "components.sentinel": "blinkchamber.components.redis",
    "components.volume": "blinkchamber.components.storage",
    "components.webmail": "blinkchamber.components.mail",
    "confirmation": "judgement.reruns",
    "conformance": "blinkchamber.conformance",
    "conformance.budgets": "conformance.cluster",
    "conformance.exposition": "conformance.wire",
    "conformance.inside": "conformance.exposure",
    "conformance.lock": "conformance.job",
    "conformance.logins": "conformance.fresh_vault",
    "conformance.look": "conformance.exposure",
    "conformance.tls": "conformance.wire",
    "coverage": "conformance.coverage",
    "doctor": "cli.doctor",
    "experiments": "runs",
    "experiments.address_book": "runs.specs",
    "experiments.campaign": "runs.streams",
    "experiments.companion": "clients.companion",
    "experiments.locust": "load.measure",
    "experiments.session": "runs.run",
    "experiments.slicing": "runs.streams",
    "experiments.soak": "conformance.soak",
    "faults.after_run": "injection.guardian",
    "faults.batch_in_hand": "injection.stages",
    "faults.by_agents": "injection.in_cluster",
    "faults.by_api": "faults.drain",
    "faults.by_host": "injection.in_cluster",
    "faults.carrying_out": "injection.injection",
    "faults.hand_over": "faults.switchover",
    "faults.pod_delete": "faults.pods",
    "faults.processes": "platforms.processes",
    "faults.reverter": "injection.guardian",
    "faults.scaling": "faults.scale",
    "faults.sidecars.delay_line": "blinkchamber.faults.delay_line",
    "faults.timeline": "injection.journal",
    "faults.undo": "injection.driver",
    "injection.by_agents": "injection.in_cluster",
    "injection.moments": "injection.stages",
    "injection.node_driver": "blinkchamber.node_driver",
    "injection.timed_faults": "injection.stages",
    "judgement.anywhere": "blinkchamber._retired_described",
    "judgement.confirmation": "judgement.reruns",
    "judgement.run_rounds": "judgement.recorded_run",
    "load": "blinkchamber.load",
    "load.knee": "load.steps",
    "main_job": "runs.run",
    "node_driver": "injection.node_driver",
    "node_driver.beside": "injection.node_driver.launch",
    "node_driver.engine": "injection.node_driver.nodes",
    "node_driver.upgrade": "injection.node_driver.faults",
    "observer.others": "observer.processes",
    "observer.pollers": "components.asking",
    "observer.watch": "observer.watches",
    "options": "cli.options",
    "placement": "runs.move_to_worker",
    "platform_life": "runs.platform_life",
    "platforms.kubernetes.described_job": "platforms.kubernetes.job",
    "platforms.kubernetes.described_target": "platforms.kubernetes.described",
    "platforms.kubernetes.granting": "platforms.kubernetes.allowing",
    "platforms.kubernetes.platform_file": "platforms.platform_file",
    "platforms.local": "blinkchamber.local",
    "procedures": "conformance",
    "procedures.kubectl": "conformance.cluster",
    "products.redis.question": "products.redis.server",
    "promises": "judgement.promises",
    "report.binning": "report.chart_round",
    "report.blame": "report.figures",
    "report.chart_load": "report.load_page",
    "report.load_page": "blinkchamber.load.load_page",
    "report.page": "report.publish",
    "report.recording": "blinkchamber._retired_recording",
    "report.redis_writes": "products.redis.redis_writes",
    "report.sign_off": "report.verdict_view",
    "report.svg": "blinkchamber.load.svg",
    "report.templates": "report.publish",
    "run_rounds": "judgement.recorded_run",
    "runs.catalogue": "blinkchamber._retired",
    "runs.described": "platforms.kubernetes",
    "runs.described.promises": "runs.for_platform",
    "runs.described.roles": "components.foreign",
    "runs.described.round": "runs.round",
    "runs.described.routes": "clients.routes",
    "runs.described.run": "runs.from_file",
    "runs.given": "runs.experiment_environment",
    "runs.placement": "runs.move_to_worker",
    "runs.soak": "conformance.soak",
    "runs.soak_clients": "conformance.soak_clients",
    "runs.subjects": "blinkchamber._retired_described",
    "selectors": "platforms.selectors",
    "servers": "blinkchamber.servers",
    "soak_job": "conformance.job",
    "targets": "platforms",
    "targets.kubernetes.agents": "platforms.kubernetes.api",
    "targets.kubernetes.deploy": "cli.deploy",
    "targets.kubernetes.fetch": "platforms.kubernetes.execution",
    "targets.kubernetes.kind": "platforms.kubernetes.names",
    "targets.kubernetes.opening": "platforms.kubernetes.allowing",
    "targets.kubernetes.ownership": "platforms.kubernetes.values",
    "targets.kubernetes.suite_node": "platforms.kubernetes.changes",
    "targets.kubernetes.workloads": "platforms.kubernetes.listing",
    "targets.local.environment": "platforms.local.layout",
    "targets.local.names": "platforms.local.layout",
    "verdicts": "judgement.verdicts",
    "watch": "cli.watch",
    "workloads": "clients",
    "workloads.addresses": "clients.connections",
    "workloads.attempt": "clients.connections",
    "workloads.certain": "clients",
    "workloads.eventrelay_path": "clients.events",
    "workloads.final_events": "clients.events",
    "workloads.final_postgresql": "clients.final_reads",
    "workloads.final_redis": "clients.final_reads",
    "workloads.final_vault": "clients.final_reads",
    "workloads.following": "clients.spec",
    "workloads.lifeline": "clients.companion",
    "workloads.postgresql_path": "clients.postgresql",
    "workloads.recorder": "clients.prober",
    "workloads.redis_path": "clients.redis",
    "workloads.redis_read": "clients.redis",
    "workloads.sentinels": "clients.redis",
    "workloads.vault_path": "clients.vault",
    "yaml_text": "text_files",
}
"""Old module or package to the next one, below `chaosblink` unless it is the plug-in's. The longest match wins."""
SPREAD = {
    "cli": ("blinkchamber.cli",),
    "clients": ("blinkchamber.clients", "blinkchamber.servers", "companions", "products.identity"),
    "components": ("blinkchamber.components",),
    "faults": ("blinkchamber.faults", "injection"),
    "judgement.checkers": ("blinkchamber.checkers",),
    "platforms": ("blinkchamber.chart",),
    "platforms.kubernetes": ("blinkchamber.cluster",),
    "runs": ("blinkchamber.runs", "blinkchamber.cluster"),
}
"""A module that has left one of these packages and kept its name needs no entry: it is found in the others."""


def _full(name: str) -> str:
    return name if name.startswith("blinkchamber") else f"chaosblink.{name}"


def _exists(name: str) -> bool:
    """Return whether a module has a file, without importing its package."""
    top, *below = _full(name).split(".")
    path = Path(importlib.import_module(top).__path__[0], *below)
    return path.with_suffix(".py").exists() or (path / "__init__.py").exists()


def present_name(name: str) -> str | None:
    """Return where a module of an earlier release is now, None when it has not moved."""
    top, _, path = name.partition(".")
    old = path
    while top == "chaosblink" and old:
        package, _, last = old.rpartition(".")
        home = MOVED.get(old)
        if not home and package in SPREAD and not _exists(old):
            home = next(filter(_exists, (f"{other}.{last}" for other in SPREAD[package])), None)
        if home:
            later = _full(home) + path[len(old) :]
            return present_name(later) or later
        old = package
    return None


def _left_name(module: str, homes: dict[str, str], own: Callable[[str], Any] | None, name: str) -> Any:
    """Return a name that has left a module; this is the module's `__getattr__`, ahead of its own."""
    for home, names in homes.items():
        if name in names.split():
            warnings.warn(f"{module}.{name} is now {_full(home)}.{name}", DeprecationWarning, stacklevel=2)
            return getattr(importlib.import_module(_full(home)), name)
    if own:
        return own(name)
    raise AttributeError(f"module {module!r} has no attribute {name!r}")


class _Redirect(MetaPathFinder, Loader):
    """Import a module by its old name: the very same module object as by its new one."""

    def find_spec(
        self,
        fullname: str,
        path: Sequence[str] | None = None,  # noqa: ARG002 - as Python calls it
        target: ModuleType | None = None,  # noqa: ARG002
    ) -> ModuleSpec | None:
        """Claim the names that have moved."""
        return ModuleSpec(fullname, self) if present_name(fullname) else None

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        """Import the module from its present place."""
        present = present_name(spec.name) or spec.name
        warnings.warn(f"{spec.name} is now {present}", DeprecationWarning, stacklevel=2)
        package, _, last = present.rpartition(".")
        try:
            module = importlib.import_module(present)
        except ModuleNotFoundError:  # a checker that was a module is an object with the same attributes
            module = getattr(importlib.import_module(package), last)
        spec.loader_state = getattr(module, "__spec__", None)
        return module

    def exec_module(self, module: ModuleType) -> None:
        """Restore the module's own specification, which Python has just replaced with that of the old name."""
        module.__spec__ = module.__spec__ and module.__spec__.loader_state

    def get_code(self, name: str) -> CodeType | None:
        """Return the program for `python -m`, without a warning: start scripts of running platforms use old names."""
        spec = find_spec(present_name(name) or name)
        if spec and spec.submodule_search_locations:
            spec = find_spec(f"{spec.name}.__main__")
        return spec.loader.get_code(spec.name) if spec and isinstance(spec.loader, InspectLoader) else None


class _Completing(Completing):
    """Adds the names that only the whole product has released."""

    @classmethod
    def completes(cls, name: str) -> bool:
        """Return whether a module is in `LEFT`, `CHANGED` or `MEMBERS`."""
        short = name.removeprefix("chaosblink.")
        return _full(short) == name and any(short in table for table in (LEFT, CHANGED, MEMBERS))

    def exec_module(self, module: ModuleType) -> None:
        """Run the module, and add the old names, members and arguments."""
        super().exec_module(module)
        short = module.__name__.removeprefix("chaosblink.")
        if short in LEFT:
            vars(module)["__getattr__"] = partial(
                _left_name, module.__name__, LEFT[short], vars(module).get("__getattr__")
            )
        restore(module)


if os.environ.get("CHAOSBLINK_OLD_NAMES") != "off":
    sys.meta_path[:0] = [_Redirect(), _Completing]
