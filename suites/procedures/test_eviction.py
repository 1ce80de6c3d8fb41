"""Evictions, as requested by a drain: budgets delay them, and pods that are not ready get no requests."""

from __future__ import annotations

from functools import partial
from typing import Any, NamedTuple

import httpx
import pytest

from blinkchamber.cluster.release_listing import DEFAULT_PORTS
from blinkchamber.conformance import cluster
from blinkchamber.conformance.cluster import BUDGETS, disruption_budgets, pods_covered_by
from chaosblink.injection.driver import rollback
from chaosblink.injection.injection import inject
from chaosblink.platforms import Target
from chaosblink.waiting import until
from suites.procedures.survey import WHOLE_WITHIN_S, roles_when_redundant

pytestmark = pytest.mark.only_on("kubernetes", "evictions, budgets and Services are Kubernetes' own")

ENDED_WITHIN_S = 25.0
"""Pods that do not end in time are killed after 30 s."""
NOTICED_WITHIN_S = 20.0
LEADING = ("leader", "primary", "master", "active")


class Served(NamedTuple):
    """A component behind a Service."""

    component: str
    namespace: str
    service: str


SERVED = (
    Served("identity", "identity", "zitadel"),
    Served("edge", "ingress", "edge"),
    Served("vault", "blinkchamber", "vault"),
)


def evict(client: httpx.Client, pod: dict[str, Any], dry_run: bool) -> httpx.Response:
    """Request an eviction like a drain."""
    metadata = {"name": pod["metadata"]["name"], "namespace": pod["metadata"]["namespace"]}
    body: dict[str, Any] = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata}
    if dry_run:
        body["deleteOptions"] = {"dryRun": ["All"]}
    path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}/eviction"
    return client.post(path, json=body, params={"dryRun": "All"} if dry_run else {})


class Fellows(NamedTuple):
    """Pods of one budget: the one to evict, which is not a leader, and the others."""

    first: dict[str, Any]
    others: list[dict[str, Any]]
    budget: dict[str, Any]


def fellows(target: Target, component: str, roles: dict[str, str]) -> Fellows:
    """Return the pods of a component's largest budget."""
    budget = max(disruption_budgets(target, component), key=lambda one: one["status"]["expectedPods"])
    first, *others = sorted(pods_covered_by(target, budget), key=lambda pod: roles[pod["metadata"]["name"]] in LEADING)
    return Fellows(first, others, budget)


@pytest.mark.disturbs
def test_a_second_eviction_waits_for_the_first(target: Target) -> None:
    """A second pod of a component cannot be evicted until the first is back.

    Evict one pod of each component at the same time; the others may not be evicted until it is back.
    """
    unserved = set(DEFAULT_PORTS) - {one.component for one in SERVED}  # the others are tested with a frozen pod below
    redundant = [component for component in sorted(unserved) if len(target.instances(component)) > 1]
    roles = roles_when_redundant(target)
    held = {component: fellows(target, component, roles) for component in redundant}
    held = {component: pods for component, pods in held.items() if pods.others}
    assert held, "every component has only one pod here, so there is no second eviction"
    codes: dict[str, set[int]] = {}
    with cluster.api_client(target) as client:
        for component, pods in held.items():
            assert evict(client, pods.others[0], dry_run=True).status_code == 201, f"{component}: none was missing"
        try:
            for component, pods in held.items():
                assert evict(client, pods.first, dry_run=False).status_code == 201, component
                codes[component] = {evict(client, pod, dry_run=True).status_code for pod in pods.others}
        finally:
            evicted = {pods.first["metadata"]["uid"] for pods in held.values()}
            until(lambda: not evicted & uids(target), ENDED_WITHIN_S, "the evicted pods end in time", 0.5)
            for pods in held.values():
                until(
                    partial(replaced, target, pods), WHOLE_WITHIN_S, f"{cluster.full_name(pods.first)} is replaced", 0.5
                )
            roles_when_redundant(target)
    assert codes == {component: {429} for component in held}


def uids(target: Target) -> set[str]:
    """Return the UIDs of the running and terminating pods."""
    return {pod["metadata"]["uid"] for pod in cluster.running_server_pods(target)}


def replaced(target: Target, pods: Fellows) -> bool:
    """Return whether the pod was replaced and the budget counts all pods as healthy."""
    metadata = pods.budget["metadata"]
    budget = next(
        one
        for one in cluster.list_objects(target, BUDGETS, (metadata["namespace"],))
        if one["metadata"]["name"] == metadata["name"]
    )
    return pods.first["metadata"]["uid"] not in uids(target) and budget["status"]["disruptionsAllowed"] >= 1


def addresses(target: Target, served: Served) -> set[str]:
    """Return a Service's ready endpoints."""
    slices = cluster.list_objects(target, "apis/discovery.k8s.io/v1:endpointslices", (served.namespace,))
    its_slices = [
        one for one in slices if one["metadata"]["labels"].get("kubernetes.io/service-name") == served.service
    ]
    ready = [end for one in its_slices for end in one.get("endpoints") or [] if end["conditions"].get("ready")]
    return {address for end in ready for address in end["addresses"]}


@pytest.mark.disturbs
def test_a_pod_that_is_not_ready_leaves_its_service_and_holds_its_fellows(target: Target) -> None:
    """A pod that is not ready gets no requests, and its peers cannot be evicted.

    Freeze one server behind each Service: until it thaws, it gets no requests and no other may be evicted.
    """
    roles = roles_when_redundant(target)
    everybody = {one: {instance.address for instance in target.instances(one.component)} for one in SERVED}
    assert {one: addresses(target, one) for one in SERVED} == everybody
    others: dict[Served, list[dict[str, Any]]] = {}
    codes: dict[str, set[int]] = {}
    try:
        for one in SERVED:
            frozen, others[one], _ = fellows(target, one.component, roles)
            inject(target, "pause", f"{one.component}/={frozen['metadata']['name']}", ttl=60.0)
        with cluster.api_client(target) as client:
            for one, pods in others.items():
                sends_to(target, one, {pod["status"]["podIP"] for pod in pods}, "omits the frozen server")
                codes[one.component] = {evict(client, pod, dry_run=True).status_code for pod in pods}
    finally:
        rollback(target)
    for one in SERVED:
        sends_to(target, one, everybody[one], "has all servers again")
    roles_when_redundant(target)
    assert codes == {one.component: {429} for one in SERVED}


def sends_to(target: Target, served: Served, wanted: set[str], what: str) -> None:
    """Wait until a Service sends requests to these addresses."""
    until(lambda: addresses(target, served) == wanted, NOTICED_WITHIN_S, f"{served.service} {what}", 0.3)
