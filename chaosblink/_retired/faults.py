"""The names from when a fault had a class for each place."""

# ruff: noqa: F401
from chaosblink.faults import isolate, kill, needs
from chaosblink.faults._nearby import DEATH_S, FREEZE_S, RESTART_S
from chaosblink.faults._nearby_network import SILENCE_S
from chaosblink.faults._verbs import NO_FILES, NOT_CONNECTED, first_drop
from chaosblink.faults.effect import Needs
from chaosblink.injection import on_hosts
from chaosblink.injection._hosted.fault import FAILED, UNDOING_S, Hit
from chaosblink.injection._hosted.network import TRIAL_S
from chaosblink.injection._hosted.servers import EFFECT_S, SHUTDOWN_S
from chaosblink.injection.agent import node as agents_node
from chaosblink.injection.agent import partition
from chaosblink.injection.agent.faults import _InPods
from chaosblink.instances import Instance, PlatformError

FAULTS = {name: on_hosts._class_of(name) for name in on_hosts._all_kinds() if needs(name) is not Needs.HOSTS}
Kill, Stop, Pause, Isolate = (FAULTS[name] for name in ("kill", "stop", "pause", "isolate"))


class HeldKill(kill.Kill):
    """A kill after which no new container starts until the fault ends."""

    place = _InPods

    def __init__(self, node: agents_node.Node) -> None:
        super().__init__(node, stays_down=True)


class IsolatePod(isolate.Isolate):
    """The partition of a pod."""

    place = _InPods


class Partition(partition.Partition):
    def nft(self, network: partition.Network, script: str) -> str:
        """Run nft in the pod's network and return its output. The node's own network is only read."""
        if partition._is_own(network) and not script.startswith("list "):
            raise PlatformError("the victim uses its node's network, so the whole node would lose packets")
        return partition._nft(network, ["-f", "-"], script)


class Node(agents_node.Node):
    _partition: Partition

    def nft(self, instance: Instance, script: str) -> str:
        """Run nft in the pod's network and return its output; do nothing if the pod is gone."""
        network = self._network(instance)
        return "" if network is None else self._partition.nft(network, script)
