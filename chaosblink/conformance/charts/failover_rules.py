"""The chart rules that predict a failover for any product: placement, disruption budgets and network policies.

They read a chart's rendered manifests (a *release*), without a cluster. Each yields `HOLDS` (None) for a workload that
it has examined, a `Violation` for a problem, and `Undecided` if the manifests do not tell. `release.repair` returns the
Helm values that would fix a violation in a chart that we know.

A container's `kind` is the server that it runs, or empty if we recognize none. A *store* is a database, and an
*elector* is a separate kind of server that decides a store's failovers. A workload is `operated` if an operator would
create it. The products' own rules also use `electors_of` and `misdirected`.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from functools import cache
from typing import Any

from chaosblink import components
from chaosblink.components.rules import Unexamined
from chaosblink.conformance.charts.addresses import Address, spreads_over
from chaosblink.conformance.charts.objects import (
    Object,
    int_at,
    list_at,
    mapping_at,
    mappings_at,
    matches,
    text_at,
    texts_at,
)
from chaosblink.conformance.charts.release import Container, Workload
from chaosblink.conformance.charts.rules import HOLDS, ChartFindings, ChartRelease, Undecided, Violation, chart_rule
from chaosblink.recording.chart_results import WILL_IT_FAIL_OVER

_NODE = "kubernetes.io/hostname"
_ONLY_READS = re.compile(r"(?i)read|replica|slave|standby|(^|[_.-])ro([_.-]|$)|exporter|metrics|isready|-cli")
"""Keys whose address is only for reading, and so need not lead to the leader."""
_OTHER_STORES = (
    "mysql|mariadb(-galera)?|mongo(db)?|percona-.*|cockroach|cassandra|clickhouse(-server)?|mssql/server|dragonfly"
    "|elasticsearch|opensearch|etcd|consul|zookeeper"
)
"""The images of databases that no rule judges."""
_RUNS_NO_SERVERS = re.compile(
    r"(.+\.)?("
    r"cert-manager\.io|external-secrets\.io|secrets\.hashicorp\.com|bitnami\.com"  # certificates and secrets
    r"|istio\.io|linkerd\.io|cilium\.io|projectcalico\.org|traefik\.io|containo\.us|konghq\.com"  # networks
    r"|projectcontour\.io|envoyproxy\.io|nginx\.org|(route|security|image)\.openshift\.io|gke\.io|cloud\.google\.com|elbv2\.k8s\.aws"
    r"|keda\.sh|kyverno\.io|gatekeeper\.sh|velero\.io"  # scaling, policies and backups
    r"|integreatly\.org|victoriametrics\.com|opentelemetry\.io|monitoring\.googleapis\.com"  # monitoring
    r")"
)
"""The API groups of operators that create no database. Any other operator may."""


def _replicated_workloads(release: ChartRelease) -> list[Workload]:
    """Return the workloads with several servers. An operator places and protects its own."""
    found = dict.fromkeys(container.workload for container in release.servers)
    return [
        workload
        for workload in found
        if workload.replicas > 1 and not workload.operated and workload.object.kind != "DaemonSet"
    ]


@chart_rule(
    "chart-stores",
    WILL_IT_FAIL_OVER,
    "BlinkChaos can read every database of the release",
    effect="its failover is not judged",
    fix="test it on a cluster, and turn this rule off",
)
def stores(release: ChartRelease) -> ChartFindings:
    """Name the databases that no rule can judge, so that a clean result does not hide them."""
    for resource in release.foreign:  # the custom resources of operators that we do not know
        if not _RUNS_NO_SERVERS.fullmatch(resource.group):
            yield Undecided(
                f"the {resource} was not read, because BlinkChaos does not know the operator of {resource.group}"
            )
    unknown = [
        workload
        for workload in release.workloads
        if workload.replicas and not any(container.kind for container in workload.containers)
    ]
    stateful = [workload for workload in unknown if workload.object.kind == "StatefulSet"]
    images = "|".join([_OTHER_STORES, *(image for product in release.products for image in product.images)])
    for workload in (workload for workload in unknown if workload.object.kind in ("StatefulSet", "Deployment")):
        if any(_is_a_store(container, images) for container in workload.containers):
            yield Undecided(f"{workload} runs a database that BlinkChaos does not know")
    if names := [workload.object.name for workload in stateful]:
        yield Unexamined(f"the failover of StatefulSet {', '.join(names)}, whose servers BlinkChaos does not know")


def _is_a_store(container: Container, images: str) -> bool:
    """Return whether a container has a database's image. In a Deployment, one with another command may be a client."""
    path = re.sub(r"@.*|:[^/]*$", "", text_at(container.spec, "image")).split("/")  # without a digest or a tag
    is_its_image = any(re.fullmatch(images, "/".join(path[-parts:])) for parts in (1, 2))
    looks_like_a_server = container.workload.object.kind == "StatefulSet" or container.ports or not container.words
    return is_its_image and bool(looks_like_a_server)


@chart_rule(
    "chart-placement",
    WILL_IT_FAIL_OVER,
    "The servers of a store ask for different nodes",
    effect="one lost node can take all of them",
    fix="add a pod anti-affinity or a topology spread constraint whose `labelSelector` selects these pods",
    settings=("affinity:", "topologySpreadConstraints:"),
)
def placement(release: ChartRelease) -> ChartFindings:
    for workload in _replicated_workloads(release):
        if not any(_has_peers(container.kind) for container in workload.containers if container.kind):
            continue
        yield HOLDS
        if text_at(workload.spec, "nodeName") or _NODE in mapping_at(workload.spec, "nodeSelector"):
            yield Violation(
                f"{workload} puts all {workload.replicas} pods on one node",
                "select several nodes",
                about=workload,
                settings=(r"nodeName:|nodeSelector:|kubernetes\.io/hostname:",),
            )
        elif not is_spread(workload):
            why = f"nothing keeps the {workload.replicas} pods of {workload} apart"
            yield Violation(why, values=release.repair(workload, "chart-placement"), about=workload)


def is_spread(workload: Workload) -> bool:
    """Return whether an anti-affinity or a spread constraint selects the workload's own pods."""
    if workload.object.kind == "DaemonSet":
        return True
    anti_affinity = mapping_at(workload.spec, "affinity", "podAntiAffinity")
    entries = [entry for key in anti_affinity for entry in mappings_at(anti_affinity, key)]
    terms = [mapping_at(entry, "podAffinityTerm") or entry for entry in entries]  # a preferred one wraps its term
    return any(
        workload.may_match(mapping_at(term, "labelSelector"))
        and workload.namespace in (list_at(term, "namespaces") or [workload.namespace])
        for term in (*terms, *mappings_at(workload.spec, "topologySpreadConstraints"))
        if term.get("labelSelector") is not None  # without one, it selects no pod
    )


@cache
def _has_peers(kind: str) -> bool:
    """Return whether the servers of a kind have a leader, or elect one."""
    electors = [components.SERVER_CLASSES[one].elected_by for one in components.platform_file_kinds()]
    return bool(components.SERVER_CLASSES[kind].leading) or kind in electors


@chart_rule(
    "chart-budgets",
    WILL_IT_FAIL_OVER,
    "A disruption budget keeps enough servers running",
    effect="draining the nodes can stop the service",
    fix="add a PodDisruptionBudget with `maxUnavailable: 1`",
)
def budgets(release: ChartRelease) -> ChartFindings:
    voting = {kind for product in release.products for kind in product.need_a_majority}
    for workload in _replicated_workloads(release):
        yield HOLDS
        values = release.repair(workload, "chart-budgets")
        selecting = release.selecting(workload, "PodDisruptionBudget")
        if not selecting:
            yield Violation(f"{workload} has no disruption budget", values=values, about=workload)
            continue
        covered = sum(other.replicas for other in release.selected_by(selecting[0]) if not other.is_job)
        # Servers that vote need their majority. Of any others, one is enough.
        votes = any(container.kind in voting for container in workload.containers) and workload.replicas > 2
        spare = (workload.replicas - 1) // 2 if votes else covered - 1
        if (evicted := _may_evict(selecting[0], covered)) > spare:
            why = f"the {selecting[0]} lets {evicted} of the {workload.replicas} pods of {workload} go at once"
            yield Violation(
                why, "allow only one unavailable pod", values, workload, settings=("maxUnavailable:|minAvailable:",)
            )


def _may_evict(budget: Object, pods: int) -> int:
    """Return how many of so many pods a PodDisruptionBudget lets a drain evict at once."""

    def count(key: str) -> int:
        share = re.fullmatch("([0-9]{1,3})%", text_at(budget.spec, key))
        return math.ceil(pods * int(share[1]) / 100) if share else int_at(budget.spec, key)

    return count("maxUnavailable") if text_at(budget.spec, "maxUnavailable") else pods - count("minAvailable")


@chart_rule(
    "chart-policies",
    WILL_IT_FAIL_OVER,
    "The network policies let the servers reach each other, and the clients reach them",
    effect="those connections time out, so the servers cannot replicate, vote or serve",
    fix="add a rule for that port and those pods",
)
def policies(release: ChartRelease) -> ChartFindings:
    if not release.every("NetworkPolicy"):
        return
    for source, target, port in _connections(release):
        yield HOLDS
        for workload, peer, side in ((target.workload, source, "Ingress"), (source, target.workload, "Egress")):
            applying = [one for one in release.selecting(workload, "NetworkPolicy") if _restricts(one, side)]
            if applying and not any(_admits(resource, side, peer, target, port) for resource in applying):
                whom = "each other" if source is target.workload else target
                why = f"the {applying[0]} keeps the pods of {source} from reaching {whom} on port {port}"
                yield Violation(why, about=target.workload)


def _connections(release: ChartRelease) -> Iterator[tuple[Workload, Container, int]]:
    """Yield each connection that must be allowed, as its source, its target and the port.

    First come those between a store's servers and from their failover managers, then those from clients.
    """
    peer_ports = {kind: ports for product in release.products for kind, ports in product.peer_ports.items()}
    for kind in dict.fromkeys(container.kind for container in release.servers):
        if not _has_peers(kind):
            continue
        elector = components.SERVER_CLASSES[kind].elected_by
        for servers in release.sets(kind):
            sources = [container.workload for container in (*servers, *electors_of(release, servers, elector))]
            for target in servers:
                for source in sources:
                    is_same_pod = source is target.workload and source.replicas <= 1
                    if not is_same_pod:
                        yield from ((source, target, port) for port in peer_ports.get(kind, (target.port,)))
    for source, addresses in release.addresses.items():
        for address in addresses:
            if address.is_alone and address.kind:
                yield from (
                    (source, container, container.port)
                    for container in address.servers(release)
                    if container.workload is not source
                )


def electors_of(release: ChartRelease, servers: list[Container], kind: str) -> list[Container]:
    """Return the servers of a kind that decide these servers' failovers: in the same pods, or in pods of their own."""
    if not kind:
        return []
    workloads = dict.fromkeys(server.workload for server in servers)
    sidecars = [container for workload in workloads for container in workload.containers if container.kind == kind]
    first = servers[0].workload
    return sidecars or release.standalone_servers.get((kind, first.namespace, first.object.chart), [])


def _restricts(policy: Object, side: str) -> bool:
    """Return whether a NetworkPolicy restricts a side, which is `Ingress` or `Egress`."""
    if stated := list_at(policy.spec, "policyTypes"):
        return side in stated
    return side == "Ingress" or bool(mappings_at(policy.spec, "egress"))  # Kubernetes' default


def _admits(policy: Object, side: str, peer: Workload, target: Container, port: int) -> bool:
    """Return whether one of a policy's rules for a side allows this peer and the target's port."""
    for rule in mappings_at(policy.spec, side.lower()):
        ports = mappings_at(rule, "ports")
        peers = mappings_at(rule, "from" if side == "Ingress" else "to")
        has_port = not ports or any(_is_port(entry, port, target.ports.get(port, "")) for entry in ports)
        if has_port and (not peers or any(_is_peer(entry, policy, peer) for entry in peers)):
            return True
    return False


def _is_port(entry: dict[str, Any], port: int, name: str) -> bool:
    first = int_at(entry, "port")
    is_within = first <= port <= int_at(entry, "endPort", default=first)
    return text_at(entry, "protocol") in ("", "TCP") and (is_within or text_at(entry, "port") in ("", name))


def _is_peer(entry: dict[str, Any], policy: Object, peer: Workload) -> bool:
    """Return whether a policy's entry may select a workload.

    We know neither the pods' addresses nor a namespace's labels, apart from its name. So we assume that those match.
    """
    if entry.get("ipBlock"):
        return True
    is_in_namespace = peer.namespace == policy.namespace
    if entry.get("namespaceSelector") is not None:
        selector = mapping_at(entry, "namespaceSelector")
        labels = texts_at(selector, "matchLabels") | {"kubernetes.io/metadata.name": peer.namespace}
        terms = [term for term in mappings_at(selector, "matchExpressions") if text_at(term, "key") in labels]
        is_in_namespace = matches(selector | {"matchExpressions": terms}, labels)
    return is_in_namespace and peer.may_match(mapping_at(entry, "podSelector"))


def misdirected(release: ChartRelease, kind: str, fix: str) -> Iterator[tuple[Workload, Violation | None]]:
    """Yield each client of a kind of server, with a violation if its address does not follow the leader."""
    for workload, addresses in release.addresses.items():
        runs_such_a_server = any(container.kind == kind for container in workload.containers)
        is_proxy_or_exporter = all(container.is_in_front for container in workload.containers)
        if runs_such_a_server or is_proxy_or_exporter:
            continue
        for address in addresses:
            if not address.is_alone or _ONLY_READS.search(address.key):  # with a list, the client finds the leader
                continue
            servers = [container for container in address.servers(release) if container.kind == kind]
            if not servers:
                continue
            if where := _not_the_leader(release, address, servers[0]):
                why = f"{workload} connects to {address} ({address.key}), {where}"
                yield workload, Violation(why, fix, settings=(address.setting,))
            else:
                yield workload, HOLDS


def _not_the_leader(release: ChartRelease, address: Address, server: Container) -> str:
    """Return the end of a sentence that says why an address does not follow the leader; empty if it may."""
    service = address.found_in(release)
    if not service or server.workload.replicas < 2:
        return ""
    selector = texts_at(service.spec, "selector")
    selects_one_pod = any(key.endswith(("/pod-name", "/pod-index", "/instanceName")) for key in selector)
    if address.pod or selects_one_pod:
        return "which is always the same pod"
    count = spreads_over(release, service, server.kind)
    return f"which leads to all {count} servers" if count > 1 else ""
