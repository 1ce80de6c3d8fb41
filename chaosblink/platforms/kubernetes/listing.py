"""Lists the platform's instances, including missing ones, and the readiness of its workloads."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from blinkchamber.components import ALL
from chaosblink.instances import Instance
from chaosblink.platforms.kubernetes import layouts, names
from chaosblink.platforms.kubernetes.api import APPS, CORE, WORKLOADS, Api, Away, Json
from chaosblink.platforms.kubernetes.layouts import COMPONENT, Layout
from chaosblink.platforms.kubernetes.watched import Watched

PORTS = {name: kind.port for name, kind in ALL.items()}
"""Each component's port, unless its container declares another."""
NOWHERE = "127.255.255.254"
"""Address of instances without one: nothing listens there, so connections are refused immediately."""
FRESH_S, WORKLOADS_FRESH_S = 0.5, 2.0
AWAY_S = 1.0
"""Additional time in seconds to use the last answer before retrying an unavailable API."""


@dataclass(frozen=True, slots=True)
class Member:
    """An instance with its pod and workload as returned by the API; `pod` is None while there is none."""

    instance: Instance
    namespace: str
    pod: Json | None
    workload: Json
    box: str
    """Name of the server's container."""

    @property
    def container(self) -> Json | None:
        """Status of the server's container; None if there is none yet."""
        statuses = ((self.pod or {}).get("status") or {}).get("containerStatuses") or []
        return next((box for box in statuses if box["name"] == self.box), None)


class Listing:
    """Reads pods at most twice a second and workloads every 2 s, if they have changed.

    While the API is unavailable, it returns the last answer.
    """

    def __init__(self, api: Api) -> None:
        self._api = api
        self._lists: dict[str, Watched] = {}
        self._workloads: tuple[float, dict[str, list[Json]]] = (-WORKLOADS_FRESH_S, {})
        self._members: tuple[float, list[Member]] = (-FRESH_S, [])

    def members(self) -> list[Member]:
        """Return all instances sorted by name. PlatformError if the API refuses, or has never answered."""
        at, known = self._members
        if time.monotonic() - at < FRESH_S:
            return known
        try:
            found = self._read()
        except Away:
            if not known:
                raise
            # each timeout takes seconds, and callers must not wait for one every time
            self._members = (time.monotonic() + AWAY_S, known)
            return known
        known = sorted(found, key=lambda member: member.instance.name)
        self._members = (time.monotonic(), known)
        return known

    def _read(self) -> list[Member]:
        return [member for namespace in self._api.namespaces for member in self._of(namespace)]

    def _of(self, namespace: str) -> Iterator[Member]:
        listed = self._listed(f"list pods in namespace {namespace}", f"{CORE}/namespaces/{namespace}/pods")
        pods = {pod["metadata"]["name"]: pod for pod in listed}
        for workload in self._of_workloads(namespace):
            layout = layouts.of(workload["spec"]["template"]["metadata"].get("labels", {}))
            component = layout.component
            if component not in PORTS:
                continue
            name, replicas = workload["metadata"]["name"], _replicas(workload)
            if workload["kind"] == "StatefulSet":
                chosen = [(f"{name}-{number}", pods.get(f"{name}-{number}")) for number in range(replicas)]
            else:
                chosen = _of_deployment(name, layout, replicas, pods)
            sets = self._redis_sets(namespace) if component == "redis" else replicas
            for number, (pod_name, pod) in enumerate(chosen):
                instance = _instance(pod_name, layout, number % max(1, sets), pod)
                yield Member(instance, namespace, pod, workload, layout.container)

    def _redis_sets(self, namespace: str) -> int:
        """Return the number of sets, one per master; further replicas are assigned to the sets in turn."""
        masters = [w for w in self._of_workloads(namespace) if w["metadata"]["name"] == "redis-master"]
        return _replicas(masters[0]) if masters else 1

    def _of_workloads(self, namespace: str) -> list[Json]:
        at, known = self._workloads
        if time.monotonic() - at >= WORKLOADS_FRESH_S:
            known = {one: self._read_workloads(one) for one in self._api.namespaces}
            self._workloads = (time.monotonic(), known)
        return known[namespace]

    def _read_workloads(self, namespace: str) -> list[Json]:
        found: list[Json] = []
        for kind, path in WORKLOADS.items():
            what = f"list {kind}s in namespace {namespace}"
            items = self._listed(what, f"{APPS}/namespaces/{namespace}/{path}")
            found += [{**item, "kind": kind} for item in items]
        return found

    def _listed(self, what: str, path: str) -> list[Json]:
        return self._lists.setdefault(path, Watched(self._api, what, path)).items()


def _replicas(workload: Json) -> int:
    return int(workload["spec"].get("replicas", 1))


def _of_deployment(name: str, layout: Layout, replicas: int, pods: dict[str, Json]) -> list[tuple[str, Json | None]]:
    """Return its pods, except ended or terminating ones, and a placeholder name for each missing one."""
    present = sorted(
        pod_name
        for pod_name, pod in pods.items()
        if layout.labels.items() <= pod["metadata"].get("labels", {}).items()
        and any(owner["kind"] == "ReplicaSet" for owner in pod["metadata"].get("ownerReferences", []))
        and "deletionTimestamp" not in pod["metadata"]
        and pod["status"].get("phase") in ("Pending", "Running")
    )
    missing = [f"{name}-missing-{number}" for number in range(replicas - len(present))]
    return [(each, pods.get(each)) for each in [*present, *missing]]


def _instance(name: str, layout: Layout, ordinal: int, pod: Json | None) -> Instance:
    status: dict[str, Any] = (pod or {}).get("status") or {}
    spec: dict[str, Any] = (pod or {}).get("spec") or {}
    address = status.get("podIP") or NOWHERE
    return Instance(name, layout.component, ordinal, address, _port(layout, spec), spec.get("nodeName") or "")


def _port(layout: Layout, spec: dict[str, Any]) -> int:
    """Return the usual port if the container declares it or none; otherwise the first one that it declares."""
    boxes = [box for box in spec.get("containers", []) if box["name"] == layout.container]
    declared = [int(port["containerPort"]) for box in boxes for port in box.get("ports", [])]
    usual = PORTS[layout.component]
    return usual if usual in declared or not declared else declared[0]


PART_OF = "=".join(names.PART_OF)


@dataclass(frozen=True, slots=True)
class Workload:
    """A StatefulSet or Deployment; `ready` counts only pods of the newest revision."""

    name: str
    namespace: str
    component: str
    wanted: int
    ready: int

    @property
    def whole(self) -> bool:
        """Whether all its pods exist and are ready."""
        return self.ready == self.wanted


def workloads(api: Api) -> list[Workload]:
    """Return all workloads of the release, sorted by namespace and name."""
    items = [
        item
        for kind in WORKLOADS.values()
        for item in api.ask("list workloads", f"{APPS}/{kind}", labelSelector=PART_OF)["items"]
    ]
    return sorted(map(workload, items), key=lambda each: (each.namespace, each.name))


def workload(item: Json) -> Workload:
    """Return the readiness of a StatefulSet or Deployment from the API's object."""
    metadata, status = item["metadata"], item.get("status", {})
    seen = status.get("observedGeneration", 0) >= metadata["generation"]
    ready = min(status.get("readyReplicas", 0), status.get("updatedReplicas", 0)) if seen else 0
    return Workload(
        metadata["name"], metadata["namespace"], metadata["labels"][COMPONENT], item["spec"].get("replicas", 1), ready
    )


def pods(api: Api) -> list[Json]:
    """Return all pods of the release in all namespaces."""
    return list(api.ask("list pods", f"{CORE}/pods", labelSelector=PART_OF)["items"])


def unready(api: Api) -> list[str]:
    """Return a line for each pod that is neither ready nor finished, with namespace and reason."""
    return [
        f"{pod['metadata']['namespace']}/{why_not_ready(pod)}"
        for pod in pods(api)
        if pod["status"].get("phase") != "Succeeded" and not ready(pod)
    ]


def ready(pod: Json) -> bool:
    """Return whether the pod reports Ready."""
    return any(c["type"] == "Ready" and c["status"] == "True" for c in pod["status"].get("conditions") or [])


def why_not_ready(pod: Json) -> str:
    """Return one line with the name of a pod and the reason that Kubernetes reports."""
    return f"{pod['metadata']['name']}: {' '.join(_why(pod['status']).split())[:300]}"


def _why(status: Json) -> str:
    boxes = [*status.get("initContainerStatuses", []), *status.get("containerStatuses", [])]
    for box in boxes:
        waiting, ended = box["state"].get("waiting", {}), box["state"].get("terminated", {})
        if waiting.get("reason") not in (None, "PodInitializing", "ContainerCreating"):
            said = f": {waiting['message']}" if waiting.get("message") else ""
            return f"{box['name']} {waiting['reason']} after {box['restartCount']} restarts{said}"
        if ended.get("exitCode"):
            return f"{box['name']} ended with exit code {ended['exitCode']}"
    for condition in status.get("conditions", []):
        if condition["type"] == "PodScheduled" and condition["status"] != "True":
            return f"not on a node: {condition.get('message', '')}"
    running = [box["name"] for box in boxes if "running" in box["state"] and not box["ready"]]
    return f"{', '.join(running)} runs and is not ready" if running else str(status.get("phase"))
