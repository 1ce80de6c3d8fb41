"""Finds the client libraries that hung on a dead connection although the database worked again, and says what to do.

These are stock clients: libraries with their default settings, whose operations are in `recorded.applications`. A round
(`recorded`) is one injection of a fault. Its `Failover` has moments in ms after the fault; all others are in ns.
A client is named by its path, which consists of its store (the database) and its kind, as in `postgresql/fresh`.

The report calls `advice_for_hung_clients` for a round. `failover.traits` say how the fault affects the server it hits.
"""

from __future__ import annotations

from collections.abc import Iterator

from chaosblink.history import Operation, client_kind_of, store_of
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.report.rounds.recovery import Failover
from chaosblink.report.wording import component_class

_STUCK_MS = 5000.0
"""A write that still waits this long after new connections work again is not just late."""


def advice_for_hung_clients(recorded: Round, failover: Failover) -> list[str]:
    """Return sentences that name the hung clients and the remedy; none if no client hung."""
    if failover.traits.silent:  # the victim's connections were not even reset, as after a power loss
        return list(_clients_hung_by_power_loss(recorded))
    return list(_clients_hung_on_old_leader(recorded, failover))


def _clients_hung_by_power_loss(recorded: Round) -> Iterator[str]:
    """After a power loss, name the stock clients that hung on a dead connection, and the settings that they need."""
    hung_by_store: dict[str, set[str]] = {}
    for op in recorded.applications:
        if op.path in recorded.clients and _hung_while_others_wrote(recorded, op):
            hung_by_store.setdefault(store_of(op.path), set()).add(client_kind_of(op.path))
    for store, clients in sorted(hung_by_store.items()):
        yield (
            f"{join_names(sorted(clients))} hung while other writes succeeded: a machine without power resets no "
            f"connection. Clients need {component_class(store).advice().if_silent}."
        )


def _hung_while_others_wrote(recorded: Round, write: Operation) -> bool:
    """Return whether a write kept waiting, under the fault, for _STUCK_MS after a later one had succeeded.

    If it waited from 0 s to 30 s, we look for a write to the same store that began later, and succeeded between 20 s
    and 25 s. An earlier success would not show that the store still worked near the end of the wait.
    """
    stuck_ns = _STUCK_MS * 1e6
    if write.end - write.start <= stuck_ns:
        return False
    waited_from = max(write.start, recorded.fault_at)
    waited_until = min(write.end, recorded.reverted_at or write.end)  # `reverted_at` is the end of the fault
    latest_end = waited_until - stuck_ns
    earliest_end = latest_end - stuck_ns
    successes = (op for op in recorded.all_writes if op.outcome == "ok" and store_of(op.path) == store_of(write.path))
    return any(waited_from < op.start < op.end < latest_end and op.end > earliest_end for op in successes)


def _clients_hung_on_old_leader(recorded: Round, failover: Failover) -> Iterator[str]:
    """Name the stock clients whose write began before the failover, and hung for as long as the old leader did.

    This needs three moments: a new leader appears (`leader_ms`), new connections reach it (`new_connections_ms`), and
    we end the fault (`undone_ms`). Each is None if it did not happen.
    """
    if failover.leader_ms is None or failover.new_connections_ms is None or failover.undone_ms is None:
        return
    if failover.undone_ms - failover.new_connections_ms < _STUCK_MS:  # too short to tell a hung client from a late one
        return
    was_replaced = failover.leader_was_hit and not failover.old_leader_led_again
    if not was_replaced or not failover.traits.hangs:  # `hangs`: it lives on, but does not answer on its connections
        return
    began_before = recorded.fault_at + min(failover.leader_ms, _STUCK_MS) * 1e6
    fault_end = recorded.fault_at + failover.undone_ms * 1e6
    hung = {op.path for op in recorded.applications if op.start < began_before and op.end > fault_end}
    if not (clients := sorted(client_kind_of(path) for path in hung if store_of(path) == failover.store)):
        return
    waited = f"New connections reached {failover.leader}, but the open connections of {join_names(clients)} waited for"
    if failover.traits.removes == "node":
        yield (
            f"{waited} the lost node. Give the clients a deadline for each query, because a proxy on that node "
            "cannot close its connections."
        )
    else:
        yield (
            f"{waited} the old leader until we ended the fault. Give the clients a timeout, or let the proxy close "
            "such connections (in HAProxy: on-marked-down shutdown-sessions, then a reload, not a restart)."
        )
