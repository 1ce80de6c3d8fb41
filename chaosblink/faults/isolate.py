"""Isolate: drop the packets between an instance and all others while it keeps running."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial

from chaosblink import components
from chaosblink._traits import Traits
from chaosblink.components._deployment import Abilities
from chaosblink.components.server import Deployment
from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, instances_of, pairs
from chaosblink.instances import Instance
from chaosblink.platforms.interface import Breakable
from chaosblink.waiting import Timeout, until

FIRST_DROP_S = 10.0
"""Every server contacts its peers at least once in this time; a partition that drops nothing is not a fault."""
ANSWER_S, SILENCE_S = 10.0, 0.05
"""Seconds to wait for the victim's answer to a client that should reach it, and to one that should not."""


class Isolate:
    """A partition. t0 is the earliest moment at which the first packet can have been dropped."""

    needs = Needs.PROCESSES
    traits = Traits(
        removes="server",
        sudden=True,
        hangs=True,
        done="cut off",
        splits=True,
        builds_on=("isolate",),
        basic=True,
        by_agents=True,
    )
    _remedy = ""

    def __init__(self, target: Breakable, inbound: bool = True, outbound: bool = True, clients: bool = True) -> None:
        """`clients=False`: the run's own clients can still reach the victim."""
        if not (inbound or outbound):
            raise FaultError("isolate: inbound and outbound cannot both be false")
        self._target, self._cut = target, {"inbound": inbound, "outbound": outbound, "clients": clients}

    def inject(self, victims: list[Victim]) -> Effect:
        """Isolate every victim, and return once it has lost packets and no longer reaches its peers.

        `unreachable` in each proof names what it reached before.
        """
        found = pairs(self._target, victims)
        before = [list(Abilities(self._target).reached_by(instance)) for _, instance in found]
        asked = time.monotonic_ns()
        for _, instance in found:
            self._target.isolate(instance, **self._cut)
        cut = time.monotonic_ns()
        proofs = [
            victim.life | first_drop(each.name, partial(self._target.dropped, each), asked, FIRST_DROP_S, every=0.005)
            for victim, each in found
        ]
        for (_, instance), reached, each in zip(found, before, proofs, strict=True):
            self._check(instance)
            each["unreachable"] = reached
        t0 = min(proof["first_drop_after"] for proof in proofs)
        proof = {"asked": asked, "cut": cut, **self._cut, "victims": proofs}
        return Effect("isolate", victims, t0, proof)

    def revert(self, effect: Effect) -> None:
        for instance in instances_of(self._target, effect.victims):
            self._target.rejoin(instance)

    def residue(self, victims: list[Victim]) -> list[str]:
        found = pairs(self._target, victims)
        return [f"{v.instance} is still cut off" for v, instance in found if self._target.dropped(instance) is not None]

    def _check(self, instance: Instance) -> None:
        if still := Abilities(self._target).reached_by(instance):
            raise FaultError(f"isolate: {instance.name} still reaches {', '.join(still)}{self._remedy}")
        spared = not self._cut["clients"]
        if Abilities(self._target).hears_clients(instance, ANSWER_S if spared else SILENCE_S) not in (spared, None):
            does = "no longer answers" if spared else "still answers"
            raise FaultError(f"isolate: {instance.name} {does} the run's clients")


def check_answers(target: Deployment, instance: Instance) -> None:
    """Raise FaultError unless the server itself answers this machine; a forwarder accepts connections without it."""
    servers = components.of(target, instance.component)
    try:
        until(lambda: servers.role(instance), ANSWER_S, "it answers")
    except Timeout:
        why = "it does not answer them, and may see them under an address that the suite does not know"
        raise FaultError(f"the partition also cuts {instance.name} off from the run's clients: {why}") from None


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
