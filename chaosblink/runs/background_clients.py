"""Runs the *streams*: the child processes that record throughout an experiment, and not just for one round.

They are the observer of the servers' roles, the login prober, the stock clients (ordinary client libraries with their
own pools and retries) and Locust. They span rounds so that the time between two rounds is watched too. They write into
one folder, and at the end `stream_sharing` gives each round its part. A round is one injection of the fault.

A `ServiceMonitor` follows the recordings and says whether service is normal. The `RecorderWatchdog` notices our own
trouble: a recorder that has died, or a full disk. A path is one client's route to a server. All times are ns of the
monotonic clock.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

from chaosblink.clients import locust, stores, workload
from chaosblink.clients.final_reads import read_all_stores
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.components import SERVER_CLASSES, store_served_by
from chaosblink.experiments.experiment import Experiment
from chaosblink.history import Event, FinalRead, Operation, Tail
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.slowness import is_machine_sample
from chaosblink.judgement.checkers.windows import MIN_GOOD_OPERATIONS
from chaosblink.platforms import Instance, Target
from chaosblink.recording.files import HISTORY, LOCUST_REQUESTS, OWN_REQUESTS, STOCK_WRITES, TIMELINE
from chaosblink.recording.stock_writes import writes_to_verify
from chaosblink.runs import scratch_ledger, specs
from chaosblink.runs.headroom import Headroom
from chaosblink.runs.own_trouble import RecorderWatchdog
from chaosblink.runs.rates import HALF_PACE, Rates, recorded_rates
from chaosblink.runs.round_slicing import RoundSpan, copy_into_rounds, merge_into, read_json_lines
from chaosblink.runs.service_monitor import FailedBaseline, ServiceMonitor, wait_until_no_troubles
from chaosblink.system.child_process import ChildProcess
from chaosblink.system.environment import PLATFORM_FILE_VARIABLE
from chaosblink.waiting import until

STARTS_WITHIN_S = 60.0
"""Seconds for a client's first operation: six times what the slowest needs on a kind cluster."""
SETTLES_WITHIN_S = 60.0
"""Seconds for all clients to reach normal service; three windows of the slowest prober if that is longer."""
LOCUSTFILE = "own_locustfile.py"
"""The name of the user's locustfile in a run's pod."""


class LoginHandover:
    """The login prober of the last experiment, which goes on until the next experiment's has started."""

    def __init__(self) -> None:
        self._prober: ChildProcess | None = None
        self._history = Path()
        self._since = 0

    def begin(self, prober: ChildProcess, history: Path, since: int) -> None:
        """Take over a running prober. Its logins from `since` on (ns) go to the next experiment."""
        self._prober = prober
        self._history = history
        self._since = since

    def end(self) -> list[dict[str, Any]]:
        """Stop the prober, and return its logins since the last experiment ended. If it has died, none count."""
        prober = self._prober
        self._prober = None
        if prober is None:
            return []
        prober.stop()
        if prober.died:
            return []
        return [line for line in read_json_lines(self._history) if line["end"] >= self._since]


class BackgroundClients:
    """The clients that run through all rounds of an experiment. As a context manager, it starts and stops them.

    `book` is the file with the instances' current addresses, and `spec` is the clients' `Spec`.
    """

    spec: Spec | None = None
    watch: ServiceMonitor
    """Watches the operations since the last round ended."""

    def __init__(
        self,
        target: Target,
        run: Path,
        experiment: Experiment,
        interlude: LoginHandover | None = None,
        rates: Rates | None = None,
    ) -> None:
        self._target = target
        self._run = run
        self._component = experiment.component
        self._interlude = interlude
        earlier_starts = len(list((run / experiment.name).glob("streams-*")))
        self._folder = run / experiment.name / f"streams-{earlier_starts + 1}"
        self._clients: list[ChildProcess] = []
        self._headroom = Headroom(self._folder / TIMELINE)
        self._spans: dict[Path, RoundSpan] = {}
        """The rounds so far, by their folders."""
        self._spoilt: Path | None = None
        """The folder of the round in which one of our recorders died, or our disk was full."""
        self._round_begins = 0
        """When the recording of the current round began (ns)."""
        self._last_watch: ServiceMonitor | None = None
        """The last round's watch, if that round ended in normal service."""
        self._logins_before: list[dict[str, Any]] = []
        """The logins between the last experiment and the start of this one's last client."""
        self._logins: ChildProcess | None = None
        self._stock_file = Tail(self._folder / STOCK_WRITES, from_start=True)
        self._stock: list[Operation] = []
        """The stock clients' writes since the last round's recording began."""
        self._earlier_ids: set[str] = set()
        """The ids of their writes before that. A round's reads leave these out, or they would grow with each round."""
        self.rates = rates or recorded_rates(run)
        self.with_logins = False
        self.lookout = RecorderWatchdog(run)

    def __enter__(self) -> BackgroundClients:
        self._folder.mkdir(parents=True)
        with ExitStack() as started:
            started.enter_context(self.lookout.watching_disk())
            self.book = started.enter_context(specs.updating_address_book(self._target, self._folder))
            name = "-".join((self._run.name, *self._folder.parts[-2:], "logins"))
            spec = workload.client_spec(self._target, name, self._folder, [], self.book)
            self.spec = replace(spec, paths=self.rates.applied(workload.login_paths(spec)))
            self.with_logins = bool(self.spec.paths)
            scratch_ledger.add_notes(self._target, self.spec)
            self._start_clients(started)
            self._running = started.pop_all()
        self.count_from_here()
        if self._logins_before:
            self._logins_before += [
                line for line in read_json_lines(self._folder / HISTORY) if line["due"] < self._round_begins
            ]
        return self

    def __exit__(self, error: object, *_details: object) -> None:
        ended = time.monotonic_ns()
        if trouble := self.lookout.look():
            self._end_last_round(trouble["since"])
        ended_well = not error and not trouble
        if self._logins and self._interlude and ended_well:  # the prober goes on until the next experiment
            self._interlude.begin(self._logins, self._folder / HISTORY, ended)
            self._logins = None
        self._running.close()
        copy_into_rounds(self._folder, self._spans, ended)
        if self._spans and self._logins_before:
            first_round, span = next(iter(self._spans.items()))
            merge_into(first_round / HISTORY, self._logins_before)
            # Those logins began before the first round's timeline, and need the machine's samples too.
            earlier = [line for line in read_json_lines(self._folder / TIMELINE) if line["at"] < span.recovered_before]
            merge_into(first_round / TIMELINE, [line for line in earlier if is_machine_sample(Event(**line))])

    def settles_within(self, paths: list[PathSpec]) -> float:
        """Return the seconds in which the logins and these paths must reach normal service."""
        assert self.spec is not None
        slowest_s = max((path.interval_ms / 1000 for path in (*self.spec.paths, *paths)), default=0)
        # Normal service is judged by a window of MIN_GOOD_OPERATIONS operations, and we allow for three of them.
        return max(SETTLES_WITHIN_S, 3 * MIN_GOOD_OPERATIONS * slowest_s)

    def until_ready(self, writers: ChildProcess, within: float, stop: Callable[[], bool] = lambda: False) -> list[str]:
        """Wait until every client is served normally and steadily, as quickly as before the last fault, with idle CPU.

        Raise FailedBaseline if service does not become normal, and PlatformError if a client has died. Return any other
        condition that is still unmet. `stop` ends the wait early.
        """
        clients = [writers, *self._clients]

        def troubles() -> list[str]:
            if stop() or any(each.ended for each in clients) or self.lookout.look():
                return []  # ends the wait; the checks below raise any error
            return self.watch.troubles() or self._after_effects() or self._headroom.lacking(self.watch.clients())

        unmet = wait_until_no_troubles(troubles, within)
        for client in clients:
            client.check()
        self.lookout.check()
        if unmet and (abnormal := self.watch.troubles()):
            why = f"service was not normal for {within:g} s: {join_names(abnormal)}"
            raise FailedBaseline(f"no fault was injected, because {why}")
        return unmet

    def until_recovered(self) -> None:
        """Wait until the clients are in normal service, so that the last round's recording does not end in a hiccup."""
        wait_until_no_troubles(self._after_effects, self.settles_within([]))

    def _after_effects(self) -> list[str]:
        """Return how service has become worse again since the last round had recovered."""
        return self._last_watch.troubles() if self._last_watch and not self.lookout.look() else []

    def _end_last_round(self, at: int) -> None:
        """End the last round's recording at this time (ns), unless it has an end or is spoilt."""
        if not self._spans:
            return
        last = next(reversed(self._spans))
        if last != self._spoilt and not self._spans[last].ended:
            self._spans[last] = replace(self._spans[last], ended=at)

    def spoilt(self, folder: Path, injecting: int) -> None:
        """Keep all that was recorded of a round in spite of our own trouble, because it may prove a failure."""
        self._spans.setdefault(folder, RoundSpan(self._round_begins, injecting))
        self._spoilt = folder

    def recovered(self, folder: Path, injecting: int, normal: bool = True) -> None:
        """End the recording of this folder's round, and begin that of the next."""
        self._spans[folder] = RoundSpan(self._round_begins, injecting)
        self._last_watch = self.watch if normal else None
        self.count_from_here()

    def read_stock_writes(
        self, earlier: Iterable[FinalRead] = (), servers: list[Instance] | None = None
    ) -> tuple[list[Operation], list[FinalRead]]:
        """Return the stock clients' writes that the last round can look for, and what each server holds.

        A follower whose `earlier` read is incomplete stays so, and is not waited for again.
        """
        assert self.spec is not None
        all_stores = [stores.store_named(self.spec, name) for name in stores.names_on_platform(self.spec)]
        readable = [store for store in all_stores if store.finds_stock_writes]
        paths = [PathSpec(f"{store.name}/applications", interval_ms=0, deadline_ms=0) for store in readable]
        behind = _followers_behind(earlier)
        servers = servers or self._target.instances()
        servers = [one for one in servers if (one.component, one.name) not in behind]
        began = time.monotonic_ns()
        reads = read_all_stores(replace(self.spec, paths=paths, instances=servers))
        self._read_new_stock_writes()
        reads = [
            replace(read, at=began, ids=[each for each in read.ids if each not in self._earlier_ids]) for read in reads
        ]
        return writes_to_verify(self._stock, reads), reads

    def _read_new_stock_writes(self) -> None:
        """Read the stock clients' new operations, and keep those that belong to the last round."""
        since = max((span.recovered_before for span in self._spans.values()), default=0)
        self._stock += (Operation(**line) for line in self._stock_file.new_lines())
        self._earlier_ids.update(op.id for op in self._stock if op.start < since)
        self._stock = [op for op in self._stock if op.start >= since]

    def outside_rounds(self, prepare: Callable[[], object]) -> None:
        """Run a preparation after the last round's recording has ended, and before the next one's begins."""
        self.until_recovered()
        self.lookout.check()
        self._end_last_round(time.monotonic_ns())
        self._last_watch = None
        prepare()
        self.count_from_here()

    def count_from_here(self) -> None:
        """Begin the next round's recording."""
        probes = [self._folder / name for name in (HISTORY, OWN_REQUESTS)]
        self._round_begins = time.monotonic_ns()
        self.watch = ServiceMonitor(probes, self._folder / STOCK_WRITES, self._folder / LOCUST_REQUESTS)

    def _stop_logins(self) -> None:
        if self._logins:
            self._logins.stop()

    def _locust(self) -> tuple[list[str], dict[str, str]]:
        """Return the command and the environment of our own simulated users."""
        log = self._folder / LOCUST_REQUESTS
        rates = self.rates
        if rates.arriving:
            # A user's `--load` may need several processes. The default load fits into one.
            workers = int(rates.given.get("workers", 0)) if rates.load else 1
            return locust.open_loop_command(self._target, log, rates.arriving, workers)
        return locust.closed_loop_command(self._target, log, rates.users, rates.think_s)

    def _start_clients(self, started: ExitStack) -> None:
        """Start one client after another, because the load of a joint start would cause an outage of the platform."""

        def start(name: str, command: list[str], output: str, env: dict[str, str] | None = None) -> None:
            client = started.enter_context(ChildProcess(name, command, self._folder / f"{name}.log", env))
            wait_for_first_line(client, output)

        def wait_for_first_line(client: ChildProcess, output: str) -> None:
            # The login prober shares the history with the writers, but its death damages none of their writes.
            damaged_if_it_dies = [] if client is self._logins else [output]
            self._clients.append(self.lookout.add(client, *damaged_if_it_dies))
            file = self._folder / output

            def writes() -> bool:
                return client.ended or (file.exists() and file.stat().st_size > 0)

            until(writes, STARTS_WITHIN_S, f"{client.name} writes its first line", every=0.1)
            client.check()

        watched = [self._component, store_served_by(self._component)]
        observer = specs.observer_spec(self._target, self._folder, watched, self.book, min(self.rates.pace, HALF_PACE))
        python = [sys.executable, "-m"]
        observer_file = str(observer.write(self._folder / "observer.json"))
        start("observer", [*python, "chaosblink.observer", observer_file], TIMELINE)
        assert self.spec is not None
        spec_file = str(self.spec.write(self._folder / "logins.json"))
        if self.with_logins:
            self._logins = ChildProcess(
                "logins", [*python, "chaosblink.clients", spec_file], self._folder / "logins.log"
            )
            started.callback(self._stop_logins)
            wait_for_first_line(self._logins, HISTORY)
            self._logins_before = self._interlude.end() if self._interlude else []
        if any(stores.store_named(self.spec, name).stock_clients for name in stores.names_on_platform(self.spec)):
            start("applications", [*python, "chaosblink.clients.applications", spec_file], STOCK_WRITES)
        if self.with_logins:
            command, env = self._locust()
            start("locust", command, LOCUST_REQUESTS, env)
        if locustfile := users_locustfile():
            command, env = locust.recorded_users_command(locustfile, self._folder / OWN_REQUESTS)
            start("your locustfile", command, OWN_REQUESTS, env)


def users_locustfile() -> Path | None:
    """Return the locustfile that came with a platform file; None if there is none."""
    if PLATFORM_FILE_VARIABLE not in os.environ:  # this variable names our copy of the platform file
        return None
    file = Path(os.environ[PLATFORM_FILE_VARIABLE]).with_name(LOCUSTFILE)
    return file if file.exists() else None


def _followers_behind(reads: Iterable[FinalRead]) -> set[tuple[str, str]]:
    """Return the component and the name of each follower that could not be read completely."""
    roles = {(read.store.partition("-")[0], read.instance): read.role for read in reads if not read.complete}
    behind = set()
    for (component, name), role in roles.items():
        leading_role = SERVER_CLASSES[component].leading if role and component in SERVER_CLASSES else ""
        if leading_role and role != leading_role:
            behind.add((component, name))
    return behind
