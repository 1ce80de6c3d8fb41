"""BlinkChaos: kills the leaders of replicated servers under load, and proves with numbers what held."""

from __future__ import annotations

import importlib
import re
import sys
from pathlib import Path
from typing import Any

__version__ = "0.7.0"
REINSTALL = "this installation has lost its entry points: install it again, in a checkout with `pip install -e .`"


def discover(discover_system: bool = True) -> dict[str, Any]:  # noqa: ARG001 - Chaos Toolkit passes it
    """What `chaos discover chaosblink` lists: the actions, probes and controls of this extension."""
    from chaoslib.discovery.discover import (  # a light import of this package must not load the toolkit
        discover_actions,
        discover_probes,
        initialize_discovery_result,
    )

    found: dict[str, Any] = initialize_discovery_result("chaosblink", __version__, "blinkchamber")
    found["activities"].extend(discover_actions("chaosblink.actions"))
    found["activities"].extend(discover_probes("chaosblink.probes"))
    return found


class _NotInstalled:
    """The last import hook of an installation without entry points, in which the old import paths fail."""

    @staticmethod
    def find_spec(name: str, *_where: object) -> None:
        if name.partition(".")[0] in ("chaosblink", "blinkchamber"):
            raise ModuleNotFoundError(f"No module named {name!r}; {REINSTALL}", name=name)


def _serve_earlier_releases() -> None:
    """Import the modules that keep old imports working: the engine's, and the plug-in's if it is installed.

    Every process runs this, so it reads the one entry point itself: `importlib.metadata` would take ten times as long.
    """
    importlib.import_module("chaosblink._old_names")
    installed = False
    for folder in sys.path:
        for file in Path(folder).glob("chaosblink*.dist-info/entry_points.txt"):
            points = file.read_text("utf-8")
            if point := re.search(r"\[chaosblink\.earlier]\s+\w+ = (\S+)", points):
                importlib.import_module(point[1])
                return
            installed |= "[chaosblink.places]" in points
    if not installed:
        sys.meta_path.append(_NotInstalled)


_serve_earlier_releases()
