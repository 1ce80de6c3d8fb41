"""Copies the engine's fixture into this package: hatchling's hook, found by this file's name."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

COPIED = ("LICENSE", "chaosblink/pytest_plugin.py", "chaosblink/testing")


class Additions(BuildHookInterface):
    """Adds the copies. A source distribution gets them too, so a wheel made from it needs no checkout."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Add to `build_data` what hatchling shall include; it calls this before it collects the files."""
        if version == "editable":
            raise SystemExit("pytest-chaosblink is a copy of the engine's fixture: install it without --editable")
        if not Path(self.root, "PKG-INFO").exists():
            sources = [Path(self.root).parent / path for path in COPIED]
            build_data["force_include"] |= {str(each): f"pytest_chaosblink/{each.name}" for each in sources}
