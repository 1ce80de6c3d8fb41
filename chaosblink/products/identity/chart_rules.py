"""Checks whether a Helm chart's ZITADEL will start and fail over, from its rendered manifests (the *release*).

Each rule yields `HOLDS` (None) for a thing that it has examined, a `Violation` for a problem, and `Undecided` if the
manifests do not tell. A violation's `settings` are patterns that locate its cause in the chart.

A container's `searchable_text` is its command, variables and files together. Its `unseen_settings` names a ConfigMap
or Secret that it uses, but that the manifests lack.
"""

from __future__ import annotations

import re

from chaosblink.components.installers import COMPONENT_LABEL
from chaosblink.conformance.charts.failover_rules import is_spread
from chaosblink.conformance.charts.objects import mapping_at
from chaosblink.conformance.charts.release import Container, Workload
from chaosblink.conformance.charts.rules import (
    HOLDS,
    REPLICAS_PATTERN,
    ChartFindings,
    ChartRelease,
    ChartSupport,
    HelmValues,
    Undecided,
    Violation,
    chart_rule,
)
from chaosblink.conformance.charts.start_rules import is_installed_after_hook
from chaosblink.recording.chart_results import WILL_IT_FAIL_OVER, WILL_IT_START

_DATABASE = re.compile(
    r"""(?im)^ZITADEL_DATABASE_\w+_(HOST|DSN)=|^["']?Database["']?:\s*(\n[ \t].*)*?\n[ \t]+(Host|DSN):|"Database":"""
)
"""A database host or DSN in ZITADEL's variables, YAML or JSON."""


def _zitadels(release: ChartRelease) -> list[Container]:
    """Return ZITADEL's servers and its Jobs."""
    containers = [
        container for workload in release.workloads for container in workload.containers if container.image == "zitadel"
    ]
    return [
        container for container in containers if re.search(r"\b(start|init|setup)\b", " ".join(container.command_line))
    ]


def _is_misplaced(workload: Workload) -> bool:
    """Return whether its spread constraints select only other pods. Without any, the scheduler spreads them itself."""
    return bool(workload.spec.get("topologySpreadConstraints")) and not is_spread(workload)


def repairs_for(workload: Workload) -> dict[str, HelmValues]:
    """Return the Helm values for each repair by its name, if the workload comes from a chart that we know."""
    if not workload.object.source or not any(container.image == "zitadel" for container in workload.containers):
        return {}
    if workload.labels.get(COMPONENT_LABEL) in ("init", "setup"):
        later = {"annotations": {"helm.sh/hook": "post-install,pre-upgrade"}}
        return {"chart-hooks": {"initJob": later, "setupJob": later}}
    if workload.labels.get(COMPONENT_LABEL) != "start":
        return {}
    spread = {"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway"}
    own = spread | {"labelSelector": mapping_at(workload.object.spec, "selector")}
    apart = {"topologySpreadConstraints": [own]} if _is_misplaced(workload) else {}
    two = {"replicaCount": 2} if workload.replicas == 1 else {}
    return {"chart-budgets": {"pdb": {"enabled": True, "minAvailable": 1}}, "identity-replicas": two | apart}


CHART_SUPPORT = ChartSupport(repairs=repairs_for)


@chart_rule(
    "identity-database",
    WILL_IT_START,
    "ZITADEL knows its database",
    effect="ZITADEL looks for PostgreSQL in its own pod, and exits",
    fix="set `Database.Postgres.Host`, with a user and a password, in ZITADEL's configuration",
    usual_key="zitadel.configmapConfig.Database.Postgres.Host",
)
def database(release: ChartRelease) -> ChartFindings:
    for container in _zitadels(release):
        unreadable_files = (value.origin for value in container.files.values() if value.text is None)
        has_proxy = any(other.is_proxy_or_exporter for other in container.workload.all_containers)
        if _DATABASE.search(container.searchable_text):
            yield HOLDS
        elif source := container.unseen_settings or next(unreadable_files, ""):
            yield Undecided(f"{container} may get its database from {source}")
        elif has_proxy or "/vault/secrets" in " ".join(container.command_line):
            yield Undecided(f"{container} may get its database from another container")
        else:
            hook = container.workload.object
            later = [
                server
                for server in release.servers_of_kind("postgresql")
                if is_installed_after_hook(server.workload.object, hook)
            ]
            too_early = f", and as a pre-install hook it runs before {later[0]} exists" if later else ""
            yield Violation(f"{container} has no database setting{too_early}")


@chart_rule(
    "identity-masterkey",
    WILL_IT_START,
    "ZITADEL's master key has 32 bytes",
    effect="ZITADEL exits at once",
    fix="give it a key of exactly 32 bytes",
    usual_key="zitadel.masterkey",
)
def masterkey(release: ChartRelease) -> ChartFindings:
    for container in _zitadels(release):
        if (key := container.variables.get("ZITADEL_MASTERKEY")) and key.text is not None:
            # For a literal variable, the workload is at fault. Otherwise it is the Secret that the message names.
            at = container.workload.object if key.origin.startswith("the variable") else None
            yield HOLDS if len(key.text) == 32 else Violation(f"{key.origin} does not have 32 bytes", at_fault=at)


@chart_rule(
    "identity-replicas",
    WILL_IT_FAIL_OVER,
    "Identity has a second server, on another node",
    effect="nobody can log in for as long as that pod or node is down",
    fix="run at least two",
    experiment="identity-node-kill",
    settings=(REPLICAS_PATTERN,),
)
def replicas(release: ChartRelease) -> ChartFindings:
    for container in release.servers_of_kind("identity"):
        workload = container.workload
        values = release.repair_values(workload, "identity-replicas")
        yield HOLDS
        if workload.replicas == 1:
            yield Violation(f"{container} has one pod", values=values)
        elif workload.replicas and _is_misplaced(workload):
            why = f"nothing keeps the {workload.replicas} pods of {container} apart"
            yield Violation(
                why,
                "let its topology spread constraint select these pods",
                values,
                settings=("topologySpreadConstraints:",),
            )
