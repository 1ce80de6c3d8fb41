"""Kills, stops and freezes a server on a host."""

from __future__ import annotations

import time

from chaosblink.faults.effect import Effect, FaultError, Victim
from chaosblink.injection import after_start, journal
from chaosblink.injection._hosted.fault import (
    Hit,
    HostedFault,
    for_each,
    timed,
)
from chaosblink.instances import Instance
from chaosblink.platforms.hosts.shell import Shell
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.waiting import until

EFFECT_S = 15.0
"""Seconds for a signal to act."""
SHUTDOWN_S = 120.0
"""More than systemd's default of 90 s for an orderly shutdown."""


class Kill(HostedFault):
    """SIGKILL for every process of the server."""

    name = builds_on = "kill"

    def __init__(self, target: HostsTarget, stays_down: bool = False) -> None:
        """Without `stays_down`, the server is started again as soon as its death is proven."""
        super().__init__(target)
        self._stays_down = stays_down

    def victim(self, instance: Instance) -> Victim:
        entries = [journal.load(place) for place in journal.open_faults(self._target)]
        cut_off = {victim.instance for entry in entries if entry.fault == "isolate" for victim in entry.victims}
        if instance.name in cut_off and (why := self._target.cannot_restart_in_partition()):
            raise FaultError(f"{instance.name} is cut off, and {why}")
        return super().victim(instance)

    def inject(self, victims: list[Victim]) -> Effect:
        effect = super().inject(victims)
        if not self._stays_down:
            for_each(victims, self._undo)
        return effect

    def revert(self, effect: Effect) -> None:
        """Start the victims; FaultError also if one ran while it was held down."""
        held = effect.victims if self._stays_down and effect.t0 else []
        escaped = [each.instance for each in held if self._run(each, "if has_escaped; then echo yes; fi")]
        super().revert(effect)
        if escaped:
            remedy = "if a supervisor restarts it, give the entry a `stop` command that prevents that"
            raise FaultError(f"kill: {', '.join(escaped)} restarted although it should stay down; {remedy}")

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        shell.run("note_dependants")
        if self._stays_down:
            shell.run("hold")
        super()._prepare(victim, shell)

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        earliest, latest = timed(shell, "kill_all")
        if self._stays_down:
            shell.run("keep_down", SHUTDOWN_S)
        _prove(shell, "is_down" if self._stays_down else "has_died", f"{victim.instance} is gone")
        return Hit(earliest, latest, {"gone_at": earliest, "held_down": self._stays_down})

    def _undo(self, victim: Victim) -> None:
        with after_start.helped(self._target, victim):
            super()._undo(victim)
            self._target.relocate(victim.instance)


class Stop(Kill):
    """An orderly shutdown. It takes effect at some moment between the request and the server's end."""

    name = builds_on = "stop"

    def __init__(self, target: HostsTarget) -> None:
        super().__init__(target, stays_down=True)

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        earliest, _ = timed(shell, "stop", SHUTDOWN_S)
        _prove(shell, "is_down", f"{victim.instance} has stopped", SHUTDOWN_S)
        return Hit(earliest, latest := time.monotonic_ns(), {"gone_at": latest})


class Pause(HostedFault):
    """A container is paused, and other servers' processes get SIGSTOP."""

    name = builds_on = "pause"

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        earliest, latest = timed(shell, "freeze")
        _prove(shell, "is_frozen", f"{victim.instance} is frozen")
        return Hit(earliest, latest, {"frozen_at": earliest})


def _prove(shell: Shell, condition: str, what: str, within: float = EFFECT_S) -> None:
    until(lambda: shell.succeeds(condition), within, what, every=0.05)
