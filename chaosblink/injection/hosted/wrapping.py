"""Turns a general fault (`ServerFault`) into one for containers, machines and processes (`HostedFault`).

On a host, a timer must be able to undo the fault without the run. The wrapper therefore builds a shell script from the
fault's `leaves`, the states that it leaves behind. For each state, platforms/hosts/scripts has a function `undo_STATE`
that removes it, and `left_STATE` that prints what remains. The script's `undo_everything` and `left_everything` call
those.
"""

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
from chaosblink.faults.verbs import Leftover, reworded
from chaosblink.injection import after_start, journal
from chaosblink.injection.hosted.fault import UNDOING_S, Hit, HostedFault, for_each, server_of_victim
from chaosblink.injection.hosted.network import HostedNetwork
from chaosblink.injection.hosted.servers import OnHost, dies_last, kills_behind_partition
from chaosblink.instances import Instance
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import Failed, Shell, assigned, script
from chaosblink.platforms.hosts.target import HostsTarget

_OF_NETWORK = {Leftover.PARTITION, Leftover.RULES}
_DOWN = {Leftover.DEAD, Leftover.STOPPED}


@cache
def wrapped(fault_class: type[ServerFault]) -> type[HostedFault]:
    """Return the class of this fault on hosts, which takes the same arguments."""
    basic = next(iter(fault_class.traits.builds_on), "")
    members = {
        "fault_class": fault_class,
        "name": fault_class.name,
        "builds_on": basic,
        "__signature__": inspect.signature(fault_class),
    }
    return type(fault_class.__name__, (_Wrapper,), members)


class _Wrapper(HostedFault):
    """Runs the `hit` of a `ServerFault` once for each victim, with verbs that act on that victim's host."""

    fault_class: type[ServerFault]
    _suffix = "everything"

    def __init__(self, target: HostsTarget, *values: Any, **arguments: Any) -> None:
        super().__init__(target)
        self._fault, self._leaves = self.fault_class(target, *values, **arguments), {*self.fault_class.leaves}
        self._servers: dict[str, OnHost] = {}

    @classmethod
    def refusal(cls, server: HostedServer) -> str:
        further = (reworded(server.cannot(each), each, cls.name) for each in cls.fault_class.traits.builds_on[1:])
        return next(filter(None, further), "") or cls.fault_class.host_lacks(server)

    def victims(self, selector: str, seed: int | None = None) -> list[Victim]:
        victims = super().victims(selector, seed)
        self._fault.check_victims(victims, selector)
        return victims

    def victim(self, instance: Instance) -> Victim:
        if self._leaves <= _DOWN:
            self._check_restart(instance)
        victim = super().victim(instance)
        if not self._leaves & _OF_NETWORK:
            return victim
        is_cut_off = self.builds_on == Leftover.PARTITION.value
        network = self._target.network(instance.name) if is_cut_off else self._target.server(instance).network()
        return replace(victim, place=victim.place | {"network": network})

    def inject(self, victims: list[Victim]) -> Effect:
        effect = super().inject(victims)
        if Leftover.DEAD in self._leaves and not self._fault.stays_down:
            for_each(victims, self._undo)
        cut = {"cut": effect.t0} if Leftover.PARTITION in self._leaves else {}
        return replace(effect, proof=effect.proof | self._fault.settings | cut)

    def revert(self, effect: Effect) -> None:
        """Do what the timer would do, and end it; FaultError also if a victim ran while it was held down."""
        if Leftover.TRACED in self._leaves:
            self.restore(effect)
            return
        if kills_behind_partition(self._fault):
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
        """Undo a disk fault on one victim, and return what the user should know about its recovery."""
        try:
            self._run(victim, "undo", 2 * UNDOING_S)
        except Failed as error:
            after_start.tell_user(f"{victim.instance} did not come back: {error}")
            raise
        life = server_of_victim(victim).lifetime()
        with nullcontext() if life and life.pid == victim.pid else after_start.helped(self._target, victim):
            self._target.relocate(victim.instance)
        return storage.notes(victim.instance, self._run(victim, "collect_states").split())

    def _check_restart(self, instance: Instance) -> None:
        """Raise FaultError if a restart would end a partition that is open on this server."""
        entries = [journal.load(place) for place in journal.open_faults(self._target)]
        cut_off = {victim.instance for entry in entries if entry.fault == "isolate" for victim in entry.victims}
        if instance.name in cut_off and (why := self._target.cannot_restart_in_partition()):
            raise FaultError(f"{instance.name} is cut off, and {why}")

    def _definitions(self, victim: Victim) -> str:
        """Return the fault's whole shell text, which the timer gets too."""
        text = f"{super()._definitions(victim)}{assigned(**self._fault.variables(victim))}{self._fault.script}\n"
        undone = [f"undo_{each.value}" for each in self._fault.leaves]
        if self._leaves & _OF_NETWORK:
            text += assigned(**victim.place["network"])
            text += assigned(firewall=text + script("firewall")) + script("partition")
        if Leftover.TRACED in self._leaves:
            text += storage.functions(victim.place["component"])
        if kills_behind_partition(self._fault):
            text += assigned(dies_last="yes" if dies_last(self._fault, victim) else "") + script("unheard")
            undone = ["kill_last", *(each for each in undone if each != "undo_pause")]  # undo_kill thaws
        left = [f"left_{each.value}" for each in self._fault.leaves]
        return f"{text}undo_everything() {{ {'; '.join(undone)}; }}\nleft_everything() {{ {'; '.join(left)}; }}\n"
