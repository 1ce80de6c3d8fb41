"""Components: one module per kind of server, and its name here."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from importlib import import_module

from chaosblink.components import plugins
from chaosblink.components.deployment import Deployment
from chaosblink.components.foreign import Foreign, Pooler
from chaosblink.components.server import Bound, Component, Group, Redundancy, Server
from chaosblink.environment import CHART
from chaosblink.instances import PlatformError, is_ours

NAMES = sorted(script.parent.name for script in CHART.glob("files/*/start.sh"))
"""Everything with a start script is a component, with a module and a class of the same name."""

ALL: dict[str, type[Server]] = {
    name: getattr(import_module(f"chaosblink.components.{name}"), name.capitalize()) for name in NAMES
}
LEADING = frozenset(kind.leading for kind in ALL.values()) - {""}
"""Roles that only one instance may have (in Redis: one of a set)."""


class _Every(Mapping[str, type[Server]]):
    """Loads another package's store only when it is needed."""

    _shipped = ALL | {Pooler.name: Pooler}

    def __getitem__(self, name: str) -> type[Server]:
        return self._shipped.get(name) or plugins.store(name).server

    def __iter__(self) -> Iterator[str]:
        return iter(self._shipped | plugins.installed())

    def __len__(self) -> int:
        return len(self._shipped | plugins.installed())


KNOWN = _Every()
"""The components of `ALL`, and those that only a platform file can describe."""


def of(target: Deployment, name: str) -> Component:
    """Return the component of that name; PlatformError for an unknown name."""
    if name not in KNOWN:
        raise PlatformError(f"no component is called {name!r}; there are {', '.join(KNOWN)}")
    return KNOWN[name](target) if is_ours(target) else Foreign(target, KNOWN[name])


__all__ = ["ALL", "KNOWN", "LEADING", "Bound", "Component", "Group", "Redundancy", "Server", "of"]
