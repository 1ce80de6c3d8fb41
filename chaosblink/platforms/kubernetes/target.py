"""The Target interface for a platform in a cluster."""

from __future__ import annotations

import datetime
import math
import os
import platform
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any, NoReturn

from blinkchamber.chart import description
from blinkchamber.cluster import values
from blinkchamber.components import ALL
from chaosblink.components.tls import BY_ADDRESS, TRUSTED_CA
from chaosblink.instances import Instance, Lifetime, PlatformError, Services
from chaosblink.platforms.holding import handed_on
from chaosblink.platforms.interface import FROM_HOST, Target
from chaosblink.platforms.kubernetes import lease, names
from chaosblink.platforms.kubernetes.agent_client import Agent, Credentials
from chaosblink.platforms.kubernetes.api import CORE, Api
from chaosblink.platforms.kubernetes.execution import output_of
from chaosblink.platforms.kubernetes.listing import Listing, Member, ready
from chaosblink.state import state_root, write_private

ENDPOINTS = {"identity": 443, "vault": 443, "postgresql": 5432, "redis-master": 6379}


def state_of(cluster: str) -> Path:
    """Return the folder where the user's machine keeps data of a cluster, including secrets (mode 0600)."""
    return state_root() / f"cluster-{cluster}"


class KubernetesTarget(Target):
    """A target whose instances are pods; see `chaosblink.platforms.Target` for the methods.

    Instances have the names of their pods, so those of a Deployment change their names when they are replaced.
    """

    kind = "kubernetes"
    ours = True
    component_classes = ALL

    def __init__(self, api: Api, name: str, options: str) -> None:
        self.api, self.name, self.options = api, name, options
        self.state = names.KEPT / "state" if names.in_pod() else state_of(api.cluster)
        self.state.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._listing = Listing(api)
        self._agents: dict[str, Agent] = {}
        self._keep_shared_files()
        if names.in_pod():
            os.environ[BY_ADDRESS] = "yes"
            os.environ[TRUSTED_CA] = str(self.ca_file) if self.settings.get("tls", {}).get("everywhere") else ""

    @cached_property
    def settings(self) -> dict[str, Any]:
        """The release's values."""
        return values.mounted() if names.in_pod() else values.of_release(self.api)

    @property
    def ca_file(self) -> Path:
        """PEM file of the platform's CA."""
        if names.in_pod():
            return names.mounted("ca", "ca.crt")
        path = self.state / "ca.crt"
        path.write_text(self.api.config_map(names.NAMESPACE, names.CA)["ca.crt"])
        return path

    def instances(self, component: str | None = None) -> list[Instance]:
        """Return all instances, or those of one component, sorted by name; those without a pod have no node."""
        return [m.instance for m in self._listing.members() if component in (None, m.instance.component)]

    def services(self) -> Services:
        return description.services(self)

    @property
    def namespaces(self) -> tuple[str, ...]:
        """The namespaces of its servers."""
        return self.api.namespaces

    def lifetime(self, instance: Instance) -> Lifetime | None:
        """Return the lifetime of the server's container from the kubelet's last report, which may be 1 s old."""
        member = self.member(instance)
        box = member.container
        running = (box or {}).get("state", {}).get("running")
        if member.pod is None or box is None or not running:
            return None
        started = datetime.datetime.fromisoformat(running["startedAt"]).timestamp()
        return Lifetime(0, started, f"{member.pod['metadata']['uid']}/{box['containerID'].rsplit('/', 1)[-1]}")

    def output_of(self, instance: Instance, command: list[str], given: bytes = b"", within: float = 20.0) -> str:
        """Run a short command in the server's container and return its output; PlatformError if it fails.

        `given` is written to its standard input, which is never closed.
        """
        member = self.member(instance)
        if member.pod is None:
            raise PlatformError(f"{instance.name} is down: it has no pod")
        return output_of(self.api, (member.namespace, instance.name, member.box), command, given, within)

    def endpoint(self, name: str) -> tuple[str, int]:
        if name not in ENDPOINTS:
            raise PlatformError(f"no endpoint {name!r}; there are {', '.join(ENDPOINTS)}")
        return self._edge, ENDPOINTS[name]

    def secret(self, name: str) -> str:
        """Return a secret by its file name; if it is not mounted, query the API and do not store it in a file."""
        if names.in_pod() and not names.MOUNTED.joinpath("secrets", name).exists():
            return self.every_secret().get(name, b"").decode().strip() or self._lacks(name)
        return self.secret_file(name).read_text().strip()

    def secret_file(self, name: str) -> Path:
        if names.in_pod():
            return names.mounted("secrets", name)
        held = self.api.secret(names.NAMESPACE, names.SECRETS)
        if name not in held:
            self._lacks(name)
        path = self.state / "secrets" / name
        path.parent.mkdir(mode=0o700, exist_ok=True)
        write_private(path, held[name])
        return path

    def every_secret(self) -> dict[str, bytes]:
        """Return all the platform's secrets by file name; PlatformError without read access to every namespace."""
        found: dict[str, bytes] = {}
        for namespace in self.api.namespaces:
            found |= self.api.secret(namespace, names.SECRETS)
        return found | self.api.secret(names.NAMESPACE, names.SECRETS) | self.api.secret(*names.VAULT_INIT)

    def log(self, instance: Instance, after: float = 0) -> str:
        """Return the logs of the current and the previous container since `after`."""
        member = self.member(instance)
        if member.container is None:
            return ""
        since = {"sinceSeconds": max(1, math.ceil(time.time() - after))} if after else {}
        earlier = (
            [True] if member.container.get("restartCount") and "terminated" in member.container["lastState"] else []
        )
        return "".join(self._log_of(member, previous, since) for previous in [*earlier, False])

    @contextmanager
    def hold(self) -> Iterator[None]:
        """Hold the cluster's lease and publish this run's token to the agents."""
        with lease.held(self.api, platform.node(), self._token), handed_on(self.state):
            yield

    def cannot(self, fault: str) -> str:
        """Return why a fault is impossible here; empty if it is possible."""
        if fault.startswith(FROM_HOST) and not os.environ.get(names.HOST):
            return f"{fault} needs a driver on a kind cluster's host: use chaosblink run --target kind there"
        if fault == "slow-disk":
            return f"{fault} needs a local platform"
        if fault == "disk-loss":
            return "a cluster's disks belong to their storage class: only a local platform can replace them"
        return "a kubelet restarts what is stopped" if fault == "stop" else ""

    def agent(self, node: str) -> Agent:
        """Return the agent of a node; PlatformError if there is none."""
        if node not in self._agents:
            address = self.agent_addresses().get(node)
            if not address:
                raise PlatformError(f"node {node} has no agent that is ready: {names.allow_command(self.api.cluster)}")
            self._agents[node] = Agent(node, address, self.credentials())
        return self._agents[node]

    def host(self) -> Agent:
        """Return the driver of node faults on this kind cluster's host; PlatformError if there is none."""
        if not os.environ.get(names.HOST):
            raise PlatformError("this run has no driver on a kind cluster's host")
        if "" not in self._agents:
            self._agents[""] = Agent("this cluster's host", os.environ[names.HOST], self.credentials())
        return self._agents[""]

    def agent_addresses(self) -> dict[str, str]:
        pods = self.api.pods(names.NAMESPACE, names.AGENT_LABEL)
        return {pod["spec"]["nodeName"]: pod["status"]["hostIP"] for pod in pods if ready(pod)}

    def credentials(self) -> Credentials:
        """Return the credentials for agents: the runs' certificate and this run's token, created if missing."""
        if not self._token.exists():
            lease.publish_token(self.api, self._token)
        if names.in_pod():
            return Credentials(names.mounted("agent", "tls.key").parent, self._token)
        place = self.state / "agent"
        place.mkdir(mode=0o700, exist_ok=True)
        for name, content in self.api.secret(names.NAMESPACE, names.RUN_TLS).items():
            write_private(place / name, content)
        return Credentials(place, self._token)

    def pod_reference(self, instance: Instance) -> dict[str, str]:
        """Return namespace, name and UID of an instance's pod, for agents; PlatformError while there is no pod."""
        member = self.member(instance)
        if member.pod is None:
            raise PlatformError(f"{instance.name} is already down: it has no pod")
        uid = str(member.pod["metadata"]["uid"])
        return {"namespace": member.namespace, "name": instance.name, "uid": uid}

    def member(self, instance: Instance) -> Member:
        """Return the instance with its pod and workload; without both if the instance does not exist now."""
        for member in self._listing.members():
            if (member.instance.name, member.instance.component) == (instance.name, instance.component):
                return member
        return Member(instance, "", None, {}, "")

    def version(self) -> str:
        return str(self.api.ask("get its version", "/version")["gitVersion"])

    def account_token(self, namespace: str, account: str, pod: tuple[str, str] = ("", "")) -> str:
        """Return a new token of a service account, valid for ten minutes.

        With `pod`, a name and UID, it is bound to that pod, like the tokens that its kubelet requests.
        """
        what = f"ask for a token of {namespace}/{account}"
        body: dict[str, Any] = {"spec": {"expirationSeconds": 600}}
        if pod[0]:
            body["spec"]["boundObjectRef"] = {"apiVersion": "v1", "kind": "Pod", "name": pod[0], "uid": pod[1]}
        path = f"{CORE}/namespaces/{namespace}/serviceaccounts/{account}/token"
        return str(self.api.ask(what, path, "POST", body)["status"]["token"])

    def _lacks(self, name: str) -> NoReturn:
        raise PlatformError(f"the platform has no secret {name!r} (Secret {names.SECRETS})")

    @property
    def _token(self) -> Path:
        return self.state / "agent-token"

    @cached_property
    def _edge(self) -> str:
        service = self.api.ask("get service ingress/edge", f"{CORE}/namespaces/ingress/services/edge")
        return str(service["spec"]["clusterIP"])

    def _log_of(self, member: Member, previous: bool, since: dict[str, int]) -> str:
        where = (member.namespace, member.instance.name, member.box)
        options: dict[str, Any] = {**since, **({"previous": "true"} if previous else {})}
        return "".join(f"{line}\n" for line in self.api.lines(*where, **options))

    def _keep_shared_files(self) -> None:
        """Store a copy of the edge's configuration where the edge's component reads it."""
        path = f"{CORE}/namespaces/ingress/configmaps"
        found = self.api.ask("list configmaps in namespace ingress", path)["items"]
        texts = [one["data"]["haproxy.cfg"] for one in found if "haproxy.cfg" in (one.get("data") or {})]
        if len(texts) == 1:  # otherwise the edge's formulas report that it is missing
            place = self.state / "files" / "edge" / "haproxy.cfg"
            place.parent.mkdir(parents=True, exist_ok=True)
            part = place.with_name(f"haproxy.cfg.{os.getpid()}")
            part.write_text(texts[0])
            part.replace(place)
