"""Detects that the user's maintenance has left the platform file out of date, so that we can no longer judge a store.

That happens if it changes our password or the CA, moves the service to a new server, or replaces members. Such a store
is "unseen", and its promises become unknown rather than broken. The record about it has the reason (`why`), and either
the `errors` that our clients now get, the new leader (`moved_to`), or the `retired` servers.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import asdict, replace

from chaosblink import components
from chaosblink.clients import stores, workload
from chaosblink.clients.connections import UNTRUSTED
from chaosblink.clients.stores.store import LockedOut, Store
from chaosblink.components.advice import WRONG_ACCOUNT
from chaosblink.components.questions import Answer
from chaosblink.components.server import Server
from chaosblink.discovery.members import compare_members, discovery_of
from chaosblink.history import MAINTENANCE, FinalRead, Operation, store_of
from chaosblink.instances import ENDPOINT, Instance, PlatformError
from chaosblink.platforms import Target, in_cluster
from chaosblink.platforms.file import rotation
from chaosblink.platforms.file.place_keys import UNLISTED
from chaosblink.platforms.file_target import FileTarget
from chaosblink.recording.round_facts import Unseen
from chaosblink.waiting import Timeout, until

_OTHER_CA = re.compile("certificate verify failed(?!.*(expired|mismatch|not yet valid))")
_NEW_SECRET_WITHIN_S = 5.0
"""Seconds for which a refusal must last, because an agent may be about to replace the secret's file."""


def look(target: Target) -> dict[str, Unseen]:
    """Return the record of each unseen store, by its component."""
    by_store: dict[str, Unseen] = {}

    def admitted() -> bool:
        nonlocal by_store
        assert isinstance(target, FileTarget)
        spec = workload.clients(target, MAINTENANCE, target.state, [])
        every = [stores.of(spec, name) for name in stores.written_to(spec)]
        by_store = {store.server.name: unseen for store in every if (unseen := _of_store(target, store))}
        return not any("errors" in each for each in by_store.values())

    if isinstance(target, FileTarget):
        with suppress(Timeout):
            until(admitted, _NEW_SECRET_WITHIN_S, "the stores admit our clients", every=1.0)
    return by_store


def _of_store(target: FileTarget, store: Store) -> Unseen | None:
    """Return why a store is unseen; None if the platform file still fits it."""
    errors = ""
    try:
        if not store.service.has(ENDPOINT) and (moved := store.unlisted_leader()):
            why = (
                f"the service of {store.server.title} has moved to {moved.name}, which the platform file does not list"
            )
            return {"why": why, "moved_to": asdict(moved)}
    except LockedOut as reason:
        return {"why": str(reason), "errors": [*store.lockout_reasons]}
    except Exception as error:  # client libraries raise their own types; the clients record any outage
        errors = str(error)
    of_store = [
        components.of(target, each) for each in store.spec.services if components.store_for(each) == store.server.name
    ]
    answers = {servers: servers.answers() for servers in of_store}
    errors += "".join(f"\n{answer.trouble}" for each in answers.values() for answer in each.values())
    replaced = (_replaced(target, servers, each) for servers, each in answers.items())
    return _locked_out(target, store, errors) or next(filter(None, replaced), None)


def _locked_out(target: Target, store: Store, errors: str) -> Unseen | None:
    """Explain errors that are due to our stale account. If the CA's file is current, applications fail too."""
    wrong = [pattern for pattern, step in store.server.advice().remedies.items() if step == WRONG_ACCOUNT]
    if any(re.search(pattern, errors, re.IGNORECASE) for pattern in wrong):
        step = "use an account that stays valid" if in_cluster(target) else "keep the current one in a `file:`"
        return {
            "why": f"{store.server.title} no longer accepts our password; {step}",
            "errors": [*store.lockout_reasons],
        }
    if _OTHER_CA.search(errors) and not rotation.is_followed(store.service.ca_file):
        step = "put both CAs into it first" if in_cluster(target) else "keep the current CAs in a `file:`"
        return {
            "why": f"ca.crt no longer fits the certificates of {store.server.title}; {step}",
            "errors": [UNTRUSTED],
        }
    return None


def _replaced(target: FileTarget, servers: Server, answers: dict[Instance, Answer]) -> Unseen | None:
    """Name the new members, if the cluster has one for each server that is out of service, and has dropped those."""
    if in_cluster(target) or not (away := [one for one, answer in answers.items() if answer.trouble]):
        return None
    new, dropped = compare_members(servers, [one for one in servers.instances() if one not in away])
    if dropped != away or len(new) - target.parts[servers.name].written.get(UNLISTED, 0) < len(away):
        return None
    with suppress(PlatformError):  # its machine is gone
        if any(map(target.lifetime, away)):  # it may be starting, under a name that the file does not use
            return None
    retired, successors = [one.name for one in away], ", ".join(map(str, new))
    why = f"{servers.title} has replaced {', '.join(retired)} with {successors}, which the platform file does not list"
    return {"why": why, "retired": retired}


def newcomers(target: Target, unseen: Collection[str]) -> Iterator[str]:
    """Yield a line for each component in sight that has more members than the platform file counts."""
    for kind, part in target.parts.items() if isinstance(target, FileTarget) else ():
        if discovery_of(kind) and part.place != ENDPOINT and components.store_for(kind) not in unseen:
            servers = components.of(target, kind)
            working = [one for one, answer in servers.answers().items() if not answer.trouble]
            new, unmatched = compare_members(servers, working)
            if len(new) - sum(one in working for one in unmatched) > part.written.get(UNLISTED, 0):
                yield f"{servers.title} has members that the platform file does not list: {', '.join(map(str, new))}"


def to_read(listed: list[Instance], unseen: Mapping[str, Unseen]) -> list[Instance]:
    """Return the servers that must have the writes: for a store that has moved, only its new leader."""
    moved = {name: Instance(**each["moved_to"]) for name, each in unseen.items() if "moved_to" in each}
    retired = {name for each in unseen.values() for name in each.get("retired", ())}
    return [*(each for each in listed if each.component not in moved and each.name not in retired), *moved.values()]


def doubted(read: FinalRead, unseen: Mapping[str, Unseen], earlier: list[Operation]) -> FinalRead:
    """Return a read as incomplete if it cannot show a loss. `earlier` are the writes from before the maintenance."""
    if not read.complete or not (record := unseen.get(read.store.partition("-")[0])):
        return read
    if "errors" in record:  # the service may lead elsewhere
        return replace(read, complete=False, why=record["why"])
    if "moved_to" in record and {op.id for op in earlier if store_of(op.path) == read.store}.isdisjoint(read.ids):
        return replace(
            read, complete=False, why="it has none of our earlier writes, so the move may have left them out"
        )
    return read
