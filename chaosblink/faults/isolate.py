"""Isolate: drop the packets between an instance and all others while it keeps running."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial

from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, instances_of, pairs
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
        proofs = [
            victim.life | first_drop(each.name, partial(self._target.dropped, each), asked, FIRST_DROP_S, every=0.005)
            for victim, each in found
        ]
        t0 = min(proof["first_drop_after"] for proof in proofs)
        proof = {"asked": asked, "cut": cut, **self._cut, "victims": proofs}
        return Effect("isolate", victims, t0, proof)

    def revert(self, effect: Effect) -> None:
        for instance in instances_of(self._target, effect.victims):
            self._target.rejoin(instance)

    def residue(self, victims: list[Victim]) -> list[str]:
        found = pairs(self._target, victims)
        return [f"{v.instance} is still cut off" for v, instance in found if self._target.dropped(instance) is not None]


def first_drop(name: str, count: Callable[[], int | None], after: int, within: float, every: float) -> dict[str, int]:
    """Poll a partition's drop counter, and return the proof: the first drop came after the last reading of 0."""

    def dropped() -> int:
        nonlocal after
        question = time.monotonic_ns()
        if not (found := count() or 0):
            after = question
        return found

    try:
        found = until(dropped, within, f"a packet of {name} is dropped", every=every)
    except Timeout as timeout:
        raise FaultError(str(timeout)) from None
    return {"dropped": found, "first_drop_after": after, "first_drop_before": time.monotonic_ns()}
