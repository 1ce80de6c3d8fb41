"""Finds the stores, which packages name in the entry point `chaosblink.stores`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager

from chaosblink import components
from chaosblink.clients.spec import Spec
from chaosblink.clients.stores.store import Acknowledged, Concern, Demand, Obstacle, Settings, Store, Write, stock_id
from chaosblink.system import plugins

__all__ = [
    "Acknowledged",
    "Concern",
    "Demand",
    "Obstacle",
    "Settings",
    "Store",
    "Write",
    "kind",
    "of",
    "stock_id",
    "written_to",
]


def names() -> list[str]:
    """Return the names of all stores that are installed."""
    return list(plugins.installed("stores"))


def is_store(name: str) -> bool:
    """Return whether a name in the history is a store's, or that of one of its sets."""
    return name.partition("-")[0] in names()


def kind(component: str) -> type[Store] | None:
    """Return a component's store; None if it is not one, PlatformError if it is incomplete."""
    return components.store_class(component) if component in names() else None


def of(spec: Spec, store: str) -> Store:
    """Return a store by its name in the history; ValueError if there is none."""
    if not (store_class := kind(store.partition("-")[0])):
        raise ValueError(f"unknown store {store!r}")
    return store_class(spec, store)


def written_to(spec: Spec) -> list[str]:
    """Return the names of all stores that a platform has; each set is one."""
    stores: list[str] = []
    for name in (name for name in spec.services or spec.routes if spec.of(name)):
        if store := kind(name):
            sets = sorted({each.ordinal + 1 for each in spec.of(name)})
            stores += [f"{name}-{number}" for number in sets] if store.server.has_sets else [name]
    return stores


@contextmanager
def guarded(spec: Spec, written: Iterable[str]) -> Iterator[None]:
    """Enter `Store.guarding` for each store among these names."""
    with ExitStack() as guards:
        for name in filter(is_store, dict.fromkeys(written)):
            guards.enter_context(of(spec, name).guarding())
        yield
