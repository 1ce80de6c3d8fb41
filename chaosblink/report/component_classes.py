"""The classes of a recorded run's components, which need not be installed where the run is read."""

from __future__ import annotations

from contextlib import suppress

from chaosblink.components import KNOWN, Server
from chaosblink.instances import PlatformError


def class_of(component: str) -> type[Server]:
    """Return a component's class; the base of all, with its defaults, if it is not installed or cannot be loaded."""
    with suppress(PlatformError):
        if component in KNOWN:
            return KNOWN[component]
    return Server
