"""Isolate: drop the packets between an instance and all others while it keeps running."""

from __future__ import annotations

import time
from typing import Any

from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, instances_of, pairs
from chaosblink.platforms import Instance
from chaosblink.platforms.interface import Breakable
from chaosblink.waiting import Timeout, until

FIRST_DROP_S = 10.0
"""Every server contacts its peers at least once in this time; a partition that drops nothing is not a fault."""


class Isolate:
    """A partition. t0 is the earliest moment at which the first packet can have been dropped."""

    needs = Needs.PROCESSES

    def __init__(self, target: Breakable, inbound: bool = True, outbound: bool = True, clients: bool = True) -> None:
        """`clients=False`: the run's own clients can still reach the victim."""
        if not (inbound or outbound):
            raise FaultError("isolate: inbound and outbound cannot both be false")
        self._target, self._cut = target, {"inbound": inbound, "outbound": outbound, "clients": clients}

    def inject(self, victims: list[Victim]) -> Effect:
        """Isolate every victim and return once packets of each were dropped."""
        asked = time.monotonic_ns()
        found = pairs(self._target, victims)
        for _, instance in found:
            self._target.isolate(instance, **self._cut)
        cut = time.monotonic_ns()
        proofs = [self._bitten(victim, instance, asked) for victim, instance in found]
        t0 = min(proof["first_drop_after"] for proof in proofs)
        proof = {"asked": asked, "cut": cut, **self._cut, "victims": proofs}
        return Effect("isolate", victims, t0, proof)

    def revert(self, effect: Effect) -> None:
        for instance in instances_of(self._target, effect.victims):
            self._target.rejoin(instance)

    def residue(self, victims: list[Victim]) -> list[str]:
        found = pairs(self._target, victims)
        return [f"{v.instance} is still cut off" for v, instance in found if self._target.dropped(instance) is not None]

    def _bitten(self, victim: Victim, instance: Instance, asked: int) -> dict[str, Any]:
        """Poll the drop counter: the first drop came after the last reading of 0."""
        bracket = {"after": asked}

        def dropped() -> int:
            question = time.monotonic_ns()
            count = self._target.dropped(instance) or 0
            if not count:
                bracket["after"] = question
            return count

        try:
            count = until(dropped, FIRST_DROP_S, f"a packet of {victim.instance} is dropped", every=0.005)
        except Timeout as timeout:
            raise FaultError(f"isolate: {timeout}") from None
        return {
            **victim.life,
            "dropped": count,
            "first_drop_after": bracket["after"],
            "first_drop_before": time.monotonic_ns(),
        }
