"""Runs test files with pytest: the product's suites and the users' own, whatever the caller's settings are."""

from __future__ import annotations

import os
import sys
from collections.abc import Generator, Iterable
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.locations import SUITES
from chaosblink.locations import ROOT
from chaosblink.pytest_plugin import UNDER_WAY
from chaosblink.runs.for_pytest import PYTEST

_FAILOVER = [f"suites/{name}/test_failover.py" for name in ("identity", "postgresql", "redis", "vault")]
SHIPPED = ("test_conformance*.py", "findings/*", "procedures/*", "test_promises.py", "*/test_soak.py", *_FAILOVER)
"""The product's own suites; all other files are the users' rules for experiments (docs/extending.md)."""
SESSION = pytest.StashKey[Any]()
"""The current run. The engine's plugin, which must work without this package, reads `UNDER_WAY`."""
INTERRUPTED = 130


class _Run:
    """A pytest plugin that tells Ctrl-C from an exit by the tests, and gives the current run to fixtures."""

    def __init__(self, session: object) -> None:
        self._session, self.interrupted = session, False

    @pytest.hookimpl(tryfirst=True)
    def pytest_load_initial_conftests(self) -> None:
        """Keep the import hooks for old names ahead of pytest's, which claims every package that has a plugin."""
        sys.meta_path.sort(key=lambda finder: finder.__module__ != "blinkchamber._moved")

    def pytest_configure(self, config: pytest.Config) -> None:
        """Called by pytest before it collects anything."""
        if self._session:
            config.stash[SESSION] = vars(config)[UNDER_WAY] = self._session

    def pytest_keyboard_interrupt(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        """Called by pytest for both: its own exit code is 2 for either."""
        self.interrupted = isinstance(excinfo.value, KeyboardInterrupt)


class _SaidOnce:
    """A pytest plugin that keeps our tests of failovers from repeating what a run's verdicts already say.

    They assert promises. If one counted twice, `--slow-machine` or a known failure would cover only half of it.
    """

    def __init__(self, session: Any) -> None:
        self._session = session

    def pytest_collection_modifyitems(self, items: list[Any]) -> None:
        items[:] = [each for each in items if not _is_ours(each) or self._is_sound(each.module.EXPERIMENT)]

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if report.skipped and _is_ours(item):
            vars(report).pop("chaos_experiment", None)  # the engine's plugin then stores no result
        return report

    def _is_sound(self, experiment: str) -> bool:
        if experiment not in self._session.experiments:
            return False
        return all(each.verdict not in ("fail", "unknown") for each in self._session.recording(experiment).verdicts)


def _is_ours(item: pytest.Item) -> bool:
    return any(map(item.path.match, _FAILOVER)) and hasattr(getattr(item, "module", None), "EXPERIMENT")


def try_files(
    files: Iterable[Path], options: Iterable[str], plugins: Iterable[object] = (), session: object = None
) -> int:
    """Run pytest on test files and return its exit code, 130 when it was interrupted."""
    fixed = ["-c", os.devnull, f"--rootdir={ROOT}", f"--confcutdir={ROOT}", "-o", f"pythonpath={ROOT}"]
    fixed += ["--import-mode=importlib", "-p", "no:cacheprovider", "-W", "ignore::pytest.PytestAssertRewriteWarning"]
    run = _Run(session)
    code = int(pytest.main([*map(str, files), *fixed, *options], plugins=[run, *plugins]))
    return INTERRUPTED if run.interrupted else code


def own() -> list[Path]:
    """Return the test files that users have added."""
    found = {*SUITES.rglob("test_*.py"), *SUITES.rglob("*_test.py")}
    return sorted(path for path in found if not any(path.match(pattern) for pattern in SHIPPED))


def try_own(session: object) -> int:
    """Run our tests of failovers and the users' own on the current run's rounds; return 0 unless one failed."""
    if PYTEST in os.environ:  # the pytest that started this run chooses the tests
        return 0
    files = [*(ROOT / name for name in _FAILOVER), *own()]
    options = ["-n", "0", "-qq" if len(files) == len(_FAILOVER) else "-q", "-rN", "--tb=line", "--no-header"]
    code = try_files(files, [*options, "--disable-warnings"], [_SaidOnce(session)], session)
    return 0 if code == pytest.ExitCode.NO_TESTS_COLLECTED else code
