"""The settings of a round's child processes: where the servers are, whose secrets to use, what to watch."""

from __future__ import annotations

import json
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, replace
from pathlib import Path

from chaosblink.clients import credentials
from chaosblink.clients.spec import (
    EventsRoute,
    LoginRoute,
    MailRoute,
    PathSpec,
    PostgresqlRoute,
    RedisRoute,
    Spec,
    VaultRoute,
    pace,
)
from chaosblink.components.tls import CHEAP_CURVE
from chaosblink.components.vault import is_hashicorp
from chaosblink.observer.spec import AgentCpu, ObserverSpec, Processes
from chaosblink.platforms import PlatformError, Target, entrance, in_cluster

LOOK_EVERY_S = 1.0
"""Seconds between two checks for moved instances."""


def clients(
    target: Target, run: str, folder: Path, paths: list[PathSpec], book: str = "", redis_wait: bool = False
) -> Spec:
    """Return the settings of a client process: login prober or writers, by their paths."""
    secret = _secrets(target)
    return Spec(
        run=run,
        folder=str(folder),
        paths=paths,
        instances=target.instances(),
        postgresql=PostgresqlRoute(*entrance(target, "postgresql"), secret("chaos-password")),
        vault=VaultRoute(
            *entrance(target, "vault"),
            str(target.ca_file),
            secret("chaos-role-id"),
            secret("chaos-secret-id"),
            standby_reads=not is_hashicorp(target.settings),
            curve=CHEAP_CURVE,
        ),
        redis=RedisRoute(secret("redis-password"), "", *entrance(target, "redis-master"), wait=redis_wait),
        login=login_route(target),
        mail=mail_route(target),
        book=book,
        secrets=str(Path(secret("redis-password")).parent),
    )


def events_route(target: Target, since: float) -> EventsRoute:
    """Return how the events of a round are read; `since` is `time.time()` when it began."""
    return EventsRoute(*target.endpoint("postgresql"), _secrets(target)("zitadel-password"), since)


def login_route(target: Target) -> LoginRoute:
    """Return how a browser reaches the identity."""
    return replace(credentials.login_route(target), users=int(target.settings["zitadel"]["env"]["SEED_USERS"]))


def mail_route(target: Target) -> MailRoute | None:
    """Return how mail programs reach the mail fronts; None if mail is switched off."""
    fronts = ",".join(front.address for front in target.instances("mailfront"))
    return MailRoute(fronts, str(target.ca_file), _secrets(target)("user-password")) if fronts else None


def _secrets(target: Target) -> Callable[[str], str]:
    """Return the function that locates a secret's file: child processes get only its path."""
    return lambda name: str(target.secret_file(name))


def observer(target: Target, folder: Path, focus: list[str], book: str = "") -> ObserverSpec:
    """Return an observer's settings."""
    places = {instance.name: target.whereabouts(instance) for instance in target.instances()}
    return ObserverSpec(
        folder=str(folder),
        focus=focus,
        instances=target.instances(),
        processes={name: Processes(**place) for name, place in places.items() if place},
        book=book,
        agents=agents(target),
        ca_file=str(target.ca_file),
        redis_password_file=_secrets(target)("redis-password"),
        postgresql_password_file=_secrets(target)("chaos-password"),
        focus_hz=20.0 / pace(target),
        others_hz=1.0,
        cpu_hz=1.0,  # each sample reads every process of the machine
        run=os.getpid(),
    )


def agents(target: Target) -> AgentCpu | None:
    """Return the agents that measure the pods' CPU; None if the processes are on this machine."""
    if not in_cluster(target):
        return None
    pods: dict[str, list[dict[str, str]]] = {}
    for instance in target.instances():
        if instance.node:
            pods.setdefault(instance.node, []).append(target.pod_reference(instance))
    credentials = target.credentials()
    components = {instance.name: instance.component for instance in target.instances()}
    addresses = {node: address for node, address in target.agent_addresses().items() if node in pods}
    return AgentCpu(str(credentials.tls), str(credentials.token_file), addresses, pods, components)


@contextmanager
def address_book(target: Target, folder: Path) -> Iterator[str]:
    """Keep the current instances in a file for the clients, and yield its path; "" if their addresses never change."""
    if target.kind == "local":
        yield ""
        return
    path, over, written = folder / "instances.json", threading.Event(), ""

    def write() -> None:
        nonlocal written
        now = json.dumps([asdict(instance) for instance in target.instances()])
        if now != written:
            part = path.with_suffix(".part")
            part.write_text(now, encoding="utf-8")
            part.replace(path)
            written = now

    def follow() -> None:
        while not over.wait(LOOK_EVERY_S):
            with suppress(PlatformError):  # keep the last state until the API answers again
                write()

    write()
    thread = threading.Thread(target=follow, daemon=True)
    thread.start()
    try:
        yield str(path)
    finally:
        over.set()
        thread.join(10)
