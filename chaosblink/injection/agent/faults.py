"""The faults that differ in a pod: a kubelet restarts what is killed, and a cluster's network has many ways out."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Any, cast

from chaosblink import faults
from chaosblink.faults.effect import Effect, Fault, Victim, instances_of, pairs
from chaosblink.faults.isolate import Isolate
from chaosblink.faults.kill import DEATH_S, Kill
from chaosblink.faults.power_off import PowerOff
from chaosblink.injection.agent.node import Node
from chaosblink.platforms import Instance, processes
from chaosblink.platforms.interface import Supervised
from chaosblink.waiting import until


class NodeDriver(faults.Driver):
    """The driver of an agent, for the pods of its node."""

    def fault(self, name: str, arguments: dict[str, Any], ttl: float) -> Fault:
        if name == "kill" and arguments.get("stays_down"):
            return HeldKill(self.target)
        if name == "isolate":
            return faults.made(name, IsolatePod, self.target, arguments)
        if name == "power-off":
            return faults.made(name, _PowerOffPod, self.target, arguments)
        return super().fault(name, arguments, ttl)


class HeldKill(Kill):
    """A kill after which no new container starts until the fault ends."""

    def __init__(self, node: Node) -> None:
        super().__init__(cast(Supervised, node))  # a node cannot empty a disk, which a kill never asks for
        self._node = node

    def inject(self, victims: list[Victim]) -> Effect:
        """Hold first and kill then, so that there is no moment in which the kubelet could restart the server."""
        instances = instances_of(self._node, victims)
        for instance in instances:
            self._node.stop(instance)
        effect = super().inject(victims)
        for instance in instances:  # a kubelet's probe may be entering the container just now
            until(partial(self._is_empty, instance), DEATH_S, f"no process of {instance.name} runs", every=0.01)
        held = [proof | {"held_down": True} for proof in effect.proof["victims"]]
        return replace(effect, proof=effect.proof | {"victims": held})

    def end_hold(self, victims: list[Victim]) -> None:
        """Let the kubelet restart the victims, without waiting for it."""
        for instance in instances_of(self._node, victims):
            self._node.start(instance)

    def revert(self, effect: Effect) -> None:
        self.end_hold(effect.victims)
        super().revert(effect)

    def residue(self, victims: list[Victim]) -> list[str]:
        held = [victim.instance for victim, each in pairs(self._node, victims) if self._node.is_held(each)]
        return [f"{name} is held down" for name in held] or super().residue(victims)

    def _is_empty(self, instance: Instance) -> bool:
        return not processes.living(self._node.processes(instance))


class IsolatePod(Isolate):
    """A partition that is also proven by connections from the pod to its peers and to the cluster's API."""

    _remedy = "; a partition spares the addresses of the victim's node, so move the victim to another node"

    def __init__(self, node: Node, inbound: bool = True, outbound: bool = True, clients: bool = True) -> None:
        super().__init__(node, inbound, outbound, clients)


class _PowerOffPod(PowerOff):
    """The pod's network outlives its server, and so stays silent."""

    _kill: HeldKill

    def __init__(self, node: Node) -> None:
        super().__init__(cast(Supervised, node))
        self._kill = HeldKill(node)

    def end_hold(self, victims: list[Victim]) -> None:
        """Reconnect the victims and let the kubelet restart them, without waiting for it."""
        for instance in instances_of(self._target, victims):
            self._target.rejoin(instance)
        self._kill.end_hold(victims)
