"""Names of earlier releases that the suite no longer uses. Their old modules still find them here, with a warning."""

from __future__ import annotations

import pkgutil
import time
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

OTHERS_SHARE = 0.25
SUCCESSES = NEEDED = 100
BYSTANDER_SUCCESSES = FEW = GOES_ON = OPEN = 10
LOGINS_WITHOUT_LOAD = 40
STAYS_UP_SUCCESSES = STAYS_UP = 50
STAYS_UP_NS, STAYS_UP_SLOW_NS, LONG_NS = 3_000_000_000, 10_000_000_000, 1_000_000_000
CALM_S = 4.0
CLUSTER_PACE = 2
IN_NAMESPACES = ("clock-jump", "delay", "full-disk", "packet-loss", "slow-disk")
NAMES = ("disk-loss", "isolate", "kill", "pause", "replace-ca", "stop", "switchover", *IN_NAMESPACES)
OF_NODES = {f"node-{name}": name for name in ("isolate", "kill", "pause")}
OF_CLUSTER = ("drain", "injector-down", "pod-delete", "rolling-restart", "scale", "token-revoke")
OF_RELEASE = ("upgrade",)
BY_CLUSTER = (*OF_NODES, *OF_CLUSTER, *OF_RELEASE)
MODULES = {"pod-delete": "pods", "full-disk": "disks", "slow-disk": "disks"}
STORES = ("postgresql", "redis", "vault", "dovecot")
REDIS_WRITES = {"plain": "plain writes", "confirmed": "with WAIT"}
WRONG_DATA = {
    **dict.fromkeys(("transfers", "reads_in_order"), "wrong reads"),
    **dict.fromkeys(("single_leader", "storm_leaders"), "two leaders"),
    **dict.fromkeys(("refused", "no_majority"), "writes that had to be refused"),
    "events_once": "events twice",
    "events_in_order": "events out of order",
    "restored": "a wrong restore",
    "sessions": "broken sessions",
}


def pace(target: Any) -> int:
    """Return the fixed factor on the intervals of a target; a run now chooses it (`runs/rates.py`)."""
    return CLUSTER_PACE if target.kind == "kubernetes" else 1


def paced(target: Any, paths: list[Any]) -> list[Any]:
    """Return the paths with that factor on their intervals."""
    return [replace(path, interval_ms=path.interval_ms * pace(target)) for path in paths]


class Calm:
    """Tells whether every path of a `Companion` has had the successes it needs, and no failure for 4 s."""

    def __init__(self, writers: Any, needed: dict[str, int]) -> None:
        self._writers, self._needed = writers, needed
        self._failed: dict[str, int] = {}
        self._since: dict[str, tuple[float, int]] = {}

    def __call__(self) -> bool:
        calm = [self._calm(path) for path in self._needed]  # check every path each time
        return all(calm)

    def _calm(self, path: str) -> bool:
        now, succeeded, failed = time.monotonic(), self._writers.succeeded(path), self._writers.failed(path)
        if self._failed.get(path) != failed:
            self._failed[path], self._since[path] = failed, (now, succeeded + self._writers.in_flight(path))
        began, had = self._since[path]
        return now - began >= CALM_S and succeeded - had >= self._needed[path]


ROUTES = {
    "postgresql": "chaosblink.products.postgresql.route:PostgresqlRoute",
    "vault": "chaosblink.products.vault.route:VaultRoute",
    "redis": "chaosblink.products.redis.route:RedisRoute",
    "login": "chaosblink.products.identity.route:LoginRoute",
    "mail": "blinkchamber.clients.routes:MailRoute",
    "openid": "chaosblink.products.identity.route:OpenIdRoute",
}
"""The fields that a client's `Spec` had for routes, in their order."""
S = TypeVar("S")


def with_routes_as_arguments(spec: type[S]) -> type[S]:
    """Let `Spec` take and offer routes as fields, as callers and stored files of earlier releases have them."""
    initialise: Any = spec.__init__

    def take_routes(self: Any, *values: Any, **named: Any) -> None:
        named.pop("tidy", None)  # the services' facts have replaced it
        old = dict(zip(ROUTES, values[4:], strict=False)) | {name: named.pop(name) for name in ROUTES.keys() & named}
        routes = {name: route if isinstance(route, dict) else asdict(route) for name, route in old.items() if route}
        initialise(self, *values[:4], **named | {"routes": named.get("routes", {}) | routes})

    def offer_route(self: Any, name: str) -> Any:
        if name not in ROUTES:
            raise AttributeError(name)
        return pkgutil.resolve_name(ROUTES[name]).find(self)

    spec.__init__, spec.__getattr__ = take_routes, offer_route  # type: ignore[method-assign, attr-defined]
    return spec


def with_password_files_as_arguments(spec: type[S]) -> type[S]:
    """Let `ObserverSpec` take two passwords' files as its sixth and seventh fields, as in earlier releases."""
    initialise: Any = spec.__init__

    def take_files(self: Any, *values: Any, **named: Any) -> None:
        old = dict(zip(("redis_password_file", "postgresql_password_file"), values[5:], strict=False))
        redis = named.pop("redis_password_file", old.get("redis_password_file"))
        postgresql = named.pop("postgresql_password_file", old.get("postgresql_password_file"))
        if redis or postgresql:
            named["files"] = {"redis-password": redis or "", "chaos-password": postgresql or ""}
        if redis and not named.get("secrets"):
            named["secrets"] = str(Path(redis).parent)
        initialise(self, *values[:5], *values[7:], **named)

    spec.__init__ = take_files  # type: ignore[method-assign]
    return spec


def password_file(routes: dict[str, dict[str, Any]], secret: str) -> str:
    """Return the file of a chart's password in a `Spec` that has routes instead of services; empty if it has none."""
    route = {"chaos-password": "postgresql", "redis-password": "redis"}.get(secret, "")
    return str(routes.get(route, {}).get("password_file", ""))


def Foreign(target: Any, kind: Any) -> Any:
    """Return a component of this kind; one class now serves every platform."""
    return kind(target)


class Kind(NamedTuple):
    """A kind of server: its usual port, its keys besides those of every kind, and what its Secret must contain."""

    port: int
    required: tuple[str, ...]
    optional: tuple[str, ...]
    credentials: tuple[str, ...]


def kind_of(name: str) -> Kind:
    """Return a kind of server, from the entry that its class declares."""
    components = pkgutil.resolve_name("chaosblink.components")
    entry = components.entry_of(name)
    optional = tuple(key for key in entry.settings if key not in entry.required())
    return Kind(components.KNOWN[name].port, tuple(entry.required()), optional, entry.account)
