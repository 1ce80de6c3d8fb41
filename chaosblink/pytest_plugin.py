"""The pytest plugin: the fixture `chaos`, its options, and a session's report (docs/guides/pytest.md).

pytest loads it in every project, so it imports the rest of the engine only when a test uses the fixture.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Generator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from chaosblink.testing import Chaos

UNDER_WAY = "chaosblink_session"
"""The attribute of pytest's configuration with the `chaosblink run` after whose rounds the tests run."""
SHARED = pytest.StashKey[Path]()
"""The folder that a session shares with its xdist workers and its runs. It exists only once it is needed."""
_CHAOS = pytest.StashKey["Chaos"]()


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add our options, all with one prefix."""
    group = parser.getgroup("chaosblink", "faults under load (the fixture `chaos`)")
    platform, options = "the platform file that names your servers", "further options of `chaosblink run`"
    group.addoption("--chaos-platform", metavar="FILE", help=platform)
    group.addoption("--chaos-yes", action="store_true", help="allow faults on the servers of that file")
    group.addoption("--chaos-strict", action="store_true", help="fail instead of skipping if a time cannot be judged")
    group.addoption("--chaos-options", action="append", default=[], metavar="'OPTIONS'", help=options)
    parser.addini("chaos_platform", platform)
    parser.addini("chaos_options", options)


def pytest_configure(config: pytest.Config) -> None:
    """Name the shared folder; only the process that sees all results writes the report."""
    if worker := getattr(config, "workerinput", None):
        config.stash[SHARED] = Path(worker[__name__])
    else:
        config.stash[SHARED] = Path(tempfile.gettempdir(), f"chaosblink-pytest-{os.urandom(12).hex()}")
        config.pluginmanager.register(_Reporter())


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:
    """Give an xdist worker the shared folder."""
    node.workerinput[__name__] = str(node.config.stash[SHARED])


@pytest.fixture(scope="session")
def chaos(pytestconfig: pytest.Config) -> Chaos:
    """Inject faults under load: `chaos.run(EXPERIMENT)`, or `with chaos.during(EXPERIMENT) as fault`."""
    from chaosblink.testing import Chaos

    made = Chaos(pytestconfig, pytestconfig.stash[SHARED], getattr(pytestconfig, UNDER_WAY, None))
    return pytestconfig.stash.setdefault(_CHAOS, made)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Note which experiment a test is about, and add its rounds to a failure."""
    report = yield
    if hasattr(item.config, UNDER_WAY):
        vars(report)["chaos_experiment"] = str(getattr(getattr(item, "cls", None), "experiment", ""))
    if _CHAOS in item.config.stash and "chaos" in getattr(item, "fixturenames", ()):
        item.config.stash[_CHAOS]._annotate(item, report)
    return report


class _Reporter:
    """Collects the results of the tests with faults, and every failure, so that the page agrees with the exit code."""

    def __init__(self) -> None:
        self._reports: list[pytest.TestReport] = []
        self._summary = ""

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed or hasattr(report, "chaos_experiment"):
            self._reports.append(report)

    @pytest.hookimpl(trylast=True)  # the last fixtures and xdist's workers end first
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        shared, under_way = session.config.stash[SHARED], getattr(session.config, UNDER_WAY, None)
        if not under_way and not shared.exists():
            return
        from chaosblink.testing import conclusion

        if under_way:
            conclusion.record(under_way.folder, self._reports)
        else:
            session.exitstatus, self._summary = conclusion.conclude(shared, self._reports, session.exitstatus)

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        if self._summary:
            terminalreporter.section("chaosblink")
            terminalreporter.line(self._summary)
