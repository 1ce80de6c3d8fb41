"""Presents the nodes of a kind cluster like servers (instances), so that BlinkChaos's usual faults work on whole nodes.

The node driver, a process on the cluster's host, uses this. Each node is a container of Docker or Podman. Before a
fault, the driver stores a `NodeRecord`, which the base class's `subject` returns for an instance.
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import filelock
import psutil

from blinkchamber.node_driver.container_engine import ContainerEngine, NodeContainer, engine_of_cluster
from chaosblink.injection.agent.partition import NetworkNamespace, Partition, replace_table
from chaosblink.injection.agent.subjects import Subject, Subjects
from chaosblink.platforms import Instance, Lifetime, PlatformError
from chaosblink.platforms.hosts import rules
from chaosblink.system.state import state_root

CONTROL_PLANE = "control-plane"
KUBELET_PORT = 10250
"""The kubelet's port, at which a node is asked to prove a partition."""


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
        record = self.subject(instance)
        for node in self.engine.nodes():
            if (node.name, node.id) == (record.name, record.uid):
                return node
        raise PlatformError(f"{self.engine.program} has no node {record.name} of cluster {self.name} any more")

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
            self._uplink.heal(node.pid)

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
        record = self.subject(instance)
        if not self.container(instance).runs:
            self.engine.start(record.name, record.network, record.address)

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
