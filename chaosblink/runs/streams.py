"""Runs the clients that last for a whole experiment (login prober, observer, Locust), and splits their data by round.

Writers live for one round and have their own keys. Logins span rounds, because at five a second, waiting
for the successes that a recording needs before and after a fault would cost each round up to 40 s.
"""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from chaosblink.clients import spec, stores
from chaosblink.clients.companion import Companion
from chaosblink.environment import DESCRIPTION
from chaosblink.history import APPLICATIONS, BEHIND
from chaosblink.load import measure
from chaosblink.platforms import Target
from chaosblink.runs import rates, specs
from chaosblink.runs.experiment import Experiment
from chaosblink.waiting import until

NEEDED = 100
"""Successes a recording needs on each path in focus before t0 and after recovery (docs/measuring.md rule 10)."""
FEW = 10
"""Successes of a bystander, ten times slower (`BYSTANDER_SUCCESSES` of the checkers)."""
STAYS_UP = 50
"""Successes after which a path counts as back (docs/measuring.md rule 5), logins even if they are not in focus."""
CALM_S = 4.0
STARTS_WITHIN = 60.0
"""Seconds for a client's first operation: six times what the slowest needs on a kind cluster."""
OPEN = 10
"""Logins in flight at either end of the calm between two faults, which count for neither round."""
LOCUSTFILE, OWN_REQUESTS = "own_locustfile.py", "own-requests.jsonl"
"""The user's locustfile in a run's pod, and its requests, which become part of each round's history."""
SOURCES = {
    OWN_REQUESTS: ("due", "end"),
    "history.jsonl": ("due", "end"),
    "timeline.jsonl": ("at", "at"),
    "logins.jsonl": ("start", "end"),
    APPLICATIONS: ("start", "end"),
}
"""Stream files, and the fields with each line's start and end. A line that a fault interrupts belongs to its round."""


@dataclass(frozen=True, slots=True)
class Span:
    """Limits of a round, monotonic ns: the recovery before it (or when all clients had started), and the request for
    its own fault, whose effect may show from then on.
    """

    recovered_before: int
    injecting: int


class Calm:
    """Tells whether every path has had the successes it needs (by its name) and no failure for 4 s.

    It notices failures only when it is called: call it from the fault on. Operations that were in flight at the first
    call or at a failure do not count, because they may end before the recovery.

    An outage ends if a path then stays up for 3 s and 50 successes, or for 10 s (rule 5); no round may end before.
    """

    def __init__(self, writers: Companion, needed: dict[str, int]) -> None:
        self._writers, self._needed = writers, needed
        self._failed: dict[str, int] = {}
        self._since: dict[str, tuple[float, int]] = {}

    def __call__(self) -> bool:
        calm = [self._calm(path) for path in self._needed]  # check every path each time
        return all(calm)

    def _calm(self, path: str) -> bool:
        now, succeeded, failed = time.monotonic(), self._writers.succeeded(path), self._writers.failed(path)
        if self._failed.get(path) != failed:
            self._failed[path], self._since[path] = failed, (now, succeeded + self._writers.in_flight(path))
        began, had = self._since[path]
        return now - began >= CALM_S and succeeded - had >= self._needed[path]


class Streams:
    """The clients beside the rounds; use as a context manager, so that all of them always end.

    `book` is the file in which they find instances that have moved, and `told` are their settings.
    """

    told: spec.Spec | None = None

    def __init__(self, target: Target, run: Path, experiment: Experiment) -> None:
        self._target, self._run, self._component = target, run, experiment.component
        in_focus = not spec.focus_paths(experiment.component, 1)
        self._needed_before = OPEN + (NEEDED if in_focus else FEW)
        self._needed_after = OPEN + (NEEDED if in_focus else STAYS_UP)
        earlier = len(list((run / experiment.name).glob("streams-*")))
        self._folder = run / experiment.name / f"streams-{earlier + 1}"
        self._clients: list[Companion] = []
        self._spans: dict[Path, Span] = {}
        self._calm_since = self._logins_had = 0
        self._logins_back: int | None = None
        """Successful logins until the last failure during the last experiment; None before the first fault."""
        self._logins_failed = 0
        self._logins: Companion | None = None
        self.rates = rates.of_run(run)
        self.with_logins = "identity" in target.services()

    def __enter__(self) -> Streams:
        self._folder.mkdir(parents=True)
        with ExitStack() as started:
            self.book = started.enter_context(specs.address_book(self._target, self._folder))
            login = self.rates.applied([spec.login_path()] * self.with_logins)
            self.told = specs.clients(self._target, f"{self._run.name}-logins", self._folder, login, self.book)
            self._start_clients(started)
            self._running = started.pop_all()
        return self

    def __exit__(self, *_error: object) -> None:
        ended = time.monotonic_ns()
        self._running.close()
        share_out(self._folder, self._spans, ended)

    def round_begins(self) -> None:
        """Count the first round from here, when its last client has started; later ones from the recovery before."""
        if not self._calm_since:
            self._count_from_here()

    def until_ready(self) -> None:
        """Wait for the logins that the next round needs before its fault, and those that the last one needs after it.

        PlatformError if a client has died, since its data would be missing.
        """
        self._until_logins(self._needed_before, self._logins_had, "before the fault")
        self.until_recovered()

    def until_recovered(self) -> None:
        """Wait for the logins that the last round needs after its recovery, if there was one."""
        if self._logins_back is not None:
            self._until_logins(self._needed_after, self._logins_back, "after the recovery")

    def _until_logins(self, needed: int, had: int, when: str) -> None:
        def enough() -> bool:
            return not self._logins or self._logins_so_far()[1] - had >= needed

        for client in self._clients:
            client.check()
        [login] = self.rates.applied([spec.login_path()])
        within = max(90, 2 * needed * login.interval_ms / 1000)
        until(enough, within, what=f"{needed} successful logins {when}", every=0.2)

    def hit(self) -> None:
        """Count the successes after a fault from now on."""
        self._logins_failed, self._logins_back = self._logins_so_far()

    def watch(self) -> None:
        """Check whether logins still fail; call this repeatedly until the experiment is over."""
        if self._logins_back is not None and self._logins_so_far()[0] != self._logins_failed:
            self.hit()

    def recovered(self, folder: Path, injecting: int) -> None:
        """Note that this folder's round has recovered; the next one counts from here."""
        self._spans[folder] = Span(self._calm_since, injecting)
        self._count_from_here()

    def _count_from_here(self) -> None:
        self._calm_since, self._logins_had = time.monotonic_ns(), self._logins_so_far()[1]

    def _logins_so_far(self) -> tuple[int, int]:
        """Return how many logins have failed, and how many have succeeded."""
        return (self._logins.failed("login"), self._logins.succeeded("login")) if self._logins else (0, 0)

    def _start_clients(self, started: ExitStack) -> None:
        """Start one client after another, because the load of a joint start would cause an outage of the platform."""

        def start(name: str, command: list[str], output: str, env: dict[str, str] | None = None) -> Companion:
            client = started.enter_context(Companion(name, command, self._folder / f"{name}.log", env))
            self._clients.append(client)
            file = self._folder / output

            def writes() -> bool:
                client.check()
                return file.exists() and file.stat().st_size > 0

            until(writes, STARTS_WITHIN, f"{name} writes its first line", every=0.1)
            return client

        watched = [self._component, BEHIND.get(self._component, self._component)]
        observer = specs.observer(self._target, self._folder, watched, self.book, self.rates.pace)
        python = [sys.executable, "-m"]
        assert self.told is not None
        told = str(self.told.write(self._folder / "logins.json"))
        if self.with_logins:
            self._logins = start("logins", [*python, "chaosblink.clients", told], "history.jsonl")
        if stores.SHIPPED.keys() & self.told.services.keys():
            start("applications", [*python, "chaosblink.clients.applications", told], APPLICATIONS)
        told = str(observer.write(self._folder / "observer.json"))
        start("observer", [*python, "chaosblink.observer", told], "timeline.jsonl")
        if self.with_logins:
            command, env = measure.headless(
                self._target, self._folder / "logins.jsonl", self.rates.users, self.rates.think_s
            )
            start("locust", command, "logins.jsonl", env)
        if locustfile := own_locustfile():
            command, env = measure.own(locustfile, self._folder / OWN_REQUESTS)
            start("your locustfile", command, OWN_REQUESTS, env)


def own_locustfile() -> Path | None:
    """Return the locustfile that came with a platform file; None if there is none."""
    file = Path(os.environ[DESCRIPTION]).with_name(LOCUSTFILE) if DESCRIPTION in os.environ else None
    return file if file and file.exists() else None


def share_out(streams: Path, spans: dict[Path, Span], ended: int) -> None:
    """Append to each round's files what the streams hold from the recovery before it until the next fault.

    The calm between two faults belongs to both rounds: it shows that one recovered and that the other began healthy.
    """
    faults = [span.injecting for span in spans.values()]
    for (folder, span), next_fault in zip(spans.items(), [*faults[1:], ended], strict=False):
        for name, (begins, ends) in SOURCES.items():
            lines = _lines(streams / name)
            chosen = [line for line in lines if span.recovered_before <= line[begins] and line[ends] < next_fault]
            if (streams / name).exists():
                _merge(folder / ("history.jsonl" if name == OWN_REQUESTS else name), chosen, begins)


def _merge(path: Path, added: list[dict[str, Any]], field: str) -> None:
    together = sorted([*_lines(path), *added], key=lambda line: line[field])
    path.write_text("".join(json.dumps(line, separators=(",", ":")) + "\n" for line in together))


def _lines(path: Path) -> Iterator[dict[str, Any]]:
    if not path.exists():
        return
    with path.open(encoding="utf-8") as lines:
        for line in lines:
            if line.endswith("\n"):
                yield json.loads(line)
