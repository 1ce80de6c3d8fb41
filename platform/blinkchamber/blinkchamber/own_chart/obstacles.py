"""Says what an installation still waits for, from the objects that the cluster's API returns."""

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
_LOOP = 2
"""The number of restarts from which a container that is not ready counts as crashing."""


class Why(Enum):
    """The reasons for waiting. Those from FAILED on are troubles, in the order in which they cause each other."""

    PULLING = auto()
    WORKING = auto()
    STARTING = auto()
    FAILED = auto()
    NO_IMAGE = auto()
    PULL_FAILS = auto()
    REFUSED = auto()
    NO_NODE = auto()
    LACKS = auto()
    CRASHES = auto()
    JOB_RETRIES = auto()

    @property
    def is_trouble(self) -> bool:
        return self.value >= Why.FAILED.value


@dataclass(frozen=True)
class Awaited:
    """A pod or a workload that is not ready."""

    name: str
    why: Why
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
        found = [*filter(None, map(self._of_pod, self._lasting_pods())), *self._of_workloads(), *self._of_jobs()]
        return sorted(found, key=lambda one: one.why.value)

    def milestones(self) -> set[str]:
        """Return what has been reached. A restart, or a Job's next attempt, reaches nothing new."""
        found = {f"{_name(job)} {bool(_condition(job, 'Complete'))}" for job in self.jobs if _owner(job) != "CronJob"}
        for pod in self._lasting_pods():
            found |= {f"{_name(pod)} {one['type']}" for one in mappings_at(pod, "status", "conditions") if _holds(one)}
            found |= {f"{_name(pod)} {box['name']}" for box in _boxes(pod) if box.get("imageID")}
        return found

    def _lasting_pods(self) -> list[Json]:
        return [
            pod
            for pod in self.pods
            if _owner(pod) != "Job"
            and "deletionTimestamp" not in pod["metadata"]
            and text_at(pod, "status", "phase") not in (("Succeeded", "Failed") if _owner(pod) else ("Succeeded",))
        ]

    def _warning(self, reason: str, about: Json) -> str:
        uid = text_at(about, "metadata", "uid")
        fitting = [
            one for one in self.warnings if (one.get("reason"), text_at(one, "involvedObject", "uid")) == (reason, uid)
        ]
        return text_at(fitting[-1], "message") if fitting else ""

    def _of_pod(self, pod: Json) -> Awaited | None:
        name = _name(pod)
        if ready(pod):
            return None
        if trouble := next(filter(None, (_of_container(pod, box) for box in _boxes(pod))), None):
            return trouble
        if not pod["spec"].get("nodeName"):
            said = [
                text_at(one, "message")
                for one in mappings_at(pod, "status", "conditions")
                if one["type"] == "PodScheduled"
            ]
            why = "".join(said).partition(" preemption:")[0]
            return Awaited(name, Why.NO_NODE, f"no node takes it: {why}") if why else Awaited(name, Why.STARTING)
        if not _condition(pod, "PodReadyToStartContainers") and "not found" in (
            why := self._warning("FailedMount", pod)
        ):
            return Awaited(name, Why.LACKS, why)
        if not (running := [box for box in _boxes(pod) if "running" in box["state"] and not box["ready"]]):
            is_pending = text_at(pod, "status", "phase") == "Pending"
            return Awaited(
                name, Why.PULLING if is_pending else Why.STARTING, self._warning("FailedCreatePodSandBox", pod)
            )
        detail = f"{running[0]['name']} runs, but is not ready. {self._warning('Unhealthy', pod)}"
        return Awaited(name, Why.STARTING, detail, _place(pod, running[0]))

    def _of_workloads(self) -> Iterator[Awaited]:
        for one in self.workloads:
            status = mapping_at(one, "status")
            wanted = int_at(status, "desiredNumberScheduled", default=int_at(one, "spec", "replicas", default=1))
            good = int_at(status, "readyReplicas") + int_at(status, "numberReady")
            exist = int_at(status, "replicas") + int_at(status, "currentNumberScheduled")
            if good >= wanted:
                continue
            refused = text_at(_condition(one, "ReplicaFailure"), "message") or self._warning("FailedCreate", one)
            if refused and not exist:
                yield Awaited(_name(one), Why.REFUSED, f"it gets no pod: {refused}")
            elif exist < wanted or not any(_name(pod).startswith(_name(one)) and not ready(pod) for pod in self.pods):
                yield Awaited(_name(one), Why.STARTING, f"{good} of {wanted} pods are ready")

    def _of_jobs(self) -> Iterator[Awaited]:
        for job in self.jobs:
            if _owner(job) == "CronJob" or _condition(job, "Complete") or job["spec"].get("suspend"):
                continue
            name, uid = f"Job {_name(job)}", job["metadata"]["uid"]
            own = [
                pod
                for pod in self.pods
                if uid in (one["uid"] for one in mappings_at(pod, "metadata", "ownerReferences"))
            ]
            own.sort(key=lambda pod: text_at(pod, "metadata", "creationTimestamp"), reverse=True)
            troubles = [one for one in map(self._of_pod, own) if one and one.why.is_trouble]
            if failed := _condition(job, "Failed"):
                log = troubles[0].container if troubles else None
                yield Awaited(name, Why.FAILED, f"it has failed: {text_at(failed, 'message')}", log)
            elif troubles:
                why = Why.JOB_RETRIES if troubles[0].why is Why.CRASHES else troubles[0].why
                yield Awaited(name, why, troubles[0].detail, troubles[0].container)
            elif not own and (refused := self._warning("FailedCreate", job)):
                yield Awaited(name, Why.REFUSED, f"it gets no pod: {refused}")
            else:
                running = [_place(pod, box) for pod in own for box in _boxes(pod) if "running" in box["state"]]
                yield Awaited(
                    name, Why.WORKING if running else Why.PULLING, "it has not ended", next(iter(running), None)
                )


def _of_container(pod: Json, box: Json) -> Awaited | None:
    """Return the trouble of a container, if it has any."""
    name, waiting, now = _name(pod), mapping_at(box, "state", "waiting"), mapping_at(box, "state", "terminated")
    reason, message = text_at(waiting, "reason"), text_at(waiting, "message")
    if reason in _NO_IMAGE:
        why = Why.NO_IMAGE if _NEVER_PULLED.search(f"{reason} {message}") else Why.PULL_FAILS
        return Awaited(name, why, f"the image {box['image']} cannot be pulled: {message}")
    if reason in ("CreateContainerConfigError", "CreateContainerError"):
        return Awaited(name, Why.LACKS, message)
    ended = now or mapping_at(box, "lastState", "terminated")
    is_final = text_at(pod, "status", "phase") == "Failed" and now.get("exitCode")
    if box["ready"] or not ended or not (is_final or box["restartCount"] >= _LOOP):
        return None
    cause = "is out of memory" if ended.get("reason") == "OOMKilled" else f"ends with exit code {ended['exitCode']}"
    said = text_at(ended, "message") if ended.get("reason") == "StartError" else ""
    why = Why.FAILED if is_final and not _owner(pod) else Why.CRASHES
    started = box["restartCount"] + 1
    failed = started - ("running" in box["state"])
    return Awaited(name, why, f"{box['name']} {cause}{said and f': {said}'}", _place(pod, box), started, failed)


def _name(one: Json) -> str:
    return f"{one['metadata']['namespace']}/{one['metadata']['name']}"


def _place(pod: Json, box: Json) -> tuple[str, str, str]:
    return pod["metadata"]["namespace"], pod["metadata"]["name"], box["name"]


def _owner(one: Json) -> str:
    return next((text_at(owner, "kind") for owner in mappings_at(one, "metadata", "ownerReferences")), "")


def _boxes(pod: Json) -> list[Json]:
    return [*mappings_at(pod, "status", "initContainerStatuses"), *mappings_at(pod, "status", "containerStatuses")]


def _holds(condition: Json) -> bool:
    return condition.get("status") == "True"


def _condition(one: Json, kind: str) -> Json:
    return next(
        (found for found in mappings_at(one, "status", "conditions") if found["type"] == kind and _holds(found)), {}
    )
