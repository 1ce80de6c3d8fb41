"""BlinkChamber's kinds of server."""

from __future__ import annotations

import importlib
from collections.abc import Iterator, Mapping

from blinkchamber.components.deployed import Deployed
from blinkchamber.locations import CHART
from chaosblink.components import KNOWN, Server
from chaosblink.instances import PlatformError

NAMES = sorted(script.parent.name for script in CHART.glob("files/*/start.sh"))
"""Everything with a start script is a component."""
OF_THE_ENGINE = {name: name for name in ("identity", "postgresql", "redis", "vault")} | {"sentinel": "redis"}
"""The engine's products, each with the module here that has a subclass which knows our chart."""
_WITH_DEFAULTS: dict[type[Server], type[Deployed]] = {}


def _deployed(kind: type[Server]) -> type[Deployed]:
    """Give a plain `Server` the chart's defaults, with the same class each time."""
    if issubclass(kind, Deployed):
        return kind
    if kind not in _WITH_DEFAULTS:
        _WITH_DEFAULTS[kind] = type(kind.__name__, (kind, Deployed), {})
    return _WITH_DEFAULTS[kind]


class _Components(Mapping[str, type[Deployed]]):
    """Imports a component only when it is needed."""

    def __getitem__(self, name: str) -> type[Deployed]:
        if name not in NAMES:
            raise KeyError(name)
        if name in OF_THE_ENGINE:
            return _deployed(getattr(importlib.import_module(f"{__name__}.{OF_THE_ENGINE[name]}"), name.title()))
        if name not in KNOWN:
            raise PlatformError(f"{name} has a start script: name its class in the entry point chaosblink.components")
        return _deployed(KNOWN[name])

    def __iter__(self) -> Iterator[str]:
        return iter(NAMES)

    def __len__(self) -> int:
        return len(NAMES)

    def __or__(self, more: Mapping[str, type[Server]]) -> dict[str, type[Deployed]]:
        return {**self, **{name: _deployed(kind) for name, kind in more.items()}}


ALL = _Components()
