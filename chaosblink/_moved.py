"""Keep the module paths of earlier releases importable: each leads to the module's present place and warns."""

from __future__ import annotations

import importlib
import sys
import warnings
from collections.abc import Callable, Sequence
from importlib.abc import InspectLoader, Loader, MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import find_spec
from types import CodeType, ModuleType
from typing import Any

from chaosblink import _retired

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
    "cli.deploy": "blinkchamber.cli.deploy",
    "cli.doctor": "blinkchamber.cli.doctor",
    "cli.hunt_command": "blinkchamber.cli.hunt_command",
    "cli.platform_commands": "blinkchamber.cli.platform_commands",
    "cli.programs": "blinkchamber.cli.programs",
    "cli.watch": "blinkchamber.cli.watch",
    "clients.canary": "servers.canary",
    "clients.certificate_secrets": "servers.certificate_secrets",
    "clients.certificates": "servers.certificates",
    "clients.companion": "companions.companion",
    "clients.credentials": "blinkchamber.clients.credentials",
    "clients.described": "clients.stores",
    "clients.events": "blinkchamber.clients.events",
    "clients.exporter": "servers.exporter",
    "clients.film": "blinkchamber.clients.film",
    "clients.final_reads": "clients.stores.final_reads",
    "clients.forked": "companions.forked",
    "clients.http_path": "clients.https.own_path",
    "clients.login": "products.identity.login",
    "clients.login_forms": "products.identity.login_forms",
    "clients.login_ledger": "products.identity.login_ledger",
    "clients.login_path": "products.identity.login_path",
    "clients.mail": "blinkchamber.clients.mail",
    "clients.mid_batch": "blinkchamber.clients.mid_batch",
    "clients.openid": "products.identity.openid",
    "clients.postgresql": "products.postgresql.writer",
    "clients.redis": "products.redis.writer",
    "clients.restore": "blinkchamber.clients.restore",
    "clients.restore_drill": "blinkchamber.clients.restore_drill",
    "clients.routes": "clients.workload",
    "clients.sessions": "products.identity.sessions",
    "clients.stores.postgresql": "products.postgresql.store",
    "clients.stores.postgresql_check": "products.postgresql.check",
    "clients.stores.redis": "products.redis.store",
    "clients.stores.redis_check": "products.redis.check",
    "clients.stores.redis_eviction": "products.redis.eviction",
    "clients.stores.vault": "products.vault.store",
    "clients.stores.vault_check": "products.vault.check",
    "clients.sweeper": "products.postgresql.sweeper",
    "clients.vault": "products.vault.writer",
    "clients.videoapp": "blinkchamber.clients.videoapp",
    "clients.watched_login": "products.identity.watched_login",
    "clients.zitadel_setup": "blinkchamber.clients.zitadel_setup",
    "cluster_commands": "cli.cluster_commands",
    "cluster_life": "runs.cluster_life",
    "completion": "cli.completion",
    "components.alertmanager": "blinkchamber.components.alertmanager",
    "components.backup": "blinkchamber.components.backup",
    "components.canary": "blinkchamber.components.canary",
    "components.certificates": "blinkchamber.components.certificates",
    "components.dovecot": "blinkchamber.components.dovecot",
    "components.edge": "blinkchamber.components.edge",
    "components.eventrelay": "blinkchamber.components.eventrelay",
    "components.fileservice": "blinkchamber.components.fileservice",
    "components.clocks": "blinkchamber.components.clocks",
    "components.foreign": "components.server",
    "components.identity": "blinkchamber.components.identity",
    "components.libpq": "products.postgresql.libpq",
    "components.mailfront": "blinkchamber.components.mailfront",
    "components.pgpool": "blinkchamber.components.pgpool",
    "components.plugins": "blinkchamber._retired_clients",
    "components.postfix": "blinkchamber.components.postfix",
    "components.postgresql": "blinkchamber.components.postgresql",
    "components.prometheus": "blinkchamber.components.prometheus",
    "components.protocol": "components.server",
    "components.receiver": "blinkchamber.components.receiver",
    "components.redis": "blinkchamber.components.redis",
    "components.replica": "blinkchamber.components.replica",
    "components.sentinel": "blinkchamber.components.sentinel",
    "components.vault": "blinkchamber.components.vault",
    "components.videoapp": "blinkchamber.components.videoapp",
    "components.volume": "blinkchamber.components.volume",
    "components.webmail": "blinkchamber.components.webmail",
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
    "faults.batch_in_hand": "injection.timed_faults",
    "faults.by_agents": "injection.by_agents",
    "faults.by_api": "faults.drain",
    "faults.by_host": "injection.by_agents",
    "faults.carrying_out": "injection.injection",
    "faults.clock_jump": "blinkchamber.faults.clock_jump",
    "faults.delay": "blinkchamber.faults.delay",
    "faults.disk_loss": "blinkchamber.faults.disk_loss",
    "faults.driver": "injection.driver",
    "faults.injection": "injection.injection",
    "faults.injector_down": "blinkchamber.faults.injector_down",
    "faults.journal": "injection.journal",
    "faults.packet_loss": "blinkchamber.faults.packet_loss",
    "faults.pod_delete": "faults.pods",
    "faults.processes": "platforms.processes",
    "faults.replace_ca": "blinkchamber.faults.replace_ca",
    "faults.reverter": "injection.guardian",
    "faults.scale": "blinkchamber.faults.scale",
    "faults.scaling": "faults.scale",
    "faults.sidecars.delay_line": "blinkchamber.faults.delay_line",
    "faults.timeline": "injection.journal",
    "faults.token_revoke": "blinkchamber.faults.token_revoke",
    "faults.undo": "injection.driver",
    "faults.upgrade": "blinkchamber.faults.upgrade",
    "faults.vdso": "blinkchamber.faults.vdso",
    "injection.moments": "injection.timed_faults",
    "injection.node_driver": "blinkchamber.node_driver",
    "judgement.checkers.cache": "blinkchamber.checkers.cache",
    "judgement.checkers.events": "blinkchamber.checkers.events",
    "judgement.checkers.monitoring": "blinkchamber.checkers.monitoring",
    "judgement.checkers.restores": "blinkchamber.checkers.restores",
    "judgement.confirmation": "judgement.reruns",
    "judgement.run_rounds": "judgement.recorded_run",
    "load": "blinkchamber.load",
    "load.knee": "load.steps",
    "load.request_kinds": "clients.request_kinds",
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
    "platforms.capacity": "blinkchamber.chart.capacity",
    "platforms.chart_values": "blinkchamber.chart.chart_values",
    "platforms.description": "blinkchamber.chart.description",
    "platforms.kubernetes.cert_manager": "blinkchamber.cluster.cert_manager",
    "platforms.kubernetes.generated": "blinkchamber.cluster.generated",
    "platforms.kubernetes.images": "blinkchamber.cluster.images",
    "platforms.kubernetes.layouts": "blinkchamber.cluster.layouts",
    "platforms.kubernetes.platform_file": "platforms.platform_file",
    "platforms.kubernetes.release": "blinkchamber.cluster.release",
    "platforms.kubernetes.upstream": "blinkchamber.cluster.upstream",
    "platforms.kubernetes.values": "blinkchamber.cluster.values",
    "platforms.kubernetes.watched": "blinkchamber.cluster.watched",
    "platforms.kubernetes.zitadel": "blinkchamber.cluster.zitadel",
    "platforms.local": "blinkchamber.local",
    "platforms.stand_ins": "blinkchamber.chart.stand_ins",
    "platforms.vault_program": "blinkchamber.chart.vault_program",
    "platforms.zitadel_clients": "blinkchamber.chart.zitadel_clients",
    "platforms.zitadel_program": "blinkchamber.chart.zitadel_program",
    "procedures": "conformance",
    "procedures.kubectl": "conformance.cluster",
    "promises": "judgement.promises",
    "report.binning": "report.chart_round",
    "report.blame": "report.figures",
    "report.chart_load": "report.load_page",
    "report.load_page": "blinkchamber.load.load_page",
    "report.page": "report.publish",
    "report.recording": "judgement.recorded_run",
    "report.redis_writes": "products.redis.redis_writes",
    "report.sign_off": "report.verdict_view",
    "report.svg": "blinkchamber.load.svg",
    "report.templates": "report.publish",
    "run_rounds": "judgement.recorded_run",
    "runs.cache_watch": "blinkchamber.runs.cache_watch",
    "runs.catalogue": "_retired",
    "runs.cluster_life": "blinkchamber.cluster.cluster_life",
    "runs.described": "platforms.kubernetes",
    "runs.described.promises": "runs.for_platform",
    "runs.described.roles": "components.foreign",
    "runs.described.round": "runs.round",
    "runs.described.routes": "clients.routes",
    "runs.described.run": "runs.from_file",
    "runs.given": "runs.experiment_environment",
    "runs.hunt": "blinkchamber.runs.hunt",
    "runs.monitored": "blinkchamber.runs.monitored",
    "runs.move_to_worker": "blinkchamber.cluster.move_to_worker",
    "runs.placement": "runs.move_to_worker",
    "runs.platform_life": "blinkchamber.runs.platform_life",
    "runs.soak": "conformance.soak",
    "runs.soak_clients": "conformance.soak_clients",
    "runs.suites": "blinkchamber.runs.suites",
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

LEFT: dict[str, dict[str, str]] = {
    "blinkchamber.chart.vault_program": {"blinkchamber.chart.programs": "ANSWERS_WITHIN_S"},
    "blinkchamber.cli.platform_commands": {"blinkchamber.cli.extended": "rollback"},
    "blinkchamber.cluster.cluster_life": {"runs.jobs": "fetch"},
    "blinkchamber.conformance.exposure": {"_retired": "SHORTEST writings_in"},
    "blinkchamber.load.measure": {"clients.locust": "USERS headless own"},
    "blinkchamber.node_driver.faults": {"blinkchamber.node_driver.verbs": "HostVerbs"},
    "blinkchamber.node_driver.nodes": {"blinkchamber.node_driver.verbs": "Admission"},
    "cli": {
        "cli.completion": "complete",
        "blinkchamber.cli.platform_commands": "execute logs start status stop",
        "blinkchamber.cli.suite_commands": "conformance load procedures",
    },
    "cli.errors": {"platforms.redaction": "NAMED PATTERNS LEFT_OUT SHORTEST"},
    "cli.help_page": {"_retired": "TASKS"},
    "clients.workload": {"products.postgresql.entry": "TABLES"},
    "components.server": {"_retired": "Described"},
    "injection.agent.verbs": {"injection.guardian": "Guardian"},
    "injection.by_agents": {"platforms.kubernetes.agent_client": "CONTACT_EVERY_S"},
    "judgement.kinds": {"_retired": "ANYWHERE Tags tags_in"},
    "judgement.recorded_run": {"report.verdict_view": "title"},
    "platforms.kubernetes.described_target": {"products.postgresql.entry": "TABLES"},
    "platforms.kubernetes.inventory": {"_retired": "PORTS"},
    "platforms.kubernetes.job": {"report.junit": "CONFORMANCE"},
    "platforms.kubernetes.listing": {"blinkchamber.cluster.release_listing": "WORKLOADS_FRESH_S"},
    "platforms.kubernetes.products": {
        "_retired": "GUESSES OTHER_KEYS POOLER_PORTS PORT_NAMES PORTS PRODUCTS VARIABLES"
    },
    "platforms.platform_file": {"_retired": "IN_THE_FILE KINDS LABEL SCHEMA STORE TLS"},
    "runs.experiment": {"judgement.kinds": "SUFFIXES"},
    "runs.experiment_environment": {"_retired": "DROPPED"},
    "runs.from_file": {"runs.for_platform": "STORM_S"},
    "runs.plan": {"runs.experiment": "DEFAULT NEEDS_CLUSTER known", "_retired": "REDIS_SETS"},
    "runs.round": {
        "runs.scratch": "CLEAN_WITHIN_S",
        "runs.streams": "LOOK_EVERY_S",
        "runs.preflight": "STEADY_WITHIN_S",
    },
    "runs.run": {"_retired": "Terms versions"},
    "runs.run_folder": {"blinkchamber.runs.suites": "INTERRUPTED SHIPPED own try_files"},
    "runs.specs": {"blinkchamber.runs.extras": "EDGE_PATHS NODE_PATHS", "clients.workload": "login_path"},
}
"""For a present module, the names that have left it by their new homes. All modules are named as in `MOVED`."""


def _full(name: str) -> str:
    return name if name.startswith("blinkchamber") else f"chaosblink.{name}"


def present_name(name: str) -> str | None:
    """Return where a module of an earlier release is now, None when it has not moved."""
    package, _, path = name.partition(".")
    old = path
    while package == "chaosblink" and old:
        if old in MOVED:
            later = _full(MOVED[old]) + path[len(old) :]
            return present_name(later) or later
        old = old.rpartition(".")[0]
    return None


def moved_names(module: str, otherwise: Callable[[str], Any] | None = None, /, **homes: str) -> Callable[[str], Any]:
    """Return a module's `__getattr__` for names that have left it; each home is named as in `MOVED`."""

    def find(name: str) -> Any:
        if name not in homes and otherwise:
            return otherwise(name)
        if name not in homes:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        warnings.warn(f"{module}.{name} is now {_full(homes[name])}.{name}", DeprecationWarning, stacklevel=2)
        return getattr(importlib.import_module(_full(homes[name])), name)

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


class _Completing(SourceFileLoader):
    """Imports a present module as usual, and then gives it what earlier releases offered there."""

    @classmethod
    def find_spec(cls, name: str, path: Sequence[str] | None = None, _target: object = None) -> ModuleSpec | None:
        """Claim the modules of `LEFT` and of `_retired.CHANGED`."""
        short = name.removeprefix("chaosblink.")
        if _full(short) != name or (short not in LEFT and short not in _retired.CHANGED):
            return None
        spec = PathFinder.find_spec(name, path)
        if spec and isinstance(spec.loader, SourceFileLoader):
            spec.loader = cls(name, spec.loader.path)
        return spec

    def exec_module(self, module: ModuleType) -> None:
        """Run the module, and add the old names, members and arguments."""
        super().exec_module(module)
        short = module.__name__.removeprefix("chaosblink.")
        if homes := {name: home for home, names in LEFT.get(short, {}).items() for name in names.split()}:
            own = vars(module).get("__getattr__")
            vars(module)["__getattr__"] = moved_names(module.__name__, own, **homes)
        _retired.restore(module, _retired.CHANGED.get(short, {}))


def install() -> None:
    """Install the redirect ahead of Python's file finders."""
    if not any(isinstance(finder, _Redirect) for finder in sys.meta_path):
        sys.meta_path[:0] = [_Redirect(), _Completing]
