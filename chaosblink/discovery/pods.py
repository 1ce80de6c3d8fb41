"""`chaosblink describe` for Kubernetes: finds a cluster's servers, and writes a first platform file for them.

1. `servers` recognizes pods by their installer's labels or by their ports, and groups them by installation.
2. `with_reasons_to_omit` picks one group of each kind, because a file has only one entry for a kind.
3. `described` prints the entries as YAML. Guesses and the groups that were left out become comments.

It only reads.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import yaml

from chaosblink import components
from chaosblink.components.installers import UNKNOWN_INSTALLER, Installer
from chaosblink.components.signs import Signs
from chaosblink.discovery import pod_accounts as accounts
from chaosblink.discovery import server_proposals
from chaosblink.discovery.labels import labels, selects
from chaosblink.discovery.pod_group import NamespaceObjects, PodGroup
from chaosblink.discovery.pod_services import (
    best_service,
    has_direct_way,
    in_front,
    login_page,
    pooler_container,
    pooler_of,
)
from chaosblink.discovery.recognition import signs_by_kind
from chaosblink.instances import PlatformError
from chaosblink.platforms.file.label_selectors import selects as selector_selects
from chaosblink.platforms.file.place_keys import files_in_pod
from chaosblink.platforms.kubernetes.api import CORE, Api, Away, Json
from chaosblink.platforms.kubernetes.listing import why_not_ready


def described(api: Api) -> str:
    """Return the cluster's servers as YAML with comments; PlatformError if there are none. Changes nothing."""
    all_groups = servers(api)
    if not all_groups:
        ports = ", ".join(map(str, _kinds_by_port(signs_by_kind())))
        raise PlatformError(f"no pod of cluster {api.cluster} declares one of the ports {ports}")
    lines = [f"# The servers of cluster {api.cluster}."]
    with_reasons = list(with_reasons_to_omit(all_groups))
    for group, why in with_reasons:
        blank, title, *entry = _paragraph(group, why)
        lines += [blank, title, *_pending(api, group), *entry]
    taken = {group.kind: group for group, why in with_reasons if not why and group in all_groups}
    return "\n".join([*lines, *server_proposals.of_workloads(list(_other_workloads(taken, all_groups)), taken)])


def proposed_entry(group: PodGroup) -> dict[str, Any]:
    """Return a group's entry for the platform file."""
    return _entry_and_comments(group)[0]


def _entry_and_comments(group: PodGroup) -> tuple[dict[str, Any], dict[str, str]]:
    """Return a group's entry, and a comment for each of its keys."""
    entry: dict[str, Any] = {"namespace": group.namespace}
    comments, containers = {}, group.pods[0]["spec"]["containers"]
    container = next((each for each in containers if each["name"] == group.container), containers[0])
    entry["selector"], comments["selector"] = group.selector()
    if group.port != components.KNOWN[group.kind].port:
        entry["port"] = group.port
    if len(containers) > 1 and [each for each in containers if group.port in _declared_ports(each)] != [container]:
        entry["container"] = container["name"]
    declared = components.entry_of(group.kind)
    if declared.has_service:
        service, comments["service"] = best_service(group)
        entry |= {"service": service} if service else {}
    if declared.account_of:  # a pooler uses the account of its database
        return entry, comments
    page, comments["login_service"] = login_page(group)
    entry |= {"login_service": page} if page else {}
    account, account_comments = accounts.proposal(group, container, entry.get("service", ""))
    entry, comments = entry | account, comments | account_comments
    if wait_s := group.installer.failover_wait_s:
        entry["back_within"] = f"{2 * wait_s}s"
        comments["back_within"] = f"a guess: by default, it waits for up to {wait_s} s before it fails over"
    return entry, comments


def with_reasons_to_omit(all_groups: list[PodGroup]) -> Iterator[tuple[PodGroup, str]]:
    """Yield each group and its pooler, with the reason to leave it out of the file; empty to keep it.

    Of several groups of one kind, the one that can best fail over is kept.
    """
    taken: dict[str, PodGroup] = {}
    for group in sorted(all_groups, key=lambda group: (group.kind, -_can_fail_over(group, all_groups))):
        yield group, (why := _why_left_out(group, proposed_entry(group), taken, all_groups))
        if not why:
            taken[group.kind] = group
            if group.signs.pooler and (pooler := _pooler(group)):
                optional = "your applications may not use it; add it if they do" if has_direct_way(group) else ""
                yield pooler, optional or _why_left_out(pooler, proposed_entry(pooler), taken, all_groups)


def _pending(api: Api, group: PodGroup) -> Iterator[str]:
    """Yield a comment for each pod that has not started. Only its events tell of a volume that cannot be mounted."""
    for pod in group.pods:
        if pod["status"]["phase"] == "Pending":
            name, _, why = why_not_ready(pod).partition(": ")
            if why == "Pending":
                about = f"involvedObject.uid={pod['metadata'].get('uid')},type=Warning"
                events = _optional(api, f"{CORE}/namespaces/{group.namespace}/events", fieldSelector=about)
                why = " ".join(events[-1].get("message", "").split())[:300] if events else "its containers are starting"
            yield f"# {name} is Pending: {why}"


def _other_workloads(taken: dict[str, PodGroup], all_groups: list[PodGroup]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield a name and an entry for each other workload in the namespaces of the described servers."""
    poolers = [pooler for group in taken.values() if group.signs.pooler and (pooler := _pooler(group))]
    known = [pod for group in (*all_groups, *poolers) for pod in group.pods]
    for namespace, near in {group.namespace: group for group in taken.values()}.items():
        by_owner = defaultdict(list)
        for pod in near.around.pods:
            if pod not in known:
                by_owner[_owner(pod)].append(pod)
        for owner, pods in by_owner.items():
            selector, doubt = PodGroup("", 0, owner, pods, near.services, around=near.around).selector()
            if selector and not doubt and not owner.startswith(("Job ", "Node ")):
                containers = pods[0]["spec"]["containers"]
                container = {"container": containers[0]["name"]} if len(containers) > 1 else {}
                yield owner.partition(" ")[2], {"namespace": namespace, "selector": selector, **container}


def _paragraph(group: PodGroup, left_out: str) -> list[str]:
    """Return the lines of an entry, as comments if there is a reason to leave it out."""
    entry, notes = _entry_and_comments(group)
    installer = f" ({group.installer.name})" if group.installer.name else ""
    text = [f"{group.kind}:", *(line for key in entry for line in _lines(key, entry[key], notes.get(key, "")))]
    if left_out:
        text = [f"# {line}" for line in (f"Left out, because {left_out}.", *text)]
    return ["", f"# {group.owner}{installer}: {', '.join(pod['metadata']['name'] for pod in group.pods)}", *text]


def _pooler(servers: PodGroup) -> PodGroup | None:
    """Return the pooler through which the entry of these servers reaches them."""
    if not (behind := pooler_of(servers)):
        return None
    service, pods = behind
    container, port = pooler_container(service, pods[0], servers.signs.pooler_ports)
    owner = ", ".join(sorted(set(map(_owner, pods))))
    return PodGroup(
        servers.signs.pooler, port, owner, pods, [service], container=container["name"], around=servers.around
    )


def _lines(key: str, value: Any, note: str) -> list[str]:
    """Return one key of an entry as indented YAML, with a comment on its first line."""
    text = yaml.safe_dump([{key: value}], default_flow_style=False, width=10_000).removeprefix("- ").rstrip()
    first, *others = f"  {text}".splitlines()
    return [f"{first}  # {' '.join(note.split())}" if note else first, *others]


def _why_left_out(
    group: PodGroup, entry: dict[str, Any], taken: dict[str, PodGroup], all_groups: list[PodGroup]
) -> str:
    """Return why a group cannot go into the file; empty if it can. `taken` has the groups that are already in."""
    if group.kind in taken:
        return f"a file has only one {group.kind}"
    for watched in (
        other_group for other_group in taken.values() if components.KNOWN[other_group.kind].elected_by == group.kind
    ):
        if group not in _electors(watched, all_groups):
            return f"they watch another {components.KNOWN[watched.kind].title}"
    if not entry["selector"]:
        return "their pods share no label"
    if components.entry_of(group.kind).has_service and "service" not in entry:
        return "no Service with a cluster IP leads to the server that accepts writes"
    keys = [*entry, *(["secret"] if files_in_pod(entry) else [])]
    if missing := [key for key in components.entry_of(group.kind).required() if key not in keys]:
        return f"you must add {' and '.join(missing)}"
    return ""


def _electors(group: PodGroup, all_groups: list[PodGroup]) -> list[PodGroup]:
    """Return the groups that decide a group's failovers: in the same pods, or else in pods of their own."""
    kind = components.KNOWN[group.kind].elected_by
    near = [
        other_group
        for other_group in all_groups
        if other_group.kind == kind and other_group.namespace == group.namespace
    ]
    shared = [other_group.pods for other_group in all_groups if other_group.kind == group.kind]
    return [other_group for other_group in near if other_group.pods == group.pods] or [
        group for group in near if group.pods not in shared
    ]


def _can_fail_over(group: PodGroup, all_groups: list[PodGroup]) -> int:
    """Return how many of the conditions for a failover these servers meet."""
    return [len(group.pods) > 1, _electors(group, all_groups) != []].count(True)


def servers(api: Api) -> list[PodGroup]:
    """Return the servers of all namespaces, sorted by kind, namespace and owner."""
    return servers_below(api, CORE)


def servers_below(api: Api, root: str) -> list[PodGroup]:
    """Return the servers below a path of the API, which may be that of one namespace."""
    services: dict[str, list[Json]] = defaultdict(list)
    for service in api.ask("list services", f"{root}/services")["items"]:
        services[service["metadata"]["namespace"]].append(service)
    pods: dict[str, list[Json]] = defaultdict(list)
    for pod in api.ask("list pods", f"{root}/pods")["items"]:
        if pod["status"].get("phase") in ("Pending", "Running"):
            pods[pod["metadata"]["namespace"]].append(pod)
    all_groups = [group for place in pods for group in _in_namespace(api, place, pods[place], services[place])]
    return sorted(all_groups, key=lambda group: (group.kind, group.namespace, group.owner))


def _in_namespace(api: Api, namespace: str, pods: list[Json], services: list[Json]) -> Iterator[PodGroup]:
    """Yield the groups of servers among the pods of one namespace."""
    # By kind, port, installer and installation: each pod, with its installer and its server's container.
    groups: dict[tuple[str, int, str, str], list[tuple[Json, Installer, str]]] = defaultdict(list)
    known = signs_by_kind()
    installers = [installer for signs in known.values() for installer in signs.installers if installer.selector]
    # A Node owns the control plane's pods.
    for pod in (each for each in pods if not _owner(each).startswith(("Job ", "Node "))):
        installer = next(
            (installer for installer in installers if selector_selects(installer.selector, labels(pod))),
            UNKNOWN_INSTALLER,
        )
        installation = ",".join(labels(pod).get(key, "") for key in installer.installation_labels) or _owner(pod)
        selecting = [each for each in services if selects(each, pod)]
        for kind, port, container in _listeners(pod, installer, selecting, known):
            groups[kind, port, installer.name, installation].append((pod, installer, container))
    if not groups:
        return
    slices = _optional(api, f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices")
    secrets = _optional(api, f"{CORE}/namespaces/{namespace}/secrets", fieldSelector="type!=helm.sh/release.v1")
    keys = None if secrets is None else {each["metadata"]["name"]: list(each.get("data") or {}) for each in secrets}
    around = NamespaceObjects(pods, slices or [], keys)
    for (kind, port, _, _), members in groups.items():
        own_pods = [pod for pod, _, _ in members]
        _, installer, container = members[0]
        owners = ", ".join(sorted(set(map(_owner, own_pods))))
        yield PodGroup(kind, port, owners, own_pods, services, installer, container, around)


def _optional(api: Api, path: str, **query: Any) -> list[Json] | None:
    """Return a list of objects, or None if the user may not read it."""
    try:
        return list(api.ask(f"list {path.rpartition('/')[2]}", path, **query)["items"] or [])
    except Away:
        raise
    except PlatformError:
        return None


def _listeners(
    pod: Json, installer: Installer, services: list[Json], known: dict[str, Signs]
) -> list[tuple[str, int, str]]:
    """Return the kind, port and container of each server in a pod; `services` select the pod."""
    containers = [container for container in pod["spec"]["containers"] if not in_front(container)]
    targets = [port.get("targetPort", port["port"]) for each in services for port in each["spec"].get("ports") or []]
    if installer.kind and containers:
        container = next(
            (each for each in containers if set(installer.ports) & set(_declared_ports(each))), containers[0]
        )
        named = [port["containerPort"] for port in container.get("ports") or [] if port.get("name") in targets]
        served = [port for port in installer.ports if port in targets + named]
        return [(installer.kind, (served or installer.ports)[0], container["name"])]
    by_port = _kinds_by_port(known)
    by_name = {name: kind for kind, signs in known.items() for name in signs.port_names}

    def kinds(container: Json) -> dict[str, int]:
        """Return the first port of each kind that a container declares."""
        ports = [(port["containerPort"], port.get("name", "")) for port in reversed(container.get("ports") or [])]
        return {kind: number for number, name in ports if (kind := by_port.get(number) or by_name.get(name))}

    servers = [container for container in containers if len(kinds(container)) == 1]  # a proxy has several
    listeners = [(kind, port, container["name"]) for container in servers for kind, port in kinds(container).items()]
    # A lone container that declares no known port is recognized by the port to which its Service leads.
    reached = set(targets) & set(by_port)
    if len(containers) == 1 and len(reached) == 1 and not any(map(kinds, pod["spec"]["containers"])):
        listeners += [(by_port[port], port, containers[0]["name"]) for port in reached]
    return listeners


def _kinds_by_port(known: dict[str, Signs]) -> dict[int, str]:
    return {port: kind for kind, signs in known.items() for port in signs.ports}


def _declared_ports(container: Json) -> list[int]:
    """Return the ports that a container declares."""
    return [port["containerPort"] for port in container.get("ports") or []]


def _owner(pod: Json) -> str:
    """Return what manages a pod; for a Deployment's pod, the Deployment and not its ReplicaSet."""
    managers = pod["metadata"].get("ownerReferences")
    kind, name = (managers[0]["kind"], managers[0]["name"]) if managers else ("Pod", pod["metadata"]["name"])
    if kind != "ReplicaSet":
        return f"{kind} {name}"
    return f"Deployment {name.removesuffix('-' + labels(pod).get('pod-template-hash', ''))}"
