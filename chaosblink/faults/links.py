"""Faults of a link that drop only some packets, with an nftables table in the server's own network namespace."""

from __future__ import annotations

import re
import time
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Protocol

from chaosblink._traits import Traits
from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, instances_of, pairs, whole_number
from chaosblink.faults.isolate import first_drop
from chaosblink.instances import Instance
from chaosblink.platforms.hosts import reach, rules
from chaosblink.platforms.interface import Breakable

FIRST_DROP_S = 30.0
"""At a loss of 1 %, a server with 30 packets a second almost certainly loses one in this time."""
_CONSENT = "Some experiments drop a server's packets."
NOT_CONNECTED = "has no direct connection to a follower; replication through a proxy or NAT cannot be held back"


class _Filtered(Breakable, Protocol):
    def nft(self, instance: Instance, script: str) -> str:
        """Run nft in an instance's own network and return its output; do nothing if that network is gone."""


class _LinkFault:
    """Proven by the drop counter. t0 is the earliest moment at which a packet can be dropped."""

    needs = Needs.NAMESPACES
    name: str

    def __init__(self, target: _Filtered) -> None:
        self._target, self._token = target, self.name.replace("-", "_")
        self._table = f"table inet chaosblink_{self._token}"

    def inject(self, victims: list[Victim]) -> Effect:
        """Start dropping, and return once each victim has lost a packet."""
        asked, proofs = time.monotonic_ns(), []
        for victim, instance in pairs(self._target, victims):
            self._target.nft(instance, self._cut(victim).variables()["nft_rules"])
            dropped = partial(self._dropped, instance)
            proofs.append(victim.life | first_drop(instance.name, dropped, asked, FIRST_DROP_S, every=0.05))
        return Effect(self.name, victims, asked, {"asked": asked, "victims": proofs})

    def revert(self, effect: Effect) -> None:
        for instance in instances_of(self._target, effect.victims):
            if self._is_active(instance):
                self._target.nft(instance, f"delete {self._table}")

    def residue(self, victims: list[Victim]) -> list[str]:
        found = instances_of(self._target, victims)
        return [f"{instance.name} still loses packets" for instance in found if self._is_active(instance)]

    def _cut(self, victim: Victim) -> rules.NetworkCut | rules.ConnectionCut:
        raise NotImplementedError

    def _is_active(self, instance: Instance) -> bool:
        return self._table in self._target.nft(instance, "list tables")

    def _dropped(self, instance: Instance) -> int:
        return sum(map(int, re.findall(r"counter packets (\d+)", self._target.nft(instance, f"list {self._table}"))))


class PacketLoss(_LinkFault):
    """A random share of the packets to and from the server is dropped."""

    name = "packet-loss"
    traits = Traits(builds_on=("isolate",), consent=_CONSENT, by_agents=True)

    def __init__(self, target: _Filtered, percent: int = 10) -> None:
        super().__init__(target)
        self._percent = whole_number("packet-loss: percent", percent, 1, 99)

    def _cut(self, _victim: Victim) -> rules.NetworkCut:
        return rules.NetworkCut(self._token, [rules.INBOUND, rules.OUTBOUND], [], [], percent=self._percent)


class Lag(_LinkFault):
    """Nothing that a leader sends on its open connections to its followers arrives. All other traffic goes on."""

    name = "lag"
    traits = Traits(consent=_CONSENT, by_agents=True)

    def __init__(self, target: _Filtered, followers: Mapping[str, str]) -> None:
        """`followers` has the address of each by its name."""
        super().__init__(target)
        self._followers = followers

    def _cut(self, victim: Victim) -> rules.ConnectionCut:
        tables = Path(f"/proc/{victim.pid}/net").glob("tcp*")
        found = reach.established("".join(table.read_text() for table in tables))
        if not (held := [(near, far) for near, far in found if far.address in self._followers.values()]):
            raise FaultError(f"{victim.instance} {NOT_CONNECTED}")
        return rules.ConnectionCut(self._token, held)
