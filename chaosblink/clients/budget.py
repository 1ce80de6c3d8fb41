"""Keeps our clients within a store's `connection_budget`, so that they do not use up the server's connections.

A few clients need a fixed number. The pool of the persistent path gets at most a quarter of the rest, and the paths
that open a connection for each operation share what remains.
"""

from __future__ import annotations

from dataclasses import replace

from chaosblink import components
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.components.entry import CONNECTION_BUDGET
from chaosblink.history import kind_of, store_of
from chaosblink.instances import Service

FIXED = 13
"""Connections of the clients that need only a few: stock clients, direct writers, observer and clean-up."""


def of(spec: Spec, store: str) -> int:
    """Return the most connections that our clients hold at one address of a store; 0 if it has no budget."""
    name = store.partition("-")[0]
    usual = components.KNOWN[name].entry.usual_budget if name in components.KNOWN else 0
    return usual and int(spec.services.get(name, Service()).value(CONNECTION_BUDGET) or usual)


def fitted(spec: Spec, path: PathSpec) -> tuple[PathSpec, int]:
    """Return a path whose pool fits the budget, and how many of its operations may be open; 0 for any number."""
    if path.patient or not (budget := of(spec, store := store_of(path.path))):
        return path, 0
    pool = min(path.connections, (budget - FIXED) // 4)
    if kind_of(path.path) == "persistent":
        return replace(path, connections=pool), 0
    if components.KNOWN[store.partition("-")[0]].entry.counts_connections:
        return path, 0
    same_store = [each for each in spec.paths if store_of(each.path) == store]
    remaining = budget - FIXED - pool - sum(each.connections for each in same_store if each.patient)
    return path, max(
        1, remaining // sum(not each.patient and kind_of(each.path) != "persistent" for each in same_store)
    )
