"""Finds the stores that a maintenance has taken out of our sight: they refuse our account, or have moved."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, replace

from chaosblink import components
from chaosblink.clients import stores, workload
from chaosblink.clients.stores.store import Store, _LockedOut
from chaosblink.components.advice import WRONG_ACCOUNT
from chaosblink.history import MAINTENANCE, FinalRead, Operation, store_of
from chaosblink.instances import ENDPOINT, Instance
from chaosblink.judgement.checkers.round_facts import _Unseen
from chaosblink.platforms import Target, in_cluster
from chaosblink.platforms.file_target import FileTarget
from chaosblink.waiting import Timeout, until

_NEW_SECRET_WITHIN_S = 5.0
"""Seconds for which a refusal must last, because an agent may be about to replace the secret's file."""


def look(target: Target) -> dict[str, _Unseen]:
    """Return why each such store cannot be seen as the platform file describes it, by its component."""
    found: dict[str, _Unseen] = {}

    def admitted() -> bool:
        nonlocal found
        spec = workload.clients(target, MAINTENANCE, target.state, [])
        every = [stores.of(spec, name) for name in stores.written_to(spec)]
        found = {store.server.name: unseen for store in every if (unseen := _of_store(target, store))}
        return not any("errors" in each for each in found.values())

    if isinstance(target, FileTarget):
        with suppress(Timeout):
            until(admitted, _NEW_SECRET_WITHIN_S, "the stores admit our clients", every=1.0)
    return found


def _of_store(target: Target, store: Store) -> _Unseen | None:
    said = ""
    try:
        if not store.service.has(ENDPOINT) and (moved := store._unlisted_leader()):
            why = (
                f"the service of {store.server.title} has moved to {moved.name}, which the platform file does not list"
            )
            return {"why": why, "moved_to": asdict(moved)}
    except _LockedOut as reason:
        return {"why": str(reason), "errors": [*store._refusals]}
    except Exception as error:  # client libraries raise their own types; the clients record any outage
        said = str(error)
    wrong = [pattern for pattern, step in store.server.advice().remedies.items() if step == WRONG_ACCOUNT]
    for name in (each for each in store.spec.services if components.store_for(each) == store.server.name):
        servers = components.of(target, name)
        said += "".join(f"\n{answer.trouble}" for answer in servers.answers().values())
    if not any(re.search(pattern, said, re.IGNORECASE) for pattern in wrong):
        return None
    step = "use an account that stays valid" if in_cluster(target) else "keep the current one in a `file:`"
    return {"why": f"{store.server.title} no longer accepts our password; {step}", "errors": [*store._refusals]}


def to_read(listed: list[Instance], unseen: Mapping[str, _Unseen]) -> list[Instance]:
    """Return the servers that must have the writes: for a store that has moved, only its new leader."""
    moved = {name: Instance(**each["moved_to"]) for name, each in unseen.items() if "moved_to" in each}
    return [*(each for each in listed if each.component not in moved), *moved.values()]


def doubted(read: FinalRead, unseen: Mapping[str, _Unseen], earlier: list[Operation]) -> FinalRead:
    """Return a read as incomplete if it cannot show a loss. `earlier` are the writes from before the maintenance."""
    if not read.complete or not (found := unseen.get(read.store.partition("-")[0])):
        return read
    if "errors" in found:  # the service may lead elsewhere
        return replace(read, complete=False, why=found["why"])
    if {op.id for op in earlier if store_of(op.path) == read.store}.isdisjoint(read.ids):
        return replace(
            read, complete=False, why="it has none of our earlier writes, so the move may have left them out"
        )
    return read
