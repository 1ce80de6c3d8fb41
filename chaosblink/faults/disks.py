"""Faults of the disk under one running server.

strace injects them into the server's system calls, so the machine's own file system is neither slowed nor filled.
"""

from __future__ import annotations

import time

from chaosblink.faults.effect import Effect, Needs, Victim, instances_of, pairs, whole_number
from chaosblink.faults.sidecar import Sidecar
from chaosblink.faults.sidecars.disk_tracer import tracer_of
from chaosblink.platforms import Instance
from chaosblink.platforms.interface import Breakable


class DiskFault:
    """Proven by a call of the server itself that was hit. t0 is the earliest moment at which one can be."""

    needs = Needs.NAMESPACES

    name: str

    def __init__(self, target: Breakable) -> None:
        self._target, self._sidecar = target, Sidecar(target, "disk_tracer.py")

    def inject(self, victims: list[Victim]) -> Effect:
        """Attach to the victims and return once a call of each was hit."""
        asked, proofs = time.monotonic_ns(), []
        for victim, instance in pairs(self._target, victims):
            call = self._sidecar.start(instance, self._sidecar.namespace(instance), *self._injection(instance))
            proofs.append(victim.life | {"call": call, "hit_before": time.monotonic_ns()})
        return Effect(self.name, victims, asked, {"asked": asked, "victims": proofs})

    def revert(self, effect: Effect) -> None:
        for instance in instances_of(self._target, effect.victims):
            self._sidecar.stop(instance)

    def residue(self, victims: list[Victim]) -> list[str]:
        return [
            f"{instance.name} is still traced"
            for instance in instances_of(self._target, victims)
            if self._sidecar.running(instance) or any(map(tracer_of, self._target.processes(instance)))
        ]

    def _injection(self, instance: Instance) -> list[str]:
        """Return the arguments of disk_tracer.py that follow the namespace."""
        raise NotImplementedError


class SlowDisk(DiskFault):
    """Every flush takes `ms` longer."""

    name = "slow-disk"

    def __init__(self, target: Breakable, ms: int = 100) -> None:
        super().__init__(target)
        self._ms = whole_number("slow-disk: ms", ms, 1, 5000)

    def _injection(self, _instance: Instance) -> list[str]:
        return ["fsync,fdatasync", f"delay_enter={self._ms}ms"]
