"""The network of a server on this machine. Its target makes partitions, and runs firewall.sh for all other rules."""

from __future__ import annotations

import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from chaosblink.faults.effect import FaultError, Victim
from chaosblink.faults.verbs import NOT_CONNECTED, FaultDescription, Left, Span, first_drop
from chaosblink.instances import Instance
from chaosblink.platforms.hosts import reach, rules
from chaosblink.platforms.hosts.shell import assigned, script

ANSWER_S, SILENCE_S = 10.0, 0.05
"""Seconds to wait for the victim's answer to a client that should reach it, and to one that should not."""


class LocalNetwork:
    """A `Network`. For RULES, the target needs `in_network`, `has_own_network` and `spared`."""

    def __init__(
        self,
        target: Any,
        fault: FaultDescription,
        victim: Victim,
        instance: Instance,
        moments: dict[str, int],
        remedy: str,
    ) -> None:
        self._target, self._fault, self._moments, self._remedy = target, fault, moments, remedy
        self.victim, self.instance, self.evidence = victim, instance, victim.life
        self._is_partition, self._token = Left.PARTITION in fault.leaves, fault.name.replace("-", "_")
        self._plan: dict[str, Any] = {}

    def plan_partition(self, inbound: bool, outbound: bool, clients: bool) -> None:
        self._plan = {"inbound": inbound, "outbound": outbound, "clients": clients}
        self.evidence["unreachable"] = list(self._target.reached_by(self.instance))

    def plan_share(self, directions: list[rules.Direction], percent: int = 100, queue: str = "") -> None:
        """A kubelet's probes are never queued: it would restart a server that is only slow."""
        spared = [rules.Opening("tcp", address) for address in self._target.spared()] if queue else []
        self._load(rules.NetworkCut(self._token, directions, [], [], for_proxies=spared, percent=percent, queue=queue))

    def plan_connections(self, followers: Mapping[str, str]) -> None:
        tables = Path(f"/proc/{self.victim.pid}/net").glob("tcp*")
        found = reach.established("".join(table.read_text() for table in tables))
        if not (held := [(near, far) for near, far in found if far.address in followers.values()]):
            raise FaultError(f"{self.instance.name} {NOT_CONNECTED}")
        self._load(rules.ConnectionCut(self._token, held))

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
        target, name, spared = self._target, self.instance.name, not self._plan["clients"]
        if still := target.reached_by(self.instance):
            raise FaultError(f"isolate: {name} still reaches {', '.join(still)}{self._remedy}")
        if target.hears_clients(self.instance, ANSWER_S if spared else SILENCE_S) not in (spared, None):
            raise FaultError(f"isolate: {name} {'no longer' if spared else 'still'} answers the run's clients")

    def run(self, commands: str) -> str:
        variables = assigned(token=self._token, tool="nft", spared_devices="lo", **self._fault.variables(self.victim))
        text = f"{variables}{script('firewall')}{self._fault.script}{commands}"
        return str(self._target.in_network(self.instance, text))

    def undo(self) -> None:
        if self._is_partition:
            self._target.rejoin(self.instance)
        else:
            self.run("${link_undo:-mend}")

    def left(self) -> list[str]:
        if self._is_partition:
            return [] if self._target.dropped(self.instance) is None else [f"{self.instance.name} is still cut off"]
        return [f"{self.instance.name}: {line}" for line in self.run("${link_traces:-traces}").splitlines()]

    def _load(self, cut: rules.NetworkCut | rules.ConnectionCut) -> None:
        if not self._target.has_own_network(self.instance):
            raise FaultError(f"{self.instance.name} uses its node's network, so the whole node would be hit")
        self._plan = cut.variables()
