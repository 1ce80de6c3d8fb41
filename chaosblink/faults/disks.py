"""Faults of the disk under one running server.

strace injects them into the server's system calls, so the machine's own file system is neither slowed nor filled.
"""

from __future__ import annotations

import time
from dataclasses import replace
from typing import cast

from chaosblink._traits import Traits
from chaosblink.faults import _storage
from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, instances_of, pairs, whole_number
from chaosblink.faults.kill import Kill
from chaosblink.faults.sidecar import Sidecar
from chaosblink.faults.sidecars.disk_tracer import tracer_of
from chaosblink.platforms import Instance
from chaosblink.platforms.interface import Breakable, Supervised

WRITES, FLUSHES = "write,writev,pwrite64,pwritev,pwritev2,fallocate", "fsync,fdatasync"
_CONSENT = "Some experiments fail or delay a server's disk writes with strace, as root, and may restart it."
NO_FILES = "keeps no file open for writing, so a full disk would not affect it"


class DiskFault:
    """Proven by a call of the server itself that was hit. t0 is the earliest moment at which one can be."""

    needs = Needs.NAMESPACES

    name: str

    def __init__(self, target: Breakable) -> None:
        self._target, self._sidecar = target, Sidecar(target, "disk_tracer.py")
        self._remarks: dict[str, str] = {}

    def inject(self, victims: list[Victim]) -> Effect:
        """Attach to the victims and return once a call of each was hit."""
        asked, proofs = time.monotonic_ns(), []
        for victim, instance in pairs(self._target, victims):
            call = self._sidecar.start(instance, self._sidecar.namespace(instance), *self._injection(instance))
            proofs.append(victim.life | {"call": call, "hit_before": time.monotonic_ns()} | self._remarks)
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
    traits = Traits(builds_on=("kill",), consent=_CONSENT, by_agents=True)

    def __init__(self, target: Breakable, ms: int = 100) -> None:
        super().__init__(target)
        self._ms = whole_number("slow-disk: ms", ms, 1, 5000)

    def _injection(self, _instance: Instance) -> list[str]:
        return [FLUSHES, f"delay_enter={self._ms}ms"]


class NoSpace(DiskFault):
    """The writes that need space fail with ENOSPC."""

    name = "full-disk"
    traits = Traits(builds_on=("kill",), consent=_CONSENT, by_agents=True)

    def restore(self, effect: Effect) -> _storage.Undone:
        """End the fault, and wait until the servers work. Their supervisor starts one that had to be ended."""
        hit = pairs(self._target, effect.victims) if effect.t0 else []
        ended = {instance: int(time.time()) for _, instance in hit if self._sidecar.running(instance)}
        self.revert(effect)
        undone = _storage.Undone(time.monotonic_ns(), [])
        for victim, instance in hit:
            known = {"ended": ended.get(instance, 0), "hit_pids": " ".join(map(str, victim.processes))}
            states = [self._ask(instance, "recover 20", **known)]
            if states[0] in ("down", "stuck"):
                Kill(cast(Supervised, self._target)).revert(replace(effect, victims=[victim]))
                states.append(self._ask(instance, "recover 10", **known).replace("down", "recovering"))
            undone.notes.extend(_storage.notes(instance.name, states))
        return undone

    def _injection(self, instance: Instance) -> list[str]:
        if len(plan := self._ask(instance, "plan_full_disk").splitlines()) < 3:
            raise FaultError(f"{instance.name} {NO_FILES}")
        calls, self._remarks["differs"], *files = plan
        return [calls, _storage.NO_SPACE, "", *files]

    def _ask(self, instance: Instance, command: str, **variables: object) -> str:
        return _storage.ask(instance.component, self._target.processes(instance), command, **variables)
