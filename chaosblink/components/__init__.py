"""Components: one module per kind of server, and its name here."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from blinkchamber.locations import CHART
from chaosblink.components import plugins
from chaosblink.components.deployment import Deployment
from chaosblink.components.foreign import Foreign, Pooler
from chaosblink.components.server import Bound, Component, Group, Redundancy, Server
from chaosblink.instances import PlatformError, is_ours
from chaosblink.plugins import load

NAMES = sorted(script.parent.name for script in CHART.glob("files/*/start.sh"))
"""Everything with a start script is a component, with a module and a class of the same name."""


class _Deployed(Mapping[str, type[Server]]):
    """Imports a component only when it is needed."""

    def __getitem__(self, name: str) -> type[Server]:
        if name not in NAMES:
            raise KeyError(name)
        return load("components", name)

    def __iter__(self) -> Iterator[str]:
        return iter(NAMES)

    def __len__(self) -> int:
        return len(NAMES)

    def __or__(self, more: Mapping[str, type[Server]]) -> dict[str, type[Server]]:
        return {**self, **more}


ALL = _Deployed()


def __getattr__(name: str) -> frozenset[str]:
    """Return `LEADING`, the roles that only one instance may have (in Redis: one of a set)."""
    if name != "LEADING":
        raise AttributeError(name)
    return frozenset(kind.leading for kind in ALL.values()) - {""}


class _Every(Mapping[str, type[Server]]):
    """Loads another package's store only when it is needed."""

    def __getitem__(self, name: str) -> type[Server]:
        return Pooler if name == Pooler.name else ALL.get(name) or plugins.store(name).server

    def __iter__(self) -> Iterator[str]:
        return iter(dict.fromkeys([*ALL, Pooler.name, *plugins.installed()]))

    def __len__(self) -> int:
        return sum(1 for _ in self)


KNOWN = _Every()
"""The components of `ALL`, and those that only a platform file can describe."""


def of(target: Deployment, name: str) -> Component:
    """Return the component of that name; PlatformError for an unknown name."""
    if name not in KNOWN:
        raise PlatformError(f"no component is called {name!r}; there are {', '.join(KNOWN)}")
    return KNOWN[name](target) if is_ours(target) else Foreign(target, KNOWN[name])


__all__ = ["ALL", "KNOWN", "Bound", "Component", "Group", "Redundancy", "Server", "of"]
