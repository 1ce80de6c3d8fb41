"""Breaks a leader, and then ends that fault or starts a second one when the failover reaches a chosen stage.

The stages are `detected`, `promoting` and so on; `elapsed` is simply a time after the first fault. A `StagedPlan` is
the plan from an experiment's arguments, and a `StageSighting` records that a stage was seen. `old` is the leader that
is broken, and the candidate is the server that is being promoted. An elector is a server of another component that
decides about the failover, as a Sentinel does. A fault is undone after `ttl` seconds at the latest.
"""

from __future__ import annotations

import os
import random
import time
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from chaosblink import components, faults
from chaosblink.faults.effect import Effect, FaultError
from chaosblink.history import STAGE_DETECTED, STAGE_ELAPSED, STAGE_EVENT, STAGE_PROMOTING
from chaosblink.injection import driver, journal, round_timeline
from chaosblink.injection.injection import inject
from chaosblink.injection.stages import StageSighting, electors_of, peers_of, wait_for_promotion
from chaosblink.instances import Instance
from chaosblink.platforms import Target
from chaosblink.platforms.selectors import SEED_VARIABLE, resolve, selector_for
from chaosblink.recording import traits

NEEDS_LOCAL = "a fault at a stage of a failover needs a local platform"
REVERT = "revert"
"""As `Staging.then`: end the first fault instead of starting a second one."""
CANDIDATE, FOLLOWER = "candidate", "follower"
"""The values of `Staging.whom`, the victim of the second fault."""
STAGE_TIMEOUT_S = 60.0
"""Seconds for a failover to reach its stage, and the longest delay: three times the longest promised failover."""


@dataclass(frozen=True, slots=True)
class StagedPlan:
    """What happens to the leader `victim` first, and what happens `delay_s` seconds after `stage`."""

    victim: str
    fault: str = "pause"
    stage: str = STAGE_PROMOTING
    then: str = REVERT
    whom: str = CANDIDATE
    delay_s: float = 0.0

    @property
    def mistake(self) -> str:
        """Why this cannot work on any platform; empty if it can."""
        without_shard, _, _ = self.victim.partition("@")  # as in `redis/master@2`
        name, _, role = without_shard.partition("/")
        server_class = components.SERVER_CLASSES.get(name)
        if server_class is None or not server_class.leading or role != server_class.leading:
            return f"{self.victim} is not a leader: name one, as in postgresql/primary"
        named = {self.fault} if self.then == REVERT else {self.fault, self.then}
        # Listing all faults imports them, so that is done only for the error message.
        stageable = named if all(map(_can_be_staged, named)) else [*filter(_can_be_staged, faults.names())]
        choices = {
            "fault": [*stageable],
            "stage": [*(server_class.stages or [STAGE_PROMOTING]), STAGE_ELAPSED],
            "then": [REVERT, *stageable],
            "whom": [CANDIDATE, FOLLOWER],
        }
        for argument, known in choices.items():
            if getattr(self, argument) not in known:
                return f"{argument} takes {', '.join(known)}, not {getattr(self, argument)!r}"
        if not 0 <= self.delay_s <= STAGE_TIMEOUT_S:
            return f"delay takes 0 to {STAGE_TIMEOUT_S:g} seconds, not {self.delay_s:g}"
        if self.then == REVERT:
            return _why_cannot_end(self.fault)
        if self.whom == CANDIDATE and self.stage in (STAGE_DETECTED, STAGE_ELAPSED):
            return f"there is no candidate yet at the stage {self.stage}: choose a later stage"
        return ""

    def refused_by(self, target: Target) -> str:
        """Return why this cannot work on a platform; empty if it can."""
        # Without the servers' logs, only a change of role and the passing of time can be seen.
        visible = self.stage in (STAGE_PROMOTING, STAGE_ELAPSED) or isinstance(faults.driver_of(target), ReadsLogs)
        return "" if visible else NEEDS_LOCAL


def _can_be_staged(fault: str) -> bool:
    return traits.of_fault(fault).staged is not None


def _why_cannot_end(fault: str) -> str:
    """Return why a fault cannot be ended at a stage; empty if its victim lives on."""
    if traits.of_fault(fault).hangs:
        return ""
    able = [name for name in faults.names() if _can_be_staged(name) and traits.of_fault(name).hangs]
    return f"a {fault} cannot be ended at a stage: use {' or '.join(able)}"


@runtime_checkable
class ReadsLogs(Protocol):
    """A driver that follows a failover in the servers' logs, where it sees every stage."""

    def staged(self, staging: StagedPlan, old: Instance, ttl: float) -> Effect:
        """Break the leader `old`, react at the stage and record that; return the first fault's effect."""


def inject_staged(target: Target, staging: StagedPlan, ttl: float) -> Effect:
    """Inject the first fault, react at the stage and record that; return the first fault's effect."""
    if why := staging.mistake or staging.refused_by(target):
        raise FaultError(why)
    (old,) = resolve(target, staging.victim)
    if isinstance(reader := faults.driver_of(target), ReadsLogs):
        return reader.staged(staging, old, ttl)
    return _stage_by_roles(target, staging, old, ttl)


def _stage_by_roles(target: Target, staging: StagedPlan, old: Instance, ttl: float) -> Effect:
    """Carry a staging through without logs, by polling the servers' roles."""
    lasting_arguments = traits.of_fault(staging.fault).lasting  # the leader stays down, or there might be no failover
    stage_arguments = traits.staged_arguments(staging.fault)
    first = inject(target, staging.fault, staging.victim, ttl, seed=None, **stage_arguments, **lasting_arguments)
    if staging.stage == STAGE_ELAPSED:
        sighting = StageSighting(STAGE_ELAPSED, old, line="the fault", at=first.t0)
    else:
        sighting = wait_for_promotion(target, old, within=ttl)
    due = wait_until_due(sighting, staging)
    if staging.then == REVERT:
        # Revert first, to time just that. The full undo then checks for traces, and closes the journal's entry.
        driver.create_fault(target, staging.fault, first.arguments).revert(first)
        record_stage(staging, sighting, old, due, time.monotonic_ns())
        driver.undo(target, journal.entry_path(target, first.id))
    else:
        hit = second_victim(target, staging.whom, old, {sighting.stage: sighting})
        second = inject(target, staging.then, selector_for(hit), ttl, **traits.staged_arguments(staging.then))
        record_stage(staging, sighting, hit, due, second.t0)
    return first


def wait_until_due(sighting: StageSighting, staging: StagedPlan) -> int:
    """Wait until the reaction is due, and return that moment."""
    due = sighting.at + int(staging.delay_s * 1e9)
    time.sleep(max(0.0, (due - time.monotonic_ns()) / 1e9))
    return due


def record_stage(staging: StagedPlan, sighting: StageSighting, hit: Instance, due: int, done: int) -> None:
    """Add the stage and the reaction to the round's timeline. `due` and `done` are its planned and real times (ns)."""
    event = {
        "stage": staging.stage,
        "component": staging.victim.partition("/")[0],
        "instance": sighting.instance.name,
        "evidence": f"{staging.delay_s:g} s after {sighting.line}" if staging.delay_s else sighting.line,
        "then": staging.then,
        "victims": [hit.name],
        "reaction_ms": round((done - due) / 1e6, 1),
    }
    round_timeline.add_event(STAGE_EVENT, event, at=due)


def second_victim(target: Target, whom: str, old: Instance, seen: dict[str, StageSighting]) -> Instance:
    """Return the victim of the second fault. `seen` has the sightings so far, by stage.

    It is the candidate if `whom` asks for that, and otherwise another follower. If the leader has only one follower,
    an elector is hit instead: the one that detected the failure, if that is known.
    """
    candidate = seen[STAGE_PROMOTING].instance if STAGE_PROMOTING in seen else None
    if candidate and whom == CANDIDATE:
        return candidate
    peers = peers_of(target, old)
    if len(peers) == 1 and STAGE_DETECTED in seen:
        return seen[STAGE_DETECTED].instance
    if len(peers) > 1:
        others = [each for each in peers if not candidate or each.name != candidate.name]
    else:
        others = electors_of(target, old)
    seed = os.environ.get(SEED_VARIABLE, "1")  # the run's seed, so that the choice can be repeated
    return random.Random(seed).choice(others)
