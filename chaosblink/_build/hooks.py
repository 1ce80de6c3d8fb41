"""What the build of the engine alone takes from the rest of the checkout. hatchling runs it; nothing imports it."""

from __future__ import annotations

import runpy
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

DATA = ("LICENSE", "experiments/methods", "loadtests", "platform/kubernetes")
"""The paths in a checkout that a package has below `chaosblink/data` (system/locations.py)."""


class Additions(BuildHookInterface):
    """Adds the data and the commit. A source distribution gets them too, so a wheel made from it needs no more."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Add to `build_data` what hatchling shall include; it calls this before it collects the files."""
        package = Path(self.root)
        if version == "editable" or (package / "data").exists():
            return
        self._folder = tempfile.TemporaryDirectory()  # removed with this object
        commit = Path(self._folder.name, "commit.txt")
        commit.write_text(runpy.run_path(str(package / "system" / "version.py"))["commit"]() + "\n")
        build_data["force_include"] |= {str(package.parent / path): f"data/{path}" for path in DATA}
        build_data["force_include"][str(commit)] = "commit.txt"
