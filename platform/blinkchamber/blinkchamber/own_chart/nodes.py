"""Fits a kind cluster to a user's chart, for `chaosblink run --chart`.

`count_needed` imitates the scheduler on the rendered chart to find the number of nodes. `label_and_taint` and
`imitate_storage` then give the new cluster the node labels and storage classes that the chart asks for.

A `Release` is the rendered chart. A `Workload` has a pod's `spec`, and `operated` is its custom resource if an
operator makes its pods. `text_at`, `mapping_at` and the like read a path of keys, and return something empty if it
is missing. The suite is BlinkChaos itself, which gets a node of its own.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple

import psutil
from kubernetes.utils import parse_quantity

from chaosblink.conformance.charts.objects import (
    as_text,
    flattened,
    int_at,
    list_at,
    mapping_at,
    mappings_at,
    text_at,
    texts_at,
)
from chaosblink.conformance.charts.release import Release, Workload
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.agent_placement import REQUIRED
from chaosblink.platforms.kubernetes.api import CORE, REPLACE_PATCH, Api, Conflict
from chaosblink.platforms.kubernetes.changes import reserved_and_other_nodes

MIN_NODES, MAX_NODES = 3, 8
"""The number of nodes for the chart's pods. The suite has one more."""
_MAX_PODS_PER_NODE = 100
_HOSTNAME_LABEL = "kubernetes.io/hostname"
_SET_BY_KUBELET = (_HOSTNAME_LABEL, "kubernetes.io/os", "kubernetes.io/arch")
_STORAGE_CLASSES_PATH = "/apis/storage.k8s.io/v1/storageclasses"
_ADVICE = "lower the requests or the replicas in a further values file"


class Resources(NamedTuple):
    """An amount of CPU and memory."""

    cores: float
    gib: float

    def __str__(self) -> str:
        return f"{round(self.cores, 2):g} cores and {round(self.gib, 1):g} GiB"

    def less(self, other: Resources) -> Resources:
        return Resources(self.cores - other.cores, self.gib - other.gib)

    def holds(self, other: Resources) -> bool:
        return min(self.less(other)) >= 0


_RESERVED_ON_CONTROL_PLANE, _RESERVED_ON_WORKER = Resources(0.6, 0.5), Resources(0.4, 0.5)
"""Upper limits for what Kubernetes' own pods and our agent request on a node."""


def machine_resources() -> Resources:
    """Return what each of kind's nodes offers: the whole machine, although they share it."""
    return Resources(psutil.cpu_count() or 1, psutil.virtual_memory().total / 2**30)


def count_needed(release: Release, node: Resources) -> int:
    """Return the number of nodes for the chart's pods; PlatformError if they do not fit on the most."""
    for workload in (one for one in release.workloads if one.replicas):
        free = node.less(_RESERVED_ON_WORKER)
        asked = _pod_requests(workload)
        if not free.holds(asked):
            raise PlatformError(f"a pod of {workload} requests {asked}, but a node here has {free} free: {_ADVICE}")
    servers = sorted(_long_running_workloads(release), key=_pod_requests, reverse=True)
    if sum(one.replicas for one in servers) > MAX_NODES * _MAX_PODS_PER_NODE:
        raise PlatformError(f"the chart has more than {MAX_NODES * _MAX_PODS_PER_NODE} pods: {_ADVICE}")
    for count in range(MIN_NODES, MAX_NODES + 1):
        free_by_node = [node.less(_RESERVED_ON_CONTROL_PLANE)] + [node.less(_RESERVED_ON_WORKER)] * (count - 1)
        unschedulable = _first_unschedulable(servers, free_by_node)
        if not unschedulable:
            return count
    raise PlatformError(f"the pods of {unschedulable} do not all fit on {MAX_NODES} nodes with {node} each: {_ADVICE}")


def overbooking_warnings(release: Release, available: Resources) -> Iterator[str]:
    """Yield a sentence if the pods together request more than the machine has."""
    requests = [(_pod_requests(workload), workload.replicas) for workload in _long_running_workloads(release)]
    cores = sum(request.cores * replicas for request, replicas in requests)
    gib = sum(request.gib * replicas for request, replicas in requests)
    total = Resources(cores, gib)
    if not available.holds(total):
        yield f"The chart's pods request {total}, but kind's nodes share {available}, so times may be longer."


def _long_running_workloads(release: Release) -> list[Workload]:
    return [one for one in release.workloads if not one.is_job and one.object.kind != "DaemonSet"]


def _pod_requests(workload: Workload) -> Resources:
    """Return what the scheduler reserves for one pod. A limit without a request counts as one."""

    def amount(resources: dict[str, Any], key: str) -> float:
        written = text_at(resources, "requests", key) or text_at(resources, "limits", key) or "0"
        try:
            return float(parse_quantity(written))
        except ValueError:
            raise PlatformError(f"{workload} requests {written[:20]!r} of {key}, which is no quantity") from None

    def total(key: str) -> float:
        running = sum(amount(mapping_at(container.spec, "resources"), key) for container in workload.containers)
        running += amount(mapping_at(workload.operated, "spec", "resources"), key)
        # Init containers run one at a time, before the others.
        initial = [amount(mapping_at(container.spec, "resources"), key) for container in workload.init_containers]
        return max([running, *initial])

    return Resources(total("cpu"), total("memory") / 2**30)


def _first_unschedulable(servers: list[Workload], free: list[Resources]) -> Workload | None:
    """Put each pod on the emptiest node that admits it, as the scheduler does. Return the first that finds none."""
    placed: list[list[Workload]] = [[] for _ in free]
    for workload in servers:
        asked = _pod_requests(workload)
        for _ in range(workload.replicas):
            roomy = [node for node, room in enumerate(free) if room.holds(asked)]
            if not (possible := [node for node in roomy if _placement_allows(placed[node], workload)]):
                return workload
            chosen = max(possible, key=lambda node: (free[node], -len(placed[node])))
            free[chosen] = free[chosen].less(asked)
            placed[chosen].append(workload)
    return None


def _placement_allows(neighbours: list[Workload], workload: Workload) -> bool:
    """Return whether spread constraints and anti-affinity allow one more pod on a node with these pods."""
    for spread in mappings_at(workload.spec, "topologySpreadConstraints"):
        is_binding = text_at(spread, "whenUnsatisfiable") != "ScheduleAnyway"
        if text_at(spread, "topologyKey") == _HOSTNAME_LABEL and is_binding:
            # The suite's node counts as a host without such pods, so the skew is simply their number on this node.
            skew = sum(_selects(workload, spread, other) for other in neighbours)
            if skew >= int_at(spread, "maxSkew", default=1):
                return False
    return not any(_avoids(workload, other) or _avoids(other, workload) for other in set(neighbours))


def _avoids(workload: Workload, other: Workload) -> bool:
    """Return whether the pods of a workload must not share a node with those of `other`."""
    if workload is other and text_at(workload.operated, "spec", "affinity", "podAntiAffinityType") == "required":
        return True
    return any(
        _selects(workload, term, other) for term in mappings_at(workload.spec, "affinity", "podAntiAffinity", REQUIRED)
    )


def _selects(workload: Workload, term: dict[str, Any], other: Workload) -> bool:
    """Return whether an affinity term or spread constraint of a workload matches the pods of `other`."""
    is_in_namespace = other.namespace in (list_at(term, "namespaces") or [workload.namespace])
    return (
        is_in_namespace and term.get("labelSelector") is not None and other.may_match(mapping_at(term, "labelSelector"))
    )


def labels_by_node(release: Release, count: int) -> list[dict[str, str]]:
    """Return the labels for each of `count` nodes, so that the chart's pods can be scheduled.

    The values that pods select are dealt out to the nodes in turn. A key without values, such as the zone over which
    pods are spread, gets another value on each node.
    """
    wanted: dict[str, list[str]] = {}
    for workload in release.workloads:
        for key, values in _wanted_labels(workload):
            wanted.setdefault(key, []).extend(values)
    one_per_node = [f"kind-{node + 1}" for node in range(count)]
    choices = {
        key: list(dict.fromkeys(values)) or one_per_node
        for key, values in wanted.items()
        if key not in ("", names.SUITE_NODE_LABEL, *_SET_BY_KUBELET)
    }
    return [{key: values[node % len(values)] for key, values in choices.items()} for node in range(count)]


def _wanted_labels(workload: Workload) -> Iterator[tuple[str, list[str]]]:
    """Yield each node label that a workload needs, with the values that it accepts; none if any value will do."""
    for key, value in texts_at(workload.spec, "nodeSelector").items():
        yield key, [value]
    terms = mappings_at(workload.spec, "affinity", "nodeAffinity", REQUIRED, "nodeSelectorTerms")
    for term in terms[:1]:  # the terms are alternatives, so it is enough to satisfy the first
        for expression in mappings_at(term, "matchExpressions"):
            if text_at(expression, "operator") in ("In", "Exists"):
                yield text_at(expression, "key"), [as_text(value) for value in list_at(expression, "values")]
    anti_affinities = mappings_at(workload.spec, "affinity", "podAntiAffinity", REQUIRED)
    for rule in (*anti_affinities, *mappings_at(workload.spec, "topologySpreadConstraints")):
        yield text_at(rule, "topologyKey"), []


def storage_classes(release: Release) -> list[str]:
    """Return the storage classes that the chart names and does not make."""
    specs = [spec for one in release.objects for spec in (one.spec, *mappings_at(one.spec, "volumeClaimTemplates"))]
    fields = [(path[-1], value) for spec in specs for path, value in flattened(spec)]
    named = {str(value) for key, value in fields if key in ("storageClassName", "storageClass") and value}
    return sorted(named - {one.name for one in release.every("StorageClass")})


def label_and_taint(api: Api, release: Release) -> Iterator[str]:
    """Open all nodes but the suite's to the chart's pods, and yield a sentence on each thing that is imitated."""
    suite_nodes, others = reserved_and_other_nodes(api)
    chosen = labels_by_node(release, len(others))
    for node, node_labels in zip(others, chosen, strict=True):
        _patch_node(api, node, {"metadata": {"labels": node_labels}, "spec": {"taints": None}})
    for node in suite_nodes:
        _patch_node(api, node, {"spec": {"taints": [{"key": names.SUITE_NODE_LABEL, "effect": "NoSchedule"}]}})
    if chosen[0]:
        yield f"kind's nodes got the labels that the chart asks for: {', '.join(chosen[0])}."


def imitate_storage(api: Api, release: Release) -> Iterator[str]:
    """Create the storage classes that the cluster lacks, and yield a sentence on each."""
    for name in storage_classes(release):
        body = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": name}}
        local = {"provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer"}
        with suppress(Conflict):
            api.ask(f"create storage class {name}", _STORAGE_CLASSES_PATH, "POST", body | local)
            yield f"A folder on each node stands in for the storage class {name}."


def _patch_node(api: Api, node: str, body: dict[str, Any]) -> None:
    api.ask(f"change node {node}", f"{CORE}/nodes/{node}", "PATCH", body, REPLACE_PATCH)
