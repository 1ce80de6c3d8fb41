"""Counts the acknowledged, lost and wrong writes of each store in one round, for the report.

A round is one injected fault, and a store is one replicated database. Every write stores a unique id, and the *final
reads* list the ids on each server at the round's end.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import NamedTuple

from chaosblink.history import store_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.server_copies import (
    BY_DIRECT_WRITER,
    LEADER_ROLES,
    copies_of_store,
)


@dataclass(frozen=True, slots=True)
class StoreFigures:
    """One store after recovery: the most any server lacks or has too much; None if no leader was read fully."""

    store: str
    acknowledged: int
    lost: int | None
    phantom: int | None
    """Writes that are stored although they were refused or never sent."""
    duplicate: int | None
    why: str = ""
    """Why a server could not be read fully."""
    lost_directly: int = 0
    """How many of the lost writes went straight to the leader, past any proxy."""


class StoreTotals(NamedTuple):
    """The sum of several `StoreFigures`. A store that was not read adds only to `acknowledged`."""

    acknowledged: int
    lost: int
    phantom: int
    duplicate: int


def sum_stores(stores: Collection[StoreFigures]) -> StoreTotals:
    """Add up stores, or the rounds of one store."""
    return StoreTotals(
        acknowledged=sum(store.acknowledged for store in stores),
        lost=sum(store.lost or 0 for store in stores),
        phantom=sum(store.phantom or 0 for store in stores),
        duplicate=sum(store.duplicate or 0 for store in stores),
    )


def figures_of_stores(recorded: Round) -> list[StoreFigures]:
    """Return the figures of each store that was written to or read at the end."""
    # Only a path of the form `store/client` names a store.
    written_to = {store_of(op.path) for op in recorded.operations if op.writes and "/" in op.path}
    stores = written_to | {read.store for read in recorded.final_reads}
    return [_figures_of_store(recorded, store) for store in sorted(stores)]


def _figures_of_store(recorded: Round, store: str) -> StoreFigures:
    """Compare a store's writes with the final read of each of its servers, and return the worst counts."""
    acknowledged = sum(op.outcome == "ok" for op in recorded.writes_to(store))
    reads = [read for read in recorded.final_reads if read.store == store]
    incomplete = [read for read in reads if not read.complete]
    copies = copies_of_store(recorded, store)  # one for each server that was read fully
    if not any(copy.role in LEADER_ROLES for copy in copies):
        why = "; ".join(read.why or "incomplete" for read in incomplete) or "no final read of a leader"
        return StoreFigures(store, acknowledged, lost=None, phantom=None, duplicate=None, why=why)
    # `lost_plain` are the lost writes that had not waited for a replica. `phantoms` were refused, and `unwritten` ids
    # come from no client.
    return StoreFigures(
        store,
        acknowledged,
        lost=max(len(copy.lost + copy.lost_plain) for copy in copies),
        phantom=max(len(copy.phantoms + copy.unwritten) for copy in copies),
        duplicate=max(len(copy.duplicates) for copy in copies),
        why="; ".join(f"{read.instance}: {read.why or 'incomplete'}" for read in incomplete),
        lost_directly=max(copy.lost_by_route.get(BY_DIRECT_WRITER, 0) for copy in copies),
    )
