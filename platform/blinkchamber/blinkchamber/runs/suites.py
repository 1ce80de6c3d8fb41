"""Runs test files with pytest: the product's suites and the users' own, whatever the caller's settings are."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.locations import SUITES
from chaosblink.locations import ROOT

SHIPPED = ("test_conformance*.py", "findings/*", "procedures/*", "test_promises.py", "*/test_soak.py")
"""The product's own suites; all other files are the users' rules for experiments (docs/extending.md)."""
SESSION = pytest.StashKey[Any]()
"""The current run. The root conftest.py, which must work without this package, reads `config.chaosblink_session`."""
INTERRUPTED = 130


class _Run:
    """A pytest plugin that tells Ctrl-C from an exit by the tests, and gives the current run to fixtures."""

    def __init__(self, session: object) -> None:
        self._session, self.interrupted = session, False

    def pytest_configure(self, config: pytest.Config) -> None:
        """Called by pytest before it collects anything."""
        if self._session:
            config.stash[SESSION] = vars(config)["chaosblink_session"] = self._session

    def pytest_keyboard_interrupt(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        """Called by pytest for both: its own exit code is 2 for either."""
        self.interrupted = isinstance(excinfo.value, KeyboardInterrupt)


def try_files(
    files: Iterable[Path], options: Iterable[str], plugins: Iterable[object] = (), session: object = None
) -> int:
    """Run pytest on test files and return its exit code, 130 when it was interrupted."""
    fixed = ["-c", os.devnull, f"--rootdir={ROOT}", f"--confcutdir={ROOT}", "-o", f"pythonpath={ROOT}"]
    fixed += ["--import-mode=importlib", "-p", "no:cacheprovider"]
    run = _Run(session)
    code = int(pytest.main([*map(str, files), *fixed, *options], plugins=[run, *plugins]))
    return INTERRUPTED if run.interrupted else code


def own() -> list[Path]:
    """Return the test files that users have added."""
    found = {*SUITES.rglob("test_*.py"), *SUITES.rglob("*_test.py")}
    return sorted(path for path in found if not any(path.match(pattern) for pattern in SHIPPED))


def try_own(session: object) -> int:
    """Run the users' own suites on the current run and return the exit code: 0 passed or none exist, 1 failed."""
    files = own()
    if not files:
        return 0
    code = try_files(files, ["-n", "0", "-q", "-rN", "--tb=line", "--no-header", "--disable-warnings"], session=session)
    return 0 if code == pytest.ExitCode.NO_TESTS_COLLECTED else code
