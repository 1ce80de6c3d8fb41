"""Components: the kinds of server that packages add through entry points, each imported only when it is needed."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from chaosblink.components import other_servers
from chaosblink.components.deployment import Abilities, Deployment
from chaosblink.components.entry import Entry, Setting
from chaosblink.components.server import Server
from chaosblink.instances import PlatformError
from chaosblink.system.plugins import installed, load

LEADING = frozenset({"leader", "primary", "master"})
"""The names of the role that only one instance may have, or one of each set."""


class _Installed(Mapping[str, type[Server]]):
    """The classes of the entry points `chaosblink.components`, and the servers of `chaosblink.stores`.

    It also finds the classes for a platform file's `servers`, but does not list them.
    """

    def __getitem__(self, name: str) -> type[Server]:
        if other := other_servers.class_of(name):
            return other
        kind: type[Server] = load("components", name) if name in installed("components") else store_class(name).server
        return kind

    def __contains__(self, name: object) -> bool:
        return name in installed("components") or name in installed("stores") or bool(other_servers.class_of(str(name)))

    def __iter__(self) -> Iterator[str]:
        return iter(dict.fromkeys([*sorted(installed("components")), *installed("stores")]))

    def __len__(self) -> int:
        return sum(1 for _ in self)


def store_class(name: str) -> Any:
    """Return the class that an entry point of `chaosblink.stores` names; PlatformError if it is incomplete."""
    store = load("stores", name)
    if not (hasattr(store, "server") and hasattr(store, "lacks")):
        lacking = "make it a subclass of Store, and set its `server`"
    elif getattr(store.server, "name", "") != name or not (name.isascii() and name.isalpha() and name.islower()):
        lacking = "give its entry point and its server one name, in lower-case letters"
    else:
        lacking = store.lacks()
    if lacking:
        raise PlatformError(f"the store {name} cannot be used: {lacking}")
    return store


KNOWN = _Installed()


def describable() -> list[str]:
    """Return the kinds of server that a platform file can describe: stores, and components that declare an entry."""
    return [name for name in KNOWN if name in installed("stores") or KNOWN[name].entry is not Entry]


def entry_of(name: str) -> type[Entry]:
    """Return what a platform file may say about a kind of server; a store's `options` are settings too."""
    declared = KNOWN[name].entry
    options = {} if name in installed("components") or other_servers.class_of(name) else load("stores", name).options
    settings = {key: Setting("one line of text", default=default) for key, default in options.items()}
    return type(declared.__name__, (declared,), {"settings": {**settings, **declared.settings}})


def classes(target: object) -> Mapping[str, type[Server]]:
    """Return the classes that check a platform's components: its `component_classes`, or else the installed ones."""
    return KNOWN if (own := Abilities(target).component_classes) is None else own


def of(target: Deployment, name: str) -> Server:
    """Return the component of that name; PlatformError for an unknown name."""
    if name not in KNOWN:
        raise PlatformError(f"no component is called {name!r}; there are {', '.join(KNOWN)}")
    return (classes(target).get(name) or KNOWN[name])(target)


def store_for(name: str) -> str:
    """Return the component whose writes show a fault in this one: the store behind it, or else itself."""
    return (name in KNOWN and KNOWN[name].store_behind) or name
