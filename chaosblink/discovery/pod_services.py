"""Chooses the Kubernetes Service through which applications write to a group of servers, for `chaosblink describe`.

It follows each Service of the namespace to its pods, leaves out those for reading, and ranks the rest by where they
lead (`Leads`). A pooler of the same installation is best, because applications probably use that.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from typing import NamedTuple

from chaosblink.components.installers import PROXY_OR_EXPORTER, image_name
from chaosblink.discovery.labels import FOLLOWERS, LOGIN_PORTS, READS, ROLES, WRITES, labels, selects
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.platforms.file.label_selectors import selects as matches
from chaosblink.platforms.kubernetes.api import Json


class Leads(IntEnum):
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


class _Way(NamedTuple):
    """A port of a Service through which applications may write."""

    leads: Leads
    service: str
    port: int


GUESSES = {
    Leads.TO_A_POOLER: "a guess: it leads to a pooler in the same namespace",
    Leads.TO_NO_POD: "a guess: its labels fit, but no endpoint shows where it leads",
    Leads.TO_ONE: "a guess: it leads to one server, which may not be the leader",
}


def in_front(container: Json) -> bool:
    """Return whether a container is a pooler, a proxy or an exporter."""
    return bool(PROXY_OR_EXPORTER.search(f"{container['name']} {image_name(container.get('image', ''))}"))


def best_service(group: PodGroup) -> tuple[str, str]:
    """Return the best Service as `name:port`, and a comment; both are empty if none accepts writes."""
    if not (ways := _best_first(group)):
        return "", ""
    leads, name, port = ways[0]
    note = GUESSES.get(leads, "")
    if leads == Leads.TO_ALL and group.signs.if_service_leads_to_all and len(group.pods) > 1:
        note = group.signs.if_service_leads_to_all
    elif others := [f"{other}:{number}" for how, other, number in ways[1:] if how <= Leads.TO_A_POOLER]:
        pooler = " through the pooler" if leads == Leads.TO_THEIR_POOLER else ""
        note = f"{note or f'a guess{pooler}'}; your applications may use {' or '.join(others)}"
    return f"{name}:{port}", note


def pooler_of(group: PodGroup) -> tuple[Json, list[Json]] | None:
    """Return the best Service and its pods, if it leads to a pooler."""
    ways = _best_first(group)
    if not ways or ways[0].leads not in (Leads.TO_THEIR_POOLER, Leads.TO_A_POOLER):
        return None
    service = next(each for each in group.services if each["metadata"]["name"] == ways[0].service)
    return service, _reached(service, group)


def has_direct_way(group: PodGroup) -> bool:
    """Return whether a Service leads to the leader without a pooler."""
    return any(leads == Leads.TO_THE_LEADER for leads, _, _ in _ways(group))


def pooler_container(service: Json, pod: Json, ports: tuple[int, ...]) -> tuple[Json, int]:
    """Return the container of a pooler's pod to which its Service leads, and the port there."""
    wanted = _port(service, pod, ports)
    target = next(port.get("targetPort", wanted) for port in service["spec"]["ports"] if port["port"] == wanted)
    containers = list(filter(_is_pooler, pod["spec"]["containers"]))
    for container in containers:
        for port in container.get("ports") or []:
            if target in (port.get("name"), port["containerPort"]):
                return container, port["containerPort"]
    return containers[0], target if isinstance(target, int) else wanted


def login_page(group: PodGroup) -> tuple[str, str]:
    """Return the Service of a provider's separate login pods as `name:port`, and a comment; empty if there are none."""
    marks, first = group.installer.login_page_selector, group.installer.installation_labels[:1]
    own = {key: labels(group.pods[0]).get(key) for key in first}.items()
    pods = [pod for pod in group.around.pods if marks and own <= labels(pod).items() and matches(marks, labels(pod))]
    for service in group.services if pods else ():
        has_address = service["spec"].get("clusterIP", "None") not in ("None", "")
        if has_address and selects(service, pods[0]) and (port := _port(service, pods[0], LOGIN_PORTS)):
            names = ", ".join(pod["metadata"]["name"] for pod in pods)
            return f"{service['metadata']['name']}:{port}", f"the login page: {names}"
    return "", ""


def _best_first(group: PodGroup) -> list[_Way]:
    return sorted(_ways(group), key=lambda way: (way.leads, not WRITES.search(way.service), way.service))


def _ways(group: PodGroup) -> Iterator[_Way]:
    """Yield each Service with a cluster IP that may take writes for these servers."""
    for service in group.services:
        name, spec = service["metadata"]["name"], service["spec"]
        if spec.get("clusterIP", "None") in ("None", "") or _for_reads(service):
            continue
        reached = _reached(service, group)
        own = [pod for pod in reached if pod in group.pods]
        poolers = [pod for pod in reached if not own and any(map(_is_pooler, pod["spec"]["containers"]))]
        if own and (port := _port(service, own[0], (group.port,))):
            yield _Way(_among_servers(service, own, group), name, port)
        elif poolers and (port := _port(service, poolers[0], group.signs.pooler_ports)):
            if leads := _pooler(poolers[0], group):
                yield _Way(leads, name, port)
        elif not reached and _related(service, group) and (port := _port(service, group.pods[0], (group.port,))):
            yield _Way(Leads.TO_NO_POD, name, port)


def _for_reads(service: Json) -> bool:
    roles = {**labels(service), **(service["spec"].get("selector") or {})}.values()
    return bool(READS.search(service["metadata"]["name"]) or set(roles) & set(FOLLOWERS))


def _is_pooler(container: Json) -> bool:
    return in_front(container) and "exporter" not in container["name"]


def _reached(service: Json, group: PodGroup) -> list[Json]:
    """Return the pods behind a Service. Patroni writes the endpoints of a Service without a selector itself."""
    pods = group.around.pods or group.pods
    if service["spec"].get("selector"):
        return [pod for pod in pods if selects(service, pod)]
    name = service["metadata"]["name"]
    slices = [each for each in group.around.slices if labels(each).get("kubernetes.io/service-name") == name]
    addresses = {address for each in slices for one in each.get("endpoints") or [] for address in one["addresses"]}
    return [pod for pod in pods if pod["status"].get("podIP") in addresses]


def _among_servers(service: Json, reached: list[Json], group: PodGroup) -> Leads:
    """Return whether a Service that has `reached` these servers follows the leader, or leads to one or all."""
    selector = service["spec"].get("selector") or {}
    by_role = not selector or set(selector.values()) & set(ROLES) or any(map(WRITES.search, selector))
    if len(reached) == 1 and (by_role or WRITES.search(service["metadata"]["name"])):
        return Leads.TO_THE_LEADER
    return Leads.TO_ONE if len(reached) == 1 < len(group.pods) else Leads.TO_ALL


def _pooler(pod: Json, group: PodGroup) -> Leads | None:
    """Return how sure it is that a pooler writes to these servers; None if it does not."""
    if set(labels(pod).values()) & set(FOLLOWERS):
        return None
    if group.installer.installation_labels and _related(pod, group):
        return Leads.TO_THEIR_POOLER
    belongs_elsewhere = group.installer.installation_labels and set(group.installer.installation_labels) <= set(
        labels(pod)
    )
    return None if belongs_elsewhere else Leads.TO_A_POOLER


def _related(one: Json, group: PodGroup) -> bool:
    """Return whether a Service or pooler has the labels of these servers' installation."""
    theirs = labels(one) | (one["spec"].get("selector") or {})
    servers = labels(group.pods[0])
    keys = group.installer.installation_labels or [key for key in theirs if theirs[key] not in ROLES]
    return bool(keys) and all(theirs.get(key) == servers.get(key) for key in keys)


def _port(service: Json, pod: Json, wanted: tuple[int, ...]) -> int:
    """Return the Service's port that leads to one of these ports of a pod; 0 if there is none."""
    declared = [port for container in pod["spec"]["containers"] for port in container.get("ports") or []]
    named = {port["name"]: port["containerPort"] for port in declared if "name" in port}
    targets = {port["port"]: port.get("targetPort", port["port"]) for port in service["spec"].get("ports") or []}
    exact = [port for port, target in targets.items() if named.get(target, target) in wanted]
    return int(next(iter(exact or [port for port in targets if port in wanted]), 0))
