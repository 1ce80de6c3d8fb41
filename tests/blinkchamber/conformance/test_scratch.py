"""A scratch server leaves nothing behind, though its start script runs it as a child."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import psutil

from blinkchamber.conformance.scratch import ScratchProcess
from chaosblink.system.environment import server_environment
from chaosblink.waiting import until

SCRIPT = "trap 'kill $!' TERM; sleep 300 & echo $!; wait"


def server_of(log: Path) -> int:
    """Return the pid that the script writes down, once it is no longer a shell, whose trap would swallow SIGTERM."""
    pid = int(until(lambda: log.exists() and log.read_text().strip(), 60, "the server is started"))
    until(lambda: psutil.Process(pid).name() == "sleep", 20, "the server runs")
    return pid


def has_ended(pid: int) -> bool:
    """An orphan stays a zombie if the first process does not reap it, as in many containers."""
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def test_stopping_it_ends_the_server_too(tmp_path: Path) -> None:
    started = ScratchProcess(["sh", "-c", SCRIPT], tmp_path / "log", server_environment())
    server = server_of(tmp_path / "log")
    started.stop()
    until(lambda: has_ended(server), 5, "the server is gone")
    started.stop()


def test_it_ends_with_the_process_that_made_it(tmp_path: Path) -> None:
    maker = (
        "import pathlib, sys, time; from blinkchamber.conformance.scratch import ScratchProcess as Process;"
        "from chaosblink.system.environment import server_environment;"
        "Process(['sh', '-c', sys.argv[1]], pathlib.Path(sys.argv[2]), server_environment()); time.sleep(300)"
    )
    with subprocess.Popen([sys.executable, "-c", maker, SCRIPT, str(tmp_path / "log")]) as process:
        server = server_of(tmp_path / "log")
        process.kill()
    until(lambda: has_ended(server), 5, "the server is gone")
