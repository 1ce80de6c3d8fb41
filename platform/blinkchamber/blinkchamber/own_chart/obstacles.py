"""Explains why the pods of a chart that is being installed are not ready yet, for `chaosblink run --chart`.

A `Snapshot` holds the objects as the Kubernetes API returns them, and derives one `Awaited` for each pod, workload or
Job that is not ready. A trouble is a reason that may never go away by itself; watching.py decides when to give up.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto

from chaosblink.conformance.charts.objects import int_at, mapping_at, mappings_at, text_at
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.platforms.kubernetes.listing import ready

_NO_IMAGE = ("ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName")
_NEVER_PULLED = re.compile("(?i)not found|denied|unauthorized|no such host|ErrImageNeverPull|InvalidImageName")
_CRASH_LOOP_RESTARTS = 2
"""The number of restarts from which a container that is not ready counts as crashing."""


class WaitReason(Enum):
    """The reasons for waiting. Those from FAILED on are troubles, in the order in which they cause each other."""

    PULLING = auto()
    WORKING = auto()  # a Job runs
    STARTING = auto()
    FAILED = auto()
    NO_IMAGE = auto()
    PULL_FAILS = auto()
    REFUSED = auto()  # the API refuses to create the pod
    NO_NODE = auto()
    LACKS = auto()  # a Secret or ConfigMap is missing
    CRASHES = auto()
    JOB_RETRIES = auto()

    @property
    def is_trouble(self) -> bool:
        return self.value >= WaitReason.FAILED.value


@dataclass(frozen=True)
class Awaited:
    """A pod or a workload that is not ready."""

    name: str
    why: WaitReason
    detail: str = ""
    container: tuple[str, str, str] | None = None
    """The namespace, pod and container whose log says more."""
    started: int = 0
    failed: int = 0
    """How many attempts of a crashing container have started, and how many have failed."""

    def __str__(self) -> str:
        return f"{self.name}: {' '.join(self.detail.split())[:400]}" if self.detail else self.name


@dataclass(frozen=True)
class Snapshot:
    """The objects in the namespaces of an installation."""

    pods: list[Json]
    workloads: list[Json]
    """Deployments, StatefulSets and DaemonSets."""
    jobs: list[Json]
    warnings: list[Json]
    """Events, the oldest first."""

    def awaited(self) -> list[Awaited]:
        """Return everything that is not ready, with troubles last."""
        awaited = [*filter(None, map(self._of_pod, self._server_pods())), *self._of_workloads(), *self._of_jobs()]
        return sorted(awaited, key=lambda one: one.why.value)

    def milestones(self) -> set[str]:
        """Return what has been reached. A restart, or a Job's next attempt, reaches nothing new."""
        reached = {
            f"{_name(job)} {bool(_condition(job, 'Complete'))}" for job in self.jobs if _owner_kind(job) != "CronJob"
        }
        for pod in self._server_pods():
            reached |= {
                f"{_name(pod)} {one['type']}" for one in mappings_at(pod, "status", "conditions") if _is_true(one)
            }
            reached |= {
                f"{_name(pod)} {container['name']}"
                for container in _container_statuses(pod)
                if container.get("imageID")
            }
        return reached

    def _server_pods(self) -> list[Json]:
        """Return the pods that should become ready: not those of Jobs, nor those that have ended or are ending."""
        return [
            pod
            for pod in self.pods
            if _owner_kind(pod) != "Job"
            and "deletionTimestamp" not in pod["metadata"]
            and text_at(pod, "status", "phase") not in (("Succeeded", "Failed") if _owner_kind(pod) else ("Succeeded",))
        ]

    def _warning(self, reason: str, about: Json) -> str:
        """Return the message of the latest warning about an object with this reason; empty without one."""
        uid = text_at(about, "metadata", "uid")
        fitting = [
            one for one in self.warnings if (one.get("reason"), text_at(one, "involvedObject", "uid")) == (reason, uid)
        ]
        return text_at(fitting[-1], "message") if fitting else ""

    def _of_pod(self, pod: Json) -> Awaited | None:
        """Return why a pod is not ready; None if it is."""
        name, containers = _name(pod), _container_statuses(pod)
        if ready(pod):
            return None
        for container in containers:
            if trouble := _of_container(pod, container):
                return trouble
        if not pod["spec"].get("nodeName"):
            return _of_unscheduled(pod)
        if not _condition(pod, "PodReadyToStartContainers"):
            failed_mount = self._warning("FailedMount", pod)
            if "not found" in failed_mount:
                return Awaited(name, WaitReason.LACKS, failed_mount)
        running = [container for container in containers if "running" in container["state"] and not container["ready"]]
        if not running:
            why = WaitReason.PULLING if text_at(pod, "status", "phase") == "Pending" else WaitReason.STARTING
            return Awaited(name, why, self._warning("FailedCreatePodSandBox", pod))
        detail = f"{running[0]['name']} runs, but is not ready. {self._warning('Unhealthy', pod)}"
        return Awaited(name, WaitReason.STARTING, detail, _log_source(pod, running[0]))

    def _of_workloads(self) -> Iterator[Awaited]:
        for workload in self.workloads:
            status = mapping_at(workload, "status")
            wanted = int_at(status, "desiredNumberScheduled", default=int_at(workload, "spec", "replicas", default=1))
            ready_pods = int_at(status, "readyReplicas") + int_at(status, "numberReady")
            existing_pods = int_at(status, "replicas") + int_at(status, "currentNumberScheduled")
            if ready_pods >= wanted:
                continue
            refused = text_at(_condition(workload, "ReplicaFailure"), "message") or self._warning(
                "FailedCreate", workload
            )
            if refused and not existing_pods:
                yield Awaited(_name(workload), WaitReason.REFUSED, f"it gets no pod: {refused}")
            elif existing_pods < wanted or not any(
                _name(pod).startswith(_name(workload)) and not ready(pod) for pod in self.pods
            ):
                yield Awaited(_name(workload), WaitReason.STARTING, f"{ready_pods} of {wanted} pods are ready")

    def _of_jobs(self) -> Iterator[Awaited]:
        for job in self.jobs:
            if _owner_kind(job) == "CronJob" or _condition(job, "Complete") or job["spec"].get("suspend"):
                continue
            name, uid = f"Job {_name(job)}", job["metadata"]["uid"]
            its_pods = [
                pod
                for pod in self.pods
                if uid in (one["uid"] for one in mappings_at(pod, "metadata", "ownerReferences"))
            ]
            its_pods.sort(key=lambda pod: text_at(pod, "metadata", "creationTimestamp"), reverse=True)
            troubles = [one for one in map(self._of_pod, its_pods) if one and one.why.is_trouble]
            if failed := _condition(job, "Failed"):
                log = troubles[0].container if troubles else None
                yield Awaited(name, WaitReason.FAILED, f"it has failed: {text_at(failed, 'message')}", log)
            elif troubles:
                why = WaitReason.JOB_RETRIES if troubles[0].why is WaitReason.CRASHES else troubles[0].why
                yield Awaited(name, why, troubles[0].detail, troubles[0].container)
            elif not its_pods and (refused := self._warning("FailedCreate", job)):
                yield Awaited(name, WaitReason.REFUSED, f"it gets no pod: {refused}")
            else:
                running = [
                    _log_source(pod, container)
                    for pod in its_pods
                    for container in _container_statuses(pod)
                    if "running" in container["state"]
                ]
                yield Awaited(
                    name,
                    WaitReason.WORKING if running else WaitReason.PULLING,
                    "it has not ended",
                    next(iter(running), None),
                )


def _of_unscheduled(pod: Json) -> Awaited:
    messages = [
        text_at(one, "message") for one in mappings_at(pod, "status", "conditions") if one["type"] == "PodScheduled"
    ]
    why = "".join(messages).partition(" preemption:")[0]
    return (
        Awaited(_name(pod), WaitReason.NO_NODE, f"no node takes it: {why}")
        if why
        else Awaited(_name(pod), WaitReason.STARTING)
    )


def _of_container(pod: Json, container: Json) -> Awaited | None:
    """Return the trouble of a container, if it has any."""
    name, waiting, terminated = (
        _name(pod),
        mapping_at(container, "state", "waiting"),
        mapping_at(container, "state", "terminated"),
    )
    reason, message = text_at(waiting, "reason"), text_at(waiting, "message")
    if reason in _NO_IMAGE:
        why = WaitReason.NO_IMAGE if _NEVER_PULLED.search(f"{reason} {message}") else WaitReason.PULL_FAILS
        return Awaited(name, why, f"the image {container['image']} cannot be pulled: {message}")
    if reason in ("CreateContainerConfigError", "CreateContainerError"):
        return Awaited(name, WaitReason.LACKS, message)
    ended = terminated or mapping_at(container, "lastState", "terminated")
    is_final = text_at(pod, "status", "phase") == "Failed" and terminated.get("exitCode")
    if container["ready"] or not ended or not (is_final or container["restartCount"] >= _CRASH_LOOP_RESTARTS):
        return None
    cause = "is out of memory" if ended.get("reason") == "OOMKilled" else f"ends with exit code {ended['exitCode']}"
    start_error = text_at(ended, "message") if ended.get("reason") == "StartError" else ""
    why = WaitReason.FAILED if is_final and not _owner_kind(pod) else WaitReason.CRASHES
    started = container["restartCount"] + 1
    failed = started - ("running" in container["state"])
    return Awaited(
        name,
        why,
        f"{container['name']} {cause}{start_error and f': {start_error}'}",
        _log_source(pod, container),
        started,
        failed,
    )


def _name(one: Json) -> str:
    return f"{one['metadata']['namespace']}/{one['metadata']['name']}"


def _log_source(pod: Json, container: Json) -> tuple[str, str, str]:
    return pod["metadata"]["namespace"], pod["metadata"]["name"], container["name"]


def _owner_kind(one: Json) -> str:
    return next((text_at(owner, "kind") for owner in mappings_at(one, "metadata", "ownerReferences")), "")


def _container_statuses(pod: Json) -> list[Json]:
    return [*mappings_at(pod, "status", "initContainerStatuses"), *mappings_at(pod, "status", "containerStatuses")]


def _is_true(condition: Json) -> bool:
    return condition.get("status") == "True"


def _condition(one: Json, kind: str) -> Json:
    """Return an object's condition of this type if it is true; otherwise an empty one."""
    return next(
        (found for found in mappings_at(one, "status", "conditions") if found["type"] == kind and _is_true(found)), {}
    )
