"""Switchover: ask a leader to hand over, as before maintenance. It keeps running and follows its successor."""

from __future__ import annotations

import signal
import time

from chaosblink.faults.effect import Effect, FaultError, Victim
from chaosblink.instances import Service
from chaosblink.platforms import Target, processes
from chaosblink.platforms.interface import Breakable

SIGNAL = "SIGUSR1"
"""As a description's `hand_over`: the leader's main process hands over when it gets this signal."""


def way_to_hand_over(target: Target, component: str) -> str:
    """Return the command or signal that makes a component's leader hand over; FaultError if there is none."""
    if not (way := target.services().get(component, Service()).settings.get("hand_over")):
        raise FaultError(f"the platform file names no command for it: add {component}.hand_over")
    return way


def check_successor(target: Target, selector: str) -> None:
    """Raise PlatformError if the selected leader cannot hand over, or no server could take over from it."""
    from chaosblink import components  # an agent needs neither
    from chaosblink.platforms.selectors import resolve

    for leader in resolve(target, selector):
        component = components.of(target, leader.component)
        peers = [each for each in component.instances() if not component.has_sets or each.ordinal == leader.ordinal]
        others = [each for each in peers if each.name != leader.name]
        if not any(map(component.healthy, others)):
            why = f"no healthy server among {', '.join(each.name for each in others)}" if others else "it is alone"
            raise FaultError(f"no server can take over from {leader.name}: {why}; see `chaosblink status`")
        if name := components.KNOWN[leader.component].elected_by:
            electors = components.of(target, name)
            if 2 * sum(map(electors.healthy, electors.instances())) <= len(electors.instances()):
                why = f"a majority of the {components.KNOWN[name].title}s must be up to promote a replica"
                raise FaultError(f"no server can take over from {leader.name}: {why}; see `chaosblink status`")
        way_to_hand_over(target, leader.component)


class Switchover:
    """Send SIGUSR1 to the leader's main process, which hands over. t0 is when it was sent."""

    def __init__(self, target: Breakable) -> None:
        """`target` is unused, because the signal goes to pids; every fault receives it."""

    def inject(self, victims: list[Victim]) -> Effect:
        """Ask every victim to hand over. The caller checks which server leads afterwards."""
        proofs = []
        for victim in victims:
            with processes.held({victim.pid: victim.processes[victim.pid]}) as handles:
                if not handles:
                    raise FaultError(f"switchover: {victim.instance} ended before it was asked")
                signalled = time.monotonic_ns()
                processes.send(handles, signal.SIGUSR1)
            proofs.append({"instance": victim.instance, "pid": victim.pid, "signalled": signalled})
        return Effect("switchover", victims, min(int(str(proof["signalled"])) for proof in proofs), {"victims": proofs})

    def revert(self, effect: Effect) -> None:
        """Do nothing: the new leader stays."""

    def residue(self, victims: list[Victim]) -> list[str]:  # noqa: ARG002
        """Return nothing: no process is held and no packet dropped."""
        return []
