"""The verbs that differ in a pod, where a kubelet restarts what is killed."""

from __future__ import annotations

from functools import partial
from typing import Any, cast

from chaosblink import faults
from chaosblink.faults.effect import Fault
from chaosblink.faults.local_network import LocalNetwork
from chaosblink.faults.local_verbs import DEATH_S, LocalVerbs
from chaosblink.faults.server_fault import ServerFault
from chaosblink.faults.verbs import Left
from chaosblink.injection.agent.node import Node
from chaosblink.platforms import Instance
from chaosblink.system import processes
from chaosblink.waiting import until


class NodeDriver(faults.Driver):
    """The driver of an agent, for the pods of its node."""

    def fault(self, name: str, arguments: dict[str, Any], ttl: float) -> Fault:
        fault = super().fault(name, arguments, ttl)
        if isinstance(fault, ServerFault):
            fault.place = _InPods
        return fault


class _InPods(LocalVerbs):
    """A pod's network outlives its server, and so does a partition."""

    remedy = "; a partition spares the addresses of the victim's node, so move the victim to another node"

    def aim(self) -> None:
        """Hold first and kill then, so that there is no moment in which the kubelet could restart the server."""
        for _, instance in self._pairs if self._fault.stays_down else ():
            self._target.stop(instance)

    def end_hold(self) -> None:
        """Reconnect the victims and let the kubelet restart them, without waiting for it."""
        for network in self.networks if self._fault.stays_down else ():
            if Left.PARTITION in self._fault.leaves:
                network.undo()
            self._target.start(network.instance)

    def _keep_down(self) -> None:
        for _, instance, evidence in self._all:  # a kubelet's probe may be entering the container just now
            until(partial(self._is_empty, instance), DEATH_S, f"no process of {instance.name} runs", every=0.01)
            evidence["held_down"] = True

    def _left(self, kind: Left, network: LocalNetwork) -> list[str]:
        if kind is Left.DEAD and self._fault.stays_down and cast(Node, self._target).is_held(network.instance):
            return [f"{network.instance.name} is held down"]
        return super()._left(kind, network)

    def _is_empty(self, instance: Instance) -> bool:
        return not processes.living(self._target.processes(instance))
