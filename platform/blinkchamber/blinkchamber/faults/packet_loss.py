"""Packet loss: drop a random share of the packets to and from a server."""

from __future__ import annotations

import time
from functools import partial

from blinkchamber.local import network
from blinkchamber.local.target import LocalTarget
from chaosblink.faults.effect import Effect, Needs, Victim, instances_of, pairs, whole_number
from chaosblink.waiting import until

FIRST_DROP_S = 30.0
"""At 1 %, a server with 30 packets a second almost certainly loses one in this time."""


class PacketLoss:
    """A lossy link, proven by the drop counter. t0 is the earliest moment at which a packet can be lost."""

    needs = Needs.NAMESPACES

    def __init__(self, target: LocalTarget, percent: int = 10) -> None:
        self._target, self._percent = target, whole_number("packet-loss: percent", percent, 1, 99)

    @staticmethod
    def lacks() -> str:
        """Return what this machine lacks for the fault."""
        why = network.trial("nft 'add table t; add chain t c; add rule t c numgen random mod 2 < 1 drop'")
        return why and f"random numbers in nftables ({why})"

    def inject(self, victims: list[Victim]) -> Effect:
        """Start dropping and return once each victim has lost a packet."""
        asked, proofs = time.monotonic_ns(), []
        for victim, instance in pairs(self._target, victims):
            network.lose(self._target.layout, instance, self._percent)
            dropped = partial(network.dropped, self._target.layout, instance, network.LOSS)
            proofs.append(victim.life | {"dropped": until(dropped, FIRST_DROP_S, f"{instance.name} loses a packet")})
        return Effect("packet-loss", victims, asked, {"asked": asked, "percent": self._percent, "victims": proofs})

    def revert(self, effect: Effect) -> None:
        for instance in instances_of(self._target, effect.victims):
            network.mend(self._target.layout, instance, network.LOSS)

    def residue(self, victims: list[Victim]) -> list[str]:
        return [
            f"{instance.name} still loses packets"
            for instance in instances_of(self._target, victims)
            if network.dropped(self._target.layout, instance, network.LOSS) is not None
        ]
