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
from chaosblink.components.signs import ProposedValue
from chaosblink.discovery.labels import (
    FOLLOWER_LABEL_VALUES,
    ROLE_LABEL_VALUES,
    WRITE_SERVICE_NAME,
    labels_of,
)
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.service_facts import has_cluster_ip, is_for_reads, pods_behind, service_port_to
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

    destination: Destination
    service: str
    port: int


_DOUBTS = {
    Destination.TO_A_POOLER: "a guess: it leads to a pooler in the same namespace",
    Destination.TO_NO_POD: "a guess: its labels fit, but no endpoint shows where it leads",
    Destination.TO_ONE: "a guess: it leads to one server, which may not be the leader",
}


def is_proxy_or_exporter(container: Json) -> bool:
    """Return whether a container is a pooler, a proxy or an exporter."""
    return bool(PROXY_OR_EXPORTER.search(f"{container['name']} {image_name(container.get('image', ''))}"))


def best_service(group: PodGroup) -> ProposedValue:
    """Return the best Service as `name:port`, and a comment; both are empty if none accepts writes."""
    candidates = _best_first(group)
    if not candidates:
        return ProposedValue("")
    best, *others = candidates
    note = _DOUBTS.get(best.destination, "")
    equally_plausible = [
        f"{other.service}:{other.port}" for other in others if other.destination <= Destination.TO_A_POOLER
    ]
    if best.destination == Destination.TO_ALL and group.signs.if_service_leads_to_all and len(group.pods) > 1:
        note = group.signs.if_service_leads_to_all  # the product's warning that its followers refuse writes
    elif equally_plausible:
        if not note:
            note = "a guess through the pooler" if best.destination == Destination.TO_THEIR_POOLER else "a guess"
        note += f"; your applications may use {' or '.join(equally_plausible)}"
    return ProposedValue(f"{best.service}:{best.port}", note)


def pooler_service_and_pods(group: PodGroup) -> tuple[Json, list[Json]] | None:
    """Return the best Service and its pods, if it leads to a pooler."""
    candidates = _best_first(group)
    if not candidates or candidates[0].destination not in (Destination.TO_THEIR_POOLER, Destination.TO_A_POOLER):
        return None
    service = next(each for each in group.services if each["metadata"]["name"] == candidates[0].service)
    return service, pods_behind(service, group)


def has_service_to_leader(group: PodGroup) -> bool:
    """Return whether a Service leads to the leader without a pooler."""
    return any(candidate.destination == Destination.TO_THE_LEADER for candidate in _candidates(group))


def pooler_container(service: Json, pod: Json, ports: tuple[int, ...]) -> tuple[Json, int]:
    """Return the container of a pooler's pod to which its Service leads, and the port there.

    `ports` are the usual ports of such poolers.
    """
    service_port = service_port_to(service, pod, ports)
    port_spec = next(port for port in service["spec"]["ports"] if port["port"] == service_port)
    target = port_spec.get("targetPort", service_port)  # a number or a name
    containers = [container for container in pod["spec"]["containers"] if _is_pooler(container)]
    for container in containers:
        for port in container.get("ports") or []:
            if target in (port.get("name"), port["containerPort"]):
                return container, port["containerPort"]
    # No container declares that port.
    return containers[0], target if isinstance(target, int) else service_port


def _best_first(group: PodGroup) -> list[_Candidate]:
    """Rank the candidates by where they lead, and then prefer a name such as `db-rw`."""
    return sorted(
        _candidates(group),
        key=lambda candidate: (
            candidate.destination,
            not WRITE_SERVICE_NAME.search(candidate.service),
            candidate.service,
        ),
    )


def _candidates(group: PodGroup) -> Iterator[_Candidate]:
    """Yield each Service with a cluster IP that may take writes for these servers."""
    for service in group.services:
        if not has_cluster_ip(service) or is_for_reads(service):
            continue
        name = service["metadata"]["name"]
        pods = pods_behind(service, group)
        servers = [pod for pod in pods if pod in group.pods]
        if servers:
            if port := service_port_to(service, servers[0], (group.port,)):
                yield _Candidate(_destination_among_servers(service, servers, group), name, port)
        elif poolers := [pod for pod in pods if any(map(_is_pooler, pod["spec"]["containers"]))]:
            port = service_port_to(service, poolers[0], group.signs.pooler_ports)
            if port and (destination := _destination_of_pooler(poolers[0], group)):
                yield _Candidate(destination, name, port)
        elif not pods and _has_installations_labels(service, group):
            port = service_port_to(service, group.pods[0], (group.port,))
            if port:
                yield _Candidate(Destination.TO_NO_POD, name, port)


def _is_pooler(container: Json) -> bool:
    return is_proxy_or_exporter(container) and "exporter" not in container["name"]


def _destination_among_servers(service: Json, pods_reached: list[Json], group: PodGroup) -> Destination:
    """Return whether a Service that now leads to these pods follows the leader, or leads to one or all."""
    selector = service["spec"].get("selector") or {}
    follows_a_role = (
        not selector  # an operator writes its endpoints
        or any(value in ROLE_LABEL_VALUES for value in selector.values())
        or any(WRITE_SERVICE_NAME.search(key) for key in selector)
        or WRITE_SERVICE_NAME.search(service["metadata"]["name"])
    )
    if len(pods_reached) == 1 and follows_a_role:
        return Destination.TO_THE_LEADER
    if len(pods_reached) == 1 and len(group.pods) > 1:
        return Destination.TO_ONE
    return Destination.TO_ALL


def _destination_of_pooler(pod: Json, group: PodGroup) -> Destination | None:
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
