"""Checks in rendered manifests whether a Vault server can join its Raft cluster, for the chart rule `vault-join`.

The `release` is all manifests, and a `server` is a Vault container of a StatefulSet or other `workload`.

A container's `searchable_text` is its command, variables and files together. Its `unseen_settings` names a ConfigMap
or Secret that it uses, but that the manifests lack.
"""

from __future__ import annotations

import re

from chaosblink.conformance.charts.objects import text_at
from chaosblink.conformance.charts.release import Container, Workload
from chaosblink.conformance.charts.rules import (
    HOLDS,
    ChartFindings,
    ChartRelease,
    Violation,
)
from chaosblink.products.vault.chart_config import (
    blocks_under,
    is_on,
    listeners_of,
    states_failing_probe,
    storage_of,
)


def runs_raft_join(workload: Workload) -> bool:
    return any("raft join" in container.searchable_text for container in workload.containers)


def why_join_fails(release: ChartRelease, server: Container, is_scripted: bool) -> str | None:
    """Return why a server's `retry_join` does not lead to its leader; None if it may.

    `is_scripted` says that a script or a Job runs `raft join`, so that no `retry_join` is needed.
    """
    workload = server.workload
    _, settings = storage_of(server)
    joins = blocks_under(settings, "retry_join")
    # We cannot follow cloud discovery, or a `retry_join` that is a text instead of blocks.
    if any("auto_join" in one for one in joins) or text_at(settings, "retry_join"):
        return None
    urls = {text_at(one, "leader_api_addr").rstrip("/") for one in joins} - {""}
    hosts = {re.sub(r"^\w+://|:\d+$", "", url) for url in urls}  # without scheme and port
    if not hosts:
        return None if is_scripted else f"{server} has no `retry_join`, so each server must be joined by hand"
    if len(hosts) == 1 and re.match(r"[\w-]+-\d+\.", min(hosts)):  # a single pod, as in vault-0.vault-internal
        return f"the `retry_join` of {server} names only one server, which may be down"
    if all(_is_no_peer(release, workload, host) for host in hosts):
        return f"no `retry_join` of {server} names one of its pods, such as {workload.name}-0"
    return _why_listener_differs(server, urls)


def _why_listener_differs(server: Container, urls: set[str]) -> str | None:
    """Return why none of the `retry_join` URLs has the scheme and port of a listener; None if one may."""
    workload = server.workload
    pod_host = re.escape(f"{workload.name}-") + r"\d+" + re.escape(f".{text_at(workload.object.spec, 'serviceName')}")
    # This turns `https://vault-0.vault-internal:8200` into `https on port 8200`. URLs of other hosts stay as they are.
    used = {re.sub(rf"://{pod_host}(\.[\w.-]+)?:", " on port ", url) for url in urls}
    served = {f"{scheme} on port {address.rpartition(':')[2]}" for scheme, address in listeners_of(server)}
    # Any other host may be a proxy with its own port.
    all_are_comparable = all(re.fullmatch(r"https? on port \d+", one) for one in used | served)
    if served and all_are_comparable and not used & served:
        return f"the `retry_join` of {server} uses {min(used)}, but its listener has {min(served)}"
    return None


def check_cluster_address(release: ChartRelease, server: Container) -> ChartFindings:
    """Yield why the leader cannot reach a server that joins. HOLDS stands for a check that applied and passed."""
    addresses = re.findall(r"""(?i)cluster_addr["']? *[=:] *["']?([^\s"']*)""", server.searchable_text)

    # 1. Each server needs its own address: through a placeholder, or a script that rewrites the configuration.
    is_fixed = addresses and all(re.fullmatch(r"https?://[a-z0-9.:-]+", one) for one in addresses)
    if is_fixed and not server.unseen_settings and not re.search("envsubst|sed .*POD_NAME", server.searchable_text):
        yield Violation(
            f"all servers of {server} have the same `cluster_addr`",
            "put the pod's own name into it",
            settings=("(?i)cluster_addr(?!ess)",),
        )

    # 2. A pod's name in the headless Service (`peers`) must resolve while the server is still sealed.
    peers = release.find("Service", server.workload.namespace, text_at(server.workload.object.spec, "serviceName"))
    uses_pod_names = peers and any(f".{peers.name}" in address for address in addresses)
    if peers and uses_pod_names and "sealed" in states_failing_probe(server, "readinessProbe"):
        is_published = is_on(peers.spec, "publishNotReadyAddresses") or "tolerate-unready" in str(peers.annotations)
        why = f"the {peers} gives a server no name until it is ready, and it is not ready until it has joined"
        fix = "set `publishNotReadyAddresses: true` in that Service"
        yield HOLDS if is_published else Violation(why, fix, settings=("publishNotReadyAddresses:",))


def _is_no_peer(release: ChartRelease, workload: Workload, host: str) -> bool:
    """Return whether a host has the form of a pod's DNS name, but names no pod of this workload."""
    match = re.fullmatch(r"([a-z0-9-]+)-\d+\.([a-z0-9-]+-(internal|headless))(\..*)?", host)
    if not match:
        return False
    workload_name, service_name = match[1], match[2]  # `vault` and `vault-internal` in vault-0.vault-internal
    return workload_name != workload.name or not release.find("Service", workload.namespace, service_name)


def keeps_node_id_as_written(server: Container) -> bool:
    """Return whether nothing replaces the `node_id` of the file; vault-helm replaces only words in capitals."""
    is_replaced = "envsubst" in server.searchable_text or re.search(r"sed .*(node_id|POD_NAME)", server.searchable_text)
    return not is_replaced and not {"VAULT_RAFT_NODE_ID", "BAO_RAFT_NODE_ID"} & server.variables.keys()
