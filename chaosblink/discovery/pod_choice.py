"""Decides which groups of pods go into the YAML platform file that `chaosblink describe` prints.

A group is the pods of one cluster of servers. The file has only one entry for each kind of server (product), so of
several groups, the one that can best fail over is kept. Two other kinds of server belong to a database:

- its pooler, if the Service for writes leads to one;
- its electors: the monitors that decide its failovers, if the product names such a kind in `elected_by`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from chaosblink import components
from chaosblink.discovery.pod_entry import proposed_entry
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.pod_search import (
    owners_of,
)
from chaosblink.discovery.pod_services import (
    has_service_to_leader,
    pooler_container,
    pooler_service_and_pods,
)
from chaosblink.platforms.file.place_keys import files_in_pod


def with_reasons_to_omit(all_groups: list[PodGroup]) -> Iterator[tuple[PodGroup, str]]:
    """Yield each group and its pooler, with the reason to leave it out of the file; empty to keep it."""
    in_file: dict[str, PodGroup] = {}
    best_of_each_kind_first = sorted(all_groups, key=lambda group: (group.kind, -_failover_score(group, all_groups)))
    for group in best_of_each_kind_first:
        why_left_out = _why_left_out(group, proposed_entry(group), in_file, all_groups)
        yield group, why_left_out
        if why_left_out:
            continue
        in_file[group.kind] = group
        pooler = pooler_group(group)
        if pooler and has_service_to_leader(group):
            yield pooler, "your applications may not use it; add it if they do"
        elif pooler:
            yield pooler, _why_left_out(pooler, proposed_entry(pooler), in_file, all_groups)


def pooler_group(group: PodGroup) -> PodGroup | None:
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
        in_namespace=group.in_namespace,
    )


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
