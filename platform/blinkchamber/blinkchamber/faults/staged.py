"""Breaks a leader on a local platform, and reacts within milliseconds when its failover reaches a chosen stage.

A stage, such as `detected` or `promoting`, shows as a line in a server's log. The reaction either ends the first fault
or injects a second one; `StagedPlan` says which. Electors are servers of another component that decide about the
failover, such as Redis's Sentinels.

`staging.then` is REVERT or the second fault's name, and `staging.whom` is its victim's role. Every fault is written
to a journal before it is injected, and a guardian process undoes it if this process dies.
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
from chaosblink.faults.effect import Effect, FaultError, snapshot_victim
from chaosblink.faults.pause import Pause
from chaosblink.history import STAGE_DETECTED, STAGE_ELAPSED, STAGE_PROMOTING, STAGE_REJOINING
from chaosblink.injection import driver, guardian, journal
from chaosblink.injection.injection import inject, inject_planned
from chaosblink.injection.staged import (
    FOLLOWER,
    REVERT,
    STAGE_TIMEOUT_S,
    StagedPlan,
    record_stage,
    second_victim,
    wait_until_due,
)
from chaosblink.injection.stages import StageSighting, electors_of, peers_of
from chaosblink.instances import Instance, PlatformError
from chaosblink.recording import traits
from chaosblink.waiting import Timeout, until

POLL_S = 0.002
"""Seconds between two reads of the logs."""
MAX_EVIDENCE_CHARACTERS = 100
"""Characters of a line that are kept as evidence; the round's folder has the whole log."""
TIME_OF_DAY = re.compile(r"\d\d:\d\d:(\d\d\.\d{3})")
"""A time of day with milliseconds. Only its seconds are used, so the server's time zone does not matter."""
MAX_LINE_AGE_S = 10.0
"""A line that seems older than this has a time from another clock."""


class FailoverLogs:
    """The logs from now on of a leader and of the servers that would replace it; use it as a context manager."""

    def __init__(self, target: LocalTarget, old: Instance) -> None:
        self._target = target
        self._old = old
        names = {"old": re.escape(old.name), "set": old.ordinal + 1}  # the placeholders in the patterns
        patterns = components.server_classes_of(target)[old.component].stages
        self._patterns = {
            stage: [re.compile(pattern.format(**names)) for pattern in lines] for stage, lines in patterns.items()
        }
        self._matched: Counter[tuple[str, str]] = Counter()  # how many patterns of a stage a server has logged
        self._unfinished: dict[str, bytes] = {}  # each server's last line, if it has no end yet
        self.seen: dict[str, StageSighting] = {}

    def __enter__(self) -> FailoverLogs:
        watched = [*electors_of(self._target, self._old), *peers_of(self._target, self._old), self._old]
        with contextlib.ExitStack() as opened:
            self._logs = [(each, opened.enter_context(self._target.log_file(each).open("rb"))) for each in watched]
            self._opened = opened.pop_all()
        for _, log in self._logs:
            log.seek(0, os.SEEK_END)
        return self

    def __exit__(self, *_error: object) -> None:
        self._opened.close()

    def until(self, stage: str, within: float) -> StageSighting:
        """Wait for a stage; PlatformError, with the stages that were seen, if it does not come `within` seconds."""

        def reached() -> StageSighting | None:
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
            if stage in self.seen or not self._may_log(stage, instance):
                continue
            key = stage, instance.name
            next_pattern = patterns[self._matched[key]]
            if next_pattern.search(line):
                self._matched[key] += 1
                if self._matched[key] == len(patterns):
                    self.seen[stage] = StageSighting(
                        stage, instance, line.strip()[:MAX_EVIDENCE_CHARACTERS], logged_at(line)
                    )

    def _may_log(self, stage: str, instance: Instance) -> bool:
        """Return whether a line of this server can mean this stage now: servers log similar lines when they start."""
        if stage in (STAGE_DETECTED, STAGE_PROMOTING):
            return instance != self._old
        # All other stages follow the promotion. Any server may log the rejoining, but only the new leader the rest.
        if STAGE_PROMOTING not in self.seen:
            return False
        return stage == STAGE_REJOINING or instance == self.seen[STAGE_PROMOTING].instance


def logged_at(line: str) -> int:
    """Return when a line that was just read was logged (`time.monotonic_ns()`); now, if it has no precise time."""
    now = time.monotonic_ns()
    clock = TIME_OF_DAY.search(line)
    if not clock:
        return now
    logged_second = float(clock[1])
    age_s = (time.time() - logged_second) % 60
    return now - int(age_s * 1e9) if age_s < MAX_LINE_AGE_S else now


def inject_at_logged_stage(target: LocalTarget, staging: StagedPlan, old: Instance, ttl: float) -> Effect:
    """Break the leader `old`, react at the stage and record that; return the first fault's effect."""
    with _journal_second_fault(target, staging, old, ttl) as planned, FailoverLogs(target, old) as failover:
        first = inject(target, staging.fault, staging.victim, ttl, **traits.staged_arguments(staging.fault))
        end_first = _prepare_end_of_fault(target, first, old) if staging.then == REVERT else None
        with _realtime_priority():
            if staging.stage == STAGE_ELAPSED:  # no stage in the logs, but a time after the first fault
                sighting = StageSighting(STAGE_ELAPSED, old, "the fault", first.t0)
            else:
                sighting = failover.until(staging.stage, STAGE_TIMEOUT_S)
            due_at = wait_until_due(sighting, staging)
            if end_first:
                end_first()
                reacted_at = time.monotonic_ns()
                victim = old
            else:
                victim = second_victim(target, staging.whom, old, failover.seen)
                second = inject_planned(target, planned[victim.name], arm=lambda _armed_already: None)
                reacted_at = second.proof.get("signalled", second.t0)
    record_stage(staging, sighting, victim, due_at, reacted_at)
    if end_first:  # the slow rest of the undo, and its entry in the journal
        driver.undo(target, journal.entry_path(target, first.id))
    return first


def _prepare_end_of_fault(target: LocalTarget, effect: Effect, victim: Instance) -> Callable[[], None]:
    """Prepare the end of a pause or a partition, and return the function that finishes it."""
    return target.rejoining(victim) if effect.fault == "isolate" else Pause(target).ending(effect)


@contextlib.contextmanager
def _journal_second_fault(
    target: LocalTarget, staging: StagedPlan, old: Instance, ttl: float
) -> Iterator[dict[str, journal.Entry]]:
    """Journal and guard the second fault for every server that it may hit, because that takes too long at the stage."""
    possible = [] if staging.then == REVERT else peers_of(target, old)
    # The only peer will be the new leader, so the only followers that remain are the electors.
    if staging.whom == FOLLOWER and len(possible) == 1:
        possible = electors_of(target, old)
    if staging.then != REVERT and not possible:
        raise FaultError(f"{old.name} has no {staging.whom} to hit: deploy more servers")
    entries: dict[str, journal.Entry] = {}
    try:
        for each in possible:
            selector = f"{each.component}/{staging.whom}"
            victims = [snapshot_victim(target, each)]
            entries[each.name] = journal.plan(
                target, staging.then, traits.staged_arguments(staging.then), selector, victims, ttl
            )
            guardian.start_guardian(journal.entry_path(target, entries[each.name].id))
        yield entries
    finally:
        for entry in entries.values():
            entry_file = journal.entry_path(target, entry.id)
            with journal.lock_entry(entry_file):
                was_not_injected = journal.load(entry_file).status == "planned" and not driver.residue_of(target, entry)
                if was_not_injected:
                    journal.update(entry_file, status="reverted", why="it was not needed")


@contextlib.contextmanager
def _realtime_priority() -> Iterator[None]:
    """Run this thread and its children before the servers, if allowed: a failover keeps every core busy."""
    before = os.sched_getscheduler(0), os.sched_getparam(0)
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(2))  # above the test clients, whose priority is 1
    try:
        yield
    finally:
        with contextlib.suppress(PermissionError):
            os.sched_setscheduler(0, *before)
