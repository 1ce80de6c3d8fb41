"""Brings a fault of every place to the hosts: it writes the timer's script from what the fault leaves."""

from __future__ import annotations

import inspect
import time
from contextlib import nullcontext
from dataclasses import replace
from functools import cache
from typing import Any

from chaosblink.faults import storage
from chaosblink.faults.effect import Effect, FaultError, Victim
from chaosblink.faults.server_fault import ServerFault
from chaosblink.faults.verbs import Left, reworded
from chaosblink.injection import after_start, journal
from chaosblink.injection.hosted.fault import UNDOING_S, Hit, HostedFault, for_each, server_behind
from chaosblink.injection.hosted.network import HostedNetwork
from chaosblink.injection.hosted.servers import OnHost, dies_last, dies_unheard
from chaosblink.instances import Instance
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import Failed, Shell, assigned, script
from chaosblink.platforms.hosts.target import HostsTarget

_OF_NETWORK, _DOWN = {Left.PARTITION, Left.RULES}, {Left.DEAD, Left.STOPPED}


@cache
def wrapped(kind: type[ServerFault]) -> type[HostedFault]:
    """Return the class of this fault on hosts, which takes the same arguments."""
    basic = next(iter(kind.traits.builds_on), "")
    members = {"kind": kind, "name": kind.name, "builds_on": basic, "__signature__": inspect.signature(kind)}
    return type(kind.__name__, (_Wrapper,), members)


class _Wrapper(HostedFault):
    kind: type[ServerFault]
    _suffix = "everything"

    def __init__(self, target: HostsTarget, *values: Any, **arguments: Any) -> None:
        super().__init__(target)
        self._fault, self._leaves = self.kind(target, *values, **arguments), {*self.kind.leaves}
        self._servers: dict[str, OnHost] = {}

    @classmethod
    def refusal(cls, server: HostedServer) -> str:
        further = (reworded(server.cannot(each), each, cls.name) for each in cls.kind.traits.builds_on[1:])
        return next(filter(None, further), "") or cls.kind.host_lacks(server)

    def victims(self, selector: str, seed: int | None = None) -> list[Victim]:
        self._fault.check_victims(found := super().victims(selector, seed), selector)
        return found

    def victim(self, instance: Instance) -> Victim:
        if self._leaves <= _DOWN:
            self._check_restart(instance)
        found = super().victim(instance)
        if not self._leaves & _OF_NETWORK:
            return found
        is_cut_off = self.builds_on == Left.PARTITION.value
        network = self._target.network(instance.name) if is_cut_off else self._target.server(instance).network()
        return replace(found, place=found.place | {"network": network})

    def inject(self, victims: list[Victim]) -> Effect:
        effect = super().inject(victims)
        if Left.DEAD in self._leaves and not self._fault.stays_down:
            for_each(victims, self._undo)
        cut = {"cut": effect.t0} if Left.PARTITION in self._leaves else {}
        return replace(effect, proof=effect.proof | self._fault.settings | cut)

    def revert(self, effect: Effect) -> None:
        """Do what the timer would do, and end it; FaultError also if a victim ran while it was held down."""
        if Left.TRACED in self._leaves:
            self.restore(effect)
            return
        if dies_unheard(self._fault):
            remedy = "keep supervisors from restarting it, as with a `stop` command, and firewalls from reloading"
            question, wrong = "was_interrupted", f"did not stay off and silent; {remedy}"
        else:
            remedy = "if a supervisor restarts it, give the entry a `stop` command that prevents that"
            question, wrong = "has_escaped", f"restarted although it should stay down; {remedy}"
        held = effect.victims if self._fault.stays_down and effect.t0 else []
        escaped = [each.instance for each in held if self._run(each, f"if {question}; then echo yes; fi")]
        super().revert(effect)
        if escaped:
            raise FaultError(f"{self.name}: {', '.join(escaped)} {wrong}")

    def holds(self, victim: Victim) -> bool:
        """Return whether anything of the fault is in place. Its residue would also count the armed timer."""
        return bool(self._run(victim, "left_everything"))

    def restore(self, effect: Effect) -> storage.Undone:
        """End a fault of the disk, and wait until the servers work. The script starts one that is down or stuck."""
        for_each(effect.victims, lambda victim: self._run(victim, "end_disk"))
        ended = time.monotonic_ns()
        return storage.Undone(ended, [note for notes in for_each(effect.victims, self._restored) for note in notes])

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        network = HostedNetwork(self._target, victim, shell, self._definitions(victim))
        self._servers[victim.instance] = servers = OnHost(self._target, self._fault, network, shell)
        servers.prepare()

    def _hit(self, victim: Victim, shell: Shell) -> Hit:  # noqa: ARG002
        servers = self._servers[victim.instance]
        return Hit(*self._fault.hit(servers), servers.evidence)

    def _undo(self, victim: Victim) -> None:
        if not self._leaves & _DOWN:
            super()._undo(victim)
            return
        with after_start.helped(self._target, victim):
            super()._undo(victim)
            self._target.relocate(victim.instance)

    def _restored(self, victim: Victim) -> list[str]:
        try:
            self._run(victim, "undo", 2 * UNDOING_S)
        except Failed as error:
            after_start.tell_user(f"{victim.instance} did not come back: {error}")
            raise
        life = server_behind(victim).lifetime()
        with nullcontext() if life and life.pid == victim.pid else after_start.helped(self._target, victim):
            self._target.relocate(victim.instance)
        return storage.notes(victim.instance, self._run(victim, "collect_states").split())

    def _check_restart(self, instance: Instance) -> None:
        entries = [journal.load(place) for place in journal.open_faults(self._target)]
        cut_off = {victim.instance for entry in entries if entry.fault == "isolate" for victim in entry.victims}
        if instance.name in cut_off and (why := self._target.cannot_restart_in_partition()):
            raise FaultError(f"{instance.name} is cut off, and {why}")

    def _definitions(self, victim: Victim) -> str:
        text = f"{super()._definitions(victim)}{assigned(**self._fault.variables(victim))}{self._fault.script}\n"
        undone = [f"undo_{each.value}" for each in self._fault.leaves]
        if self._leaves & _OF_NETWORK:
            text += assigned(**victim.place["network"])
            text += assigned(firewall=text + script("firewall")) + script("partition")
        if Left.TRACED in self._leaves:
            text += storage.functions(victim.place["component"])
        if dies_unheard(self._fault):
            text += assigned(dies_last="yes" if dies_last(self._fault, victim) else "") + script("unheard")
            undone = ["kill_last", *(each for each in undone if each != "undo_pause")]  # undo_kill thaws
        left = [f"left_{each.value}" for each in self._fault.leaves]
        return f"{text}undo_everything() {{ {'; '.join(undone)}; }}\nleft_everything() {{ {'; '.join(left)}; }}\n"
