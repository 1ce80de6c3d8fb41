"""One round: prepare the clients, inject the fault, wait for normal service, and read every store."""

from __future__ import annotations

import datetime
import json
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import Any

import psutil

from chaosblink import components
from chaosblink.activities import detects_in_s
from chaosblink.clients import extras, stores, workload
from chaosblink.clients.paths import logins_of
from chaosblink.clients.spec import PathSpec
from chaosblink.components.other_servers import SERVERS
from chaosblink.experiments import storm_plan, watched_maintenance
from chaosblink.experiments.experiment import Experiment
from chaosblink.experiments.experiment_environment import for_commands
from chaosblink.experiments.plan import PlannedRound
from chaosblink.experiments.single_points import SinglePointExperiment
from chaosblink.history import OWN_LOAD, STATES, Event, Tail, read_events, read_operations, write_lines
from chaosblink.injection.driver import rollback
from chaosblink.injection.journal import GO, TO_USER, awaited
from chaosblink.instances import ENDPOINT, one_line
from chaosblink.judgement import promises
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.checkers.finding import Kind
from chaosblink.judgement.checkers.relapses import IN_DOUBT_SINCE, WATCH_S
from chaosblink.judgement.checkers.windows import FEWEST
from chaosblink.maintenance import sight
from chaosblink.platforms import Instance, PlatformError, Target
from chaosblink.platforms.file.method_settings import Settings
from chaosblink.recording.files import HISTORY, JOURNAL, SESSIONS, TIMELINE
from chaosblink.recording.round_facts import PathFacts, RoundFacts, Trouble
from chaosblink.recording.round_rules import CURRENT
from chaosblink.report.console import RoundLine
from chaosblink.runs import evidence, false_start, health_check, ledger, readiness, rejoining, round_end, scratch
from chaosblink.runs.hold import Hold, longest_bound_s
from chaosblink.runs.own_trouble import Lookout, OwnTrouble, remove_torn_lines, wait_for_room, with_room
from chaosblink.runs.rates import Rates
from chaosblink.runs.streams import SETTLES_WITHIN, Interlude, Streams, own_locustfile, waited_in_vain
from chaosblink.runs.watch import FailedBaseline
from chaosblink.system.child_process import ChildProcess, what_went_wrong
from chaosblink.waiting import Timeout, until

GO_FILE = "go"
"""Created in a round's folder to release its fault."""
EXPERIMENT_WITHIN = 600.0
"""Seconds for one run of an experiment's file. A long experiment gets twice its own estimate instead."""
ENDED_WITHIN = 60.0
"""Seconds for the toolkit's rollbacks after we stop it."""


def run_rounds(
    target: Target,
    run: Path,
    experiment: Experiment,
    planned: list[PlannedRound],
    weakened: bool,
    progress: Callable[[str], None],
    interlude: Interlude | None = None,
    rates: Rates | None = None,
) -> None:
    """Run an experiment's rounds under load, and record each one. `weakened` skips the check of the steady state.

    Raise FailedBaseline or Timeout if the platform is not ready, or FalseStart if the machine may be the cause.
    Raise PlatformError if no fault was injected. Other errors after a fault are recorded for the checkers.
    Our own trouble raises FalseStart before a fault, and OwnTrouble once the spoilt round is recorded.
    """
    if experiment.broken:
        raise PlatformError(experiment.broken)
    prepare = partial(extras.of(target).prepare, experiment.content.get("controls", []), run / experiment.name)
    prepares = prepare()
    if prepares and interlude:
        interlude.end()  # the preparation may interrupt logins on purpose
    streams = Streams(target, run, experiment, interlude, rates)
    with scratch.removed(target, streams, progress) as written, ExitStack() as running:
        running.callback(evidence.seal, [run / each.folder for each in planned])
        running.callback(evidence.write_events, [run / each.folder for each in planned])  # the streams add the roles
        first = planned[0]
        with _restarted_after_trouble(streams.lookout, run, first), false_start.noticed(run / first.folder / GO_FILE):
            running.enter_context(streams)
        for this in planned:
            progress(_announced(this, planned[-1].round, experiment))
            with _restarted_after_trouble(streams.lookout, run, this):
                if this is not planned[0] and prepares:
                    streams.outside_rounds(prepare)
                if experiment.storm_s:
                    progress(storm_plan.described(target, this.seed, experiment.storm_s, this.command))
                attended = health_check.attended(target, run / this.folder, weakened, progress)
                with attended, false_start.noticed(run / this.folder / GO_FILE):
                    under_way = RoundUnderWay(target, run, experiment, this, streams, progress)
                    ledger.add(target, under_way.told)
                    written.append(under_way.told)
                    under_way.run(weakened)
        streams.until_recovered()


@contextmanager
def _restarted_after_trouble(lookout: Lookout, run: Path, this: PlannedRound) -> Iterator[None]:
    """Turn an error before the round's fault into FalseStart if we had trouble of our own."""
    try:
        yield
    except Exception as error:  # a full disk causes errors of any type
        if (run / this.folder / GO_FILE).exists() or not (trouble := lookout.look(error)):
            raise
        wait_for_room(run)
        remove_torn_lines(run / this.folder)
        raise false_start.FalseStart(trouble["why"]) from None


def _announced(this: PlannedRound, rounds: int, experiment: Experiment) -> RoundLine:
    turn = experiment.turn if isinstance(experiment, SinglePointExperiment) and rounds == 1 else ""
    which = f"round {this.repeats} again" if this.repeats else turn or f"round {this.round} of {rounds}"
    line = RoundLine(f"{this.experiment}: {which}")
    line.planned = not this.repeats
    return line


class RoundUnderWay:
    """One try of a planned round. `told` is the `Spec` of its writers."""

    def __init__(
        self,
        target: Target,
        run: Path,
        experiment: Experiment,
        planned: PlannedRound,
        streams: Streams,
        progress: Callable[[str], None],
    ) -> None:
        self._target, self._experiment, self._planned = target, experiment, planned
        self._streams, self._progress = streams, progress
        self._run, self._folder = run, run / planned.folder
        self._go, self._logs = self._folder / GO_FILE, self._folder / "logs"
        self._extras, self._lookout = extras.of(target), streams.lookout
        self._was_read = False
        run_id = f"{run.name}-{planned.experiment}-{planned.round}" + "-again" * len(planned.false_starts)
        spec = workload.clients(target, run_id, self._folder, [], streams.book, experiment.redis_wait)
        focus = self._extras.focus_paths(experiment.component, experiment.takes_a_node)
        focus = focus or workload.focus_paths(experiment.component, planned.set)
        if experiment.component == SERVERS:
            focus = workload.every_stores_paths(spec) or workload.own_paths(spec)
        bystanders = workload.bystander_paths(focus, experiment.also_used, stores.written_to(spec))
        own = [path for path in workload.own_paths(spec) if path not in focus]
        patient = storm_plan.patient_paths(spec) if experiment.storm_s else workload.patient_paths(spec, focus)
        self._focus, others, self._patient = (
            streams.rates.applied(workload.allowed(spec, paths)) for paths in (focus, bystanders + own, patient)
        )
        self._paths = self._focus + others
        self._settles_within = max(streams.settles_within(self._paths), experiment.back_within_s)
        self.told = replace(spec, paths=self._paths + self._patient)
        self._logins = logins_of(spec)
        slowest_ms = max((path["interval_ms"] for path in self._path_facts().values()), default=0)
        bound_s = (
            longest_bound_s(run, experiment.name, target.kind) or experiment.back_within_s or Settings().back_within
        )
        patience_s = experiment.patience_s if isinstance(experiment, SinglePointExperiment) else None
        self._hold = Hold(self._folder, streams.watch, bound_s, slowest_ms, patience_s)
        self._facts = RoundFacts(
            paths=self._path_facts(),
            patient_paths=[path.path for path in self._patient],
            under_load=streams.with_logins,
            load=streams.rates.stated,
            offered=streams.rates.per_second,
            locust_rate=streams.rates.arriving if streams.with_logins else 0,
            pace=streams.rates.pace,
            one_set=all(name.partition("-")[2] in ("", "1") for name in stores.written_to(spec)),
            machine_watched=True,
            rules=CURRENT,
        )

    def run(self, weakened: bool) -> None:
        """Run the round, and record it in its folder. Raise OwnTrouble if our own trouble has spoilt the recording."""
        self._logs.mkdir(parents=True)
        self._began = datetime.datetime.now(datetime.UTC)
        self._facts |= {"wall": self._began.isoformat(), "monotonic_ns": time.monotonic_ns()}
        self._log_ends = {instance.name: self._target.log_end(instance) for instance in self._target.instances()}
        try:
            self._record(weakened)
        except Exception as error:  # a full disk causes errors of any type
            if not self._go.exists() or not (trouble := self._lookout.look(error)):
                raise
            self._salvage(trouble)
            raise OwnTrouble(trouble["why"]) from None

    def _record(self, weakened: bool) -> None:
        with self._extras.watching(self._experiment.component, self._folder), self._writers() as writers:
            # The writers, the rules and the toolkit take turns, or they would slow a platform that shares our cores.
            with suppress(Timeout):  # `_prepare` reports writers that never succeed
                until(lambda: all(writers.succeeded(each.path) for each in self._paths), 3, "the writers work", 0.1)
            written_to = stores.written_to(self.told)
            self._before = readiness.before_fault(self._target, written_to, self._folder, self._progress)
            rejoin = rejoining.timed(self._target, self._experiment, self._folder / "timeline.jsonl", self._mark)
            with rejoin, self._lookout.add(self._toolkit(weakened), JOURNAL, TIMELINE) as toolkit:
                self._prepare(writers, toolkit, weakened)
                fault = self._inject(toolkit)
            self._look()
            self._wait(fault)
            self._look()  # a name may move some time after the command has ended
        self._lookout.check()
        self._read()
        self._lookout.check()
        write_round(self._run, self._planned, self._experiment, self._facts)
        self._compare_rules()

    def _compare_rules(self) -> None:
        with_room(self._run, partial(readiness.record, self._target, self._before, self._folder, self._progress))

    def _salvage(self, trouble: Trouble) -> None:
        """Undo the fault and read the stores in spite of our own trouble, so that it hides no lost write."""
        self._progress(f"{self._planned.experiment}: in round {self._planned.round}, {trouble['why']}")
        self._streams.spoilt(self._folder, self._released_at)
        self._facts["own_trouble"] = trouble
        wait_for_room(self._run)
        remove_torn_lines(self._folder)
        try:
            for undone in rollback(self._target):  # the toolkit may have died
                self._progress(f"undone: {undone}")
            with suppress(Exception):  # a round without final reads proves nothing, and is repeated all the same
                if not self._was_read:
                    self._until_redundant()
                    self._look()
                    self._read()
                self._compare_rules()
        finally:
            write_round(self._run, self._planned, self._experiment, self._facts)

    def _until_redundant(self) -> None:
        """Wait until the stores are redundant, because no client may be left to show that they have recovered."""
        kinds = {name.partition("-")[0] for name in stores.written_to(self.told)} & {*self._target.components()}
        servers = [components.of(self._target, kind) for kind in kinds]
        with suppress(Timeout):
            until(lambda: all(each.redundant()[0] for each in servers), self._settles_within, "all is redundant", 1)

    def _prepare(self, writers: ChildProcess, toolkit: ChildProcess, weakened: bool) -> None:
        """Read the live settings, and wait until the platform is steady and every client is in normal service."""
        self._facts |= {"bounds": self._bounds(), "waits": self._waits()}
        if why := self._logins.open_sessions():
            self._mark("mark", text=f"no session before the fault: {why}")
        self._until_succeeded(writers, self._paths)
        steady = "the Chaos Toolkit finds the steady state"
        until(lambda: toolkit.ended or awaited(self._go).exists(), SETTLES_WITHIN, steady, every=0.2)
        health_check.check_toolkit(toolkit)
        self._until_succeeded(writers, self._patient)
        with suppress(FailedBaseline) if weakened else nullcontext():
            if unmet := self._streams.until_ready(writers, self._settles_within):
                self._tell(f"injecting the fault after a wait of {self._settles_within:g} s, although {names(unmet)}")
        health_check.check_toolkit(toolkit)
        self._mark("baseline", event="reached")
        threading.Event().wait(self._planned.delay_ms / 1000)  # the planned delay, not a wait for an event
        self._lookout.check()

    def _inject(self, toolkit: ChildProcess) -> dict[str, int]:
        """Release the fault, and tell the toolkit when to undo it. A toolkit that takes too long is stopped."""
        within = max(EXPERIMENT_WITHIN, 2.0 * self._experiment.seconds)
        timeline = Tail(self._folder / "timeline.jsonl")

        def over() -> bool:
            for event in timeline.new_lines():
                if event["data"].get(TO_USER):
                    self._progress(event["data"]["text"])
            unserved = self._hold.tend(giving_up=partial(self._note_states, under_fault=True))
            if not self._lookout.look() and unserved:  # to end the fault early would change its effect
                self._progress(f"  undoing the fault, although service is not normal: {names(unserved)}")
            return toolkit.ended

        self._released_at = time.monotonic_ns()
        self._go.touch()
        try:
            until(over, within, "the experiment is over", every=0.2)
        except Timeout:
            self._mark("mark", text=f"the experiment was not over within {within:g} s and was ended")
        toolkit.stop(ENDED_WITHIN)
        self._lookout.check()
        return self._fault()

    def _look(self) -> None:
        """After a maintenance, note the stores that are out of our sight, so that nothing waits for them."""
        if self._experiment.name != watched_maintenance.NAME:
            return
        known, unseen = self._facts.get("unseen", {}), sight.look(self._target)
        unseen = {name: each for name, each in known.items() if "moved_to" in each} | unseen  # a look may time out
        for name in (name for name in unseen if unseen[name] != known.get(name)):
            self._progress(f"warning: {unseen[name]['why']}")
            self._mark("redundant", component=name, redundant=False, why=unseen[name]["why"])
        self._facts["unseen"] = unseen
        self._streams.watch.locked_out = [name for name, each in unseen.items() if "errors" in each]

    def _wait(self, fault: dict[str, int]) -> None:
        """Wait until every client is served as before the fault."""
        watch, held = self._streams.watch, timed_from_its_end(self._run, self._experiment.name)
        watch.hit(fault["injecting"], time.monotonic_ns() if held else self._hold.ended or fault["bitten"])
        if self._experiment.name == watched_maintenance.NAME and (left := watch.troubles()):
            self._progress(f"  waiting up to {self._settles_within:g} s for normal service: {names(left)}")
        left = self._until_normal()
        if not left and self._watched_longer():
            left = self._until_normal()
        if left:
            self._tell(f"service was not normal again within {self._settles_within:g} s: {names(left)}")
            self._note_states(under_fault=False)
        watch.forget([path.path for path in self._paths])
        self._streams.recovered(self._folder, fault["injecting"], normal=not left)
        self._facts["normal_again"] = not left

    def _until_normal(self) -> list[str]:
        """Wait for normal service, and return what still keeps the clients from it; OwnTrouble if we cannot see."""
        watch = self._streams.watch
        left = waited_in_vain(lambda: [] if self._lookout.look() else watch.troubles(), self._settles_within)
        self._lookout.check()
        return left

    def _read(self) -> None:
        """Read what every server has stored, and what it has logged since the round began."""
        self._progress("  reading every store on every server")
        self._final_reads(self._began.timestamp())
        for instance in self._target.instances():  # keep the whole log of a new instance
            if text := self._target.log(instance, self._log_ends.get(instance.name, 0)):
                with (self._logs / f"{instance.name}.log").open("a", encoding="utf-8") as file:  # a pod may have two
                    file.write(text)
        if detects_s := detects_in_s(self._folder, self._experiment.component):
            self._facts["detects_in_ms"] = 1000 * detects_s
        self._facts |= health_check.not_back(self._target, self._folder)
        self._facts |= round_end.outcome(self._folder, self._experiment.component, self._fault()["bitten"])
        self._was_read = True

    def _writers(self) -> ChildProcess:
        spec = replace(self.told, instances=[*self.told.instances, *self._aliases()])
        command = [sys.executable, "-m", "chaosblink.clients", str(spec.write(self._folder / "workload.json"))]
        self._streams.watch.expect(self._facts["paths"], self._folder / "history.jsonl")
        return self._lookout.add(ChildProcess("writers", command, self._logs / "writers.log"), HISTORY)

    def _aliases(self) -> list[Instance]:
        try:
            return [each for name in stores.written_to(self.told) for each in stores.of(self.told, name).aliases()]
        except Exception as error:  # client libraries raise their own types
            raise PlatformError(f"the servers' other addresses are unknown: {one_line(error)}") from None

    def _toolkit(self, weakened: bool) -> ChildProcess:
        """Start the Chaos Toolkit before the baseline, because its imports take seconds of CPU.

        Our control delays the method until the go file exists. The checkers judge a deviation from the steady state.
        """
        environment = {
            **for_commands(),
            GO: str(self._go),
            "CHAOSBLINK_PLATFORM": self._target.name,
            "CHAOSBLINK_ROUND": str(self._folder),
            "CHAOSBLINK_SEED": str(self._planned.seed),
            "CHAOSBLINK_SET": str(self._planned.set),
        }
        file = self._experiment.write(self._folder / "experiment.json")
        command = [sys.executable, "-m", "chaostoolkit", "--no-version-check"]
        command += ["--settings", os.devnull]  # the user's settings may send notifications
        command += ["--log-file", str(self._logs / "chaostoolkit.log"), "run"]
        command += ["--journal-path", str(self._folder / "journal.json")]
        command += ["--hypothesis-strategy", "after-method-only"] if weakened else []
        return ChildProcess(
            "chaos toolkit", [*command, str(file)], self._logs / "chaos.log", environment, may_exit=True
        )

    def _watched_longer(self) -> bool:
        """Go on while rare failures may still be coming, and return whether there was such a doubt."""
        faults = [event for event in read_events(self._folder / "timeline.jsonl") if event.kind == "fault"]
        over = max(event.at for event in faults if event.data["event"] in ("bitten", "reverted"))
        calm = self._streams.watch.calm_since(over)

        def ceased() -> bool:
            return bool(self._lookout.look()) or not self._streams.watch.doubts(calm)

        if doubts := self._streams.watch.doubts(calm):
            self._progress(f"  watching for up to {WATCH_S:g} s more: {names(doubts)}")
            try:
                until(ceased, WATCH_S, "rare failures have ceased", every=2)
            except Timeout:
                self._facts[IN_DOUBT_SINCE] = calm
        return bool(doubts)

    def _note_states(self, under_fault: bool) -> None:
        self._mark(STATES, under_fault=under_fault, **evidence.states(self._target))

    def _until_succeeded(self, writers: ChildProcess, paths: list[PathSpec]) -> None:
        """Wait for the first successes on these paths; FailedBaseline if they do not come."""

        def lacking() -> list[str]:
            if self._lookout.look():
                return []
            counts = {path.path: writers.succeeded(path.path) for path in paths}
            return [f"{path} {count} of {FEWEST}" for path, count in counts.items() if count < FEWEST]

        psutil.cpu_percent()  # the next call returns how busy the machine was since this one
        try:
            until(lambda: not lacking(), self._settles_within, f"{FEWEST} successes on every path at the start", 0.2)
        except Timeout as timeout:
            busy = f"the machine was {psutil.cpu_percent():.0f}% busy"
            errors = [op.reason for op in read_operations(self._folder / "history.jsonl") if op.reason]
            busy += f"; the last error was {errors[-1]}" if errors else ""
            raise FailedBaseline(f"{timeout}; successes so far: {', '.join(lacking())}; {busy}") from None
        self._lookout.check()

    def _fault(self) -> dict[str, int]:
        """Return when each event of the fault first happened; PlatformError if it had no effect."""
        events = read_events(self._folder / "timeline.jsonl")
        at = {event.data["event"]: event.at for event in reversed(events) if event.kind == "fault"}
        if "bitten" not in at:
            said = what_went_wrong((self._logs / "chaos.log").read_text(errors="replace"))
            raise PlatformError(f"no fault was injected; the Chaos Toolkit said: {said}")
        return at

    def _final_reads(self, since: float) -> None:
        unseen = self._facts.get("unseen", {})
        now = replace(self.told, instances=sight.to_read(self._target.instances(), unseen))  # a pod may be new
        used, self._facts["logins"] = self._logins.use_sessions()
        write_lines(self._folder / SESSIONS, used)
        self._extras.record(self._experiment.name, self._experiment.component, now, since)
        round_end.read_stores(self._folder, now, self._streams, self._facts, self._fault()["bitten"])

    def _bounds(self) -> dict[str, Any]:
        component = self._experiment.component
        try:
            bound = components.of(self._target, component).bound()
        except PlatformError as error:  # the round goes on, and promises that need the bound are unknown
            self._mark("mark", text=str(error))
            return {}
        return {component: {"ms": bound.ms, "formula": bound.formula, "inputs": bound.inputs}}

    def _waits(self) -> list[dict[str, Any]]:
        """Return the timeouts of the store's failover, with which the report explains an outage."""
        try:
            servers = components.of(self._target, components.store_for(self._experiment.component))
            return [] if servers.service.has(ENDPOINT) else [asdict(wait) for wait in servers.waits()]
        except Exception as error:  # client libraries raise their own types
            self._mark("mark", text=f"the failover's settings could not be read ({type(error).__name__})")
            return []

    def _tell(self, message: str) -> None:
        """Print a message, and record it in the timeline."""
        self._mark("mark", text=message)
        self._progress(f"  {message}")

    def _mark(self, kind: str, **data: Any) -> None:
        write_lines(self._folder / "timeline.jsonl", [Event(time.monotonic_ns(), kind, data)])

    def _path_facts(self) -> dict[str, PathFacts]:
        in_focus = {path.path for path in self._focus} or {"login"}
        logins = self._streams.rates.applied(workload.login_paths(self.told))
        own_load = [PathSpec(OWN_LOAD, 0, workload.LOGIN_DEADLINE)] if own_locustfile() else []
        return {
            path.path: {
                "interval_ms": path.interval_ms,
                "deadline_ms": path.deadline_ms,
                "limit_ms": path.limit_ms or path.deadline_ms,
                "focus": path.path in in_focus,
            }
            for path in (*self._paths, *logins, *own_load)
        }


def timed_from_its_end(run: Path, experiment: str) -> bool:
    """Return whether a promise about this experiment measures its time from the end of the fault."""
    about = [promise for promise in promises.of_run(run) if experiment in promise.experiments]
    return any(checker(each.checker).kind is Kind.RECOVERY or each.arguments.get("since") == "heal" for each in about)


def write_round(
    run: Path, planned: PlannedRound, experiment: Experiment, found: RoundFacts | None = None, **about: Any
) -> None:
    """Write round.json: what was planned, and the result."""
    facts = {**asdict(planned), "component": experiment.component, "led": components.store_for(experiment.component)}
    text = json.dumps({**facts, **(found or {}), **about}, indent=1)
    with_room(run, partial((run / planned.folder / "round.json").write_text, text))
