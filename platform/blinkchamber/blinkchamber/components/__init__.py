"""BlinkChamber's kinds of server, one module each."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from blinkchamber.locations import CHART
from chaosblink.components import KNOWN, Server

NAMES = sorted(script.parent.name for script in CHART.glob("files/*/start.sh"))
"""Everything with a start script is a component."""


class _Deployed(Mapping[str, type[Server]]):
    """Imports a component only when it is needed."""

    def __getitem__(self, name: str) -> type[Server]:
        if name not in NAMES:
            raise KeyError(name)
        return KNOWN[name]

    def __iter__(self) -> Iterator[str]:
        return iter(NAMES)

    def __len__(self) -> int:
        return len(NAMES)

    def __or__(self, more: Mapping[str, type[Server]]) -> dict[str, type[Server]]:
        return {**self, **more}


ALL = _Deployed()
