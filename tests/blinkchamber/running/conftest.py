"""Real platforms for the tests of these folders, one at a time, because two cores cannot run more.

`core` has what a login needs; `watched` has monitoring and backups as well; `whole` has everything, with TLS towards
every database, and carries no load.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator

import pytest

from tests.support.running.commands import CHAOSBLINK, SMALL, Cli

VALUES = {
    "core": SMALL,
    "watched": "mail.enabled=false,storage.enabled=false",
    "whole": "tls.everywhere=true,redis.sentinel.auth=true",
}
"""By folder."""
PRODUCT = ["--set=vault.product=vault"] if os.environ.get("CI") else []
"""In CI, a failed download must not replace Vault with OpenBao."""


def chaosblink(*arguments: str) -> subprocess.CompletedProcess[str]:
    """Run the command line and return what it printed."""
    return subprocess.run([CHAOSBLINK, *arguments], capture_output=True, text=True, timeout=480, check=False)


class Stage:
    """The current platform; it is removed before the next one starts, whatever tests did to it."""

    def __init__(self) -> None:
        self._folder = ""

    def platform(self, folder: str) -> str:
        """Return the name of the platform for a folder's tests, which is up."""
        name = f"{folder}-{os.getpid()}"
        if folder != self._folder:
            self.clear()
            came_up = chaosblink("up", "--name", name, "--set", VALUES[folder], *PRODUCT)
            assert came_up.returncode == 0, came_up.stdout + came_up.stderr
            self._folder = folder
        return name

    def clear(self) -> None:
        """Remove the platform, if there is one."""
        if self._folder:
            chaosblink("down", "--name", f"{self._folder}-{os.getpid()}")
            self._folder = ""


@pytest.fixture(scope="session")
def stage() -> Iterator[Stage]:
    """The first test that needs a platform brings it up."""
    stage = Stage()
    yield stage
    stage.clear()


@pytest.fixture(scope="session")
def cli() -> Cli:
    """The command line as a function."""
    return chaosblink


@pytest.fixture(scope="module")
def platform(stage: Stage, request: pytest.FixtureRequest) -> str:
    """Name of a platform that is up; needs Debian's packages and, for namespaces, root."""
    return stage.platform(request.path.parent.name)
