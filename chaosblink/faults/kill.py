"""Kill: end every process of an instance with SIGKILL. Its kernel lives on, and resets the connections."""

from __future__ import annotations

import signal
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from chaosblink._traits import Traits
from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, alive, instances_of, pairs
from chaosblink.platforms import Instance, processes
from chaosblink.platforms.interface import Supervised
from chaosblink.waiting import Timeout, until

DEATH_S = 5.0
"""SIGKILL acts immediately, except on a process that waits for its disk in uninterruptible sleep."""
RESTART_S = 20.0
"""A supervisor restarts a server within a second, but waits longer after repeated deaths (kubelet: 10 s, 20 s)."""
BACK_OFF_S = 330.0
"""A kubelet waits for up to five minutes before it restarts a container that has died again."""


class Kill:
    """SIGKILL the whole process tree. t0 is when the first victim's main process was seen gone."""

    needs = Needs.PROCESSES
    traits = Traits(removes="server", sudden=True, done="killed", builds_on=("kill",), basic=True, by_agents=True)

    def __init__(self, target: Supervised, stays_down: bool = False) -> None:
        """`stays_down`: the supervisor restarts the victims only when the fault is reverted, as if their machine
        were gone too."""
        self._target, self._stays_down = target, stays_down

    def inject(self, victims: list[Victim]) -> Effect:
        """Kill the victims and return once none of their old processes is left."""
        asked = time.monotonic_ns()
        ticks = {pid: tick for victim in victims for pid, tick in _main_first(victim).items()}
        with processes.held(ticks) as handles:
            signalled = time.monotonic_ns()
            processes.send(handles, signal.SIGKILL)
            gone = processes.ends(handles, DEATH_S)
            outlived = sorted(set(handles) - set(gone))
        self._kill_newborn(victims)
        mains = [victim.pid for victim in victims]
        if outlived or not set(mains) <= set(gone):
            missed = sorted(set(mains) - set(gone))
            raise FaultError(f"kill: still alive after SIGKILL: {outlived}; main processes not seen to end: {missed}")
        if self._stays_down:
            self._hold_down(victims)
        proofs = []
        for victim in victims:
            ends = {str(pid): gone[pid] for pid in victim.processes if pid in gone}
            proofs.append({**victim.life, "gone_at": gone[victim.pid], "pids_gone_at": ends})
        t0 = min(gone[pid] for pid in mains)
        return Effect("kill", victims, t0, {"asked": asked, "signalled": signalled, "victims": proofs})

    def revert(self, effect: Effect) -> None:
        """Start victims that stayed down or that no supervisor restarted."""
        if self._stays_down:
            for instance in instances_of(self._target, effect.victims):
                self._target.start(instance)
        for victim, instance in pairs(self._target, effect.victims):
            try:
                until(partial(self._over, instance), RESTART_S, f"{victim.instance} is restarted")
            except Timeout:
                self._target.start(instance)

    def residue(self, victims: list[Victim]) -> list[str]:
        lines = []
        for victim, instance in pairs(self._target, victims):
            if not self._over(instance):
                lines.append(f"{victim.instance} is down")
            left = [pid for pid, tick in victim.processes.items() if processes.started(pid) == tick]
            # a victim that was planned but never killed is still alive, which is fine
            if left and victim.pid not in left:
                lines.append(f"{victim.instance}: processes {left} are still running after the kill")
        return lines

    def _over(self, instance: Instance) -> bool:
        """Return whether the instance runs again, or never will because it was removed."""
        return alive(self._target, instance) or self._target.removed(instance)

    def _hold_down(self, victims: list[Victim]) -> None:
        """Keep the victims down after the kill. Stopping them first would be an orderly shutdown."""
        instances = instances_of(self._target, victims)
        with ThreadPoolExecutor(max_workers=len(instances)) as pool:
            list(pool.map(self._target.stop, instances))
        if up := [instance.name for instance in instances if alive(self._target, instance)]:
            raise FaultError(f"kill: {', '.join(up)} restarted although it should stay down")

    def _kill_newborn(self, victims: list[Victim]) -> None:
        """Kill children that started between snapshot and signal, but nothing of the next life."""
        for victim, instance in pairs(self._target, victims):
            until(partial(self._buried, victim, instance), DEATH_S, f"{victim.instance} is gone", every=0.005)

    def _buried(self, victim: Victim, instance: Instance) -> bool:
        """Kill the remaining processes of the old life, and return whether there were none."""
        found = processes.living(self._target.processes(instance))
        life = self._target.lifetime(instance)  # after the list: a life that begins in between is in both
        born = processes.started(life.pid) if life is not None else None
        # the supervisor may still report a dead main process, and the next life may get the same pid
        if life is not None and (life.pid != victim.pid or born not in (None, victim.processes[victim.pid])):
            found = {pid: tick for pid, tick in found.items() if born is not None and tick < born}
        processes.send_to(found, signal.SIGKILL)
        return not found


def _main_first(victim: Victim) -> dict[int, int]:
    # kill the start script first, so that it cannot react to its server's death
    return dict(sorted(victim.processes.items(), key=lambda item: item[0] != victim.pid))
