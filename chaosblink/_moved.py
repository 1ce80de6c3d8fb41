"""Keep the module paths of earlier releases importable: each leads to the module's present place and warns."""

from __future__ import annotations

import importlib
import sys
import warnings
from collections.abc import Callable, Sequence
from importlib.abc import InspectLoader, Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import CodeType, ModuleType
from typing import Any

MOVED = {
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
    "clients.canary": "servers.canary",
    "clients.certificate_secrets": "servers.certificate_secrets",
    "clients.certificates": "servers.certificates",
    "clients.described": "clients.stores",
    "clients.exporter": "servers.exporter",
    "cluster_commands": "cli.cluster_commands",
    "cluster_life": "runs.cluster_life",
    "completion": "cli.completion",
    "components.protocol": "components.server",
    "confirmation": "judgement.reruns",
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
    "faults.batch_in_hand": "injection.timed_faults",
    "faults.by_agents": "injection.by_agents",
    "faults.by_api": "faults.drain",
    "faults.by_host": "injection.by_agents",
    "faults.carrying_out": "injection.injection",
    "faults.driver": "injection.driver",
    "faults.injection": "injection.injection",
    "faults.journal": "injection.journal",
    "faults.pod_delete": "faults.pods",
    "faults.processes": "platforms.processes",
    "faults.reverter": "injection.guardian",
    "faults.scaling": "faults.scale",
    "faults.timeline": "injection.journal",
    "faults.undo": "injection.driver",
    "injection.moments": "injection.timed_faults",
    "judgement.confirmation": "judgement.reruns",
    "judgement.run_rounds": "judgement.recorded_run",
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
    "procedures": "conformance",
    "procedures.kubectl": "conformance.cluster",
    "promises": "judgement.promises",
    "report.binning": "report.chart_round",
    "report.blame": "report.figures",
    "report.chart_load": "report.load_page",
    "report.page": "report.publish",
    "report.recording": "judgement.recorded_run",
    "report.sign_off": "report.verdict_view",
    "report.templates": "report.publish",
    "run_rounds": "judgement.recorded_run",
    "runs.described": "platforms.kubernetes",
    "runs.described.promises": "runs.subjects",
    "runs.described.roles": "components.foreign",
    "runs.described.round": "runs.round",
    "runs.described.routes": "clients.routes",
    "runs.described.run": "runs.from_file",
    "runs.placement": "runs.move_to_worker",
    "runs.soak": "conformance.soak",
    "runs.soak_clients": "conformance.soak_clients",
    "selectors": "platforms.selectors",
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
"""Old module or package to new one, both below `chaosblink`; the longest matching name wins."""


def present_name(name: str) -> str | None:
    """Return where a module of an earlier release is now, None when it has not moved."""
    package, _, path = name.partition(".")
    old = path
    while package == "chaosblink" and old:
        if old in MOVED:
            return f"chaosblink.{MOVED[old]}{path[len(old) :]}"
        old = old.rpartition(".")[0]
    return None


def moved_names(module: str, **homes: str) -> Callable[[str], Any]:
    """Return a module's `__getattr__` for names that have left it; each home is a module below `chaosblink`."""

    def find(name: str) -> Any:
        if name not in homes:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        warnings.warn(f"{module}.{name} is now chaosblink.{homes[name]}.{name}", DeprecationWarning, stacklevel=2)
        return getattr(importlib.import_module(f"chaosblink.{homes[name]}"), name)

    return find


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


def install() -> None:
    """Install the redirect ahead of Python's file finders."""
    if not any(isinstance(finder, _Redirect) for finder in sys.meta_path):
        sys.meta_path.insert(0, _Redirect())
