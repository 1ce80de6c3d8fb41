"""Reads the cluster of a running BlinkChamber through the Kubernetes API, for the conformance tests in suites/."""

from __future__ import annotations

import ssl
from collections.abc import Iterator
from contextlib import contextmanager

import httpx

from blinkchamber.chart import chart_names
from blinkchamber.chart.upstream_products import pinned_releases
from blinkchamber.cluster.release_listing import layout_for
from blinkchamber.cluster.target import ReleaseTarget
from chaosblink.components.tls import without_strict_x509
from chaosblink.instances import PlatformError
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes.api import Json

API_TIMEOUT_S = 15.0
NAME, INSTANCE = "app.kubernetes.io/name", "app.kubernetes.io/instance"
MAKERS_RELEASES = {product["name"] for product in pinned_releases()}


def as_release(target: Target) -> ReleaseTarget:
    if not isinstance(target, ReleaseTarget):
        raise PlatformError(f"platform {target.name!r} is not in a cluster")
    return target


@contextmanager
def api_client(target: Target, token: str = "") -> Iterator[httpx.Client]:
    """Yield a client of the cluster's API with the run's own rights, or with those of a token.

    It never raises for a status: forbidden requests return 403.
    """
    api = as_release(target).api
    trust = without_strict_x509(ssl.create_default_context(cafile=api.configuration.ssl_ca_cert))
    if api.configuration.cert_file and not token:  # how users authenticate from outside the cluster
        trust.load_cert_chain(api.configuration.cert_file, api.configuration.key_file)
    with httpx.Client(
        base_url=api.configuration.host,
        verify=trust,
        headers={"Authorization": f"Bearer {token}"} if token else api.credentials(),
        timeout=API_TIMEOUT_S,
        trust_env=False,
    ) as client:
        yield client


def list_objects(target: Target, resource: str, namespaces: tuple[str, ...] = ()) -> list[Json]:
    """Return all objects of a resource in these namespaces, by default the platform's; PlatformError if refused.

    `resource` is the API's path and the plural, joined by a colon: `apis/policy/v1:poddisruptionbudgets`.
    """
    api_path, _, plural = resource.partition(":")
    objects: list[Json] = []
    for namespace in namespaces or as_release(target).namespaces:
        what = f"list {plural} in namespace {namespace}"
        objects += as_release(target).api.ask(what, f"/{api_path}/namespaces/{namespace}/{plural}")["items"]
    return objects


def platform_pods(target: Target) -> list[Json]:
    found = [
        pod
        for pod in list_objects(target, "api/v1:pods")
        if pod["metadata"]["name"] != chart_names.UNPRIVILEGED_TEST_POD
    ]
    assert found, "the platform has no pod"
    return found


def our_charts_pods(target: Target) -> list[Json]:
    found = [pod for pod in platform_pods(target) if pod["metadata"]["labels"].get(INSTANCE) not in MAKERS_RELEASES]
    assert found, "our chart has no pod"
    return found


def running_server_pods(target: Target) -> list[Json]:
    return [pod for pod in platform_pods(target) if pod["status"].get("phase") == "Running" and _is_of_server(pod)]


def _is_of_server(pod: Json) -> bool:
    owners = {owner["kind"] for owner in pod["metadata"].get("ownerReferences", [])}
    return bool(owners & {"StatefulSet", "ReplicaSet"})


def full_name(pod: Json) -> str:
    return f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"


def containers_of(pod: Json) -> list[Json]:
    return [*pod["spec"].get("initContainers", []), *pod["spec"]["containers"]]


BUDGETS = "apis/policy/v1:poddisruptionbudgets"


def disruption_budgets(target: Target, component: str) -> list[Json]:
    found = [
        one
        for one in list_objects(target, BUDGETS)
        if layout_for(one["spec"]["selector"]["matchLabels"]).component == component
    ]
    assert found, f"{component} has no budget"
    return found


def pods_covered_by(target: Target, budget: Json) -> list[Json]:
    wanted = budget["spec"]["selector"]["matchLabels"].items()
    matching = [pod for pod in running_server_pods(target) if wanted <= pod["metadata"]["labels"].items()]
    return [pod for pod in matching if pod["metadata"]["namespace"] == budget["metadata"]["namespace"]]
