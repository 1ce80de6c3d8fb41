"""Pause: freeze every process of an instance with SIGSTOP, like a long garbage collection or a stalled machine."""

from __future__ import annotations

from collections.abc import Callable

from chaosblink.faults.effect import Effect
from chaosblink.faults.server_fault import ServerFault
from chaosblink.faults.verbs import Leftover, Servers, Span
from chaosblink.recording.traits import Card, Traits


class Pause(ServerFault):
    """SIGSTOP for the whole process tree."""

    name = "pause"
    leaves = (Leftover.FROZEN,)
    traits = Traits(
        removes="server",
        sudden=True,
        hangs=True,
        freezes=True,
        done="frozen",
        way="freeze",
        staged={},
        cards=(Card(2),),
        builds_on=("pause",),
        basic=True,
        by_agents=True,
    )

    def hit(self, servers: Servers) -> Span:
        return servers.freeze()

    def ending(self, effect: Effect) -> Callable[[], None]:
        """Find the frozen processes on this machine, and return the function that thaws them within milliseconds."""
        return self._servers(effect.victims).thawing()
