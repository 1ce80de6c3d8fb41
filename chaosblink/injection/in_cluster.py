"""The driver of a cluster: agents inject the faults of processes and packets, and the API takes all others."""

from __future__ import annotations

import inspect
from typing import Any

from chaosblink import faults
from chaosblink.faults.effect import Effect, Fault, Needs, Victim
from chaosblink.faults.hand_over import HandOver
from chaosblink.faults.pods import PodFault
from chaosblink.faults.switchover import SIGNAL, way_to_hand_over
from chaosblink.injection.by_agents import AgentFault
from chaosblink.platforms.kubernetes.target import KubernetesTarget


class ClusterDriver(faults.Driver):
    """Faults of pods. A fault's class gets the time to live if it has the argument `ttl`."""

    def refusal(self, name: str) -> str:
        needs_local = name not in faults.OF_AGENTS and faults.needs(name) is Needs.NAMESPACES
        return super().refusal(name) or (f"{name} needs a local platform" if needs_local else "")

    def fault(self, name: str, arguments: dict[str, Any], ttl: float) -> Fault:
        if name == "switchover":
            return faults.made(name, PodSwitchover, self.target, arguments | {"ttl": ttl})
        if faults.needs(name) in (Needs.PROCESSES, Needs.NAMESPACES):
            return AgentFault(self.target, name, ttl, arguments)
        if "ttl" in inspect.signature(faults.class_of(name)).parameters:
            return faults.of(name, self.target, ttl=ttl, **arguments)
        return faults.of(name, self.target, **arguments)

    def victims(self, selector: str, seed: int | None) -> list[Victim]:
        return PodFault(self.target).victims(selector, seed)


class PodSwitchover:
    """A hand-over as the description says: by a signal from the node's agent, or by a command in the container."""

    def __init__(self, target: KubernetesTarget, ttl: float) -> None:
        self._target = target
        self._by_signal, self._by_command = AgentFault(target, "switchover", ttl, {}), HandOver(target)

    def victims(self, selector: str, seed: int | None = None) -> list[Victim]:
        """Return the leader's processes for a signal, or its pod for a command."""
        by_signal = way_to_hand_over(self._target, selector.partition("/")[0]) == SIGNAL
        return (self._by_signal if by_signal else self._by_command).victims(selector, seed)

    def inject(self, victims: list[Victim]) -> Effect:
        return self._way(victims).inject(victims)

    def revert(self, effect: Effect) -> None:
        self._way(effect.victims).revert(effect)

    def residue(self, victims: list[Victim]) -> list[str]:
        return self._way(victims).residue(victims)

    def _way(self, victims: list[Victim]) -> Fault:
        """Return the way for which the victims were found, so that the journal is enough to undo the fault."""
        return self._by_signal if victims[0].processes else self._by_command
