"""Every client of a round in one form, with one definition of bad: an operation fails, or exceeds its path's limit."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from math import inf
from typing import Any

from chaosblink.history import LOCUST, OWN_LOAD, Operation

STOCK_LIMIT_MS = 1000.0
"""A stock client's write is bad if it takes longer, even if the client's own retries succeed in the end."""
REQUEST_LIMIT_MS = 5000.0
"""A request of Locust is bad if it takes longer, as a login is."""
SPARSE_MS = 1000.0
"""Bounds leave room for a prober's interval up to this length."""
TOO_SLOW = "too slow"
"""The reason of an operation that succeeded, but only after its limit."""

STOCK_PAUSE_MS, LOCUST_PAUSE_MS, OWN_PAUSE_MS = 5000.0, 8000.0, 120_000.0
"""How long a stock client, our simulated users and those of a user's locustfile may go without an operation."""
LOGINS_IN_A_PAUSE = 40
"""At a lower login rate our simulated users pause for longer: up to this many intervals of the login prober."""


@dataclass(frozen=True, slots=True)
class Client:
    """The operations of one path in the order of their start. Only good ones have the outcome `ok`.

    A prober starts one every `interval_ms`. Other clients wait for each answer, and then pause for up to `pause_ms`.
    """

    path: str
    operations: Sequence[Operation]
    limit_ms: float = inf
    interval_ms: float = 0.0
    pause_ms: float = 0.0

    @property
    def is_prober(self) -> bool:
        """Whether it starts operations at a fixed rate, whatever happens to earlier ones."""
        return not self.pause_ms

    @property
    def blind_ms(self) -> float:
        """The time between two operations, if a lowered rate makes it too long to neglect; otherwise 0."""
        return self.interval_ms if self.interval_ms > SPARSE_MS else 0.0

    @property
    def title(self) -> str:
        """Its name in a sentence."""
        return {LOCUST: "Locust", OWN_LOAD: "the locustfile"}.get(self.path, self.path)

    def by_request(self) -> dict[str, list[Operation]]:
        """Return the operations by their kind of request; most clients have one kind, without a name."""
        kinds: dict[str, list[Operation]] = {}
        for op in self.operations:
            kinds.setdefault(op.request, []).append(op)
        return kinds


def gathered(
    paths: Mapping[str, Mapping[str, Any]],
    probes: Iterable[Operation],
    stock: Iterable[Operation],
    requests: Iterable[Mapping[str, Any]],
    excused: Collection[str] = (),
) -> dict[str, Client]:
    """Return the clients by path: those that `paths` of round.json names, and all that recorded an operation.

    Operations whose id is in `excused` count as good.
    """
    probed = by_path(probes)
    found = [_probed(path, probed.get(path, []), paths.get(path, {})) for path in dict.fromkeys([*paths, *probed])]
    found += [Client(path, ops, STOCK_LIMIT_MS, pause_ms=STOCK_PAUSE_MS) for path, ops in by_path(stock).items()]
    load = by_path(_operation(number, request) for number, request in enumerate(requests))
    pause_ms = max(LOCUST_PAUSE_MS, LOGINS_IN_A_PAUSE * paths.get("login", {}).get("interval_ms", 0))
    found += [Client(path, ops, REQUEST_LIMIT_MS, pause_ms=pause_ms) for path, ops in load.items()]
    return {client.path: _judged(client, excused) for client in found}


def by_path(operations: Iterable[Operation]) -> dict[str, list[Operation]]:
    """Return each path's operations in the order of their start."""
    paths: dict[str, list[Operation]] = {}
    for op in sorted(operations, key=lambda op: op.start):
        paths.setdefault(op.path, []).append(op)
    return paths


def _probed(path: str, operations: list[Operation], stated: Mapping[str, Any]) -> Client:
    limit_ms = stated.get("limit_ms") or stated.get("deadline_ms") or inf
    if path == OWN_LOAD:
        return Client(path, operations, limit_ms, pause_ms=OWN_PAUSE_MS)
    return Client(path, operations, limit_ms, stated.get("interval_ms", 0))


def _operation(number: int, request: Mapping[str, Any]) -> Operation:
    start, end = request.get("start", request["end"]), request["end"]
    made = Operation(LOCUST, "read", f"{LOCUST}-{number}", start, start, end, "ok", request=request.get("step", ""))
    return made if request["ok"] else replace(made, outcome="fail", reason=request.get("error", ""))


def _judged(client: Client, excused: Collection[str]) -> Client:
    def judged(op: Operation) -> Operation:
        if op.id in excused:
            return replace(op, outcome="ok")
        if op.outcome == "ok" and op.end - op.start > client.limit_ms * 1e6:
            return replace(op, outcome="unknown", reason=TOO_SLOW)
        return op

    return replace(client, operations=[judged(op) for op in client.operations])
