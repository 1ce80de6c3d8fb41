"""Stores: one module each, here or in another package. All implement `Store`."""

from __future__ import annotations

from chaosblink.clients.spec import Spec
from chaosblink.clients.stores.concerns import Concern, Demand, Obstacle
from chaosblink.clients.stores.store import Settings, Store
from chaosblink.components import plugins
from chaosblink.products.postgresql.store import Postgresql
from chaosblink.products.redis.store import Redis
from chaosblink.products.vault.store import Vault

__all__ = [
    "SHIPPED",
    "Concern",
    "Demand",
    "Obstacle",
    "Postgresql",
    "Redis",
    "Settings",
    "Store",
    "Vault",
    "kind",
    "names",
    "of",
    "written_to",
]

SHIPPED: dict[str, type[Store]] = {each.server.name: each for each in (Postgresql, Vault, Redis)}


def kind(component: str) -> type[Store] | None:
    """Return a component's store; None if it is not one."""
    return SHIPPED.get(component) or (plugins.store(component) if component in plugins.installed() else None)


def names() -> list[str]:
    """Return the names of all stores that are installed."""
    return list(dict.fromkeys([*SHIPPED, *plugins.installed()]))


def of(spec: Spec, store: str) -> Store:
    """Return a store by its name in the history (`vault`, `redis-2`); ValueError if there is none."""
    if not (found := kind(store.partition("-")[0])):
        raise ValueError(f"unknown store {store!r}")
    return found(spec, store)


def written_to(spec: Spec) -> list[str]:
    """Return the names of all stores that a platform has; each set is one."""
    found: list[str] = []
    for name in (name for name in spec.services or SHIPPED if spec.of(name)):
        if store := kind(name):
            sets = sorted({each.ordinal + 1 for each in spec.of(name)})
            found += [f"{name}-{number}" for number in sets] if store.server.has_sets else [name]
    return found
