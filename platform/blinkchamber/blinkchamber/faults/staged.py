"""A staged fault on a local platform, which reacts within milliseconds to a line in a server's log."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterator

from blinkchamber.faults.failover_logs import Failover
from blinkchamber.local.target import LocalTarget
from chaosblink.faults.effect import Effect, FaultError, snapshot
from chaosblink.faults.pause import Pause
from chaosblink.history import ELAPSED
from chaosblink.injection import driver, guardian, journal
from chaosblink.injection.injection import carry_out, inject
from chaosblink.injection.staged import (
    FAULTS,
    FOLLOWER,
    REVERT,
    WITHIN_S,
    Staging,
    record,
    second_victim,
    wait_until_due,
)
from chaosblink.injection.stages import Sighting, electors_of, peers_of
from chaosblink.instances import Instance


def by_logs(target: LocalTarget, staging: Staging, old: Instance, ttl: float) -> Effect:
    """Break the leader `old`, react at the stage and record that; return the first fault's effect."""
    with _planned(target, staging, old, ttl) as planned, Failover(target, old) as failover:
        first = inject(target, staging.fault, staging.victim, ttl, **FAULTS[staging.fault])
        end = _ending(target, first, old) if staging.then == REVERT else None
        with _precedence():
            if staging.stage == ELAPSED:
                sighting = Sighting(ELAPSED, old, "the fault", first.t0)
            else:
                sighting = failover.until(staging.stage, WITHIN_S)
            due = wait_until_due(sighting, staging)
            if end:
                end()
                hit, done = old, time.monotonic_ns()
            else:
                hit = second_victim(target, staging.whom, old, failover.seen)
                second = carry_out(target, planned[hit.name], arm=lambda _armed_already: None)
                done = second.proof.get("signalled", second.t0)
    record(staging, sighting, hit, due, done)
    if end:
        driver.undo(target, journal.path(target, first.id))
    return first


def _ending(target: LocalTarget, effect: Effect, victim: Instance) -> Callable[[], None]:
    """Prepare the end of a pause or a partition, and return the function that finishes it."""
    return target.rejoining(victim) if effect.fault == "isolate" else Pause(target).ending(effect)


@contextlib.contextmanager
def _planned(target: LocalTarget, staging: Staging, old: Instance, ttl: float) -> Iterator[dict[str, journal.Entry]]:
    """Journal and guard the second fault for every server that it may hit, because that takes too long at the stage."""
    possible = [] if staging.then == REVERT else peers_of(target, old)
    if staging.whom == FOLLOWER and len(possible) == 1:
        possible = electors_of(target, old)
    if staging.then != REVERT and not possible:
        raise FaultError(f"{old.name} has no {staging.whom} to hit: deploy more servers")
    entries: dict[str, journal.Entry] = {}
    try:
        for each in possible:
            selector, victims = f"{each.component}/{staging.whom}", [snapshot(target, each)]
            entries[each.name] = journal.plan(target, staging.then, FAULTS[staging.then], selector, victims, ttl)
            guardian.arm(journal.path(target, entries[each.name].id))
        yield entries
    finally:
        for entry in entries.values():
            with journal.exclusive(place := journal.path(target, entry.id)):
                if journal.load(place).status == "planned" and not driver.traces(target, entry):
                    journal.update(place, status="reverted", why="it was not needed")


@contextlib.contextmanager
def _precedence() -> Iterator[None]:
    """Run this thread and its children before the servers, if allowed: a failover keeps every core busy."""
    before = os.sched_getscheduler(0), os.sched_getparam(0)
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(2))  # the clients have 1
    try:
        yield
    finally:
        with contextlib.suppress(PermissionError):
            os.sched_setscheduler(0, *before)
