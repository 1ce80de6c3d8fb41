"""Follows a failover by the servers' roles, and tells when it reaches a stage."""

from __future__ import annotations

import time
from dataclasses import dataclass

from chaosblink import components
from chaosblink.history import PROMOTING
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms import Target
from chaosblink.waiting import Timeout, until


@dataclass(frozen=True, slots=True)
class Sighting:
    """A stage, the server that logged it, the line, and when it was logged (`time.monotonic_ns()`)."""

    stage: str
    instance: Instance
    line: str
    at: int


def peers_of(target: Target, leader: Instance) -> list[Instance]:
    """Return the servers that could replace a leader."""
    in_sets = components.KNOWN[leader.component].has_sets
    others = [each for each in target.instances(leader.component) if each.name != leader.name]
    return [each for each in others if not in_sets or each.ordinal == leader.ordinal]


def electors_of(target: Target, leader: Instance) -> list[Instance]:
    """Return the servers of another component that decide about a leader's failover; none if its peers decide."""
    name = components.KNOWN[leader.component].elected_by
    return target.instances(name) if name else []


def promoted(target: Target, old: Instance, within: float) -> Sighting:
    """Wait until a peer answers as the leader, which needs no log; PlatformError if none does `within` seconds."""
    asked = components.of(target, old.component)

    def leader() -> Sighting | None:
        for each in peers_of(target, old):
            if asked.role(each) == asked.leading:
                return Sighting(PROMOTING, each, f"it answers as {asked.leading}", time.monotonic_ns())
        return None

    try:
        found = until(leader, within, "another server leads", every=0.05)
    except Timeout as timeout:
        raise PlatformError(f"the failover did not reach the stage {PROMOTING}: {timeout}") from None
    assert found
    return found
