"""The nodes of a kind cluster as targets of faults, controlled with their container engine's command line.

The node driver, a process on a kind cluster's host, uses this to break whole nodes for a run. Each node is a
container of Docker or Podman (`ContainerEngine`). `Nodes` presents them like servers, so that BlinkChaos's usual faults
work on them. Its method `subject` returns a node as it was recorded before the fault.
"""

from __future__ import annotations

import datetime
import json
import os
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import filelock
import psutil

from blinkchamber.chart.chart_names import kind_cache
from chaosblink.injection.agent.partition import NetworkNamespace, Partition, replace_table
from chaosblink.injection.agent.subjects import Subject, Subjects
from chaosblink.platforms import Instance, Lifetime, PlatformError
from chaosblink.platforms.hosts import rules
from chaosblink.system.state import state_root

CLUSTER_LABEL, ROLE_LABEL = "io.x-k8s.kind.cluster", "io.x-k8s.kind.role"
CONTROL_PLANE = "control-plane"
KUBELET_PORT = 10250
"""The kubelet's port, at which a node is asked to prove a partition."""
ENGINE_TIMEOUT_S = 60.0
"""Starting a node takes the longest: some seconds on a busy machine."""


@dataclass(frozen=True, slots=True)
class NodeContainer:
    """A node as the engine reports it; `pid` is 0 and `address` empty if it is not running."""

    name: str
    id: str
    role: str
    status: str
    pid: int
    started: float
    network: str
    address: str
    gateway: str

    @property
    def runs(self) -> bool:
        """Whether its processes exist, even if frozen."""
        return self.pid > 0 and self.status in ("running", "paused")


class ContainerEngine:
    """The nodes of one kind cluster. PlatformError if the engine is missing or fails."""

    def __init__(self, cluster: str, program: str, environment: Mapping[str, str]) -> None:
        self.cluster = cluster
        self.program = program
        self._environment = {**os.environ, **environment}

    def nodes(self) -> list[NodeContainer]:
        """Return every node of the cluster, running or not, in order of name."""
        ids = self._run("ps", "--all", "--quiet", "--no-trunc", "--filter", f"label={CLUSTER_LABEL}={self.cluster}")
        if not ids.split():
            return []
        inspected = json.loads(self._run("inspect", "--type", "container", *ids.split()))
        return sorted((_parse_container(one) for one in inspected), key=lambda node: node.name)

    def gateway(self) -> str:
        """Return the host's address on the network of the nodes; empty while none of them runs."""
        return next((node.gateway for node in self.nodes() if node.gateway), "")

    def unreachable_variant(self) -> str:
        """Return the kind of Docker whose nodes have a network that this machine is not on; empty for other engines."""
        if self.program != "docker":
            return ""
        info = self._run("info", "--format", "{{.OperatingSystem}} {{.SecurityOptions}}")
        if "Docker Desktop" in info:
            return "Docker Desktop"
        return "rootless Docker" if "name=rootless" in info else ""

    def kill(self, name: str) -> None:
        """End every process of a node at once."""
        self._run("kill", "--signal", "KILL", name)

    def pause(self, name: str) -> None:
        """Freeze every process of a node."""
        self._run("pause", name)

    def unpause(self, name: str) -> None:
        """Thaw the processes."""
        self._run("unpause", name)

    def start(self, name: str, network: str, address: str) -> None:
        """Restart a node at its old address. With another one, it reports Ready while its pods are unreachable.

        Podman would assign any free address. Docker accepts a requested address only on networks with a user-defined
        subnet, which kind's is not; it assigns the old address as long as no other container took it.
        """
        if self.program == "podman":
            self._run("network", "disconnect", network, name)
            self._run("network", "connect", "--ip", address, network, name)
        self._run("start", name)

    def _run(self, *arguments: str) -> str:
        command = [self.program, *arguments]
        try:
            done = subprocess.run(
                command, capture_output=True, text=True, check=False, timeout=ENGINE_TIMEOUT_S, env=self._environment
            )
        except FileNotFoundError:
            raise PlatformError(f"{self.program} is not installed here") from None
        except subprocess.TimeoutExpired:
            raise PlatformError(f"{self.program} {arguments[0]} did not end within {ENGINE_TIMEOUT_S:g} s") from None
        if done.returncode:
            raise PlatformError(f"{self.program} {arguments[0]} refused: {' '.join(done.stderr.split())[:300]}")
        return done.stdout


def engine_of_cluster(cluster: str) -> ContainerEngine:
    """Return the engine that runs the nodes of a kind cluster; PlatformError if there is none here."""
    cache = kind_cache()
    has_own_podman = (cache / "nodes" / cluster).is_dir()  # our scripts have run Podman with a store in this cache
    if has_own_podman:
        files = {"CONTAINERS_CONF": cache / "containers.conf", "CONTAINERS_STORAGE_CONF": cache / "storage.conf"}
        engines = [ContainerEngine(cluster, "podman", {name: str(file) for name, file in files.items()})]
    else:
        engines = [ContainerEngine(cluster, program, {}) for program in ("docker", "podman")]
    refused = []
    for engine in engines:
        try:
            if engine.nodes():
                return engine
        except PlatformError as error:
            refused.append(str(error))
    why = f" ({'; '.join(refused)})" if refused else ""
    raise PlatformError(f"no container engine of this machine has nodes of the kind cluster {cluster}{why}")


def _parse_container(inspected: dict[str, Any]) -> NodeContainer:
    """Return a node from the output of `inspect`."""
    labels = inspected["Config"]["Labels"]
    state = inspected["State"]
    networks: dict[str, dict[str, Any]] = inspected["NetworkSettings"]["Networks"]
    network = next(iter(networks), "")
    settings = networks.get(network, {})
    return NodeContainer(
        name=inspected["Name"].removeprefix("/"),
        id=inspected["Id"],
        role=labels.get(ROLE_LABEL, ""),
        status=state["Status"],
        pid=int(state["Pid"]),
        started=datetime.datetime.fromisoformat(state["StartedAt"]).timestamp(),
        network=network,
        address=settings.get("IPAddress") or "",
        gateway=settings.get("Gateway") or "",
    )


@dataclass(frozen=True, kw_only=True)
class NodeRecord(Subject):
    """A whole node of a kind cluster, with its old address, which it needs when it restarts."""

    component: str = "node"
    role: str
    network: str
    address: str


class UplinkPartition(Partition):
    """Isolates whole nodes at their own interface, which also carries their pods' packets to other nodes."""

    INTERFACE = "eth0"
    """The only external interface of a kind node."""

    def cut(
        self, network: NetworkNamespace, inbound: bool, outbound: bool, also_spared: list[str] | None = None
    ) -> None:
        """Drop and count every packet that enters or leaves the node; its pods can still reach each other."""
        if also_spared:
            raise PlatformError("the isolation of a node cannot spare any address")
        replace_table(network, [rules.uplink_partition_table(rules.directions(inbound, outbound), self.INTERFACE)])


class Nodes(Subjects[NodeRecord]):
    """The nodes that were registered with their driver."""

    kind = "nodes"

    def __init__(self, engine: ContainerEngine, state: Path, uplink: Partition) -> None:
        super().__init__(engine.cluster, state, NodeRecord)
        self.engine = engine
        self._uplink = uplink

    def container(self, instance: Instance) -> NodeContainer:
        """Return a node's current state; PlatformError if the engine has none with that name and id."""
        machine = self.subject(instance)
        for node in self.engine.nodes():
            if (node.name, node.id) == (machine.name, machine.uid):
                return node
        raise PlatformError(f"{self.engine.program} has no node {machine.name} of cluster {self.name} any more")

    def lifetime(self, instance: Instance) -> Lifetime | None:
        """Return the node's first process; None while it is down."""
        node = self.container(instance)
        return Lifetime(node.pid, node.started, node.id) if node.runs else None

    def processes(self, instance: Instance) -> list[int]:
        """Return the node's processes, beginning with its first one, from which all others descend."""
        node = self.container(instance)
        if not node.runs:
            return []
        try:
            return [node.pid, *(each.pid for each in psutil.Process(node.pid).children(recursive=True))]
        except psutil.NoSuchProcess:  # it ended in the meantime
            return []

    def isolate(self, instance: Instance, inbound: bool = True, outbound: bool = True, clients: bool = True) -> None:
        """Drop all packets of the node; PlatformError if `clients` is false."""
        if not clients:
            raise PlatformError("the isolation of a node cannot spare the run's clients")
        self._uplink.cut(self._pid(instance), inbound, outbound)

    def rejoin(self, instance: Instance) -> None:
        """Undo `isolate`; no error if the node is down, because its network is gone too."""
        if (node := self.container(instance)).runs:
            self._uplink.mend(node.pid)

    def dropped(self, instance: Instance) -> int | None:
        """Return how many packets `isolate` has dropped; None if the node is down or not isolated."""
        node = self.container(instance)
        return self._uplink.dropped(node.pid) if node.runs else None

    def answering_peers(self, instance: Instance) -> list[str]:
        """Return the other nodes that answer this one."""
        name = self.subject(instance).name
        others = [each for each in self.engine.nodes() if each.address and each.name != name]
        return self._uplink.reached(self._pid(instance), {each.name: (each.address, KUBELET_PORT) for each in others})

    def start(self, instance: Instance) -> None:
        """Start the node at its old address; no error if it is running."""
        machine = self.subject(instance)
        if not self.container(instance).runs:
            self.engine.start(machine.name, machine.network, machine.address)

    def _pid(self, instance: Instance) -> int:
        node = self.container(instance)
        if not node.runs:
            raise PlatformError(f"{instance.name} is already down")
        return node.pid


def node_faults_folder_name(cluster: str) -> str:
    """Return a kind cluster's directory for node faults, below the state's root."""
    return f"nodes-{cluster}"


def node_faults_folder(cluster: str) -> Path:
    """Return the journal directory of a kind cluster's node faults on its host; create it if missing."""
    state = state_root() / node_faults_folder_name(cluster)
    state.mkdir(mode=0o700, parents=True, exist_ok=True)
    return state


def driver_lock(cluster: str) -> filelock.BaseFileLock:
    """Return the lock of a running driver; filelock.Timeout at once if another driver holds it."""
    return filelock.FileLock(node_faults_folder(cluster) / "driver.lock", timeout=0)


def open_nodes(cluster: str) -> Nodes:
    """Return the nodes of a kind cluster on this machine; PlatformError if no engine here has them."""
    return Nodes(engine_of_cluster(cluster), node_faults_folder(cluster), UplinkPartition())
