"""Drops or delays the packets of one server on this machine, and undoes that.

This is the local implementation of `verbs.Network`, whose docstrings explain the methods. A fault first plans its
rules, then applies them. The target itself makes a full partition; any other rules are loaded by firewall.sh in the
server's network namespace, with functions such as `cut_off`, `dropped`, `mend` and `traces`.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from chaosblink.faults.effect import FaultError, Victim
from chaosblink.faults.verbs import NOT_CONNECTED, FaultDescription, Leftover, Span, first_drop
from chaosblink.instances import Instance
from chaosblink.platforms.hosts import reach, rules
from chaosblink.platforms.hosts.shell import assigned, script

ANSWER_S, SILENCE_S = 10.0, 0.05
"""Seconds to wait for the victim's answer to a client that should reach it, and to one that should not."""


class LocalNetwork:
    """The network of one victim.

    For rules other than a partition, the target needs the methods `in_network`, `has_own_network` and `spared`.
    """

    def __init__(
        self,
        target: Any,
        fault: FaultDescription,
        victim: Victim,
        instance: Instance,
        moments: dict[str, int],
        remedy: str,
    ) -> None:
        """`moments` gets the time of a partition. `remedy` ends the message if a peer still answers the victim."""
        self._target, self._fault, self._moments, self._remedy = target, fault, moments, remedy
        self.victim, self.instance = victim, instance
        self.evidence = victim.life
        self._is_partition = Leftover.PARTITION in fault.leaves
        self._token = fault.name.replace("-", "_")  # part of the name of the fault's nft table
        self._plan: dict[str, Any] = {}

    def plan_partition(self, inbound: bool, outbound: bool, clients: bool) -> None:
        self._plan = {"inbound": inbound, "outbound": outbound, "clients": clients}
        self.evidence["unreachable"] = list(self._target.reached_by(self.instance))

    def plan_share(self, directions: list[rules.Direction], percent: int = 100, queue: str = "") -> None:
        """Keep the kubelet's probes out of a queue, because it would restart a server that is only slow."""
        spared = [rules.Opening("tcp", address) for address in self._target.spared()] if queue else []
        self._load(rules.NetworkCut(self._token, directions, [], [], for_proxies=spared, percent=percent, queue=queue))

    def plan_connections(self, followers: Mapping[str, str]) -> None:
        tables = Path(f"/proc/{self.victim.pid}/net").glob("tcp*")
        connections = reach.established("".join(table.read_text() for table in tables))
        if not (to_followers := [(near, far) for near, far in connections if far.address in followers.values()]):
            raise FaultError(f"{self.instance.name} {NOT_CONNECTED}")
        self._load(rules.ConnectionCut(self._token, to_followers))

    def apply(self) -> Span:
        asked = time.monotonic_ns()
        if self._is_partition:
            self._target.isolate(self.instance, **self._plan)
            self._moments["cut"] = time.monotonic_ns()
        else:
            self.run(f"{assigned(**self._plan)}cut_off")
        return Span(asked, time.monotonic_ns())

    def prove_drop(self, after: int, within: float) -> Span:
        proof = first_drop(self.instance.name, self.dropped, after, within, 0.005 if self._is_partition else 0.05)
        self.evidence |= proof
        return Span(proof["first_drop_after"], proof["first_drop_before"])

    def dropped(self) -> int | None:
        """Return the counter of the fault's rules."""
        return self._target.dropped(self.instance) if self._is_partition else int(self.run("dropped") or 0)

    def prove_partition(self) -> None:
        name, spares_clients = self.instance.name, not self._plan["clients"]
        if peers := self._target.reached_by(self.instance):
            raise FaultError(f"isolate: {name} still reaches {', '.join(peers)}{self._remedy}")
        answers = self._target.hears_clients(self.instance, ANSWER_S if spares_clients else SILENCE_S)
        if answers is not None and answers != spares_clients:
            raise FaultError(f"isolate: {name} {'no longer' if spares_clients else 'still'} answers the run's clients")

    def run(self, commands: str) -> str:
        variables = assigned(token=self._token, tool="nft", spared_devices="lo", **self._fault.variables(self.victim))
        text = f"{variables}{script('firewall')}{self._fault.script}{commands}"
        return str(self._target.in_network(self.instance, text))

    def undo(self) -> None:
        """Remove the fault's rules."""
        if self._is_partition:
            self._target.rejoin(self.instance)
        else:
            self.run("${link_undo:-mend}")

    def left(self) -> list[str]:
        """Return a line for each rule that remains."""
        if self._is_partition:
            return [] if self._target.dropped(self.instance) is None else [f"{self.instance.name} is still cut off"]
        return [f"{self.instance.name}: {line}" for line in self.run("${link_traces:-traces}").splitlines()]

    def _load(self, cut: rules.NetworkCut | rules.ConnectionCut) -> None:
        if not self._target.has_own_network(self.instance):
            raise FaultError(f"{self.instance.name} uses its node's network, so the whole node would be hit")
        self._plan = cut.variables()
