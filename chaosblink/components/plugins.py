"""Finds the stores that other packages add through an entry point (docs/extending.md)."""

from __future__ import annotations

import os
import sys
from functools import cache
from importlib.metadata import EntryPoint, entry_points
from pathlib import Path
from typing import Any

from chaosblink.environment import DESCRIPTION
from chaosblink.instances import PlatformError

GROUP = "chaosblink.stores"


@cache
def installed() -> dict[str, EntryPoint]:
    """Return the entry points by name. In a run's pod, they include those that came with the platform file."""
    if file := os.environ.get(DESCRIPTION):
        sys.path.append(str(Path(file).parent))
    return {each.name: each for each in entry_points(group=GROUP)}


@cache
def store(name: str) -> Any:
    """Return the class of a store; KeyError if no package has one of this name, PlatformError if it is unusable."""
    point = installed()[name]
    try:
        found = point.load()
        own = found.server.name
    except Exception as error:  # another package's code may raise anything
        why = f"{type(error).__name__}: {error}"
        raise PlatformError(f"the store {name} ({point.value}) cannot be loaded: {why}; repair or remove it") from None
    if own != name or not (name.isascii() and name.isalpha() and name.islower()):
        raise PlatformError(f"the store {name}: give its entry point and its server one name, in lower-case letters")
    return found
