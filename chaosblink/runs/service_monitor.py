"""Reads a round's recordings while they are written, and tells the run when its clients are in normal service.

A round injects one fault while clients work. It asks this module before the fault, and again until the recovery.

- A *path* names one client and its route to a database, such as `redis-2/fresh`.
- *Probers* start operations at a fixed rate. The *writers* are probers that run for only one round.
- *Stock* clients (ordinary libraries with their own retries) and Locust's users wait for each answer.
- A client is in normal service once it has had a *window*: about 50 good operations in a row (`checkers.windows`).

Times are ns of the monotonic clock, unless their name says otherwise.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import chain, count, takewhile
from pathlib import Path
from typing import Any

from chaosblink.history import Operation, Tail, store_of
from chaosblink.instances import PlatformError
from chaosblink.judgement.checkers import relapses, service
from chaosblink.judgement.checkers.failures import client_label, errors_as_suffix
from chaosblink.judgement.checkers.windows import MAX_WINDOW_NS, MIN_GOOD_OPERATIONS, MIN_WINDOW_NS, fills_a_window
from chaosblink.recording.clients import Client, build_clients, locust_request_as_operation
from chaosblink.waiting import Timeout, until

TOLERANCE_SHARE = 0.5
"""The run waits until latencies are within half the tolerance, because the recording goes on for a moment longer."""
LOOK_EVERY_S = 0.5
"""Seconds between two looks at the clients."""
LAG_MS = 3000.0
"""A prober's newest operation reaches its file within this time plus two intervals, unless operations hang."""
KEEP_OPERATIONS_NS = 18 * MAX_WINDOW_NS
"""Operations after the fault are forgotten at this age, so that a long round needs little time and memory."""


class FailedBaseline(PlatformError):
    """The platform was not in normal service before a fault, so none was injected."""


class ServiceMonitor:
    """One round's clients, judged by the same rules as their recording will be."""

    def __init__(self, probes: list[Path], stock: Path, load: Path) -> None:
        """Follow the files of the probers, of the stock clients and of Locust from now on."""
        self._probe_files = [Tail(file) for file in probes]
        self._stock_file = Tail(stock)
        self._load_file = Tail(load)
        self._paths: dict[str, Mapping[str, Any]] = {}
        """The interval and the time limits of each path."""
        self._probes: list[Operation] = []
        self._stock: list[Operation] = []
        self._load: list[Operation] = []
        self._ignored: Collection[str] = ()
        """The components that refuse our clients, which are therefore not waited for."""
        self._numbers = count()
        """Numbers Locust's requests, which have no id."""
        self._fault_begun = 0
        """When the latest fault was asked for; 0 before the first."""
        self._recovery_from = time.monotonic_ns()
        """Only operations that start later count towards a window."""

    def expect(self, paths: Mapping[str, Mapping[str, Any]], history: Path) -> None:
        """Watch these paths of round.json; the round's writers are about to append to `history`."""
        self._paths = dict(paths)
        self._probe_files.append(Tail(history))

    def forget(self, paths: list[str]) -> None:
        """Stop watching the writers, which have these paths."""
        self.clients()  # reads their last lines
        self._paths = {path: stated for path, stated in self._paths.items() if path not in paths}
        self._probes = [op for op in self._probes if op.path not in paths]
        self._probe_files.pop()  # the file that `expect` has added

    def ignore(self, components: Collection[str]) -> None:
        """Stop waiting for the clients of these components."""
        self._ignored = components

    def hit(self, begun: int, since: int) -> None:
        """Note that a fault was asked for at `begun`, and that a recovery counts from `since` (ns)."""
        self._fault_begun = begun
        self._recovery_from = since

    def troubles(self, latency: bool = True) -> list[str]:
        """Return what keeps each client from being in normal service; after a fault, that includes its `latency`."""
        clients, now = self.clients(), time.monotonic_ns()
        without_window = [why for client in clients if (why := _why_not_served(client, self._recovery_from, now))]
        if without_window or not self._fault_begun or not latency:
            return without_window
        calm = service.time_all_recovered(clients, self._recovery_from)
        return [
            str(fact)
            for client in clients
            if (fact := service.degradation_at_end(client, self._fault_begun, calm, TOLERANCE_SHARE))
        ]

    def calm_since(self, fault_over: int) -> int:
        """Return the time (ns) by which the fault was over and every client had recovered once."""
        return service.time_all_recovered(self.clients(), fault_over)

    def doubts(self, calm: int) -> list[str]:
        """Return why rare failures may still be coming after `calm` (ns), although each client has had its window."""
        return relapses.reasons_to_keep_watching(self.clients(), self._fault_begun, calm)

    def unserved(self, since: int, victims: Collection[str]) -> list[str]:
        """Return a reason for each client that the other servers have not served for a window since `since` (ns)."""
        clients, now = self.clients(), time.monotonic_ns()
        return [why for client in clients if (why := _why_not_served(_without_acks_by(victims, client), since, now))]

    def clients(self) -> list[Client]:
        """Read the new operations, and return every client that is waited for."""
        too_old = time.monotonic_ns() - KEEP_OPERATIONS_NS if self._fault_begun else 0

        def needed(op: Operation) -> bool:
            is_before_fault = op.end <= self._fault_begun  # these show what is normal
            return is_before_fault or op.end >= too_old

        probes = (Operation(**line) for file in self._probe_files for line in file.new_lines())
        stock = (Operation(**line) for line in self._stock_file.new_lines())
        load = (locust_request_as_operation(next(self._numbers), line) for line in self._load_file.new_lines())
        # A prober's named requests are all kept: `_why_not_served` needs the last of each name, however old it is.
        self._probes = [op for op in chain(self._probes, probes) if op.request or needed(op)]
        self._stock = [*filter(needed, chain(self._stock, stock))]
        self._load = [*filter(needed, chain(self._load, load))]
        clients = build_clients(self._paths, self._probes, self._stock, self._load).values()
        return [client for client in clients if _component(client) not in self._ignored]


def wait_until_no_troubles(troubles: Callable[[], list[str]], within: float) -> list[str]:
    """Wait until `troubles` returns none, and return those that remain after `within` seconds."""
    with suppress(Timeout):
        until(lambda: not troubles(), within, "service is normal", every=LOOK_EVERY_S)
        return []
    return troubles()


def _component(client: Client) -> str:
    """Return `redis` for the path `redis-2/fresh`."""
    return store_of(client.path).partition("-")[0]


def _without_acks_by(victims: Collection[str], client: Client) -> Client:
    """Mark the writes that a victim acknowledged as bad. A leader that is cut off may still acknowledge writes."""

    def judged(op: Operation) -> Operation:
        by_victim = op.outcome == "ok" and op.writes and op.server in victims
        return replace(op, outcome="unknown", reason=f"acknowledged by {op.server}") if by_victim else op

    return replace(client, operations=[judged(op) for op in client.operations])


def _why_not_served(client: Client, since: int, now: int) -> str:
    """Return why a client has had no full window of good operations since `since`; empty if it has had one."""
    operations = [op for op in client.operations if op.start > since]
    longest_silence_ms = LAG_MS + 2 * client.interval_ms if client.is_prober else client.pause_ms
    if not operations or now - max(op.end for op in operations) > longest_silence_ms * 1e6:
        return f"{client.title} gets no answer"
    if errors := service.errors_in_last_window(
        replace(client, operations=operations), strays=0
    ):  # no stray failure is tolerated
        return str(errors)
    for request, alike in client.by_request().items():
        if alike[-1].outcome != "ok":
            return f"{client_label(client, request)} has not succeeded since it failed{errors_as_suffix(alike[-1:])}"
    streak = list(takewhile(lambda op: op.outcome == "ok", reversed(operations)))
    newest, oldest = streak[0], streak[-1]
    if newest.end - since < MIN_WINDOW_NS:
        return f"{client.title} has not been active for long enough"
    if client.is_prober and not (
        len(streak) >= MIN_GOOD_OPERATIONS and fills_a_window(len(streak), newest.start - oldest.start)
    ):
        return f"{client.title} has had only {len(streak)} good operations in a row"
    return ""
