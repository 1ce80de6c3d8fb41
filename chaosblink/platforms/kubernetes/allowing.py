"""`chaosblink allow` and `disallow`, and the guard that refuses chaos in clusters whose operator has not allowed it."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from blinkchamber.locations import SCRIPTS
from chaosblink.environment import DESCRIPTION
from chaosblink.instances import PlatformError
from chaosblink.platforms.interface import CONTEXT, DEFAULT_NAME, TARGET
from chaosblink.platforms.kubernetes import agent_certificates as certificates
from chaosblink.platforms.kubernetes import agent_placement, names
from chaosblink.platforms.kubernetes.api import APPS, CORE, Api, Away, Missing, connect
from chaosblink.platforms.kubernetes.changes import nodes_by_use
from chaosblink.platforms.kubernetes.described_target import DescribedTarget
from chaosblink.platforms.kubernetes.granting import all_or_nothing
from chaosblink.platforms.kubernetes.job import pod_variables
from chaosblink.platforms.kubernetes.manifests import Applier, render, secret
from chaosblink.platforms.kubernetes.target import KubernetesTarget
from chaosblink.waiting import Timeout, until

_opened: dict[str, KubernetesTarget] = {}


def open_cluster(name: str) -> KubernetesTarget:
    """Return the platform in the named cluster; PlatformError if it does not exist or does not allow chaos.

    While the API is unavailable, a run can still use a platform that it opened before, because it must undo faults on
    the control plane.
    """
    try:
        api = connect(name)
        if file := os.environ.get(DESCRIPTION):  # the user's own command has checked the rights
            _opened[name] = DescribedTarget.of(api, name, Path(file))
        else:
            guard(api)
            _opened[name] = KubernetesTarget(api, name, command_options(name))
    except Away:
        if not names.in_pod() or name not in _opened:
            raise
    return _opened[name]


def guard(api: Api) -> None:
    """Raise PlatformError unless all namespaces of the platform exist and have the label that allows chaos."""
    for namespace in api.namespaces:
        try:
            labels = api.namespace(namespace)["metadata"].get("labels", {})
        except Missing:
            raise PlatformError(
                f"cluster {api.cluster} has no namespace {namespace}: the platform is not deployed there; "
                "for servers of your own, add --platform FILE"
            ) from None
        if labels.get(names.LABEL) != names.ALLOWED:
            raise PlatformError(
                f"namespace {namespace} of cluster {api.cluster} does not allow chaos; "
                f"its operator can allow it: {names.allow_command(api.cluster)}"
            )


def command_options(name: str) -> str:
    """Return the options that select this cluster; in a pod of the suite, those of the user who started it."""
    if names.in_pod():
        return os.environ.get("CHAOSBLINK_OPTIONS", "")
    kind = os.environ.get(TARGET, "local")
    said = [f"--target {kind}"]
    if name != DEFAULT_NAME:
        said.append(f"--name {name}")
    if context := os.environ.get(CONTEXT):
        said.append(f"--context {context}")
    return " ".join(said)


Progress = Callable[[str], None]
AGENTS_WITHIN_S = 180.0


def allow(api: Api, image: str, options: str, nightly: str, progress: Progress) -> None:
    """Label the platform's namespaces, install accounts, roles and agents, and wait until all agents are ready.

    `nightly` is a cron schedule, empty for none. Certificates are replaced each time, so earlier runs cannot continue.
    """
    _, nodes = nodes_by_use(api)
    agents, runs = certificates.issue()
    certificate = hashlib.sha256(agents["tls.crt"]).hexdigest()[:16]
    cluster = {"nodes": nodes, "platform_namespaces": api.namespaces, "openshift": api.is_openshift()}
    made = render("suite", image=image, certificate=certificate, **cluster)
    objects = [secret(names.AGENT_TLS, agents), secret(names.RUN_TLS, runs), *made[1:]]
    if nightly:
        objects += render("nightly", schedule=nightly, **pod_variables(api, image, ["run"], options, folder=""))
    applier, daemons = Applier(api), agent_placement.daemon_set(objects)
    with all_or_nothing(api, objects, api.namespaces):
        for namespace in api.namespaces:
            label(api, namespace, names.ALLOWED)
        applier.apply(made[:1])  # the namespace must exist first
        applier.apply([each for each in objects if each is not daemons])
        agent_placement.drop_refused_priority(api, daemons)
        applier.apply([daemons])
        until_agents_are_ready(api)
    progress(f"chaos is allowed in cluster {api.cluster}: {', '.join(api.namespaces)}; agents are ready")


def disallow(api: Api, progress: Progress) -> None:
    """Remove agents, accounts, roles and labels; agents first undo open faults. The runs' volume stays."""
    made = render("suite", image="none", certificate="none", nodes=["none"])
    made = [each for each in made if each["kind"] not in ("Namespace", "PersistentVolumeClaim")]
    made += render("conformance", image="none")  # left by a run whose terminal was closed
    made += [secret(names.AGENT_TLS, {}), secret(names.RUN_TLS, {}), secret(agent_placement.PULL_SECRET, {})]
    cron: dict[str, Any] = {"name": "chaosblink-nightly", "namespace": names.NAMESPACE}
    made.append({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": cron})
    agents = [each for each in made if each["kind"] == "DaemonSet"]
    applier = Applier(api)
    applier.remove(agents)
    try:
        until(lambda: not api.pods(names.NAMESPACE, names.AGENT_LABEL), 90, "the agents have ended", every=1.0)
    except Timeout as timeout:
        raise PlatformError(str(timeout)) from None
    applier.remove([each for each in made if each not in agents])
    for namespace in api.namespaces:
        label(api, namespace, None)
    progress(f"chaos is not allowed in cluster {api.cluster} any more")


def until_agents_are_ready(api: Api) -> None:
    """Wait until every node that should have an agent has a ready one; PlatformError names the missing ones."""

    def ready() -> bool:
        path = f"{APPS}/namespaces/{names.NAMESPACE}/daemonsets/chaosblink-agent"
        found = api.ask("get the agents' daemonset", path)
        status = found.get("status", {})
        current = status.get("observedGeneration") == found["metadata"]["generation"]
        wanted = status.get("desiredNumberScheduled", 0)
        return bool(current and wanted and status.get("updatedNumberScheduled") == status.get("numberReady") == wanted)

    try:
        until(ready, AGENTS_WITHIN_S, "every node's agent is ready", every=1.0)
    except Timeout as timeout:
        raise PlatformError(f"{timeout}; {agent_placement.why_missing(api)}") from None


def label(api: Api, namespace: str, value: str | None) -> None:
    body = {"metadata": {"labels": {names.LABEL: value}}}
    try:
        api.ask(f"label namespace {namespace}", f"{CORE}/namespaces/{namespace}", "PATCH", body)
    except Missing:
        if value is None:
            return
        raise PlatformError(
            f"cluster {api.cluster} has no namespace {namespace}: deploy the platform there first "
            f"({SCRIPTS}/deploy-umbrella.sh install --context {api.cluster})"
        ) from None
