"""The experiments and promises of a platform file, and why some of them cannot be run."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from chaosblink.judgement.promises import Promise, load
from chaosblink.platforms.kubernetes.platform_file import Part, Parts, seconds

EXPERIMENTS = {
    "postgresql-primary-kill": ("postgresql", "the PostgreSQL primary"),
    "redis-master-kill": ("redis", "the Redis master"),
    "vault-leader-kill": ("vault", "the Vault leader"),
    "identity-node-kill": ("identity", "an identity node"),
}
"""The kind of server that each one hits, and its victim in a sentence."""
SHARED = {
    **dict.fromkeys(("nothing-acknowledged-is-lost", "one-leader-acknowledges", "one-failover"), ""),
    **dict.fromkeys(("postgresql-reads-never-go-back", "postgresql-transfers-keep-their-total"), ""),
    **dict.fromkeys(("fault-bites", "fault-is-gone", "recording-counts"), ""),
    "below-configured-bound": "the failover settings of a described platform are not known",
    "standbys-keep-up": "a described platform's monitoring is not read",
    "bystanders-keep-writing": "on a described platform, clients write only to the store under fault",
}
"""Promises of platform/promises.yaml that fit any platform, each with the reason if it is not run."""


def lacking(parts: Parts, kind: str) -> str:
    """Return why a kind of server cannot be tested; empty if it can."""
    missing = [each for each in (kind, "sentinel" if kind == "redis" else kind) if each not in parts]
    return f"the platform file describes no {missing[0]}" if missing else ""


def of(parts: Parts, copies: dict[str, int]) -> Iterator[Promise]:
    """Yield the promises of all experiments; `copies` is the number of servers of each kind."""
    for name, (kind, victim) in EXPERIMENTS.items():
        if kind in parts:
            yield from _bounds(name, parts[kind], victim, lacking(parts, "identity"))
    lossy = [name for name, (kind, _) in EXPERIMENTS.items() if kind in parts and parts[kind].may_lose]
    for promise in (each for each in load() if each.id in SHARED):
        about = [name for name in EXPERIMENTS if name in promise.experiments]
        if promise.checker == "durability":
            promise = replace(promise, arguments=promise.arguments | {"copies": copies})
            yield from (_bounded_loss(promise, name, parts[EXPERIMENTS[name][0]]) for name in about if name in lossy)
            about = [name for name in about if name not in lossy]
        if promise.checker == "single_leader":
            about.remove("vault-leader-kill")
            vault = replace(promise, id=f"vault-{promise.id}", experiments=["vault-leader-kill"])
            yield _unless("Vault's answers need not name the server that stored a write", vault)
        why = SHARED[promise.id]
        if promise.component == "postgresql" and "postgresql-primary-kill" in lossy:
            why = why or "it cannot hold if writes are lost, which postgresql.may_lose allows"
        yield _unless(why, replace(promise, experiments=about))


def _bounded_loss(nothing_lost: Promise, experiment: str, part: Part) -> Promise:
    """Return the promise that replaces "nothing is lost" if the file tolerates a loss."""
    killed = f"When {EXPERIMENTS[experiment][1]} is killed"
    return Promise(
        id=f"{part.kind}-loss-is-bounded",
        sentence=f"{killed}, at most the last {{bound}} of writes are lost",
        case_name=f"{killed}, only the last writes are lost",
        component=part.kind,
        experiments=[experiment],
        checker="bounded_loss",
        arguments=nothing_lost.arguments | {"side": "before"},
        bound=1000 * seconds(part.may_lose),
        unit="ms before the fault",
        reason=f"{part.kind}.may_lose",
        source="the platform file",
    )


def _bounds(experiment: str, part: Part, victim: str, no_logins: str) -> Iterator[Promise]:
    def promise(name: str, what: str, checker: str, key: str, **arguments: Any) -> Promise:
        return Promise(
            id=f"{part.kind}-{name}",
            sentence=f"{what} within {{bound}} after {victim} is killed",
            case_name=f"{what} in time after {victim} is killed",
            component=part.kind,
            experiments=[experiment],
            checker=checker,
            arguments=arguments,
            bound=1000 * seconds(getattr(part, key)),
            unit="ms",
            reason=f"{part.kind}.{key}",
            source="the platform file",
        )

    if part.kind != "identity":
        paths = ["{store}/persistent", "{store}/fresh"]
        yield promise("writes-within", "Writes succeed again", "outage", "back_within", paths=paths)
    yield _unless(no_logins, promise("logins-within", "Logins succeed again", "outage", "back_within", paths=["login"]))
    yield promise("redundant-within", "Every server is back in service", "redundancy", "redundant_within")


def _unless(why: str, promise: Promise) -> Promise:
    return replace(promise, checker="not_run", arguments={"why": why}) if why else promise
