"""Components: one module per kind of server, and its name here."""

from __future__ import annotations

from importlib import import_module

from chaosblink.components.deployment import Deployment
from chaosblink.components.server import Bound, Component, Group, Redundancy, Server
from chaosblink.environment import CHART
from chaosblink.instances import PlatformError

NAMES = sorted(script.parent.name for script in CHART.glob("files/*/start.sh"))
"""Everything with a start script is a component, with a module and a class of the same name."""

ALL: dict[str, type[Server]] = {
    name: getattr(import_module(f"chaosblink.components.{name}"), name.capitalize()) for name in NAMES
}
LEADING = frozenset(kind.leading for kind in ALL.values()) - {""}
"""Roles that only one instance may have (in Redis: one of a set)."""


def of(target: Deployment, name: str) -> Component:
    """Return the component of that name; PlatformError for an unknown name."""
    if name not in ALL:
        raise PlatformError(f"no component is called {name!r}; there are {', '.join(ALL)}")
    return ALL[name](target)


__all__ = ["ALL", "LEADING", "Bound", "Component", "Group", "Redundancy", "Server", "of"]
