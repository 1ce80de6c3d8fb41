"""`chaosblink describe` for Kubernetes: writes a first platform file for the servers of a cluster. It only reads.

A platform file is the YAML in which users describe their servers, with one entry for each product ("kind" of server).

1. `server_groups` finds the groups of pods that each form one cluster of servers (see `pod_search.py`).
2. `with_reasons_to_omit` picks one group of each kind, because a file has only one entry for a kind.
3. `propose_platform_file` prints the entries. Guesses and the groups that were left out become comments.

An elector is a kind of server that decides another's failovers. An installer is the chart or operator of a group.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import yaml

from chaosblink import components
from chaosblink.discovery import pod_accounts as accounts
from chaosblink.discovery import server_proposals
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.pod_search import (
    IGNORED_OWNERS,
    declared_ports,
    groups_in,
    kinds_by_port,
    list_if_allowed,
    owner_of,
    owners_of,
)
from chaosblink.discovery.pod_services import (
    best_service,
    has_service_to_leader,
    login_page_service,
    pooler_container,
    pooler_service_and_pods,
)
from chaosblink.discovery.recognition import signs_by_kind
from chaosblink.instances import PlatformError
from chaosblink.platforms.file.place_keys import files_in_pod
from chaosblink.platforms.kubernetes.api import CORE, Api, Json
from chaosblink.platforms.kubernetes.listing import why_not_ready


def propose_platform_file(api: Api) -> str:
    """Return the cluster's servers as YAML with comments; PlatformError if there are none. Changes nothing."""
    all_groups = server_groups(api)
    if not all_groups:
        ports = ", ".join(map(str, kinds_by_port(signs_by_kind())))
        raise PlatformError(f"no pod of cluster {api.cluster} declares one of the ports {ports}")
    lines = [f"# The servers of cluster {api.cluster}."]
    in_file = {}
    for group, why_left_out in list(with_reasons_to_omit(all_groups)):
        entry_lines = _entry_lines(group, why_left_out)
        lines += ["", _heading(group), *_pending(api, group), *entry_lines]
        is_pooler = group not in all_groups
        if not why_left_out and not is_pooler:
            in_file[group.kind] = group
    lines += server_proposals.lines_for_workloads(list(_other_workloads(in_file, all_groups)), in_file)
    return "\n".join(lines)


def server_groups(api: Api) -> list[PodGroup]:
    """Return the servers of all namespaces, sorted by kind, namespace and owner."""
    return server_groups_below(api, CORE)


def server_groups_below(api: Api, root: str) -> list[PodGroup]:
    """Return the servers below a path of the API, which may be that of one namespace."""
    services_by_namespace: dict[str, list[Json]] = defaultdict(list)
    for service in api.ask("list services", f"{root}/services")["items"]:
        services_by_namespace[service["metadata"]["namespace"]].append(service)
    pods_by_namespace: dict[str, list[Json]] = defaultdict(list)
    for pod in api.ask("list pods", f"{root}/pods")["items"]:
        if pod["status"].get("phase") in ("Pending", "Running"):
            pods_by_namespace[pod["metadata"]["namespace"]].append(pod)
    groups: list[PodGroup] = []
    for namespace, pods in pods_by_namespace.items():
        groups += groups_in(api, namespace, pods, services_by_namespace[namespace])
    return sorted(groups, key=lambda group: (group.kind, group.namespace, group.owner))


def proposed_entry(group: PodGroup) -> dict[str, Any]:
    """Return a group's entry for the platform file."""
    return _entry_and_comments(group)[0]


def _entry_and_comments(group: PodGroup) -> tuple[dict[str, Any], dict[str, str]]:
    """Return a group's entry, and a comment for each of its keys."""
    entry: dict[str, Any] = {"namespace": group.namespace}
    comments = {}
    entry["selector"], comments["selector"] = group.selector()
    if group.port != components.SERVER_CLASSES[group.kind].port:
        entry["port"] = group.port

    containers = group.pods[0]["spec"]["containers"]
    container = next((each for each in containers if each["name"] == group.container), containers[0])
    port_identifies_container = [each for each in containers if group.port in declared_ports(each)] == [container]
    if len(containers) > 1 and not port_identifies_container:
        entry["container"] = container["name"]

    schema = components.entry_class(group.kind)
    if schema.has_service:
        service, comments["service"] = best_service(group)
        if service:
            entry["service"] = service
    if schema.account_of:  # a pooler uses the account of its database
        return entry, comments

    login_service, comments["login_service"] = login_page_service(group)
    if login_service:
        entry["login_service"] = login_service
    account, account_comments = accounts.propose_account(group, container, entry.get("service", ""))
    entry |= account
    comments |= account_comments
    if wait_s := group.installer.failover_wait_s:
        entry["back_within"] = f"{2 * wait_s}s"  # the longest acceptable outage
        comments["back_within"] = f"a guess: by default, it waits for up to {wait_s} s before it fails over"
    return entry, comments


def with_reasons_to_omit(all_groups: list[PodGroup]) -> Iterator[tuple[PodGroup, str]]:
    """Yield each group and its pooler, with the reason to leave it out of the file; empty to keep it.

    Of several groups of one kind, the one that can best fail over is kept.
    """
    in_file: dict[str, PodGroup] = {}
    for group in sorted(all_groups, key=lambda group: (group.kind, -_failover_score(group, all_groups))):
        why_left_out = _why_left_out(group, proposed_entry(group), in_file, all_groups)
        yield group, why_left_out
        if why_left_out:
            continue
        in_file[group.kind] = group
        pooler = _pooler(group)
        if pooler and has_service_to_leader(group):
            yield pooler, "your applications may not use it; add it if they do"
        elif pooler:
            yield pooler, _why_left_out(pooler, proposed_entry(pooler), in_file, all_groups)


def _pending(api: Api, group: PodGroup) -> Iterator[str]:
    """Yield a comment for each pod that has not started."""
    for pod in group.pods:
        if pod["status"]["phase"] != "Pending":
            continue
        name, _, why = why_not_ready(pod).partition(": ")
        if why == "Pending":  # its status has no reason; only its events tell of a volume that cannot be mounted
            warnings = f"involvedObject.uid={pod['metadata'].get('uid')},type=Warning"
            events = list_if_allowed(api, f"{CORE}/namespaces/{group.namespace}/events", fieldSelector=warnings)
            why = " ".join(events[-1].get("message", "").split())[:300] if events else "its containers are starting"
        yield f"# {name} is Pending: {why}"


def _other_workloads(in_file: dict[str, PodGroup], all_groups: list[PodGroup]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield a name and an entry for each other workload in the namespaces of the described servers."""
    poolers = [pooler for group in in_file.values() if (pooler := _pooler(group))]
    server_pods = [pod for group in (*all_groups, *poolers) for pod in group.pods]
    one_group_per_namespace = {group.namespace: group for group in in_file.values()}
    for namespace, group in one_group_per_namespace.items():
        pods_by_owner = defaultdict(list)
        for pod in group.around.pods:
            if pod not in server_pods:
                pods_by_owner[owner_of(pod)].append(pod)
        for owner, pods in pods_by_owner.items():
            # This group is no kind of server. It only serves to compute a selector.
            workload = PodGroup(kind="", port=0, owner=owner, pods=pods, services=group.services, around=group.around)
            selector, selects_others_too = workload.selector()
            if not selector or selects_others_too or owner.startswith(IGNORED_OWNERS):
                continue
            entry = {"namespace": namespace, "selector": selector}
            containers = pods[0]["spec"]["containers"]
            if len(containers) > 1:
                entry["container"] = containers[0]["name"]
            _, _, owners_name = owner.partition(" ")
            yield owners_name, entry


def _heading(group: PodGroup) -> str:
    """Return the comment above an entry, as in `# StatefulSet db (its chart): db-0, db-1`."""
    installer = f" ({group.installer.name})" if group.installer.name else ""
    pod_names = ", ".join(pod["metadata"]["name"] for pod in group.pods)
    return f"# {group.owner}{installer}: {pod_names}"


def _entry_lines(group: PodGroup, why_left_out: str) -> list[str]:
    """Return the lines of an entry, as comments if there is a reason to leave it out."""
    entry, comments = _entry_and_comments(group)
    lines = [f"{group.kind}:"]
    for key, value in entry.items():
        lines += _lines(key, value, comments.get(key, ""))
    if why_left_out:
        return [f"# {line}" for line in (f"Left out, because {why_left_out}.", *lines)]
    return lines


def _pooler(group: PodGroup) -> PodGroup | None:
    """Return the pooler to which the best Service of these servers leads; None if there is none."""
    service_and_pods = pooler_service_and_pods(group) if group.signs.pooler else None
    if not service_and_pods:
        return None
    service, pods = service_and_pods
    container, port = pooler_container(service, pods[0], group.signs.pooler_ports)
    return PodGroup(
        kind=group.signs.pooler,
        port=port,
        owner=owners_of(pods),
        pods=pods,
        services=[service],
        container=container["name"],
        around=group.around,
    )


def _lines(key: str, value: Any, note: str) -> list[str]:
    """Return one key of an entry as indented YAML, with a comment on its first line."""
    # As the item of a list, the key's further lines get the indentation that they need within the entry.
    text = yaml.safe_dump([{key: value}], default_flow_style=False, width=10_000).removeprefix("- ").rstrip()
    first, *others = f"  {text}".splitlines()
    return [f"{first}  # {' '.join(note.split())}" if note else first, *others]


def _why_left_out(
    group: PodGroup, entry: dict[str, Any], in_file: dict[str, PodGroup], all_groups: list[PodGroup]
) -> str:
    """Return why a group cannot go into the file; empty if it can. `in_file` has the groups that are already in."""
    if group.kind in in_file:
        return f"a file has only one {group.kind}"
    for watched in in_file.values():
        watched_class = components.SERVER_CLASSES[watched.kind]
        if watched_class.elected_by == group.kind and group not in _electors(watched, all_groups):
            return f"they watch another {watched_class.title}"
    if not entry["selector"]:
        return "their pods share no label"
    schema = components.entry_class(group.kind)
    if schema.has_service and "service" not in entry:
        return "no Service with a cluster IP leads to the server that accepts writes"
    present_keys = set(entry)
    if files_in_pod(entry):  # an account in the pod's files replaces the Secret
        present_keys.add("secret")
    if missing := [key for key in schema.required() if key not in present_keys]:
        return f"you must add {' and '.join(missing)}"
    return ""


def _electors(group: PodGroup, all_groups: list[PodGroup]) -> list[PodGroup]:
    """Return the groups that decide a group's failovers: in the same pods, or else in pods of their own."""
    elector_kind = components.SERVER_CLASSES[group.kind].elected_by
    in_namespace = [other for other in all_groups if other.kind == elector_kind and other.namespace == group.namespace]
    sidecars = [elector for elector in in_namespace if elector.pods == group.pods]
    if sidecars:
        return sidecars
    # The sidecars of another group of this kind watch that group, and not this one.
    pods_of_same_kind = [other.pods for other in all_groups if other.kind == group.kind]
    return [elector for elector in in_namespace if elector.pods not in pods_of_same_kind]


def _failover_score(group: PodGroup, all_groups: list[PodGroup]) -> int:
    """Return how many of the two conditions for a failover these servers meet."""
    has_several_pods = len(group.pods) > 1
    has_electors = bool(_electors(group, all_groups))
    return has_several_pods + has_electors
