"""Makes a round's final reads: after recovery, asks every server directly which of the written ids it holds.

A follower is read only once it has caught up with its leader, so that lag does not look like loss.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from chaosblink import components
from chaosblink.clients import paths
from chaosblink.clients.spec import Spec
from chaosblink.clients.stores import Store, is_store
from chaosblink.clients.stores import of as store_named
from chaosblink.clients.stores.store import Reader
from chaosblink.components import asking
from chaosblink.history import FinalRead, store_of
from chaosblink.instances import Instance
from chaosblink.waiting import Timeout, until

ROLE_WITHIN_S = 5.0
_STEPS_DOWN_S = 20.0
"""Seconds for a leader that has just returned to learn of its successor. Until then, its copy is merely outdated."""
_TRIES = 4
"""How often a store is read at most. On a busy machine, a healthy server can miss a question's timeout."""


def stores(spec: Spec) -> list[str]:
    """Return the stores that a spec's paths write to, in order of their first path."""
    used = dict.fromkeys(store_of(path.path) for path in spec.paths)
    return [name for name in used if _reader_of(name)]


def _reader_of(name: str) -> Callable[[Spec, str], Reader] | None:
    if path_kind := paths.kind(name):
        return path_kind.reader
    return store_named if is_store(name) else None


def read_all(spec: Spec) -> list[FinalRead]:
    """Return one read per server and store. A failed read is included as incomplete instead of raising.

    Every replica gets until `spec.final_read_deadline_s` to catch up with its leader.
    """
    names = stores(spec)
    with ThreadPoolExecutor(len(names) or 1) as pool:
        of_stores = [read for reads in pool.map(lambda store: _read_store(spec, store), names) for read in reads]
    kinds = [(path, paths.kind(path.path)) for path in spec.paths]
    return of_stores + [read for path, kind in kinds if kind for read in kind.final_reads(spec, path)]


def _read_store(spec: Spec, store: str) -> list[FinalRead]:
    """Read every server of a store, and start again if a read is incomplete while there is time."""
    deadline = time.monotonic() + spec.final_read_deadline_s
    patient_until = min(deadline, time.monotonic() + _STEPS_DOWN_S)
    for _ in range(_TRIES):
        reads = _read_once(spec, store, patient_until)
        if all(read.complete for read in reads) or time.monotonic() > deadline:
            break
    return reads


def _read_once(spec: Spec, store: str, patient_until: float) -> list[FinalRead]:
    name = store.partition("-")[0]
    server_type, reader = components.KNOWN[name], (_reader_of(store) or store_named)(spec, store)
    members = [one for one in spec.of(name) if name == store or f"{name}-{one.ordinal + 1}" == store]
    roles: dict[Instance, str] = {}

    def undisputed() -> bool:
        roles.update({one: asking.answer(server_type, one, spec.known, ROLE_WITHIN_S).role for one in members})
        return not server_type.leading or [*roles.values()].count(server_type.leading) < 2

    if not undisputed():
        with suppress(Timeout):
            until(undisputed, max(0.0, patient_until - time.monotonic()), "only one server leads", 0.5)
    return read_servers(store, reader, roles)


def read_servers(store: str, reader: Reader, roles: dict[Instance, str]) -> list[FinalRead]:
    """Read a store on servers whose roles are known; never raises, as `read_all`."""
    server_type, members = components.KNOWN[store.partition("-")[0]], list(roles)
    writing_role = "active" if server_type.all_write else server_type.leading
    try:
        positions = [reader.position(one) for one in members if roles[one] and roles[one] == writing_role]
    except Exception as error:  # client libraries raise their own types
        return [failed_read(store, one, roles[one], f"its leader: {type(error).__name__}: {error}") for one in members]
    return [_read(store, one, roles[one], reader, positions) for one in members]


def _read(store: str, instance: Instance, role: str, reader: Reader, positions: list[Any]) -> FinalRead:
    """Read one server after it has reached the `positions` of its leaders."""
    leading = components.KNOWN[instance.component].leading
    follows = bool(leading) and role != leading
    if not role:
        return failed_read(store, instance, role, "no answer")
    if follows and len(positions) != 1:
        return failed_read(store, instance, role, f"{len(positions)} leaders: nothing to wait for")
    try:
        for position in positions if follows or components.KNOWN[instance.component].all_write else ():
            reader.wait(instance, position)
        if follows and isinstance(reader, Store) and not reader.standby_reads:
            return FinalRead(store, instance.name, role, time.monotonic_ns(), sorted(positions[0]), inferred=True)
        at, ids = time.monotonic_ns(), reader.ids(instance)
        removed, why = reader.removed_by_policy(ids) if isinstance(reader, Store) else ([], "")
        return FinalRead(store, instance.name, role, at, ids, removed=removed, removed_why=why)
    except Exception as error:
        return failed_read(store, instance, role, f"{type(error).__name__}: {error}")


def failed_read(store: str, instance: Instance, role: str, why: str) -> FinalRead:
    """Return a read that is incomplete for this reason."""
    return FinalRead(store, instance.name, role, time.monotonic_ns(), [], False, " ".join(why.split())[:200])
