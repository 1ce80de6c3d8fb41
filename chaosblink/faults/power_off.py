"""Power-off: a server dies behind a partition, so that its kernel cannot reset any connection."""

from __future__ import annotations

import signal
import socket
import time
from functools import partial

from chaosblink._traits import Traits
from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, instances_of
from chaosblink.faults.isolate import FIRST_DROP_S, Isolate, first_drop
from chaosblink.faults.kill import Kill
from chaosblink.faults.pause import Pause
from chaosblink.instances import Instance
from chaosblink.platforms import processes
from chaosblink.platforms.interface import Supervised

_SILENCE_S = 1.0
"""A kernel refuses a connection within a round trip, which takes less than this."""


class PowerOff(Isolate):
    """A partition and a kill. t0 is when all victims are told to stand still, just before both."""

    needs = Needs.NAMESPACES
    traits = Traits(
        removes="server",
        sudden=True,
        silent=True,
        holds_down=True,
        done="powered off",
        builds_on=("isolate", "kill", "pause"),
        consent="A power-off kills a server and cuts it off from all its clients, which may hang until it returns.",
        on_request=True,
        by_agents=True,
        right="power-off",
    )

    def __init__(self, target: Supervised) -> None:
        super().__init__(target)
        self._kill, self._pause = Kill(target, stays_down=True), Pause(target)

    def inject(self, victims: list[Victim]) -> Effect:
        """Return once every victim is dead, has lost packets, and has a network that reaches no peer."""
        instances, asked = instances_of(self._target, victims), time.monotonic_ns()
        for victim in victims:  # what a server sent behind the partition, its kernel would deliver afterwards
            processes.send_to(victim.processes, signal.SIGSTOP)
        for instance in instances:
            self._target.isolate(instance)
        cut, proof = time.monotonic_ns(), self._kill.inject(victims).proof
        for instance, evidence in zip(instances, proof["victims"], strict=True):
            self._check(instance)
            evidence |= first_drop(instance.name, partial(self._target.dropped, instance), asked, FIRST_DROP_S, 0.05)
        return Effect("power-off", victims, asked, proof | {"asked": asked, "signalled": asked, "cut": cut})

    def revert(self, effect: Effect) -> None:
        """Reconnect the victims and start them. One that an interrupted fault has only frozen resumes."""
        super().revert(effect)
        self._pause.revert(effect)
        self._kill.revert(effect)

    def residue(self, victims: list[Victim]) -> list[str]:
        return [*super().residue(victims), *self._pause.residue(victims), *self._kill.residue(victims)]


def check_silent(instance: Instance) -> bool:
    """Raise FaultError if a connection to a server is refused or closed. Return whether a forwarder accepts it."""
    accepted = False
    try:
        with socket.create_connection((instance.address, instance.port), _SILENCE_S) as link:
            accepted = True
            link.recv(1)
    except OSError as error:
        if not isinstance(error, ConnectionError):
            return accepted
    why = "a tunnel or forwarder on the way ends their connections, so name an address that leads to the server itself"
    raise FaultError(f"{instance.name} is not silent for the run's clients: {why}")
