"""`chaosblink describe` for Kubernetes: writes a first platform file for the servers of a cluster. It only reads.

A platform file is the YAML in which users describe their servers, with one entry for each product ("kind" of server).

1. `server_groups` finds the groups of pods that each form one cluster of servers.
2. `with_reasons_to_omit` picks one group of each kind, and adds its connection pooler.
3. Each group's entry is printed. Guesses, and the groups that were left out, become comments.
4. The other workloads of those namespaces are proposed as further servers that faults may hit.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import yaml

from chaosblink.discovery import server_proposals
from chaosblink.discovery.pod_choice import (
    pooler_group,
    with_reasons_to_omit,
)
from chaosblink.discovery.pod_entry import entry_and_comments
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.pod_search import (
    IGNORED_OWNERS,
    groups_in,
    kinds_by_port,
    list_if_allowed,
    owner_of,
)
from chaosblink.discovery.recognition import signs_by_kind
from chaosblink.instances import PlatformError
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
        lines += ["", _heading(group), *_pending_comments(api, group), *entry_lines]
        is_pooler = group not in all_groups  # a pooler's group is made by `with_reasons_to_omit`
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


def _pending_comments(api: Api, group: PodGroup) -> Iterator[str]:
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
    poolers = [pooler for group in in_file.values() if (pooler := pooler_group(group))]
    server_pods = [pod for group in (*all_groups, *poolers) for pod in group.pods]
    one_group_per_namespace = {group.namespace: group for group in in_file.values()}
    for namespace, group in one_group_per_namespace.items():
        pods_by_owner = defaultdict(list)
        for pod in group.in_namespace.pods:
            if pod not in server_pods:
                pods_by_owner[owner_of(pod)].append(pod)
        for owner, pods in pods_by_owner.items():
            # This group is no kind of server. It only serves to compute a selector.
            workload = PodGroup(
                kind="", port=0, owner=owner, pods=pods, services=group.services, in_namespace=group.in_namespace
            )
            selector, doubt = workload.selector()
            selects_others_too = bool(doubt)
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
    entry, comments = entry_and_comments(group)
    lines = [f"{group.kind}:"]
    for key, value in entry.items():
        lines += _key_lines(key, value, comments.get(key, ""))
    if why_left_out:
        return [f"# {line}" for line in (f"Left out, because {why_left_out}.", *lines)]
    return lines


def _key_lines(key: str, value: Any, note: str) -> list[str]:
    """Return one key of an entry as indented YAML, with a comment on its first line."""
    # As the item of a list, the key's further lines get the indentation that they need within the entry.
    text = yaml.safe_dump([{key: value}], default_flow_style=False, width=10_000).removeprefix("- ").rstrip()
    first, *others = f"  {text}".splitlines()
    return [f"{first}  # {' '.join(note.split())}" if note else first, *others]
