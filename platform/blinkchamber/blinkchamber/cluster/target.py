"""The `Target` of BlinkChamber's Helm release in a Kubernetes cluster.

It is used on the user's machine, where values and secrets come from the API, and in the run's pod (`in_pod`), where
they are mounted files. The edge is the HAProxy in front of all servers. On kind, a node driver on the cluster's host
makes the faults of whole nodes.

A `Target` is the engine's view of the platform under test; its base classes document the methods. `options` are the
command-line options that select this cluster.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Collection
from functools import cached_property, lru_cache
from pathlib import Path
from typing import Any, NoReturn

from blinkchamber.chart import capacity, chart_names
from blinkchamber.chart.chart_names import HOST_FAULT_PREFIXES
from blinkchamber.chart_target import ChartTarget
from blinkchamber.cluster import values
from blinkchamber.cluster.release_listing import ReleaseListing, platform_namespaces
from blinkchamber.cluster.release_suite import cluster_selection_options, require_chaos_allowed
from chaosblink.components.tls import BY_ADDRESS_VARIABLE, TRUSTED_CA_VARIABLE
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.agent_client import Agent
from chaosblink.platforms.kubernetes.api import CORE, Api
from chaosblink.platforms.kubernetes.names import in_pod
from chaosblink.platforms.kubernetes.target import KubernetesTarget, open_or_reuse
from chaosblink.system import limits, text_files
from chaosblink.system.state import state_root, write_private

EDGE_PORTS = {"identity": 443, "vault": 443, "postgresql": 5432, "redis-master": 6379}
"""The edge's port for each service."""


def cluster_state_folder(cluster: str) -> Path:
    """Return the folder where the user's machine keeps data of a cluster, including secrets (mode 0600)."""
    return state_root() / f"cluster-{cluster}"


def open_release(name: str) -> KubernetesTarget:
    """Return the platform in the named cluster; PlatformError if it does not exist or does not allow chaos."""

    def guarded(api: Api) -> ReleaseTarget:
        _require_chaos_allowed_once(api)
        return ReleaseTarget(api, name, cluster_selection_options(name))

    return open_or_reuse(name, guarded)


_require_chaos_allowed_once = lru_cache(maxsize=1)(require_chaos_allowed)
"""Checks only once in a process that chaos is allowed, because every probe opens the platform anew."""
_writing = threading.Lock()


@lru_cache(maxsize=1)
def _copy_edge_configuration(api: Api, state: Path) -> None:
    """Store a copy of the edge's configuration where the edge's component reads it."""
    config_maps = api.ask("list configmaps in namespace ingress", f"{CORE}/namespaces/ingress/configmaps")["items"]
    texts = [one["data"]["haproxy.cfg"] for one in config_maps if "haproxy.cfg" in (one.get("data") or {})]
    if len(texts) == 1:  # otherwise the code that reads the copy reports that it is missing
        file = state / "files" / "edge" / "haproxy.cfg"
        file.parent.mkdir(parents=True, exist_ok=True)
        text_files.write_text(file, texts[0])


def _write_if_changed(path: Path, content: bytes) -> None:
    """Write a private file only if it has changed, because threads that query servers read it at the same time."""
    with _writing:
        if not path.exists() or path.read_bytes() != content:
            write_private(path, content)


class ReleaseTarget(ChartTarget, KubernetesTarget):
    """The pods of the Helm release."""

    def __init__(self, api: Api, name: str, options: str) -> None:
        state = names.VOLUME_PATH / "state" if in_pod() else cluster_state_folder(api.cluster)
        state.mkdir(mode=0o700, parents=True, exist_ok=True)
        super().__init__(api, name, options, state, ReleaseListing(api))
        _copy_edge_configuration(api, state)
        if in_pod():
            # These variables tell the clients how to check the servers' certificates.
            os.environ[BY_ADDRESS_VARIABLE] = "yes"
            os.environ[TRUSTED_CA_VARIABLE] = (
                str(self.ca_file) if self.settings.get("tls", {}).get("everywhere") else ""
            )

    def facts(self) -> dict[str, Any]:
        facts = super().facts()
        return facts | {"versions": {"kubernetes": self.version(), **facts["versions"]}}

    def versions(self, names: Collection[str]) -> dict[str, str]:
        """Ask the servers only from a pod: the user's machine may have no route to them, and no policy admits it."""
        return super().versions(names) if in_pod() else {}

    def why_absent(self, component: str) -> str:
        where = "kind" if chart_names.options_select_kind(self.options) else self.kind
        return capacity.why_absent(component, where, self.settings)

    def too_small(self, cores: int) -> str:
        """Return why an experiment that needs so many cores cannot run; empty if it can. Only kind is checked."""
        fits = limits.physical_cores() >= cores or not chart_names.options_select_kind(self.options)
        return "" if fits else f"needs {cores} cores on kind"

    @cached_property
    def settings(self) -> dict[str, Any]:  # type: ignore[override]
        """The release's values."""
        return values.read_mounted() if in_pod() else values.read_deployed(self.api)

    @property
    def ca_file(self) -> Path:
        """PEM file of the platform's CA."""
        if in_pod():
            return names.mounted_file("ca", "ca.crt")
        path = self.state / "ca.crt"
        _write_if_changed(path, self.api.config_map(names.NAMESPACE, chart_names.CA_CONFIG_MAP)["ca.crt"].encode())
        return path

    @property
    def namespaces(self) -> tuple[str, ...]:
        """The namespaces of its servers."""
        return platform_namespaces(self.api)

    def endpoint(self, name: str) -> tuple[str, int]:
        if name not in EDGE_PORTS:
            raise PlatformError(f"no endpoint {name!r}; there are {', '.join(EDGE_PORTS)}")
        return self._edge, EDGE_PORTS[name]

    def secret(self, name: str) -> str:
        """Return a secret by its file name; if it is not mounted, query the API and do not store it in a file."""
        if in_pod() and not names.POD_MOUNTS_FOLDER.joinpath("secrets", name).exists():
            content = self.api.secret(*chart_names.VAULT_INIT_SECRET).get(name) or self.every_secret().get(name, b"")
            return content.decode().strip() or self._raise_no_secret(name)
        return self.secret_file(name).read_text().strip()

    def secret_file(self, name: str) -> Path:
        if in_pod():
            return names.mounted_file("secrets", name)
        secrets = self.api.secret(names.NAMESPACE, chart_names.PASSWORDS_SECRET)
        if name not in secrets:
            self._raise_no_secret(name)
        path = self.state / "secrets" / name
        path.parent.mkdir(mode=0o700, exist_ok=True)
        _write_if_changed(path, secrets[name])
        return path

    def every_secret(self) -> dict[str, bytes]:
        """Return all the platform's secrets by file name; PlatformError without read access to every namespace."""
        secrets: dict[str, bytes] = {}
        for namespace in platform_namespaces(self.api):
            secrets |= self.api.secret(namespace, chart_names.PASSWORDS_SECRET)
        secrets |= self.api.secret(names.NAMESPACE, chart_names.PASSWORDS_SECRET)
        return secrets | self.api.secret(*chart_names.VAULT_INIT_SECRET)

    def log(self, instance: Instance, after: float = 0) -> str:
        """Return the logs of the current and the previous container since `after`."""
        return self._pod_log(instance, after)

    def cannot(self, fault: str) -> str:
        """Return why a fault is impossible here; empty if it is possible."""
        if fault.startswith(HOST_FAULT_PREFIXES) and not os.environ.get(chart_names.NODE_DRIVER_VARIABLE):
            return f"{fault} needs a driver on a kind cluster's host: use chaosblink run --target kind there"
        if fault == "slow-disk":
            return f"{fault} needs a local platform"
        if fault == "disk-loss":
            return "a cluster's disks belong to their storage class: only a local platform can replace them"
        return "a kubelet restarts what is stopped" if fault == "stop" else ""

    def host(self) -> Agent:
        """Return the driver of node faults on this kind cluster's host; PlatformError if there is none."""
        address = os.environ.get(chart_names.NODE_DRIVER_VARIABLE)
        if not address:
            raise PlatformError("this run has no driver on a kind cluster's host")
        no_node = ""  # the other agents are cached by the names of their nodes
        if no_node not in self._agents:
            self._agents[no_node] = Agent("this cluster's host", address, self.credentials())
        return self._agents[no_node]

    def account_token(self, namespace: str, account: str, pod: tuple[str, str] = ("", "")) -> str:
        """Return a new token of a service account, valid for ten minutes.

        With `pod`, a name and UID, it is bound to that pod, like the tokens that its kubelet requests.
        """
        what = f"ask for a token of {namespace}/{account}"
        body: dict[str, Any] = {"spec": {"expirationSeconds": 600}}
        pod_name, uid = pod
        if pod_name:
            body["spec"]["boundObjectRef"] = {"apiVersion": "v1", "kind": "Pod", "name": pod_name, "uid": uid}
        path = f"{CORE}/namespaces/{namespace}/serviceaccounts/{account}/token"
        return str(self.api.ask(what, path, "POST", body)["status"]["token"])

    def _raise_no_secret(self, name: str) -> NoReturn:
        raise PlatformError(f"the platform has no secret {name!r} (Secret {chart_names.PASSWORDS_SECRET})")

    @cached_property
    def _edge(self) -> str:
        """The cluster IP of the edge's Service."""
        service = self.api.ask("get service ingress/edge", f"{CORE}/namespaces/ingress/services/edge")
        return str(service["spec"]["clusterIP"])
