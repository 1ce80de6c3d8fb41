"""Delay: the packets that a server sends are late. Firewall rules choose them, and netem holds them back.

`network.run` calls the shell functions of netem.sh in the victim's network. t0 is the moment from which the outage is
measured.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from chaosblink import components
from chaosblink.faults.effect import FaultError, Needs, Victim, whole_number
from chaosblink.faults.links import FIRST_DROP_S
from chaosblink.faults.local_network import ANSWER_S
from chaosblink.faults.server_fault import ServerFault
from chaosblink.faults.verbs import Leftover, Servers, Span, reworded
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms import Target
from chaosblink.platforms.hosts import rules
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import script
from chaosblink.recording.traits import Card, Traits
from chaosblink.waiting import until

LONGEST_MS = 2000
"""The longest delay that the user may ask for."""


class Delay(ServerFault):
    """A slow link, proven by netem's counter and an answer's time. t0 is the earliest moment of a late packet."""

    needs = Needs.NAMESPACES
    name = "delay"
    leaves = (Leftover.RULES,)
    checks_clients = True
    script = script("netem")
    traits = Traits(
        cards=(Card(5, {"ms": 100}, not_on=("hosts", "kubernetes")),),
        builds_on=("isolate",),
        consent="A delay adds a netem qdisc to the server's network devices, unless you have set up a qdisc there.",
        on_request=True,
        by_agents=True,
        right="delay",
    )

    def __init__(self, target: Any, ms: int = 100) -> None:
        super().__init__(target)
        self.settings = {"ms": whole_number("delay: ms", ms, 1, LONGEST_MS)}

    def variables(self, victim: Victim) -> dict[str, object]:
        return {**self.settings, "handle": _handle(victim), "link_undo": "remove_delay", "link_traces": "delay_traces"}

    def prepare(self, servers: Servers) -> None:
        for network in servers.networks:
            network.plan_share([rules.OUTBOUND], queue=f"{_handle(network.victim)}:2")
            if lacking := network.run("lacks_netem"):
                raise FaultError(f"{network.victim.instance} needs {lacking}")
            network.run("add_queues")

    def hit(self, servers: Servers) -> Span:
        applied = min(network.apply() for network in servers.networks)
        servers.check_clients()
        for network in servers.networks:
            network.evidence |= first_delay(network.victim.instance, network.run)
        return applied

    def check_clients(self, target: Target, instance: Instance) -> str:
        check_late(target, instance, self.settings["ms"])
        return ""

    def check_victims(self, victims: list[Victim], selector: str) -> None:
        """Raise FaultError if two victims share a machine, whose devices take only one qdisc."""
        if len({each.place["network"].get("id", each.instance) for each in victims}) < len(victims):
            raise FaultError(f"only one server of a machine can have a slow link at a time, and {selector} has several")

    @classmethod
    def host_lacks(cls, server: HostedServer) -> str:
        try:
            lacking = server.in_network(server.network(), f"spared_devices=lo\n{cls.script}lacks_netem")
        except PlatformError as error:
            return reworded(str(error), "isolate", cls.name)
        return lacking and f"{cls.name} of {server.name} needs {lacking}"


def _handle(victim: Victim) -> str:
    """Return the handle of this fault's qdisc, so that its undo removes no other. The kernel's own start at 8001."""
    return f"7{victim.place.get('token', 'cb0')[:3]}"


def first_delay(name: str, run: Callable[[str], str]) -> dict[str, int]:
    """Wait until netem has passed on a packet, and return its count. `run` knows the functions of netem.sh."""
    return {"delayed": until(lambda: int(run("delayed") or 0), FIRST_DROP_S, f"a packet of {name} is late", every=0.1)}


def check_late(target: Target, instance: Instance, ms: int) -> None:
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
