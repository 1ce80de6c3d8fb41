"""Delay: the packets that a server sends are late. Firewall rules choose them, and netem holds them back."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Protocol

from chaosblink import components
from chaosblink._traits import Traits
from chaosblink.components.server import Deployment
from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, instances_of, pairs, whole_number
from chaosblink.faults.isolate import ANSWER_S
from chaosblink.faults.links import FIRST_DROP_S
from chaosblink.instances import Instance
from chaosblink.platforms.hosts import rules
from chaosblink.platforms.hosts.shell import assigned, script
from chaosblink.platforms.interface import Breakable
from chaosblink.waiting import until

LONGEST_MS = 2000
_HANDLE = "7cb0"
"""The number of our qdisc in a pod."""


class _Shaped(Breakable, Protocol):
    def in_network(self, instance: Instance, commands: str) -> str:
        """Run shell commands in an instance's own network and return their output; do nothing if it is gone."""

    def has_own_network(self, instance: Instance) -> bool:
        """Return whether an instance has a network that no other server uses."""

    def spared(self) -> list[str]:
        """Return the addresses that an instance reaches without its link, such as those of its node."""


class Delay:
    """A slow link, proven by netem's counter. t0 is the earliest moment at which a packet can be late."""

    needs = Needs.NAMESPACES
    traits = Traits(
        builds_on=("isolate",),
        consent="A delay adds a netem qdisc to the server's network devices, unless you have set up a qdisc there.",
        on_request=True,
        by_agents=True,
        right="delay",
    )

    def __init__(self, target: _Shaped, ms: int = 100) -> None:
        self._target, self._ms = target, whole_number("delay: ms", ms, 1, LONGEST_MS)

    def inject(self, victims: list[Victim]) -> Effect:
        """Slow the links down, and return once a packet of each victim has been held back."""
        found = pairs(self._target, victims)
        for _, instance in found:
            if not self._target.has_own_network(instance):
                raise FaultError(f"{instance.name} uses its node's network, so the whole node would be slow")
            if lacking := self._run(instance, "lacks_netem"):
                raise FaultError(f"{instance.name} needs {lacking}")
            self._run(instance, "add_queues")
        spared = [rules.Opening("tcp", address) for address in self._target.spared()]
        cut = rules.NetworkCut("delay", [rules.OUTBOUND], [], [], for_proxies=spared, queue=f"{_HANDLE}:2")
        asked = time.monotonic_ns()
        for _, instance in found:
            self._run(instance, f"{assigned(**cut.variables())}cut_off")
        proofs = [victim.life | first_delay(each.name, partial(self._run, each)) for victim, each in found]
        return Effect("delay", victims, asked, {"asked": asked, "ms": self._ms, "victims": proofs})

    def revert(self, effect: Effect) -> None:
        for instance in instances_of(self._target, effect.victims):
            self._run(instance, "remove_delay")

    def residue(self, victims: list[Victim]) -> list[str]:
        found = instances_of(self._target, victims)
        return [f"{each.name}: {line}" for each in found for line in self._run(each, "delay_traces").splitlines()]

    def _run(self, instance: Instance, command: str) -> str:
        variables = assigned(token="delay", tool="nft", handle=_HANDLE, ms=self._ms, spared_devices="lo")
        return self._target.in_network(instance, f"{variables}{script('firewall')}{script('netem')}{command}")


def first_delay(name: str, run: Callable[[str], str]) -> dict[str, int]:
    """Wait until netem has passed on a packet, and return its count. `run` knows the functions of netem.sh."""
    return {"delayed": until(lambda: int(run("delayed") or 0), FIRST_DROP_S, f"a packet of {name} is late", every=0.1)}


def check_late(target: Deployment, instance: Instance, ms: int) -> None:
    """Raise FaultError if a server answers this machine in less than `ms`.

    A forwarder accepts connections without the server, so the server's own answer decides then.
    """

    def connect() -> None:
        with suppress(OSError):
            socket.create_connection((instance.address, instance.port), ANSWER_S).close()

    if not instance.port or _took_ms(connect) >= ms:
        return
    if (took := _took_ms(partial(components.of(target, instance.component).role, instance))) < ms:
        why = "they seem to come from its own machine, as through a tunnel that ends there"
        raise FaultError(f"{instance.name} still answers the run's clients in {took:.0f} ms: {why}")


def _took_ms(ask: Callable[[], object]) -> float:
    began = time.monotonic()
    ask()
    return 1000 * (time.monotonic() - began)
