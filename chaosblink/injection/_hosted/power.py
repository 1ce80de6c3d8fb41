"""Powers off a server on a host: it falls silent for its peers and its clients, and dies."""

from __future__ import annotations

import time

from chaosblink.faults.effect import Effect, FaultError, Victim
from chaosblink.faults.isolate import first_drop
from chaosblink.faults.power_off import check_silent
from chaosblink.injection import after_start, journal
from chaosblink.injection._hosted.fault import PROOF_S, Hit, reworded, server_behind
from chaosblink.injection._hosted.network import Isolate
from chaosblink.injection._hosted.processes import SHUTDOWN_S, _prove
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import Shell, assigned, script
from chaosblink.platforms.hosts.target import HostsTarget


class PowerOff(Isolate):
    """A partition and a kill. In between, the server is frozen, so that its open ports can prove the partition.

    A container stays frozen, and is killed when the fault ends: its network ends with it, and its engine would then
    refuse and close the clients' connections.
    """

    name = "power-off"

    def __init__(self, target: HostsTarget) -> None:
        super().__init__(target)

    @classmethod
    def refusal(cls, server: HostedServer) -> str:
        return next((reworded(why, each, cls.name) for each in ("kill", "pause") if (why := server.cannot(each))), "")

    def revert(self, effect: Effect) -> None:
        """Reconnect the victims and start them; FaultError also if one did not stay off."""
        hit = effect.victims if effect.t0 else []
        early = [each.instance for each in hit if self._run(each, "if was_interrupted; then echo yes; fi")]
        super().revert(effect)
        if early:
            remedy = "keep supervisors from restarting it, as with a `stop` command, and firewalls from reloading"
            raise FaultError(f"power-off: {', '.join(early)} did not stay off and silent; {remedy}")

    def _definitions(self, victim: Victim) -> str:
        return super()._definitions(victim) + assigned(dies_last="yes" if _dies_last(victim) else "") + script("power")

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        shell.run("note_dependants; hold")
        super()._prepare(victim, shell)
        if not _dies_last(victim):
            shell.run("aim")

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        earliest = time.monotonic_ns()
        if not _dies_last(victim):  # what a server sent behind the partition, its kernel would deliver afterwards
            shell.run("freeze")
        self._apply(victim, shell)
        latest, on_host = time.monotonic_ns(), shell
        if _dies_last(victim):  # its own shell is in the container's network by now
            (on_host := server_behind(victim).shell).run("freeze")
        _prove(on_host, "is_frozen", f"{victim.instance} stands still")
        proof = self._proofs[victim.instance].shown() | {"frozen_at": earliest, "held_down": True}
        if not _dies_last(victim):
            shell.run("kill_all; keep_down", SHUTDOWN_S)
            _prove(shell, "is_down", f"{victim.instance} is gone")
            proof["gone_at"] = time.monotonic_ns()
        if self._instance(victim).port:
            self._check_silent(victim)
        elif not proof["unreachable"]:
            proof |= first_drop(victim.instance, lambda: int(shell.run("dropped")), earliest, PROOF_S, every=0.1)
        return Hit(earliest, latest, proof)

    def _check_silent(self, victim: Victim) -> None:
        if check_silent(self._instance(victim)):
            text = f"a forwarder still accepts connections for {victim.instance}, so TCP timeouts cannot help there"
            journal.mark("mark", {"text": text, journal.TO_USER: True})

    def _undo(self, victim: Victim) -> None:
        with after_start.helped(self._target, victim):
            super()._undo(victim)
            self._target.relocate(victim.instance)


def _dies_last(victim: Victim) -> bool:
    return isinstance(server_behind(victim), Container)
