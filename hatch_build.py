"""What the build adds to wheels and source distributions: hatchling's hook, found by this file's name."""

from __future__ import annotations

import runpy
import tempfile
import tomllib
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

PACKAGES = ("chaosblink", "platform/blinkchamber", "platform/eventrelay", "platform/identity", "platform/videoapp")
IN_WHEELS = {
    "conftest.py": "chaosblink/data/conftest.py",
    "platform/blinkchamber/blinkchamber": "blinkchamber",
    "platform/eventrelay/eventrelay": "eventrelay",
    "platform/identity/zitadel_standin": "zitadel_standin",
    "platform/videoapp/videoapp": "videoapp",
    # pytest's options for the suites; with what it names, the suite's image can be built from an installed package
    "pyproject.toml": "chaosblink/data/pyproject.toml",
    "README.md": "chaosblink/data/README.md",
    "hatch_build.py": "chaosblink/data/hatch_build.py",
    "constraints.txt": "chaosblink/data/constraints.txt",
}
"""Not listed as `force-include` in pyproject.toml, because an editable install would then copy them too."""


class Additions(BuildHookInterface):
    """Add what a wheel has in other places than the checkout, and the commit for `chaosblink/system/version.py`."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Add to `build_data` what hatchling shall include; it calls this before it collects the files."""
        if version == "editable":
            return
        if self.target_name == "wheel":
            build_data["force_include"] |= IN_WHEELS
        # by its path: the build's environment lacks the library's dependencies
        commit = runpy.run_path(str(Path(self.root, "chaosblink/system/version.py")))["commit"]()
        self._folder = tempfile.TemporaryDirectory()  # removed with this object
        file = Path(self._folder.name, "commit.txt")
        file.write_text(commit + "\n")
        build_data["force_include"][str(file)] = "chaosblink/commit.txt"


class AllPackages(MetadataHookInterface):
    """Gives the whole product the dependencies, programs and entry points of its packages."""

    def update(self, metadata: dict[str, Any]) -> None:
        """Add the lists to the project's table."""
        dependencies: set[str] = set()
        for folder in PACKAGES:
            project = tomllib.loads(Path(self.root, folder, "pyproject.toml").read_text(encoding="utf-8"))["project"]
            dependencies.update(project["dependencies"])
            metadata.setdefault("scripts", {}).update(project.get("scripts", {}))
            for group, points in project.get("entry-points", {}).items():
                metadata.setdefault("entry-points", {}).setdefault(group, {}).update(points)
        metadata["dependencies"] = sorted(dependencies)
