"""Finds the stores, which packages name in the entry point `chaosblink.stores`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cache

from chaosblink import plugins
from chaosblink._moved import moved_names
from chaosblink.clients.spec import Spec
from chaosblink.clients.stores.concerns import Concern, Demand, Obstacle
from chaosblink.clients.stores.store import Acknowledged, Settings, Store, Write
from chaosblink.instances import PlatformError

__all__ = ["Acknowledged", "Concern", "Demand", "Obstacle", "Settings", "Store", "Write", "kind", "of", "written_to"]

METHODS = ("writer", "ids", "clean")
PATHS = ("persistent", "fresh")
"""What every store must have, because the promises about outage and loss depend on it."""


def names() -> list[str]:
    """Return the names of all stores that are installed."""
    return list(plugins.installed("stores"))


def is_store(name: str) -> bool:
    """Return whether a name in the history is a store's, or that of one of its sets."""
    return name.partition("-")[0] in names()


def kind(component: str) -> type[Store] | None:
    """Return a component's store; None if it is not one, PlatformError if it is incomplete."""
    return _complete(component, plugins.load("stores", component)) if component in names() else None


@cache
def _complete(name: str, store: type[Store]) -> type[Store]:
    if lacking := next(_lacking(name, store), ""):
        raise PlatformError(f"the store {name} cannot be used: {lacking}; docs/extending.md shows how")
    return store


def _lacking(name: str, store: type[Store]) -> Iterator[str]:
    if not (isinstance(store, type) and issubclass(store, Store) and hasattr(store, "server")):
        yield "make it a subclass of Store, and set its `server`"
    if getattr(store.server, "name", "") != name or not (name.isascii() and name.isalpha() and name.islower()):
        yield "give its entry point and its server one name, in lower-case letters"
    if methods := [each for each in METHODS if getattr(store, each) is getattr(Store, each)]:
        yield f"add {' and '.join(f'the method `{each}`' for each in methods)}"
    if paths := [each for each in PATHS if each not in store.server.intervals]:
        yield f"add {' and '.join(f'the path `{each}`' for each in paths)} to its server's `intervals`"
    if not store.server.leading:
        yield "name the role that accepts writes in its server's `leading`"


def of(spec: Spec, store: str) -> Store:
    """Return a store by its name in the history; ValueError if there is none."""
    if not (found := kind(store.partition("-")[0])):
        raise ValueError(f"unknown store {store!r}")
    return found(spec, store)


def written_to(spec: Spec) -> list[str]:
    """Return the names of all stores that a platform has; each set is one."""
    found: list[str] = []
    for name in (name for name in spec.services or spec.routes if spec.of(name)):
        if store := kind(name):
            sets = sorted({each.ordinal + 1 for each in spec.of(name)})
            found += [f"{name}-{number}" for number in sets] if store.server.has_sets else [name]
    return found


@contextmanager
def guarded(spec: Spec, written: Iterable[str]) -> Iterator[None]:
    """Enter `Store.guarding` for each store among these names."""
    with ExitStack() as guards:
        for name in filter(is_store, dict.fromkeys(written)):
            guards.enter_context(of(spec, name).guarding())
        yield


__getattr__ = moved_names(
    __name__,
    SHIPPED="blinkchamber._retired_clients",
    Postgresql="products.postgresql.store",
    Redis="products.redis.store",
    Vault="products.vault.store",
)
