"""Breaks a leader on a local platform, and reacts within milliseconds when its failover reaches a chosen stage.

A stage, such as `detected` or `promoting`, shows as a line in a server's log. The reaction either ends the first fault
or injects a second one; `Staging` says which. Electors are servers of another component that decide about the failover,
such as Redis's Sentinels.
"""

from __future__ import annotations

import contextlib
import os
import re
import time
from collections import Counter
from collections.abc import Callable, Iterator

from blinkchamber.local.target import LocalTarget
from chaosblink import components
from chaosblink.faults.effect import Effect, FaultError, snapshot
from chaosblink.faults.pause import Pause
from chaosblink.history import DETECTED, ELAPSED, PROMOTING, REJOINING
from chaosblink.injection import driver, guardian, journal
from chaosblink.injection.injection import carry_out, inject
from chaosblink.injection.staged import (
    FOLLOWER,
    REVERT,
    WITHIN_S,
    Staging,
    record,
    second_victim,
    wait_until_due,
)
from chaosblink.injection.stages import Sighting, electors_of, peers_of
from chaosblink.instances import Instance, PlatformError
from chaosblink.recording import traits
from chaosblink.waiting import Timeout, until

POLL_S = 0.002
"""Seconds between two reads of the logs."""
LONGEST_LINE = 100
"""Characters of a line that are kept as evidence; the round's folder has the whole log."""
CLOCK = re.compile(r"\d\d:\d\d:(\d\d\.\d{3})")
"""A time of day with milliseconds. Only its seconds are used, so the server's time zone does not matter."""
OLDEST_S = 10.0
"""A line that seems older than this has a time from another clock."""


class Failover:
    """The logs from now on of a leader and of the servers that would replace it; use it as a context manager."""

    def __init__(self, target: LocalTarget, old: Instance) -> None:
        self._target, self._old = target, old
        names = {"old": re.escape(old.name), "set": old.ordinal + 1}
        patterns = components.classes(target)[old.component].stages
        self._patterns = {
            stage: [re.compile(pattern.format(**names)) for pattern in lines] for stage, lines in patterns.items()
        }
        self._matched: Counter[tuple[str, str]] = Counter()
        self._unfinished: dict[str, bytes] = {}
        self.seen: dict[str, Sighting] = {}

    def __enter__(self) -> Failover:
        watched = [*electors_of(self._target, self._old), *peers_of(self._target, self._old), self._old]
        with contextlib.ExitStack() as opened:
            self._logs = [(each, opened.enter_context(self._target.log_file(each).open("rb"))) for each in watched]
            self._opened = opened.pop_all()
        for _, log in self._logs:
            log.seek(0, 2)
        return self

    def __exit__(self, *_error: object) -> None:
        self._opened.close()

    def until(self, stage: str, within: float) -> Sighting:
        """Wait for a stage; PlatformError, with the stages that were seen, if it does not come `within` seconds."""

        def reached() -> Sighting | None:
            for instance, line in self._new_lines():
                self._read(instance, line)
            return self.seen.get(stage)

        try:
            until(reached, within, stage, every=POLL_S)
        except Timeout:
            seen = ", ".join(self.seen) or "none"
            why = f"the failover did not reach the stage {stage} within {within:g} s (stages seen: {seen})"
            raise PlatformError(why) from None
        return self.seen[stage]

    def _new_lines(self) -> Iterator[tuple[Instance, str]]:
        for instance, log in self._logs:
            unread = self._unfinished.get(instance.name, b"") + log.read()
            *lines, self._unfinished[instance.name] = unread.split(b"\n")
            yield from ((instance, line.decode(errors="replace")) for line in lines)

    def _read(self, instance: Instance, line: str) -> None:
        """Count a line towards each stage. A stage is reached when one server has logged all its patterns in order."""
        for stage, patterns in self._patterns.items():
            key = stage, instance.name
            if stage not in self.seen and self._may_log(stage, instance) and patterns[self._matched[key]].search(line):
                self._matched[key] += 1
                if self._matched[key] == len(patterns):
                    self.seen[stage] = Sighting(stage, instance, line.strip()[:LONGEST_LINE], logged_at(line))

    def _may_log(self, stage: str, instance: Instance) -> bool:
        """Return whether a line of this server can mean this stage now: servers log similar lines when they start."""
        if stage in (DETECTED, PROMOTING):
            return instance != self._old
        return PROMOTING in self.seen and (stage == REJOINING or instance == self.seen[PROMOTING].instance)


def logged_at(line: str) -> int:
    """Return when a line that was just read was logged (`time.monotonic_ns()`); now, if it has no precise time."""
    now, clock = time.monotonic_ns(), CLOCK.search(line)
    age = (time.time() - float(clock[1])) % 60 if clock else 0.0
    return now - int(age * 1e9) if age < OLDEST_S else now


def by_logs(target: LocalTarget, staging: Staging, old: Instance, ttl: float) -> Effect:
    """Break the leader `old`, react at the stage and record that; return the first fault's effect."""
    with _planned(target, staging, old, ttl) as planned, Failover(target, old) as failover:
        first = inject(target, staging.fault, staging.victim, ttl, **traits.at_a_stage(staging.fault))
        end = _ending(target, first, old) if staging.then == REVERT else None
        with _realtime_priority():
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
            entries[each.name] = journal.plan(
                target, staging.then, traits.at_a_stage(staging.then), selector, victims, ttl
            )
            guardian.arm(journal.path(target, entries[each.name].id))
        yield entries
    finally:
        for entry in entries.values():
            with journal.exclusive(entry_file := journal.path(target, entry.id)):
                if journal.load(entry_file).status == "planned" and not driver.traces(target, entry):
                    journal.update(entry_file, status="reverted", why="it was not needed")


@contextlib.contextmanager
def _realtime_priority() -> Iterator[None]:
    """Run this thread and its children before the servers, if allowed: a failover keeps every core busy."""
    before = os.sched_getscheduler(0), os.sched_getparam(0)
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(2))  # the clients have 1
    try:
        yield
    finally:
        with contextlib.suppress(PermissionError):
            os.sched_setscheduler(0, *before)
