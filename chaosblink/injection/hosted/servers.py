"""Kills, freezes, stops and traces one server on a host, through the shell that has armed the fault's undo timer.

This implements `faults.verbs.Servers`, whose docstrings explain the methods. The commands are shell functions from
platforms/hosts/scripts. `aim` finds the server's processes, `hold` keeps its supervisor from restarting it, and
`note_dependants` records what must be started again with it. `evidence` is the victim's part of the fault's proof.
"""

from __future__ import annotations

import time

from chaosblink.faults.effect import FaultError, Victim
from chaosblink.faults.server_fault import ServerFault
from chaosblink.faults.verbs import NO_FILES, Leftover, Span
from chaosblink.injection import journal
from chaosblink.injection.hosted.fault import proven_by_script, server_of_victim, timed
from chaosblink.injection.hosted.network import HostedNetwork
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.shell import Shell
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.waiting import until

EFFECT_S = 15.0
"""Seconds for a signal to act."""
SHUTDOWN_S = 120.0
"""More than systemd's default of 90 s for an orderly shutdown."""


def kills_behind_partition(fault: ServerFault) -> bool:
    """Return whether a fault kills its victims behind its own partition, as a power-off does."""
    return {Leftover.PARTITION, Leftover.DEAD} <= {*fault.leaves}


def dies_last(fault: ServerFault, victim: Victim) -> bool:
    """Return whether the victim stays frozen, and is killed only by the undo.

    A container's network ends with it, and its engine would then refuse and close the clients' connections.
    """
    return kills_behind_partition(fault) and isinstance(server_of_victim(victim), Container)


class OnHost:
    """One victim on its host. Each victim of a fault has its own object and its own thread."""

    def __init__(self, target: HostsTarget, fault: ServerFault, network: HostedNetwork, shell: Shell) -> None:
        self._target, self._fault, self._network, self._shell = target, fault, network, shell
        self._victim = network.victim
        self._name = self._victim.instance
        self._dies_last = dies_last(fault, self._victim)
        self.evidence = network.evidence
        self.networks = [network]

    def prepare(self) -> None:
        """Let the fault plan, and find the processes, so that its moment is known more exactly."""
        leaves, shell = {*self._fault.leaves}, self._shell
        if leaves & {Leftover.DEAD, Leftover.STOPPED, Leftover.TRACED}:
            shell.run("note_dependants")
        if self._fault.stays_down:
            shell.run("hold")
        self._fault.prepare(self)
        if leaves - {Leftover.PARTITION, Leftover.RULES} and not self._dies_last:
            shell.run("aim")
        if Leftover.TRACED in leaves:
            self._plan_trace()

    def halt(self) -> None:
        if self._dies_last:  # this shell is in the container's network by now, so `kill` freezes the container
            self.evidence["frozen_at"] = time.monotonic_ns()
        else:
            self.evidence["frozen_at"] = timed(self._shell, "freeze").earliest

    def freeze(self) -> Span:
        """A container is paused, and other servers' processes get SIGSTOP."""
        span = timed(self._shell, "freeze")
        _prove(self._shell, "is_frozen", f"{self._name} is frozen")
        self.evidence["frozen_at"] = span.earliest
        return span

    def kill(self) -> Span:
        self.evidence["held_down"] = held = self._fault.stays_down
        if kills_behind_partition(self._fault):
            return self._kill_behind_partition()
        span = timed(self._shell, "kill_all")
        if held:
            self._shell.run("keep_down", SHUTDOWN_S)
        _prove(self._shell, "is_down" if held else "has_died", f"{self._name} is gone")
        self.evidence["gone_at"] = span.earliest
        return span

    def stop(self) -> Span:
        """Shut the server down. That takes effect at some moment between the request and its end."""
        asked = timed(self._shell, "stop", SHUTDOWN_S).earliest
        _prove(self._shell, "is_down", f"{self._name} has stopped", SHUTDOWN_S)
        self.evidence["gone_at"] = time.monotonic_ns()
        return Span(asked, self.evidence["gone_at"])

    def trace(self) -> Span:
        hit = proven_by_script(self._target, self._victim, self._shell, Leftover.TRACED.value)
        self.evidence |= hit.proof
        if not self._fault.variables(self._victim)["calls"]:
            self.evidence["differs"] = self._shell.run('sed -n 2p "$(folder)/plan"')
        return Span(hit.earliest, hit.latest)

    def check_clients(self) -> None:
        instance = self._network.instance
        if instance.port and (remark := self._fault.check_clients(self._target, instance)):
            journal.mark("mark", {"text": remark, journal.TO_USER: True})

    def _kill_behind_partition(self) -> Span:
        """Prove the partition first, which needs the open ports of the frozen server."""
        asked, on_host = time.monotonic_ns(), self._shell
        if self._dies_last:
            on_host = server_of_victim(self._victim).shell
            on_host.run("freeze")
        _prove(on_host, "is_frozen", f"{self._name} stands still")
        self._network.prove_partition()
        if not self._dies_last:
            self._shell.run("kill_all; keep_down", SHUTDOWN_S)
            _prove(self._shell, "is_down", f"{self._name} is gone")
            self.evidence["gone_at"] = time.monotonic_ns()
        return Span(asked, time.monotonic_ns())

    def _plan_trace(self) -> None:
        """Write the file `plan` on the host. For a full disk, it lists the calls and files that strace must fail."""
        self._shell.run(': >"$(folder)/plan"')
        if not self._fault.variables(self._victim)["calls"]:
            self._shell.run('all_pids >"$(folder)/pids"; plan_full_disk >"$(folder)/plan" || :')
            self._shell.run("note_sandbox")
            if not self._shell.run("planned_files"):  # its sockets would fail too
                raise FaultError(f"{self._name} {NO_FILES}")


def _prove(shell: Shell, condition: str, what: str, within: float = EFFECT_S) -> None:
    until(lambda: shell.succeeds(condition), within, what, every=0.05)
