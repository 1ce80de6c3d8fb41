"""Pods, healthy: labels, requests and limits, probes, placement, and security restrictions."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import Any

import pytest

from blinkchamber.chart import chart_names
from blinkchamber.cluster.release_listing import DEFAULT_PORTS, layout_for
from blinkchamber.components.identity import runs_real_zitadel
from blinkchamber.components.vault import is_hashicorp
from blinkchamber.conformance import cluster
from blinkchamber.conformance.exposure import does_not_apply, instances_or_skip, needs_our_chart
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.names import COMPONENT_LABEL

pytestmark = pytest.mark.only_on("kubernetes", "pods are objects of Kubernetes")

DEPENDS_ON_NOBODY = ("edge",)
"""Components whose liveness and readiness are the same, like those `servers` that have no check of their own."""
PEERS_FAULTS_LAST_S = 60
"""A liveness probe must not kill a server because its peers fail, or because it is frozen for a while."""
HUNG_EDGE_S = 20
"""An edge must be killed sooner, because its clients' sessions hang with it."""


def servers(target: Target, component: str) -> list[tuple[str, dict[str, Any]]]:
    """Return the name and the server's container of each pod of a component."""
    found = [
        (cluster.full_name(pod), box)
        for pod in cluster.running_server_pods(target)
        if (layout := layout_for(pod["metadata"]["labels"])).component == component
        for box in pod["spec"]["containers"]
        if box["name"] == layout.container
    ]
    assert found, f"no pod of {component} runs"
    return found


def test_every_instance_carries_the_platforms_label(target: Target) -> None:
    """Every server's pod has the platform's label.

    `kubectl get pods -A -l app.kubernetes.io/part-of=blinkchamber-platform` must show all instances.
    """
    label, value = chart_names.PART_OF_LABEL
    labelled = {
        pod["metadata"]["name"]
        for pod in cluster.platform_pods(target)
        if pod["metadata"]["labels"].get(label) == value
    }
    assert {instance.name for instance in target.instances()} - labelled == set()


def test_every_pod_of_the_platforms_namespaces_carries_it_too(target: Target) -> None:
    """Every pod in the platform's namespaces has the platform's label."""
    label, value = chart_names.PART_OF_LABEL
    assert [
        cluster.full_name(p) for p in cluster.platform_pods(target) if p["metadata"]["labels"].get(label) != value
    ] == []


def test_every_container_asks_for_what_it_needs_and_has_a_limit(target: Target) -> None:
    """Every container has requests and limits for CPU and memory."""
    lacking = [
        f"{cluster.full_name(pod)} {box['name']}: {kind} {what}"
        for pod in cluster.platform_pods(target)
        for box in cluster.containers_of(pod)
        for kind in ("requests", "limits")
        for what in ("cpu", "memory")
        if what not in box.get("resources", {}).get(kind, {})
    ]
    assert lacking == []


@pytest.mark.parametrize("component", DEFAULT_PORTS)
def test_requests_and_limits_are_those_of_the_values(target: Target, component: str) -> None:
    """Resource requests and limits match the chart's values."""
    usual, own = target.settings["resources"], target.settings["servers"].get(component, {})
    size = "zitadel" if component == "identity" and runs_real_zitadel(target.settings) else component
    if component in ("vault", "backup") and is_hashicorp(target.settings):
        size = "hashicorp"
    wanted = own.get("resources") or usual.get(size, usual["server"])
    for name, box in servers(target, component):
        assert box["resources"] == wanted, name


@pytest.mark.parametrize("component", DEFAULT_PORTS)
def test_probes_ask_the_server(target: Target, component: str) -> None:
    """Pods have startup, readiness and liveness probes with suitable timing."""
    needs_our_chart(target, component)
    for name, box in servers(target, component):
        assert {"startupProbe", "readinessProbe", "livenessProbe"} <= set(box), name
        ready, alive = box["readinessProbe"], box["livenessProbe"]
        asks = ("httpGet", "exec", "tcpSocket")
        if component not in (*DEPENDS_ON_NOBODY, *target.settings["servers"]):
            assert {key: ready.get(key) for key in asks} != {key: alive.get(key) for key in asks}, name
        assert ready["periodSeconds"] * ready["failureThreshold"] <= 20, f"{name} is marked unready too late"
        patience = alive["periodSeconds"] * alive["failureThreshold"]
        assert patience <= HUNG_EDGE_S if component == "edge" else patience >= PEERS_FAULTS_LAST_S, name


def by_workload(target: Target) -> dict[tuple[str, str], dict[str, str]]:
    """Return the nodes of all pods, by namespace and name of their workload."""
    found: dict[tuple[str, str], dict[str, str]] = defaultdict(dict)
    for pod in cluster.running_server_pods(target):
        metadata = pod["metadata"]
        found[metadata["namespace"], metadata["labels"][cluster.NAME]][metadata["name"]] = pod["spec"]["nodeName"]
    assert len(found) >= len([name for name in DEFAULT_PORTS if target.instances(name)])
    return found


def test_no_two_of_up_to_three_pods_share_a_node(target: Target) -> None:
    """Workloads of up to three pods are spread over different nodes.

    Redis servers of different sets may share a node, because separating the servers of a set has priority.
    """
    shared = {}
    for (_, name), places in by_workload(target).items():
        together = max(Counter(places.values()).values())
        if len(places) <= 3 and together > (2 if name in ("redis-master", "redis-replica") else 1):
            shared[name] = places
    assert shared == {}


def test_a_redis_master_and_its_replica_never_share_a_node(target: Target) -> None:
    """A Redis master and its replica run on different nodes."""
    places = defaultdict(list)
    for instance in instances_or_skip(target, "redis"):
        places[instance.ordinal].append(instance.node)
    assert places
    assert {number: nodes for number, nodes in places.items() if len(set(nodes)) < len(nodes)} == {}


def test_the_suites_node_carries_nothing_of_the_platform(target: Target) -> None:
    """The node of our test clients runs no server of the platform except an edge."""
    if not target.settings["scheduling"]["avoidSuiteNode"]:
        does_not_apply("scheduling.avoidSuiteNode is false: the suite's node may run pods that fit nowhere else")
    with cluster.api_client(target) as client:
        answer = client.get(
            "/api/v1/nodes", params={"labelSelector": f"{names.SUITE_NODE_LABEL}=true"}
        ).raise_for_status()
    suites = {node["metadata"]["name"] for node in answer.json()["items"]}
    assert suites
    intruders = [pod for pod in cluster.running_server_pods(target) if pod["spec"]["nodeName"] in suites]
    assert [
        cluster.full_name(pod) for pod in intruders if pod["metadata"]["labels"].get(COMPONENT_LABEL) != "edge"
    ] == []


def test_every_node_with_a_server_has_its_own_edge(target: Target) -> None:
    """Every node that runs a server also runs an edge."""
    edges = {instance.node for instance in instances_or_skip(target, "edge")}
    with cluster.api_client(target) as client:
        service = client.get("/api/v1/namespaces/ingress/services/edge").raise_for_status().json()
    if service["spec"].get("trafficDistribution") != "PreferSameNode":
        pytest.skip("clients use any edge: edge.everyNode is false, or Kubernetes is older than 1.34")
    assert {instance.node for instance in target.instances()} - edges == set(), "upgrade the release to add edges"


def test_no_container_may_more_than_serve(target: Target) -> None:
    """Every container runs with only the privileges that it needs.

    No root (except Postfix), no capabilities, no privilege escalation, and a read-only root file system.
    """
    for pod in cluster.platform_pods(target):
        whole = pod["spec"].get("securityContext", {})
        for box in cluster.containers_of(pod):
            name, mine = f"{cluster.full_name(pod)} {box['name']}", box.get("securityContext", {})
            as_root = (
                pod["metadata"]["labels"].get("app.kubernetes.io/component") in chart_names.NAMESPACES_ALLOWING_ROOT
            )
            assert mine.get("runAsNonRoot", whole.get("runAsNonRoot")) is not as_root, name
            assert mine.get("allowPrivilegeEscalation") is False, name
            assert mine.get("readOnlyRootFilesystem") is True, name
            assert mine.get("capabilities", {}).get("drop") == ["ALL"], name
            assert bool(mine.get("capabilities", {}).get("add")) == as_root, name
            profile = mine.get("seccompProfile", whole.get("seccompProfile", {}))
            assert profile.get("type") == "RuntimeDefault", name


def test_no_namespace_of_the_platform_admits_more(target: Target) -> None:
    """Every namespace enforces the strictest Pod Security level that its pods allow."""
    with cluster.api_client(target) as client:
        for namespace in chart_names.PLATFORM_NAMESPACES:
            labels = client.get(f"/api/v1/namespaces/{namespace}").raise_for_status().json()["metadata"]["labels"]
            admits = "baseline" if namespace in chart_names.NAMESPACES_ALLOWING_ROOT.values() else "restricted"
            assert labels.get("pod-security.kubernetes.io/enforce") == admits, namespace
