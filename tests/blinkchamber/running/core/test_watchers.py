"""A watcher may hang while its server is healthy; `status` reports this before a failover needs the watcher."""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Callable, Iterable

import psutil
import pytest

from chaosblink.platforms import open_target
from tests.support.running.commands import Cli


@pytest.mark.long
def test_a_frozen_watcher_beside_a_healthy_server_is_named(cli: Cli, platform: str) -> None:
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    target = open_target(platform)
    instances = {each.name: each for each in target.instances()}
    # The guard and the follower are the shells with a lasting session. A health check's session names its host and ends
    # at once.
    frozen = [
        _process(target.processes(instances["postgresql-1"]), lambda each: each.name() == "repmgrd"),
        _process(target.processes(instances["postgresql-2"]), _keeps_a_session).parent(),
        _process(target.processes(instances["pgpool-0"]), _keeps_a_session).parent(),
    ]
    # Every standby's repmgrd also queries the primary, so the primary reports it too.
    expected = [
        "postgresql-1 has not heard from its repmgr for 10 s",
        "postgresql-2 has not heard from its guard for 10 s",
        "has not heard from its pgpool-0-follower for 10 s",
    ]
    for process in frozen:
        process.send_signal(signal.SIGSTOP)
    try:
        said = ""
        for _ in range(20):  # `status` itself takes a second
            said = " ".join(cli("status", "--name", platform).stdout.split())
            if all(each in said for each in expected):
                break
    finally:
        for process in frozen:
            process.send_signal(signal.SIGCONT)
    assert [each for each in expected if each not in said] == []
    assert "NOT HEALTHY" not in said
    assert cli("status", "--name", platform, "--within", "30").returncode == 0


def _process(pids: Iterable[int], wanted: Callable[[psutil.Process], bool]) -> psutil.Process:
    """Tolerate processes that end during the check, because many live for only one query."""
    for pid in pids:
        with contextlib.suppress(psutil.NoSuchProcess):
            if wanted(process := psutil.Process(pid)):
                return process
    raise AssertionError(f"none of {pids} is the watcher")


def _keeps_a_session(process: psutil.Process) -> bool:
    return process.name() == "psql" and "-h" not in process.cmdline() and process.parent().name() == "bash"
