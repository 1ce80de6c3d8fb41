"""Reads from the JSON of a Kubernetes Service where it leads, for `chaosblink describe`.

A `PodGroup` is the pods of one cluster of servers, and also has the other objects of their namespace.
"""

from __future__ import annotations

from chaosblink.discovery.labels import (
    FOLLOWER_LABEL_VALUES,
    READ_SERVICE_NAME,
    labels_of,
    service_selects,
)
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.platforms.kubernetes.api import Json


def has_cluster_ip(service: Json) -> bool:
    return service["spec"].get("clusterIP", "None") not in ("None", "")


def is_for_reads(service: Json) -> bool:
    """Return whether a Service's name, labels or selector show that it leads to followers."""
    label_values = {**labels_of(service), **(service["spec"].get("selector") or {})}.values()
    return bool(READ_SERVICE_NAME.search(service["metadata"]["name"]) or set(label_values) & set(FOLLOWER_LABEL_VALUES))


def pods_behind(service: Json, group: PodGroup) -> list[Json]:
    """Return the pods behind a Service. Patroni writes the endpoints of a Service without a selector itself."""
    pods = group.in_namespace.pods or group.pods
    if service["spec"].get("selector"):
        return [pod for pod in pods if service_selects(service, pod)]
    name = service["metadata"]["name"]
    slices = [each for each in group.in_namespace.slices if labels_of(each).get("kubernetes.io/service-name") == name]
    addresses = {address for each in slices for one in each.get("endpoints") or [] for address in one["addresses"]}
    return [pod for pod in pods if pod["status"].get("podIP") in addresses]


def service_port_to(service: Json, pod: Json, wanted: tuple[int, ...]) -> int:
    """Return the Service's port that leads to one of the `wanted` ports of a pod, or else is one; 0 for none."""
    declared = [port for container in pod["spec"]["containers"] for port in container.get("ports") or []]
    number_by_name = {port["name"]: port["containerPort"] for port in declared if "name" in port}
    targets = {port["port"]: port.get("targetPort", port["port"]) for port in service["spec"].get("ports") or []}
    leading_there = [port for port, target in targets.items() if number_by_name.get(target, target) in wanted]
    with_same_number = [port for port in targets if port in wanted]
    fitting = leading_there or with_same_number
    return int(fitting[0]) if fitting else 0
