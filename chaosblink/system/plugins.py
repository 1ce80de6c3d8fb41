"""Finds what the engine's own products and other packages add through entry points (docs/extending.md)."""

from __future__ import annotations

import os
import sys
from functools import cache
from importlib.metadata import EntryPoint, distributions
from pathlib import Path
from typing import Any

from chaosblink import REINSTALL
from chaosblink.instances import PlatformError
from chaosblink.system.environment import DESCRIPTION

PREFIX = "chaosblink."
_OF_THE_ENGINE = {PREFIX + group for group in ("places", "discovery", "chart_rules", "file_checks")}


@cache
def _entry_points() -> list[EntryPoint]:
    """Read all entry points once. In a run's pod, they include those that came with the platform file.

    PlatformError if some of the engine's own are missing, as in an editable installation of an older checkout.
    Stores and faults would then seem to be unknown, and rules would be left out in silence.
    """
    if file := os.environ.get(DESCRIPTION):
        sys.path.append(str(Path(file).parent))
    found = [point for package in distributions() for point in package.entry_points if point.group.startswith(PREFIX)]
    if not {point.group for point in found} >= _OF_THE_ENGINE:
        raise PlatformError(REINSTALL)
    return found


def installed(group: str) -> dict[str, EntryPoint]:
    """Return the entry points of a group such as `checkers` by name, without importing anything."""
    return dict(_by_name(group))


@cache
def _by_name(group: str) -> dict[str, EntryPoint]:
    return {each.name: each for each in _entry_points() if each.group == PREFIX + group}


def load(group: str, name: str) -> Any:
    """Import one entry point; KeyError if no package has it, PlatformError if it cannot be imported."""
    point = installed(group)[name]
    try:
        return point.load()
    except Exception as error:  # another package's code may raise anything
        what, why = f"the {group.removesuffix('s')} {name} ({point.value})", f"{type(error).__name__}: {error}"
        raise PlatformError(f"{what} cannot be loaded: {why}; repair or remove it") from None


def every(group: str) -> dict[str, Any]:
    """Import all entry points of a group."""
    return {name: load(group, name) for name in installed(group)}
