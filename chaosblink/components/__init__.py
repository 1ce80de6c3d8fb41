"""Finds the components: the kinds of server that packages add through entry points. Each is imported on demand.

A component is a subclass of `Server`, and a store is a component to which the run's clients write. A platform file
describes the user's servers, with one entry for each component.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from chaosblink.components import other_servers, registry
from chaosblink.components.entry import Entry, Setting
from chaosblink.components.registry import store_class as store_class
from chaosblink.components.server import Server
from chaosblink.components.target import Target
from chaosblink.system.plugins import installed, load

LEADING = frozenset({"leader", "primary", "master"})
"""The names of the role that only one instance may have, or one of each set."""


class _Installed(Mapping[str, type[Server]]):
    """The classes of the entry points `chaosblink.components`, and the servers of `chaosblink.stores`.

    It also finds the classes for a platform file's `servers`, but does not list them.
    """

    def __getitem__(self, name: str) -> type[Server]:
        if name not in self:
            raise KeyError(name)
        return other_servers.class_of(name) or registry.server_class(name)

    def __contains__(self, name: object) -> bool:
        return name in installed("components") or name in installed("stores") or bool(other_servers.class_of(str(name)))

    def __iter__(self) -> Iterator[str]:
        return iter(registry.names())

    def __len__(self) -> int:
        return len(registry.names())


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


def classes(target: Target) -> Mapping[str, type[Server]]:
    """Return the classes that check a platform's components: its `component_classes`, or else the installed ones."""
    return KNOWN if target.component_classes is None else target.component_classes


def of(target: Target, name: str) -> Server:
    """Return the component of that name; PlatformError for an unknown name."""
    server_class = other_servers.class_of(name) or registry.server_class(name, target.component_classes)
    return server_class(target)


def store_for(name: str) -> str:
    """Return the component whose writes show a fault in this one: the store behind it, or else itself."""
    return (name in KNOWN and KNOWN[name].store_behind) or name
