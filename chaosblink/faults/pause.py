"""Pause: freeze every process of an instance with SIGSTOP, like a long garbage collection or a stalled machine."""

from __future__ import annotations

import signal
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from chaosblink._traits import Traits
from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, pairs
from chaosblink.platforms import Instance, processes
from chaosblink.platforms.interface import Breakable
from chaosblink.waiting import Timeout, until

FREEZE_S = 5.0


class Pause:
    """SIGSTOP the whole process tree. t0 is when all of the first victim's processes were seen in state T."""

    needs = Needs.PROCESSES
    traits = Traits(
        removes="server",
        sudden=True,
        hangs=True,
        freezes=True,
        done="frozen",
        way="freeze",
        builds_on=("pause",),
        basic=True,
        by_agents=True,
    )

    def __init__(self, target: Breakable) -> None:
        self._target = target

    def inject(self, victims: list[Victim]) -> Effect:
        """Freeze and return once every process of every victim is in state T."""
        asked = time.monotonic_ns()
        for victim in victims:
            processes.send_to(victim.processes, signal.SIGSTOP)
        signalled = time.monotonic_ns()
        proofs = [self._frozen(v, i) for v, i in pairs(self._target, victims)]
        t0 = min(proof["frozen_at"] for proof in proofs)
        return Effect("pause", victims, t0, {"asked": asked, "signalled": signalled, "victims": proofs})

    def revert(self, effect: Effect) -> None:
        """Send SIGCONT to every process of the victims that is in state T."""
        self.ending(effect)()

    def ending(self, effect: Effect) -> Callable[[], None]:
        """Find the frozen processes, and return the function that thaws them within milliseconds."""
        known = [self._known(victim, instance) for victim, instance in pairs(self._target, effect.victims)]
        frozen = {pid: tick for ticks in known for pid, tick in ticks.items() if processes.stopped(pid)}
        return partial(processes.send_to, frozen, signal.SIGCONT)

    def residue(self, victims: list[Victim]) -> list[str]:
        lines = []
        for victim, instance in pairs(self._target, victims):
            frozen = sorted(pid for pid in self._known(victim, instance) if processes.stopped(pid))
            if frozen:
                lines.append(f"{victim.instance}: processes {frozen} are stopped (state T)")
        return lines

    def _frozen(self, victim: Victim, instance: Instance) -> dict[str, Any]:
        try:
            until(lambda: self._all_stopped(victim, instance), FREEZE_S, f"{victim.instance} is frozen", every=0.002)
        except Timeout as timeout:
            raise FaultError(f"pause: {timeout}") from None
        pids = sorted(self._known(victim, instance))
        return {**victim.life, "pids": pids, "frozen_at": time.monotonic_ns()}

    def _all_stopped(self, victim: Victim, instance: Instance) -> bool:
        if processes.started(victim.pid) != victim.processes[victim.pid]:
            return False  # its main process ended before it froze
        running = {pid: tick for pid, tick in self._known(victim, instance).items() if not processes.stopped(pid)}
        processes.send_to(running, signal.SIGSTOP)
        return not running

    def _known(self, victim: Victim, instance: Instance) -> dict[int, int]:
        """Return the instance's current processes and those of the recorded life that still exist."""
        recorded = {pid: tick for pid, tick in victim.processes.items() if processes.started(pid) == tick}
        return recorded | processes.living(self._target.processes(instance))
