"""Runs the clients that last for a whole experiment (login prober, observer, Locust), and splits their data by round.

Writers live for one round and have their own keys. The other clients span rounds, so that the time between two rounds
is watched too. Between two experiments, the login prober stays until the next one has started.
"""

from __future__ import annotations

import json
import os
import sys
import time
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from operator import itemgetter
from pathlib import Path
from typing import Any

from chaosblink.clients import locust, stores, workload
from chaosblink.clients.final_reads import read_all
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.components import KNOWN, store_for
from chaosblink.experiments.experiment import Experiment
from chaosblink.history import UNANSWERED, Event, FinalRead, Operation, Tail
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.checkers.windows import FEWEST
from chaosblink.judgement.slowness import about_machine
from chaosblink.platforms import Instance, Target
from chaosblink.recording.clients import STOCK_PAUSE_MS
from chaosblink.recording.files import APPLICATIONS, ARRIVALS
from chaosblink.recording.stock_writes import looked_for
from chaosblink.runs import ledger, specs
from chaosblink.runs.headroom import Headroom
from chaosblink.runs.own_trouble import Lookout, with_room
from chaosblink.runs.rates import HALF, Rates, of_run
from chaosblink.runs.watch import FailedBaseline, Watch
from chaosblink.system.child_process import ChildProcess
from chaosblink.system.environment import DESCRIPTION
from chaosblink.waiting import Timeout, until

STARTS_WITHIN = 60.0
"""Seconds for a client's first operation: six times what the slowest needs on a kind cluster."""
SETTLES_WITHIN = 60.0
"""Seconds for all clients to reach normal service; three windows of the slowest prober if that is longer."""
LOOK_EVERY_S = 0.5
LOCUSTFILE, OWN_REQUESTS = "own_locustfile.py", "own-requests.jsonl"
"""The user's locustfile in a run's pod, and its requests, which become part of each round's history."""
SOURCES = {
    OWN_REQUESTS: ("due", "end"),
    "history.jsonl": ("due", "end"),
    "timeline.jsonl": ("at", "at"),
    "logins.jsonl": ("start", "end"),
    ARRIVALS: ("due", "end"),
    APPLICATIONS: ("start", "end"),
}
"""Stream files, and the fields with each line's start and end. A line that a fault interrupts belongs to its round."""


@dataclass(frozen=True, slots=True)
class RoundSpan:
    """When a round's recording begins, and when its fault was requested (monotonic ns).

    It begins when the last round has recovered, or when all clients have started.
    """

    recovered_before: int
    injecting: int
    ended: int = 0
    """When the next round's preparation began, which may replace a leader on purpose; 0 if there was none."""


class Interlude:
    """The login prober of the last experiment, which goes on until the next experiment's has started."""

    def __init__(self) -> None:
        self._prober: ChildProcess | None = None
        self._history, self._since = Path(), 0

    def begin(self, prober: ChildProcess, history: Path, since: int) -> None:
        """Take over a running prober. Its logins from `since` on (ns) go to the next experiment."""
        self._prober, self._history, self._since = prober, history, since

    def end(self) -> list[dict[str, Any]]:
        """Stop the prober, and return its logins since the last experiment ended. If it has died, none count."""
        prober, self._prober = self._prober, None
        if prober is None:
            return []
        prober.stop()
        if prober.died:
            return []
        return [line for line in _lines(self._history) if line["end"] >= self._since]


class Streams:
    """The clients that run through all rounds of an experiment. As a context manager, it starts and stops them.

    `book` is the file with the instances' current addresses, and `spec` is the clients' `Spec`.
    """

    spec: Spec | None = None
    watch: Watch
    """Watches the operations since the last round ended."""

    def __init__(
        self,
        target: Target,
        run: Path,
        experiment: Experiment,
        interlude: Interlude | None = None,
        rates: Rates | None = None,
    ) -> None:
        self._target, self._run, self._component = target, run, experiment.component
        self._interlude = interlude
        earlier = len(list((run / experiment.name).glob("streams-*")))
        self._folder = run / experiment.name / f"streams-{earlier + 1}"
        self._clients: list[ChildProcess] = []
        self._headroom = Headroom(self._folder / "timeline.jsonl")
        self._spans: dict[Path, RoundSpan] = {}
        self._spoilt: Path | None = None
        self._calm_since = 0
        self._recovered: Watch | None = None
        """The last round's watch, if that round ended in normal service."""
        self._between: list[dict[str, Any]] = []
        """The logins between the last experiment and the start of this one's last client."""
        self._logins: ChildProcess | None = None
        self._stock_file = Tail(self._folder / APPLICATIONS, from_start=True)
        self._stock: list[Operation] = []
        self._earlier_ids: set[str] = set()
        """The stock clients' writes before the last round. Its reads leave them out, or they would grow with each."""
        self.rates = rates or of_run(run)
        self.with_logins = False
        self.lookout = Lookout(run)

    def __enter__(self) -> Streams:
        self._folder.mkdir(parents=True)
        with ExitStack() as started:
            started.enter_context(self.lookout.watching_disk())
            self.book = started.enter_context(specs.address_book(self._target, self._folder))
            name = "-".join((self._run.name, *self._folder.parts[-2:], "logins"))
            spec = workload.clients(self._target, name, self._folder, [], self.book)
            self.spec = replace(spec, paths=self.rates.applied(workload.login_paths(spec)))
            self.with_logins = bool(self.spec.paths)
            ledger.add(self._target, self.spec)
            self._start_clients(started)
            self._running = started.pop_all()
        self.count_from_here()
        if self._between:
            self._between += [line for line in _lines(self._folder / "history.jsonl") if line["due"] < self._calm_since]
        return self

    def __exit__(self, error: object, *_details: object) -> None:
        ended = time.monotonic_ns()
        if trouble := self.lookout.look():
            self._end_last_round(trouble["since"])
        if self._logins and self._interlude and not error and not trouble:
            self._interlude.begin(self._logins, self._folder / "history.jsonl", ended)
            self._logins = None
        self._running.close()
        share_out(self._folder, self._spans, ended)
        if self._spans and self._between:
            first, span = next(iter(self._spans.items()))
            _merge(first / "history.jsonl", self._between, "due")
            # Those logins began before the first round's timeline, and need the machine's samples too.
            earlier = [line for line in _lines(self._folder / "timeline.jsonl") if line["at"] < span.recovered_before]
            _merge(first / "timeline.jsonl", [line for line in earlier if about_machine(Event(**line))], "at")

    def settles_within(self, paths: list[PathSpec]) -> float:
        """Return the seconds in which the logins and these paths must reach normal service."""
        assert self.spec is not None
        slowest = max((path.interval_ms / 1000 for path in (*self.spec.paths, *paths)), default=0)
        return max(SETTLES_WITHIN, 3 * FEWEST * slowest)

    def until_ready(self, writers: ChildProcess, within: float, stop: Callable[[], bool] = bool) -> list[str]:
        """Wait until every client is served normally and steadily, as quickly as before the last fault, with idle CPU.

        Raise FailedBaseline if service does not become normal, and PlatformError if a client has died. Return any other
        condition that is still unmet. `stop` ends the wait early.
        """
        clients = [writers, *self._clients]

        def troubles() -> list[str]:
            if stop() or any(each.ended for each in clients) or self.lookout.look():
                return []
            return self.watch.troubles() or self._after_effects() or self._headroom.lacking(self.watch.clients())

        left = waited_in_vain(troubles, within)
        for client in clients:
            client.check()
        self.lookout.check()
        if left and (unwell := self.watch.troubles()):
            raise FailedBaseline(
                f"no fault was injected, because service was not normal for {within:g} s: {names(unwell)}"
            )
        return left

    def until_recovered(self) -> None:
        """Wait until the clients are in normal service, so that the last round's recording does not end in a hiccup."""
        waited_in_vain(self._after_effects, self.settles_within([]))

    def _after_effects(self) -> list[str]:
        return self._recovered.troubles() if self._recovered and not self.lookout.look() else []

    def _end_last_round(self, at: int) -> None:
        """End the last round's recording at this time (ns), unless it has an end or is spoilt."""
        if self._spans and (last := next(reversed(self._spans))) != self._spoilt:
            self._spans[last] = replace(self._spans[last], ended=self._spans[last].ended or at)

    def spoilt(self, folder: Path, injecting: int) -> None:
        """Keep all that was recorded of a round in spite of our own trouble, because it may prove a failure."""
        self._spans.setdefault(folder, RoundSpan(self._calm_since, injecting))
        self._spoilt = folder

    def recovered(self, folder: Path, injecting: int, normal: bool = True) -> None:
        """End the recording of this folder's round, and begin that of the next."""
        self._spans[folder] = RoundSpan(self._calm_since, injecting)
        self._recovered = self.watch if normal else None
        self.count_from_here()

    def read_stock_writes(
        self, earlier: Iterable[FinalRead] = (), servers: list[Instance] | None = None
    ) -> tuple[list[Operation], list[FinalRead]]:
        """Return the stock clients' writes that the last round can look for, and what each server holds.

        A follower whose `earlier` read is incomplete stays so, and is not waited for again.
        """
        assert self.spec is not None
        every = [stores.of(self.spec, name) for name in stores.written_to(self.spec)]
        paths = [PathSpec(f"{store.name}/applications", 0, 0) for store in every if store.finds_stock_writes]
        failed = {(read.store.partition("-")[0], read.instance): read.role for read in earlier if not read.complete}
        behind = {(kind, name) for (kind, name), role in failed.items() if _follows(kind, role)}
        servers = [one for one in servers or self._target.instances() if (one.component, one.name) not in behind]
        began, now = time.monotonic_ns(), replace(self.spec, paths=paths, instances=servers)
        reads = read_all(now)
        self._follow_stock()
        reads = [replace(read, at=began, ids=[x for x in read.ids if x not in self._earlier_ids]) for read in reads]
        return looked_for(self._stock, reads), reads

    def _follow_stock(self) -> None:
        """Read the stock clients' new operations, and keep those that `share_out` will give to the last round."""
        since = max((span.recovered_before for span in self._spans.values()), default=0)
        self._stock += (Operation(**line) for line in self._stock_file.new_lines())
        self._earlier_ids.update(op.id for op in self._stock if op.start < since)
        self._stock = [op for op in self._stock if op.start >= since]

    def outside_rounds(self, prepare: Callable[[], object]) -> None:
        """Run a preparation after the last round's recording has ended, and before the next one's begins."""
        self.until_recovered()
        self.lookout.check()
        self._end_last_round(time.monotonic_ns())
        self._recovered = None
        prepare()
        self.count_from_here()

    def count_from_here(self) -> None:
        """Begin the next round's recording."""
        probes = [self._folder / name for name in ("history.jsonl", OWN_REQUESTS)]
        self._calm_since = time.monotonic_ns()
        self.watch = Watch(probes, self._folder / APPLICATIONS, self._folder / "logins.jsonl")

    def _stop_logins(self) -> None:
        if self._logins:
            self._logins.stop()

    def _locust(self) -> tuple[list[str], dict[str, str]]:
        log, chosen = self._folder / "logins.jsonl", self.rates
        if chosen.arriving:
            workers = int(chosen.given.get("workers", 0)) if chosen.load else 1
            return locust.arriving(self._target, log, chosen.arriving, workers)
        return locust.headless(self._target, log, chosen.users, chosen.think_s)

    def _start_clients(self, started: ExitStack) -> None:
        """Start one client after another, because the load of a joint start would cause an outage of the platform."""

        def start(name: str, command: list[str], output: str, env: dict[str, str] | None = None) -> None:
            first_line(started.enter_context(ChildProcess(name, command, self._folder / f"{name}.log", env)), output)

        def first_line(client: ChildProcess, output: str) -> None:
            # The login prober shares the history with the writers, but has no part in its writes.
            self._clients.append(self.lookout.add(client, *([] if client is self._logins else [output])))
            file = self._folder / output

            def writes() -> bool:
                return client.ended or (file.exists() and file.stat().st_size > 0)

            until(writes, STARTS_WITHIN, f"{client.name} writes its first line", every=0.1)
            client.check()

        watched = [self._component, store_for(self._component)]
        observer = specs.observer(self._target, self._folder, watched, self.book, min(self.rates.pace, HALF))
        python = [sys.executable, "-m"]
        start(
            "observer",
            [*python, "chaosblink.observer", str(observer.write(self._folder / "observer.json"))],
            "timeline.jsonl",
        )
        assert self.spec is not None
        spec_file = str(self.spec.write(self._folder / "logins.json"))
        if self.with_logins:
            self._logins = ChildProcess(
                "logins", [*python, "chaosblink.clients", spec_file], self._folder / "logins.log"
            )
            started.callback(self._stop_logins)
            first_line(self._logins, "history.jsonl")
            self._between = self._interlude.end() if self._interlude else []
        if any(stores.of(self.spec, name).stock_clients for name in stores.written_to(self.spec)):
            start("applications", [*python, "chaosblink.clients.applications", spec_file], APPLICATIONS)
        if self.with_logins:
            command, env = self._locust()
            start("locust", command, "logins.jsonl", env)
        if locustfile := own_locustfile():
            command, env = locust.own(locustfile, self._folder / OWN_REQUESTS)
            start("your locustfile", command, OWN_REQUESTS, env)


def waited_in_vain(troubles: Callable[[], list[str]], within: float) -> list[str]:
    """Wait until there are no troubles; return those that remain after `within` seconds."""
    with suppress(Timeout):
        until(lambda: not troubles(), within, "service is normal", every=LOOK_EVERY_S)
        return []
    return troubles()


def own_locustfile() -> Path | None:
    """Return the locustfile that came with a platform file; None if there is none."""
    file = Path(os.environ[DESCRIPTION]).with_name(LOCUSTFILE) if DESCRIPTION in os.environ else None
    return file if file and file.exists() else None


def share_out(streams: Path, spans: dict[Path, RoundSpan], ended: int) -> None:
    """Copy the streams' lines into each round's files, from the previous recovery up to the next fault.

    The calm between two faults belongs to both rounds: it shows that one recovered and that the other began healthy.
    """
    faults = [span.injecting for span in spans.values()]
    cuts = [span.ended or following for span, following in zip(spans.values(), [*faults[1:], ended], strict=False)]
    for name, (begins, ends) in SOURCES.items():
        if not (streams / name).exists():
            continue
        lines = sorted(((line[begins], line[ends], _text(line)) for line in _lines(streams / name)), key=itemgetter(0))
        for (folder, span), next_fault in zip(spans.items(), cuts, strict=True):
            first, last = (bisect_left(lines, at, key=itemgetter(0)) for at in (span.recovered_before, next_fault))
            chosen = [(start, text) for start, end, text in lines[first:last] if end < next_fault]
            if name == APPLICATIONS:
                chosen += _hanging(lines[first:last], next_fault)
            _merge_texts(folder / ("history.jsonl" if name == OWN_REQUESTS else name), chosen, begins)


def _hanging(writes: Iterable[tuple[int, int, str]], at: int) -> Iterator[tuple[int, str]]:
    """Yield the stock clients' writes that hang at this time, cut off there. Their clients would seem to be silent."""
    for start, end, text in writes:
        if start + STOCK_PAUSE_MS * 1e6 < at <= end:
            yield start, _text(json.loads(text) | {"end": at, "outcome": "unknown", "reason": UNANSWERED})


def _merge(path: Path, added: list[dict[str, Any]], field: str) -> None:
    _merge_texts(path, ((line[field], _text(line)) for line in added), field)


def _merge_texts(path: Path, added: Iterable[tuple[int, str]], field: str) -> None:
    """Sort lines into a file by their times. As texts, they take a fraction of the memory."""
    together = sorted([*((line[field], _text(line)) for line in _lines(path)), *added], key=itemgetter(0))
    with_room(path.parent, partial(_write, path, together))


def _write(path: Path, lines: list[tuple[int, str]]) -> None:
    with path.open("w") as file:
        file.writelines(text for _, text in lines)


def _text(line: dict[str, Any]) -> str:
    return json.dumps(line, separators=(",", ":")) + "\n"


def _lines(path: Path) -> Iterator[dict[str, Any]]:
    return Tail(path, from_start=True).new_lines()


def _follows(kind: str, role: str) -> bool:
    return bool(role) and kind in KNOWN and KNOWN[kind].leading not in ("", role)
