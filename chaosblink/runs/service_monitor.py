"""Reads a round's recordings while they are written, and tells the run when its clients are in normal service.

A round injects one fault while clients work. A client is named by its path, such as `redis-2/fresh`, and is in normal
service once it has had a *window*: about 50 good operations in a row. *Probers* start operations at a fixed rate.
*Stock* clients (ordinary libraries with their own retries) and Locust's users wait for each answer.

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
"""A checker tolerates some rise in latency after a fault. The run waits until the rise is within this share of that,
as a margin, because the recording that the checker judges goes on for a moment longer."""
LOOK_EVERY_S = 0.5
"""Seconds between two looks at the clients."""
LAG_MS = 3000.0
"""A prober's newest operation reaches its file within this time plus two intervals, unless operations hang."""
KEEP_OPERATIONS_NS = 18 * MAX_WINDOW_NS
"""Operations after the fault are forgotten at this age, so that a long round needs little time and memory."""


class FailedBaseline(PlatformError):
    """The platform was not in normal service before a fault, so none was injected."""


class ServiceMonitor:
    """One round's clients, judged by the same rules as their recording will be.

    A round calls `add_writers` when its own probers start, and polls `troubles` until there are none. During the fault
    it polls `unserved`. Then it calls `note_fault`, polls `troubles` again, and ends with `remove_writers`.
    """

    def __init__(self, probes: list[Path], stock: Path, load: Path) -> None:
        """Follow the files of the probers, of the stock clients and of Locust from now on."""
        self._probe_files = [Tail(file) for file in probes]
        self._stock_file = Tail(stock)
        self._load_file = Tail(load)
        self._limits_by_path: dict[str, Mapping[str, Any]] = {}
        """The interval and the time limits of each path."""
        self._probes: list[Operation] = []
        self._stock_writes: list[Operation] = []
        self._locust_requests: list[Operation] = []
        self._ignored_components: Collection[str] = ()
        """The components that refuse our clients, which are therefore not waited for."""
        self._locust_ids = count()
        """Numbers Locust's requests, which have no id."""
        self._fault_requested_ns = 0
        """When the latest fault was asked for; 0 before the first."""
        self._recovery_from_ns = time.monotonic_ns()
        """Only operations that start later count towards a window."""

    def add_writers(self, paths: Mapping[str, Mapping[str, Any]], history: Path) -> None:
        """Watch these paths of round.json; the round's writers are about to append to `history`."""
        self._limits_by_path = dict(paths)
        self._probe_files.append(Tail(history))

    def remove_writers(self, paths: list[str]) -> None:
        """Stop watching the writers, which have these paths."""
        self.clients()  # reads their last lines
        self._limits_by_path = {path: stated for path, stated in self._limits_by_path.items() if path not in paths}
        self._probes = [op for op in self._probes if op.path not in paths]
        self._probe_files.pop()  # the file that `add_writers` has added

    def ignore_components(self, components: Collection[str]) -> None:
        """Stop waiting for the clients of these components."""
        self._ignored_components = components

    def note_fault(self, requested_ns: int, recovery_from_ns: int) -> None:
        """Note when a fault was asked for, and from when operations count towards its recovery."""
        self._fault_requested_ns = requested_ns
        self._recovery_from_ns = recovery_from_ns

    def troubles(self, latency: bool = True) -> list[str]:
        """Return what keeps each client from being in normal service; empty if nothing does.

        First, every client needs its window. After a fault, each must then also be about as quick as it was before the
        fault, unless `latency` is false.
        """
        clients, now = self.clients(), time.monotonic_ns()
        without_window = [why for client in clients if (why := _why_not_served(client, self._recovery_from_ns, now))]
        if without_window or not self._fault_requested_ns or not latency:
            return without_window
        all_recovered_at = service.time_all_recovered(clients, self._recovery_from_ns)
        degradations = (
            service.degradation_at_end(client, self._fault_requested_ns, all_recovered_at, TOLERANCE_SHARE)
            for client in clients
        )
        return [str(degradation) for degradation in degradations if degradation]

    def calm_since(self, fault_over: int) -> int:
        """Return the time (ns) by which the fault was over and every client had recovered once."""
        return service.time_all_recovered(self.clients(), fault_over)

    def reasons_to_expect_relapse(self, calm: int) -> list[str]:
        """Return why rare failures may still be coming after `calm` (ns), although each client has had its window."""
        return relapses.reasons_to_keep_watching(self.clients(), self._fault_requested_ns, calm)

    def unserved(self, since: int, victims: Collection[str]) -> list[str]:
        """Return a reason for each client that has had no window since `since` (ns).

        The `victims` are the servers that the fault hit. Writes that they have acknowledged do not count.
        """
        clients, now = self.clients(), time.monotonic_ns()
        return [why for client in clients if (why := _why_not_served(_without_acks_by(victims, client), since, now))]

    def clients(self) -> list[Client]:
        """Read the new operations, and return every client that is waited for."""
        too_old = time.monotonic_ns() - KEEP_OPERATIONS_NS if self._fault_requested_ns else 0

        def is_still_needed(op: Operation) -> bool:
            is_before_fault = op.end <= self._fault_requested_ns  # these show what is normal
            return is_before_fault or op.end >= too_old

        probes = (Operation(**line) for file in self._probe_files for line in file.new_lines())
        stock = (Operation(**line) for line in self._stock_file.new_lines())
        load = (locust_request_as_operation(next(self._locust_ids), line) for line in self._load_file.new_lines())
        # An operation has a `request` name if its client sends several kinds of requests. A prober keeps all of those,
        # because `_why_not_served` needs the last of each kind, however old it is.
        self._probes = [op for op in chain(self._probes, probes) if op.request or is_still_needed(op)]
        self._stock_writes = [*filter(is_still_needed, chain(self._stock_writes, stock))]
        self._locust_requests = [*filter(is_still_needed, chain(self._locust_requests, load))]
        clients = build_clients(self._limits_by_path, self._probes, self._stock_writes, self._locust_requests).values()
        return [client for client in clients if _component(client) not in self._ignored_components]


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

    def unknown_if_by_victim(op: Operation) -> Operation:
        by_victim = op.outcome == "ok" and op.writes and op.server in victims
        return replace(op, outcome="unknown", reason=f"acknowledged by {op.server}") if by_victim else op

    return replace(client, operations=[unknown_if_by_victim(op) for op in client.operations])


def _why_not_served(client: Client, since: int, now: int) -> str:
    """Return why a client has had no full window of good operations since `since`; empty if it has had one."""
    operations = [op for op in client.operations if op.start > since]
    # 1. Answers are still arriving.
    longest_silence_ms = LAG_MS + 2 * client.interval_ms if client.is_prober else client.pause_ms
    if not operations or now - max(op.end for op in operations) > longest_silence_ms * 1e6:
        return f"{client.title} gets no answer"
    # 2. The latest operations include no failure, not even a stray one.
    if errors := service.errors_in_last_window(replace(client, operations=operations), strays=0):
        return str(errors)
    # 3. Each kind of request has succeeded last time. A rare kind may not be among the latest operations.
    for request, its_operations in client.by_request().items():
        if its_operations[-1].outcome != "ok":
            last_error = errors_as_suffix(its_operations[-1:])
            return f"{client_label(client, request)} has not succeeded since it failed{last_error}"
    # 4. The series of successes is long enough.
    streak = list(takewhile(lambda op: op.outcome == "ok", reversed(operations)))
    newest, oldest = streak[0], streak[-1]
    if newest.end - since < MIN_WINDOW_NS:
        return f"{client.title} has not been active for long enough"
    is_whole_window = len(streak) >= MIN_GOOD_OPERATIONS and fills_a_window(len(streak), newest.start - oldest.start)
    if client.is_prober and not is_whole_window:
        return f"{client.title} has had only {len(streak)} good operations in a row"
    return ""
