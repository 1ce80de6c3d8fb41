"""Chooses the Kubernetes Service through which applications write to a group of servers, for `chaosblink describe`.

It follows each Service of the namespace to its pods, leaves out those for reading, and ranks the rest by where they
lead (`Destination`). A connection pooler of the same installation is best, because applications probably use that.

An installer is the chart or operator that made the pods, and an installation is one release of it. `group.signs` has
what the product knows about its ports and poolers.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from typing import NamedTuple

from chaosblink.components.installers import PROXY_OR_EXPORTER, image_name
from chaosblink.discovery.labels import (
    FOLLOWER_LABEL_VALUES,
    LOGIN_PORTS,
    READ_SERVICE_NAME,
    ROLE_LABEL_VALUES,
    WRITE_SERVICE_NAME,
    labels_of,
    service_selects,
)
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.platforms.file.label_selectors import selects as selector_matches
from chaosblink.platforms.kubernetes.api import Json


class Destination(IntEnum):
    """Where a Service leads; the best choice is first."""

    TO_THEIR_POOLER = 1
    """A pooler with the labels of the servers' own installation."""
    TO_THE_LEADER = 2
    TO_A_POOLER = 3
    """A pooler that may or may not belong to these servers."""
    TO_NO_POD = 4
    """Nowhere at present, but it has the installation's labels."""
    TO_ALL = 5
    """To every server, whatever its role."""
    TO_ONE = 6
    """To one fixed server."""


class _Candidate(NamedTuple):
    """A port of a Service through which applications may write."""

    leads: Destination
    service: str
    port: int


GUESSES = {
    Destination.TO_A_POOLER: "a guess: it leads to a pooler in the same namespace",
    Destination.TO_NO_POD: "a guess: its labels fit, but no endpoint shows where it leads",
    Destination.TO_ONE: "a guess: it leads to one server, which may not be the leader",
}


def is_proxy_or_exporter(container: Json) -> bool:
    """Return whether a container is a pooler, a proxy or an exporter."""
    return bool(PROXY_OR_EXPORTER.search(f"{container['name']} {image_name(container.get('image', ''))}"))


def best_service(group: PodGroup) -> tuple[str, str]:
    """Return the best Service as `name:port`, and a comment; both are empty if none accepts writes."""
    candidates = _best_first(group)
    if not candidates:
        return "", ""
    best, *others = candidates
    note = GUESSES.get(best.leads, "")
    as_plausible = [f"{other.service}:{other.port}" for other in others if other.leads <= Destination.TO_A_POOLER]
    if best.leads == Destination.TO_ALL and group.signs.if_service_leads_to_all and len(group.pods) > 1:
        note = group.signs.if_service_leads_to_all
    elif as_plausible:
        if not note:
            note = "a guess through the pooler" if best.leads == Destination.TO_THEIR_POOLER else "a guess"
        note += f"; your applications may use {' or '.join(as_plausible)}"
    return f"{best.service}:{best.port}", note


def pooler_service_and_pods(group: PodGroup) -> tuple[Json, list[Json]] | None:
    """Return the best Service and its pods, if it leads to a pooler."""
    candidates = _best_first(group)
    if not candidates or candidates[0].leads not in (Destination.TO_THEIR_POOLER, Destination.TO_A_POOLER):
        return None
    service = next(each for each in group.services if each["metadata"]["name"] == candidates[0].service)
    return service, _pods_behind(service, group)


def has_service_to_leader(group: PodGroup) -> bool:
    """Return whether a Service leads to the leader without a pooler."""
    return any(candidate.leads == Destination.TO_THE_LEADER for candidate in _candidates(group))


def pooler_container(service: Json, pod: Json, ports: tuple[int, ...]) -> tuple[Json, int]:
    """Return the container of a pooler's pod to which its Service leads, and the port there.

    `ports` are the usual ports of such poolers.
    """
    service_port = _service_port(service, pod, ports)
    port_spec = next(port for port in service["spec"]["ports"] if port["port"] == service_port)
    target = port_spec.get("targetPort", service_port)  # a number or a name
    containers = [container for container in pod["spec"]["containers"] if _is_pooler(container)]
    for container in containers:
        for port in container.get("ports") or []:
            if target in (port.get("name"), port["containerPort"]):
                return container, port["containerPort"]
    # No container declares that port.
    return containers[0], target if isinstance(target, int) else service_port


def login_page_service(group: PodGroup) -> tuple[str, str]:
    """Return the Service of an identity server's separate login pods as `name:port`, and a comment; empty for none."""
    pods = _login_pods(group)
    if not pods:
        return "", ""
    for service in group.services:
        if not _has_cluster_ip(service) or not service_selects(service, pods[0]):
            continue
        if port := _service_port(service, pods[0], LOGIN_PORTS):
            names = ", ".join(pod["metadata"]["name"] for pod in pods)
            return f"{service['metadata']['name']}:{port}", f"the login page: {names}"
    return "", ""


def _login_pods(group: PodGroup) -> list[Json]:
    """Return the pods that match the installer's selector for login pages, and belong to the same installation."""
    selector = group.installer.login_page_selector
    if not selector:
        return []
    installation = {key: labels_of(group.pods[0]).get(key) for key in group.installer.installation_labels[:1]}
    return [
        pod
        for pod in group.around.pods
        if installation.items() <= labels_of(pod).items() and selector_matches(selector, labels_of(pod))
    ]


def _has_cluster_ip(service: Json) -> bool:
    return service["spec"].get("clusterIP", "None") not in ("None", "")


def _best_first(group: PodGroup) -> list[_Candidate]:
    """Rank the candidates by where they lead, and then prefer a name such as `db-rw`."""
    return sorted(
        _candidates(group),
        key=lambda candidate: (candidate.leads, not WRITE_SERVICE_NAME.search(candidate.service), candidate.service),
    )


def _candidates(group: PodGroup) -> Iterator[_Candidate]:
    """Yield each Service with a cluster IP that may take writes for these servers."""
    for service in group.services:
        if not _has_cluster_ip(service) or _is_for_reads(service):
            continue
        name = service["metadata"]["name"]
        pods = _pods_behind(service, group)
        servers = [pod for pod in pods if pod in group.pods]
        if servers:
            if port := _service_port(service, servers[0], (group.port,)):
                yield _Candidate(_rank_among_servers(service, servers, group), name, port)
        elif poolers := [pod for pod in pods if any(map(_is_pooler, pod["spec"]["containers"]))]:
            port = _service_port(service, poolers[0], group.signs.pooler_ports)
            if port and (leads := _rank_pooler(poolers[0], group)):
                yield _Candidate(leads, name, port)
        elif not pods and _has_installations_labels(service, group):
            port = _service_port(service, group.pods[0], (group.port,))
            if port:
                yield _Candidate(Destination.TO_NO_POD, name, port)


def _is_for_reads(service: Json) -> bool:
    """Return whether a Service's name, labels or selector show that it leads to followers."""
    label_values = {**labels_of(service), **(service["spec"].get("selector") or {})}.values()
    return bool(READ_SERVICE_NAME.search(service["metadata"]["name"]) or set(label_values) & set(FOLLOWER_LABEL_VALUES))


def _is_pooler(container: Json) -> bool:
    return is_proxy_or_exporter(container) and "exporter" not in container["name"]


def _pods_behind(service: Json, group: PodGroup) -> list[Json]:
    """Return the pods behind a Service. Patroni writes the endpoints of a Service without a selector itself."""
    pods = group.around.pods or group.pods
    if service["spec"].get("selector"):
        return [pod for pod in pods if service_selects(service, pod)]
    name = service["metadata"]["name"]
    slices = [each for each in group.around.slices if labels_of(each).get("kubernetes.io/service-name") == name]
    addresses = {address for each in slices for one in each.get("endpoints") or [] for address in one["addresses"]}
    return [pod for pod in pods if pod["status"].get("podIP") in addresses]


def _rank_among_servers(service: Json, reached: list[Json], group: PodGroup) -> Destination:
    """Return whether a Service that has `reached` these servers follows the leader, or leads to one or all."""
    selector = service["spec"].get("selector") or {}
    follows_a_role = (
        not selector  # an operator writes its endpoints
        or any(value in ROLE_LABEL_VALUES for value in selector.values())
        or any(WRITE_SERVICE_NAME.search(key) for key in selector)
        or WRITE_SERVICE_NAME.search(service["metadata"]["name"])
    )
    if len(reached) == 1 and follows_a_role:
        return Destination.TO_THE_LEADER
    if len(reached) == 1 and len(group.pods) > 1:
        return Destination.TO_ONE
    return Destination.TO_ALL


def _rank_pooler(pod: Json, group: PodGroup) -> Destination | None:
    """Return how sure it is that a pooler writes to these servers; None if it does not."""
    serves_followers = set(labels_of(pod).values()) & set(FOLLOWER_LABEL_VALUES)
    if serves_followers:
        return None
    installation_labels = group.installer.installation_labels
    if installation_labels and _has_installations_labels(pod, group):
        return Destination.TO_THEIR_POOLER
    is_of_other_installation = installation_labels and set(installation_labels) <= set(labels_of(pod))
    return None if is_of_other_installation else Destination.TO_A_POOLER


def _has_installations_labels(resource: Json, group: PodGroup) -> bool:
    """Return whether a Service or a pooler's pod belongs to these servers' installation.

    If the installer names no labels for that, all of the resource's labels but its role must be the servers' too.
    """
    own = labels_of(resource) | (resource["spec"].get("selector") or {})
    servers = labels_of(group.pods[0])
    keys = group.installer.installation_labels or [key for key in own if own[key] not in ROLE_LABEL_VALUES]
    return bool(keys) and all(own.get(key) == servers.get(key) for key in keys)


def _service_port(service: Json, pod: Json, wanted: tuple[int, ...]) -> int:
    """Return the Service's port that leads to one of the `wanted` ports of a pod, or else is one; 0 for none."""
    declared = [port for container in pod["spec"]["containers"] for port in container.get("ports") or []]
    number_by_name = {port["name"]: port["containerPort"] for port in declared if "name" in port}
    targets = {port["port"]: port.get("targetPort", port["port"]) for port in service["spec"].get("ports") or []}
    leading_there = [port for port, target in targets.items() if number_by_name.get(target, target) in wanted]
    with_same_number = [port for port in targets if port in wanted]
    fitting = leading_there or with_same_number
    return int(fitting[0]) if fitting else 0
