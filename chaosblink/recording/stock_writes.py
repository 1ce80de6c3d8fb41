"""Adds the stock clients' writes to those that are compared with the final reads.

These clients outlive a round and retry by themselves. We therefore look only for the writes that were acknowledged
before the servers were read, and ignore their other writes.

Stock clients are ordinary client libraries with their own pools and retries. A final read lists the ids that one server
holds at the end of a round.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import replace

from chaosblink.history import STOCK_ID, FinalRead, Operation, store_of


def is_stock(op: Operation) -> bool:
    """Return whether a stock client stored this write under its id."""
    return op.id.startswith(STOCK_ID)


def looked_for(applications: Iterable[Operation], stock_reads: list[FinalRead]) -> list[Operation]:
    """Return the acknowledged writes that must be in `stock_reads`; all of them for a store that was not read."""
    read_at = {read.store: read.at for read in stock_reads}
    acknowledged = (op for op in applications if op.outcome == "ok" and is_stock(op))
    return [op for op in acknowledged if op.end <= read_at.get(store_of(op.path), op.end)]


def not_looked_for(applications: Iterable[Operation]) -> Counter[str]:
    """Count by path the acknowledged writes that have no id, and so cannot be found on a server."""
    return Counter(op.path for op in applications if op.outcome == "ok" and not is_stock(op))


def merged(reads: list[FinalRead], stock_reads: list[FinalRead], wanted: list[Operation]) -> list[FinalRead]:
    """Return the final reads, each extended by the `wanted` writes that its server holds.

    A read becomes incomplete if the stock clients' writes could not be read on its server.
    """
    by_server = {(read.store, read.instance): read for read in stock_reads}
    by_store: dict[str, set[str]] = {}
    for op in wanted:
        by_store.setdefault(store_of(op.path), set()).add(op.id)

    def with_stock(read: FinalRead) -> FinalRead:
        ids, stock = by_store.get(read.store), by_server.get((read.store, read.instance))
        if not ids or not read.complete:
            return read
        if not (stock and stock.complete):
            why = f"the stock clients' writes were not read{f': {stock.why}' if stock else ''}"
            return replace(read, complete=False, why=why)
        held, removed = (sorted(ids.intersection(each)) for each in (stock.ids, stock.removed))
        why = read.removed_why or (stock.removed_why if removed else "")
        return replace(read, ids=read.ids + held, removed=read.removed + removed, removed_why=why)

    return [with_stock(read) for read in reads]
