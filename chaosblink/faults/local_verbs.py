"""The verbs for servers whose processes are on this machine. Signals go through pidfds, which date them exactly."""

from __future__ import annotations

import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from chaosblink.faults import storage
from chaosblink.faults.effect import FaultError, Victim, alive, pairs
from chaosblink.faults.local_network import LocalNetwork
from chaosblink.faults.sidecar import Sidecar
from chaosblink.faults.sidecars.disk_tracer import tracer_of
from chaosblink.faults.verbs import NO_FILES, FaultDescription, Left, Span
from chaosblink.platforms import Instance
from chaosblink.platforms.interface import Supervised
from chaosblink.system import processes
from chaosblink.waiting import Timeout, until

FREEZE_S = DEATH_S = 5.0
"""A signal acts immediately, except on a process that waits for its disk in uninterruptible sleep."""
SHUTDOWN_S = 30.0
"""A supervisor sends SIGTERM, waits (10 s locally, 30 s by a kubelet's default) and then kills."""
RESTART_S = 20.0
"""A supervisor restarts a server within a second, but waits longer after repeated deaths (kubelet: 10 s, 20 s)."""


class LocalVerbs:
    """`Servers` on this machine. All get a signal before any is looked at."""

    remedy = ""
    """What the user can do if a partition does not separate a victim from its peers."""
    network = LocalNetwork

    def __init__(self, target: Supervised, fault: FaultDescription, victims: list[Victim]) -> None:
        self._target, self._fault, self._pairs = target, fault, pairs(target, victims)
        self._tracer = Sidecar(target, "disk_tracer.py")
        self.moments: dict[str, int] = {}
        self.networks = [self.network(target, fault, *each, self.moments, self.remedy) for each in self._pairs]
        self.evidence = [each.evidence for each in self.networks]
        self._all = [(*pair, evidence) for pair, evidence in zip(self._pairs, self.evidence, strict=True)]

    def aim(self) -> None:
        """Do what must come just before the fault."""

    def halt(self) -> None:
        for victim, _ in self._pairs:
            processes.send_to(victim.processes, signal.SIGSTOP)
        self.moments["signalled"] = time.monotonic_ns()

    def freeze(self) -> Span:
        """Date it by when all of the first victim's processes were seen in state T."""
        self.halt()
        for victim, instance, evidence in self._all:
            try:
                until(partial(self._is_frozen, victim, instance), FREEZE_S, f"{instance.name} is frozen", every=0.002)
            except Timeout as timeout:
                raise FaultError(f"pause: {timeout}") from None
            evidence.update(pids=sorted(self._known(victim, instance)), frozen_at=time.monotonic_ns())
        return self._first("frozen_at")

    def kill(self) -> Span:
        """Date it by when the first victim's main process was seen gone."""
        ticks = {pid: tick for victim, _ in self._pairs for pid, tick in _main_first(victim).items()}
        with processes.held(ticks) as handles:
            self.moments.setdefault("signalled", time.monotonic_ns())
            processes.send(handles, signal.SIGKILL)
            gone = processes.ends(handles, DEATH_S)
            outlived = sorted(set(handles) - set(gone))
        self.kill_newborn()
        if (missed := sorted({victim.pid for victim, _ in self._pairs} - set(gone))) or outlived:
            raise FaultError(f"kill: still alive after SIGKILL: {outlived}; main processes not seen to end: {missed}")
        for victim, _, evidence in self._all:
            ends = {str(pid): gone[pid] for pid in victim.processes if pid in gone}
            evidence.update(gone_at=gone[victim.pid], pids_gone_at=ends)
        if self._fault.stays_down:
            self._keep_down()
        return self._first("gone_at")

    def kill_newborn(self) -> None:
        """Kill children that started between snapshot and signal, but nothing of the next life."""
        for victim, instance in self._pairs:
            until(partial(self._is_buried, victim, instance), DEATH_S, f"{instance.name} is gone", every=0.005)

    def stop(self) -> Span:
        """Date it by when the first victim's main process was seen gone."""
        with ThreadPoolExecutor(max_workers=len(self._all)) as pool:
            list(pool.map(lambda each: self._stop(*each), self._all))
        return self._first("gone_at")

    def trace(self) -> Span:
        asked = time.monotonic_ns()
        for victim, instance, evidence in self._all:
            variables = self._fault.variables(victim)
            calls, files = variables["calls"], list[str]()
            if not calls:
                calls, evidence["differs"], *files = self._plan_full_disk(instance)
            namespace = self._tracer.namespace(instance)
            call = self._tracer.start(instance, namespace, calls, variables["injection"], *files)
            evidence.update(call=call, hit_before=time.monotonic_ns())
        return Span(asked, time.monotonic_ns())

    def check_clients(self) -> None:
        """Do nothing: a local run has no detour, and a cluster's run checks after the agents have answered."""

    def undo(self) -> None:
        for kind in self._fault.leaves:
            if kind in (Left.PARTITION, Left.RULES):
                for network in self.networks:
                    network.undo()
            elif kind is Left.FROZEN:
                self.thawing()()
            elif kind is Left.TRACED:
                for _, instance in self._pairs:
                    self._tracer.stop(instance)
            else:
                self._restart()

    def left(self) -> list[str]:
        return [line for kind in self._fault.leaves for each in self.networks for line in self._left(kind, each)]

    def end_hold(self) -> None:
        """Do nothing: a local server starts as soon as it is asked to."""

    def thawing(self) -> Callable[[], None]:
        """Find the frozen processes, and return the function that thaws them within milliseconds."""
        known = [self._known(victim, instance) for victim, instance in self._pairs]
        frozen = {pid: tick for ticks in known for pid, tick in ticks.items() if processes.stopped(pid)}
        return partial(processes.send_to, frozen, signal.SIGCONT)

    def _left(self, kind: Left, network: LocalNetwork) -> list[str]:
        victim, instance = network.victim, network.instance
        if kind in (Left.PARTITION, Left.RULES):
            return network.left()
        if kind is Left.FROZEN:
            frozen = sorted(filter(processes.stopped, self._known(victim, instance)))
            return [f"{instance.name}: processes {frozen} are stopped (state T)"] if frozen else []
        if kind is Left.TRACED:
            is_traced = self._tracer.running(instance) or any(map(tracer_of, self._target.processes(instance)))
            return [f"{instance.name} is still traced"] if is_traced else []
        lines = [] if self._is_back(instance) else [f"{instance.name} is down"]
        old = [pid for pid, tick in victim.processes.items() if processes.started(pid) == tick]
        if kind is Left.DEAD and old and victim.pid not in old:  # a victim that was planned but never killed lives on
            lines.append(f"{instance.name}: processes {old} are still running after the kill")
        return lines

    def _first(self, moment: str) -> Span:
        first = min(each[moment] for each in self.evidence)
        return Span(first, first)

    def _is_frozen(self, victim: Victim, instance: Instance) -> bool:
        if processes.started(victim.pid) != victim.processes[victim.pid]:
            return False  # its main process ended before it froze
        running = {pid: tick for pid, tick in self._known(victim, instance).items() if not processes.stopped(pid)}
        processes.send_to(running, signal.SIGSTOP)
        return not running

    def _known(self, victim: Victim, instance: Instance) -> dict[int, int]:
        """Return the instance's current processes and those of the recorded life that still exist."""
        recorded = {pid: tick for pid, tick in victim.processes.items() if processes.started(pid) == tick}
        return recorded | processes.living(self._target.processes(instance))

    def _is_buried(self, victim: Victim, instance: Instance) -> bool:
        """Kill the remaining processes of the old life, and return whether there were none."""
        found = processes.living(self._target.processes(instance))
        life = self._target.lifetime(instance)  # after the list: a life that begins in between is in both
        born = processes.started(life.pid) if life is not None else None
        # the supervisor may still report a dead main process, and the next life may get the same pid
        if life is not None and (life.pid != victim.pid or born not in (None, victim.processes[victim.pid])):
            found = {pid: tick for pid, tick in found.items() if born is not None and tick < born}
        processes.send_to(found, signal.SIGKILL)
        return not found

    def _keep_down(self) -> None:
        """Keep the victims down after the kill. Stopping them first would be an orderly shutdown."""
        instances = [instance for _, instance in self._pairs]
        with ThreadPoolExecutor(max_workers=len(instances)) as pool:
            list(pool.map(self._target.stop, instances))
        if up := [instance.name for instance in instances if alive(self._target, instance)]:
            raise FaultError(f"kill: {', '.join(up)} restarted although it should stay down")

    def _stop(self, victim: Victim, instance: Instance, evidence: dict[str, Any]) -> None:
        main = {victim.pid: victim.processes[victim.pid]}
        with processes.held(main) as handles, ThreadPoolExecutor(max_workers=1) as watcher:
            if not handles:
                raise FaultError(f"stop: {victim.instance} ended before it was stopped")
            end = watcher.submit(processes.ends, handles, SHUTDOWN_S)
            self._target.stop(instance)
            gone = end.result()
        if victim.pid not in gone or self._target.lifetime(instance) is not None:
            raise FaultError(f"stop: {victim.instance} is still up")
        evidence["gone_at"] = gone[victim.pid]

    def _restart(self) -> None:
        """Start victims that stayed down or that no supervisor restarted."""
        for _, instance in self._pairs if self._fault.stays_down else ():
            self._target.start(instance)
        for _, instance in self._pairs:
            try:
                until(partial(self._is_back, instance), RESTART_S, f"{instance.name} is restarted")
            except Timeout:
                self._target.start(instance)

    def _is_back(self, instance: Instance) -> bool:
        """Return whether the instance runs again, or never will because it was removed."""
        return alive(self._target, instance) or self._target.removed(instance)

    def _plan_full_disk(self, instance: Instance) -> list[str]:
        """Return the calls that fail, how that differs from a real full disk, and the last arguments of the tracer."""
        plan = storage.ask(instance.component, self._target.processes(instance), "plan_full_disk").splitlines()
        if len(plan) < 3:
            raise FaultError(f"{instance.name} {NO_FILES}")
        return [*plan[:2], "", *plan[2:]]


def _main_first(victim: Victim) -> dict[int, int]:
    # kill the start script first, so that it cannot react to its server's death
    return dict(sorted(victim.processes.items(), key=lambda item: item[0] != victim.pid))
