"""Isolate: drop the packets between an instance and all others while it keeps running.

The fault uses only the verbs of `Servers`, so it works in every place. Its `traits` describe it to the report. t0 is
the moment from which the outage is measured.
"""

from __future__ import annotations

from typing import Any

from chaosblink import components
from chaosblink.faults.effect import FaultError
from chaosblink.faults.local_network import ANSWER_S
from chaosblink.faults.server_fault import ServerFault
from chaosblink.faults.verbs import Leftover, Servers, Span
from chaosblink.instances import Instance
from chaosblink.platforms import Target
from chaosblink.recording.traits import Card, Traits
from chaosblink.waiting import Timeout, until

FIRST_DROP_S = 10.0
"""Every server contacts its peers at least once in this time; a partition that drops nothing is not a fault."""


class Isolate(ServerFault):
    """A partition, proven by the connections that it ends. t0 is the earliest moment of the first dropped packet."""

    name = "isolate"
    leaves: tuple[Leftover, ...] = (Leftover.PARTITION,)
    traits = Traits(
        removes="server",
        sudden=True,
        hangs=True,
        done="cut off",
        splits=True,
        staged={"clients": False},  # clients on both sides of the partition can lose writes
        cards=(Card(3), Card(4, {"outbound": False})),
        builds_on=("isolate",),
        basic=True,
        by_agents=True,
    )

    def __init__(self, target: Any, inbound: bool = True, outbound: bool = True, clients: bool = True) -> None:
        """`clients=False`: the run's clients, and the file's proxies and applications, still reach the victim."""
        if not (inbound or outbound):
            raise FaultError("isolate: inbound and outbound cannot both be false")
        super().__init__(target)
        self.settings = {"inbound": inbound, "outbound": outbound, "clients": clients}
        self.checks_clients = not clients

    def prepare(self, servers: Servers) -> None:
        for network in servers.networks:
            network.plan_partition(**self.settings)

    def hit(self, servers: Servers) -> Span:
        first = apply_and_prove_drop(servers, FIRST_DROP_S)
        for network in servers.networks:
            network.prove_partition()
        return first

    def check_clients(self, target: Target, instance: Instance) -> str:
        """Check that a store's server still answers the clients. A proxy may be silent without the store behind it."""
        server_class = components.KNOWN.get(instance.component)
        if server_class and server_class.leading:
            check_answers(target, instance)
        return ""


def apply_and_prove_drop(servers: Servers, within: float) -> Span:
    """Apply the planned rules, wait until each victim has lost a packet, and return when the first one did."""
    applied = [(network, network.apply()) for network in servers.networks]
    return min(network.prove_drop(span.earliest, within) for network, span in applied)


def check_answers(target: Target, instance: Instance) -> None:
    """Raise FaultError unless the server itself answers this machine; a forwarder accepts connections without it."""
    servers = components.of(target, instance.component)
    try:
        until(lambda: servers.role(instance), ANSWER_S, "it answers")
    except Timeout:
        why = "it does not answer them, and may see them under an address that the suite does not know"
        raise FaultError(f"the partition also cuts {instance.name} off from the run's clients: {why}") from None
