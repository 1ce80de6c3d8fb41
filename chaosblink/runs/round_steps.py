"""Takes one round through its steps: reach a baseline, inject the fault, wait for normal service, and read the stores.

The round starts its own writers and the Chaos Toolkit, which injects the fault once we create the file `go`. The other
clients span all rounds (`streams`). A *path* is one client's route to one store; *patient* paths have no deadline.
The round collects its `facts` for round.json, and notes events in its timeline (`_mark`).

Between the steps, the `lookout` checks for *own trouble*: one of our recorders has died, or our disk is full. Every
wait ends early then. A *maintenance* is a round of `chaosblink watch`, in which a user's command replaces the fault.
"""

from __future__ import annotations

import datetime
import time
from collections.abc import Callable
from contextlib import nullcontext, suppress
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import Any

import psutil

from chaosblink import components
from chaosblink.activities import failure_detection_s
from chaosblink.clients import extras
from chaosblink.clients.paths import logins_of
from chaosblink.clients.spec import PathSpec
from chaosblink.experiments import watched_maintenance
from chaosblink.experiments.experiment import Experiment
from chaosblink.experiments.plan import PlannedRound
from chaosblink.experiments.single_points import SinglePointExperiment
from chaosblink.history import SERVER_STATES_EVENT, Event, Tail, append_records, read_events, read_operations
from chaosblink.injection.driver import rollback
from chaosblink.injection.round_timeline import TO_USER, waiting_file_for
from chaosblink.instances import MANAGED_ENDPOINT
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.relapses import MAX_EXTRA_WATCH_S
from chaosblink.judgement.checkers.windows import MIN_GOOD_OPERATIONS
from chaosblink.maintenance import unseen_stores
from chaosblink.platforms import PlatformError, Target
from chaosblink.platforms.file.method_settings import Settings
from chaosblink.recording import round_rules
from chaosblink.recording.files import GO_FILE, HISTORY, JOURNAL, LOGS, SESSIONS, TIMELINE
from chaosblink.recording.round_facts import RecordingTrouble
from chaosblink.runs import evidence, health_check, readiness, rejoining, round_clients, round_end, round_toolkit
from chaosblink.runs.background_clients import SETTLES_WITHIN_S, BackgroundClients
from chaosblink.runs.fault_hold import FaultHold, is_timed_from_fault_end, longest_bound_s
from chaosblink.runs.own_trouble import RecordingDamaged, remove_torn_lines, retry_if_disk_full, wait_for_disk_space
from chaosblink.runs.round_toolkit import FaultTimes
from chaosblink.runs.service_monitor import FailedBaseline, wait_until_no_troubles
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import Timeout, until

EXPERIMENT_WITHIN_S = 600.0
"""Seconds for one run of an experiment's file. A long experiment gets twice its own estimate instead."""
ROLLBACKS_WITHIN_S = 60.0
"""Seconds for the toolkit's rollbacks after we stop it."""


class RoundAttempt:
    """One attempt at a planned round. `progress` prints a line for the user."""

    def __init__(
        self,
        target: Target,
        run: Path,
        experiment: Experiment,
        planned: PlannedRound,
        streams: BackgroundClients,
        progress: Callable[[str], None],
    ) -> None:
        self._target = target
        self._experiment = experiment
        self._planned = planned
        self._streams = streams
        self._lookout = streams.lookout
        self._progress = progress
        self._run = run
        self._folder = run / planned.folder
        self._go = self._folder / GO_FILE
        self._extras = extras.for_target(target)  # what the platform's plug-in records besides
        self._is_maintenance = experiment.name == watched_maintenance.NAME
        self._stores_were_read = False

        self.clients = round_clients.choose(target, run, experiment, planned, streams)
        self._logins = logins_of(self.clients.spec)
        self._settles_within = max(streams.settles_within(self.clients.timed), experiment.back_within_s)
        self._facts = round_clients.client_facts(self.clients, streams)
        self._facts |= {"machine_watched": True, "rules": round_rules.CURRENT_RELEASE}

        # The hold keeps the fault in place until the clients are served again, or the accepted outage has passed.
        slowest_ms = max((path["interval_ms"] for path in self._facts["paths"].values()), default=0)
        promised_s = longest_bound_s(run, experiment.name, target.kind)
        bound_s = promised_s or experiment.back_within_s or Settings().back_within
        patience_s = experiment.patience_s if isinstance(experiment, SinglePointExperiment) else None
        self._hold = FaultHold(self._folder, streams.watch, bound_s, slowest_ms, patience_s)

    def run(self, weakened: bool) -> None:
        """Run the round, and record it in its folder. Raise OwnTrouble if our own trouble has spoilt the recording."""
        (self._folder / LOGS).mkdir(parents=True)
        self._began = datetime.datetime.now(datetime.UTC)
        self._facts |= {"wall": self._began.isoformat(), "monotonic_ns": time.monotonic_ns()}
        self._log_ends = {instance.name: self._target.log_end(instance) for instance in self._target.instances()}
        try:
            self._take_steps(weakened)
        except Exception as error:  # a full disk causes errors of any type
            fault_was_released = self._go.exists()
            if not fault_was_released or not (trouble := self._lookout.look(error)):
                raise
            self._salvage(trouble)
            raise RecordingDamaged(trouble["why"]) from None

    def _take_steps(self, weakened: bool) -> None:
        paths = [each.path for each in self.clients.timed]
        with self._extras.watching(self._experiment.component, self._folder), self._start_writers() as writers:
            # The writers, the rules and the toolkit take turns, or they would slow a platform that shares our cores.
            with suppress(Timeout):  # `_reach_baseline` reports writers that never succeed
                until(lambda: all(map(writers.succeeded, paths)), 3, "the writers work", every=0.1)
            self._rules_before = readiness.read_before_fault(
                self._target, self.clients.stores, self._folder, self._progress
            )
            rejoin = rejoining.recording_redundancy(self._target, self._experiment, self._folder / TIMELINE, self._mark)
            with rejoin, self._start_toolkit(weakened) as toolkit:
                self._reach_baseline(writers, toolkit, weakened)
                fault = self._inject(toolkit)
            self._note_unseen_stores()
            self._wait_for_recovery(fault)
            self._note_unseen_stores()  # a service may move some time after the user's command has ended
        self._lookout.check()
        self._read_servers()
        self._lookout.check()
        round_end.write_round_facts(self._run, self._planned, self._experiment, self._facts)
        self._compare_rules()

    def _start_writers(self) -> ChildProcess:
        self._streams.watch.expect(self._facts["paths"], self._folder / HISTORY)
        return self._lookout.add(round_clients.start_writers(self.clients, self._folder), HISTORY)

    def _start_toolkit(self, weakened: bool) -> ChildProcess:
        toolkit = round_toolkit.start(self._target.name, self._experiment, self._planned, self._folder, weakened)
        return self._lookout.add(toolkit, JOURNAL, TIMELINE)

    # Before the fault

    def _reach_baseline(self, writers: ChildProcess, toolkit: ChildProcess, weakened: bool) -> None:
        """Read the live settings, and wait until the platform is steady and every client is in normal service."""
        self._facts |= {"bounds": self._configured_bounds(), "waits": self._failover_waits()}
        if why := self._logins.open_sessions():
            self._mark("mark", text=f"no session before the fault: {why}")
        self._wait_for_successes(writers, self.clients.timed)
        toolkit_is_waiting = waiting_file_for(self._go)  # the toolkit creates this file once its hypothesis holds
        steady = "the Chaos Toolkit finds the steady state"
        until(lambda: toolkit.ended or toolkit_is_waiting.exists(), SETTLES_WITHIN_S, steady, every=0.2)
        round_toolkit.raise_if_ended(toolkit)
        self._wait_for_successes(writers, self.clients.patient)
        with suppress(FailedBaseline) if weakened else nullcontext():
            if unmet := self._streams.until_ready(writers, self._settles_within):
                self._tell(
                    f"injecting the fault after a wait of {self._settles_within:g} s, although {join_names(unmet)}"
                )
        round_toolkit.raise_if_ended(toolkit)
        self._mark("baseline", event="reached")
        time.sleep(self._planned.delay_ms / 1000)  # so that faults do not fall in step with periodic checks
        self._lookout.check()

    def _configured_bounds(self) -> dict[str, Any]:
        """Return the outage that the live settings of the component under fault allow."""
        component = self._experiment.component
        try:
            bound = components.for_target(self._target, component).bound()
        except PlatformError as error:  # the round goes on, and promises that need the bound are unknown
            self._mark("mark", text=str(error))
            return {}
        return {component: {"ms": bound.ms, "formula": bound.formula, "inputs": bound.inputs}}

    def _failover_waits(self) -> list[dict[str, Any]]:
        """Return the timeouts of the store's failover, with which the report explains an outage."""
        try:
            servers = components.for_target(self._target, components.store_served_by(self._experiment.component))
            is_managed_service = servers.service.has(MANAGED_ENDPOINT)
            return [] if is_managed_service else [asdict(wait) for wait in servers.waits()]
        except Exception as error:  # client libraries raise their own types
            self._mark("mark", text=f"the failover's settings could not be read ({type(error).__name__})")
            return []

    def _wait_for_successes(self, writers: ChildProcess, paths: list[PathSpec]) -> None:
        """Wait for the first successes on these paths; FailedBaseline if they do not come."""

        def lacking() -> list[str]:
            if self._lookout.look():
                return []
            counts = {path.path: writers.succeeded(path.path) for path in paths}
            return [
                f"{path} {count} of {MIN_GOOD_OPERATIONS}"
                for path, count in counts.items()
                if count < MIN_GOOD_OPERATIONS
            ]

        psutil.cpu_percent()  # the next call returns how busy the machine was since this one
        try:
            until(
                lambda: not lacking(),
                self._settles_within,
                f"{MIN_GOOD_OPERATIONS} successes on every path at the start",
                0.2,
            )
        except Timeout as timeout:
            hint = f"the machine was {psutil.cpu_percent():.0f}% busy"
            if errors := [op.reason for op in read_operations(self._folder / HISTORY) if op.reason]:
                hint += f"; the last error was {errors[-1]}"
            raise FailedBaseline(f"{timeout}; successes so far: {', '.join(lacking())}; {hint}") from None
        self._lookout.check()

    # The fault, and the recovery

    def _inject(self, toolkit: ChildProcess) -> FaultTimes:
        """Release the fault, and tell the toolkit when to undo it. A toolkit that takes too long is stopped."""
        within = max(EXPERIMENT_WITHIN_S, 2.0 * self._experiment.seconds)
        timeline = Tail(self._folder / TIMELINE)

        def is_over() -> bool:
            for event in timeline.new_lines():
                if event["data"].get(TO_USER):
                    self._progress(event["data"]["text"])
            unserved = self._hold.tend(giving_up=partial(self._note_states, under_fault=True))
            # Own trouble is only noted here, and raised later: to end the fault early would change its effect.
            if not self._lookout.look() and unserved:
                self._progress(f"  undoing the fault, although service is not normal: {join_names(unserved)}")
            return toolkit.ended

        self._released_at = time.monotonic_ns()
        self._go.touch()
        try:
            until(is_over, within, "the experiment is over", every=0.2)
        except Timeout:
            self._mark("mark", text=f"the experiment was not over within {within:g} s and was ended")
        toolkit.stop(ROLLBACKS_WITHIN_S)
        self._lookout.check()
        return round_toolkit.fault_times(self._folder)

    def _note_unseen_stores(self) -> None:
        """After a maintenance, note the stores that have moved or locked us out, so that nothing waits for them."""
        if not self._is_maintenance:
            return
        before = self._facts.get("unseen", {})
        # A new look may time out, so a store that had moved stays on the list.
        moved = {name: store for name, store in before.items() if "moved_to" in store}
        unseen = moved | unseen_stores.find_unseen_stores(self._target)
        for name, store in unseen.items():
            if store != before.get(name):
                self._progress(f"warning: {store['why']}")
                self._mark("redundant", component=name, redundant=False, why=store["why"])
        self._facts["unseen"] = unseen
        locked_out_of = [name for name, store in unseen.items() if "errors" in store]
        self._streams.watch.ignore(locked_out_of)

    def _wait_for_recovery(self, fault: FaultTimes) -> None:
        """Wait until every client is served as before the fault."""
        watch = self._streams.watch
        if is_timed_from_fault_end(self._run, self._experiment.name):
            recovery_counts_from = time.monotonic_ns()
        else:
            recovery_counts_from = self._hold.ended or fault.bitten
        watch.hit(fault.injecting, recovery_counts_from)
        if self._is_maintenance and (troubles := watch.troubles()):
            self._progress(f"  waiting up to {self._settles_within:g} s for normal service: {join_names(troubles)}")
        troubles = self._wait_for_normal_service()
        if not troubles and self._wait_out_relapses():
            troubles = self._wait_for_normal_service()
        if troubles:
            self._tell(f"service was not normal again within {self._settles_within:g} s: {join_names(troubles)}")
            self._note_states(under_fault=False)
        watch.forget([path.path for path in self.clients.timed])
        self._streams.recovered(self._folder, fault.injecting, normal=not troubles)
        self._facts["normal_again"] = not troubles

    def _wait_for_normal_service(self) -> list[str]:
        """Wait for normal service, and return what is still wrong with the clients when the time is up."""
        watch = self._streams.watch
        troubles = wait_until_no_troubles(
            lambda: [] if self._lookout.look() else watch.troubles(), self._settles_within
        )
        self._lookout.check()
        return troubles

    def _wait_out_relapses(self) -> bool:
        """Keep recording while rare failures may still be coming. Return whether there was a reason to."""
        watch = self._streams.watch
        faults = [event for event in read_events(self._folder / TIMELINE) if event.kind == "fault"]
        fault_last_changed = max(event.at for event in faults if event.data["event"] in ("bitten", "reverted"))
        calm = watch.calm_since(fault_last_changed)  # when every client had recovered once
        if not (doubts := watch.doubts(calm)):
            return False
        self._progress(f"  watching for up to {MAX_EXTRA_WATCH_S:g} s more: {join_names(doubts)}")
        try:
            until(
                lambda: self._lookout.look() or not watch.doubts(calm),
                MAX_EXTRA_WATCH_S,
                "rare failures have ceased",
                every=2,
            )
        except Timeout:
            self._facts["in_doubt_since"] = calm
        return True

    # After the recovery

    def _read_servers(self) -> None:
        """Read what every server has stored, and what it has logged since the round began."""
        self._progress("  reading every store on every server")
        component = self._experiment.component
        instances = unseen_stores.servers_to_read(
            self._target.instances(), self._facts.get("unseen", {})
        )  # a pod may be new
        spec = replace(self.clients.spec, instances=instances)
        session_uses, login_facts = self._logins.use_sessions()  # do the sessions from before the fault still work?
        self._facts["logins"] = login_facts
        append_records(self._folder / SESSIONS, session_uses)
        self._extras.record(self._experiment.name, component, spec, self._began.timestamp())
        hit_at = round_toolkit.fault_times(self._folder).bitten
        round_end.record_final_reads(self._folder, spec, self._streams, self._facts, hit_at)
        round_end.copy_logs(self._target, self._folder, self._log_ends)
        if detects_s := failure_detection_s(self._folder, component):
            self._facts["detects_in_ms"] = 1000 * detects_s
        self._facts |= health_check.not_back_facts(self._target, self._folder)
        self._facts |= round_end.fault_outcome_facts(self._folder, component, hit_at)
        self._stores_were_read = True

    def _compare_rules(self) -> None:
        """Read the conformance rules again, and store their results beside those from before the fault."""
        retry_if_disk_full(
            self._run,
            partial(readiness.record_after_recovery, self._target, self._rules_before, self._folder, self._progress),
        )

    def _salvage(self, trouble: RecordingTrouble) -> None:
        """Undo the fault and read the stores in spite of our own trouble, so that it hides no lost write."""
        self._progress(f"{self._planned.experiment}: in round {self._planned.round}, {trouble['why']}")
        self._streams.spoilt(self._folder, self._released_at)
        self._facts["own_trouble"] = trouble
        wait_for_disk_space(self._run)
        remove_torn_lines(self._folder)
        try:
            for undone in rollback(self._target):  # the toolkit may have died
                self._progress(f"undone: {undone}")
            with suppress(Exception):  # a round without final reads proves nothing, and is repeated all the same
                if not self._stores_were_read:
                    # No client may be left to show that the stores have recovered.
                    health_check.wait_for_redundancy(self._target, self.clients.stores, self._settles_within)
                    self._note_unseen_stores()
                    self._read_servers()
                self._compare_rules()
        finally:
            round_end.write_round_facts(self._run, self._planned, self._experiment, self._facts)

    # The timeline

    def _note_states(self, under_fault: bool) -> None:
        self._mark(SERVER_STATES_EVENT, under_fault=under_fault, **evidence.ask_server_states(self._target))

    def _tell(self, message: str) -> None:
        """Print a message, and record it in the timeline."""
        self._mark("mark", text=message)
        self._progress(f"  {message}")

    def _mark(self, kind: str, **data: Any) -> None:
        append_records(self._folder / TIMELINE, [Event(time.monotonic_ns(), kind, data)])
