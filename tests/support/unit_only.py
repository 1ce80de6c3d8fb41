"""The pytest plugin of `make check`: a unit test starts no other program, so a test that does is skipped.

Servers, browsers and everything else that Debian provides are programs.
The rule therefore needs no list of tests. A skip works only in the main thread, so start the first program there.
"""

import multiprocessing.util
import sys
from pathlib import Path

import pytest

STARTS = {"subprocess.Popen", "os.exec", "os.fork", "os.forkpty", "os.posix_spawn", "os.system"}
"""Python's audit events for a new process."""
ASKED_IN_PASSING = {"git", "ldconfig", "uname"}
"""Quick programs that libraries and `version.commit` ask, and can do without."""
LINTERS = "test_lint.py"
running = []


def skip_at_a_program(event, arguments):
    if running and event in STARTS and not (arguments and Path(str(arguments[0])).name in ASKED_IN_PASSING):
        pytest.skip("starts a program: `make test` runs it")


def spawn(path, *others, spawn=multiprocessing.util.spawnv_passfds):
    """Stand in for the one way to start a process that has no audit event."""
    skip_at_a_program("subprocess.Popen", [path])
    return spawn(path, *others)


def pytest_collection_finish():
    """Skip a report with rounds before they are read and judged, because that takes seconds."""
    from chaosblink.publish import outputs

    def read_run(folder, read=outputs.read_run):
        if any(folder.glob("*/round-*/history.jsonl")):
            pytest.skip("judges recorded rounds: `make test` runs it")
        return read(folder)

    outputs.read_run = read_run


sys.addaudithook(skip_at_a_program)
multiprocessing.util.spawnv_passfds = spawn


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items):
    items.sort(key=lambda item: item.path.name != LINTERS)  # mypy takes longest, so it starts first


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item):
    running[:] = [item] if item.path.name != LINTERS else []
    try:
        return (yield)
    except Exception as error:
        if isinstance(error.__context__, pytest.skip.Exception):  # a fixture tried to stop what never started
            raise error.__context__ from None
        raise


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown():
    running.clear()
    return (yield)
