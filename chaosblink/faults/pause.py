"""Pause: freeze every process of a server with SIGSTOP, like a long garbage collection or a stalled machine.

The engine calls `hit`, and later undoes the states in `leaves`. `traits` describe the fault to the rest of the engine.
"""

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
        way="freeze",  # the word for it in experiments' names
        staged={},  # experiments that act at a stage of the failover may use it, without arguments
        cards=(Card(place=2),),  # its use in a series of random faults
        builds_on=("pause",),
        basic=True,
        by_agents=True,
    )

    def hit(self, servers: Servers) -> Span:
        return servers.freeze()

    def ending(self, effect: Effect) -> Callable[[], None]:
        """Find the frozen processes on this machine, and return the function that thaws them within milliseconds."""
        return self._servers(effect.victims).prepare_thaw()
