"""Finds the operations that say nothing about a store, because a maintenance has moved it or locked us out."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from itertools import takewhile
from math import inf

from chaosblink.history import DIRECT, Operation, kind_of, store_of
from chaosblink.recording.clients import by_path
from chaosblink.recording.round_facts import Unseen


def locked_out(operations: list[Operation], unseen: Mapping[str, Unseen]) -> frozenset[str]:
    """Return the ids of the operations since a store began to refuse one of our clients for good."""
    found: set[str] = set()
    for name, facts in unseen.items():
        own = [op for op in operations if _component(op) == name]
        last = (op for ops in by_path(own).values() for op in takewhile(lambda op: op.outcome != "ok", reversed(ops)))
        since = min((op.start for op in last if op.reason in facts.get("errors", ())), default=inf)
        found |= {op.id for op in own if op.end > since}
    return frozenset(found)


def without_bypasses(writes: list[Operation], unseen: Mapping[str, Unseen], t0: int) -> list[Operation]:
    """Return the direct writes to a store that has moved as unknown. They stay with the old servers, unlike users."""
    moved = [name for name, facts in unseen.items() if "moved_to" in facts]

    def bypassed(op: Operation) -> bool:
        return op.outcome == "ok" and op.end > t0 and kind_of(op.path) == DIRECT and _component(op) in moved

    return [replace(op, outcome="unknown", server="") if bypassed(op) else op for op in writes] if moved else writes


def _component(op: Operation) -> str:
    return store_of(op.path).partition("-")[0]
