"""Opens a platform in a cluster, waits for the agents of `chaosblink allow`, and removes them again."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from pathlib import Path

from chaosblink.environment import DESCRIPTION
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import agent_placement, names
from chaosblink.platforms.kubernetes.api import APPS, Api, Away, Json, connect
from chaosblink.platforms.kubernetes.described_target import DescribedTarget
from chaosblink.platforms.kubernetes.granting import KEPT, label
from chaosblink.platforms.kubernetes.manifests import Applier, render, secret
from chaosblink.platforms.kubernetes.target import KubernetesTarget
from chaosblink.waiting import Timeout, require, until

_opened: dict[str, KubernetesTarget] = {}


def open_cluster(name: str) -> KubernetesTarget:
    """Return the platform of the file that came with this pod; the user's own command has checked the rights."""
    return opened(name, lambda api: DescribedTarget.of(api, name, Path(os.environ[DESCRIPTION])))


def opened(name: str, make: Callable[[Api], KubernetesTarget]) -> KubernetesTarget:
    """Return the platform that `make` finds in the named cluster.

    While the API is unavailable, a run can still use a platform that it opened before, because it must undo faults on
    the control plane.
    """
    try:
        _opened[name] = make(connect(name))
    except Away:
        if not names.in_pod() or name not in _opened:
            raise
    return _opened[name]


Progress = Callable[[str], None]
AGENTS_WITHIN_S = 180.0


def disallow(api: Api, progress: Progress, further: Iterable[Json] = (), labelled: Iterable[str] = ()) -> None:
    """Remove agents, accounts, roles and `further` objects, and the label of these namespaces.

    Agents first undo open faults. The runs' volume stays.
    """
    made = render("suite", image="none", certificate="none")
    agents = agent_placement.daemon_set(made)
    made += [secret(name, {}) for name in (names.AGENT_TLS, names.RUN_TLS, agent_placement.PULL_SECRET)]
    applier = Applier(api)
    applier.remove([agents])
    require(lambda: not api.pods(names.NAMESPACE, names.AGENT_LABEL), 90, "the agents have ended", every=1.0)
    applier.remove([each for each in (*made, *further) if each is not agents and each["kind"] not in KEPT])
    for namespace in labelled:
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
