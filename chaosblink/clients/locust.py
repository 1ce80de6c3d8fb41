"""The command lines of Locust beside a round; it is never imported, because it patches the standard library."""

from __future__ import annotations

import math
import os
import socket
import sys
from pathlib import Path

from chaosblink.clients import workload
from chaosblink.instances import authority
from chaosblink.platforms import Target
from chaosblink.system.environment import WORKER_PODS
from chaosblink.system.limits import allowed_cores
from chaosblink.system.locations import LOADTESTS

USERS = 2
"""Concurrent users during chaos, unless a run chooses fewer. They only confirm the prober."""
RETRIES = 2
"""How often an arriving person retries a failed login."""
WORKER_RATE = 300
"""The requests a second that one process sends; that leaves it time for the retries after an outage."""
MASTER_PORT = 5557
"""Locust's default, at which worker pods find their master."""
SCRIPT = LOADTESTS / "locustfile.py"


def environment(target: Target) -> dict[str, str]:
    """Return the environment for Locust's users: the edges and file names, but no secrets."""
    return workload.logins(target).locust_environment()


def alone(target: Target, *options: str) -> list[str]:
    """Return the command line for the suite's own load, which ignores the user's Locust settings."""
    return [sys.executable, str(SCRIPT.with_name("alone.py")), *against(target), *options]


def against(target: Target) -> list[str]:
    """Return the options that name the suite's locustfile and the identity server."""
    service = target.services()[workload.logins(target).component]
    place = authority(service.address.partition(",")[0], service.port)
    return ["-f", str(SCRIPT), "--host", f"{'https' if service.ca_file else 'http'}://{place}"]


def headless(
    target: Target, logins: Path, users: int = USERS, think_s: float = 1.0
) -> tuple[list[str], dict[str, str]]:
    """Return command and environment for the load during an experiment; each request adds a line to `logins`."""
    options = ["--headless", "--users", str(users), "--spawn-rate", str(users), "--shape", "steady"]
    options += ["--think-s", str(think_s)]
    options += ["--logins", str(logins), "--only-summary", "--loglevel", "WARNING"]
    return alone(target, *options), environment(target)


def arriving(target: Target, logins: Path, rate: float, workers: int = 0) -> tuple[list[str], dict[str, str]]:
    """Return the same for people who arrive with `rate` requests a second; without `workers`, as many as it needs."""
    pods = int(os.environ.get(WORKER_PODS, 0))
    workers = pods or workers or min(math.ceil(rate / WORKER_RATE), most_workers())
    command, variables = headless(target, logins, workers)
    command += ["--master", "--expect-workers", str(pods), "--together"] if pods else in_processes(workers)
    return [*command, "--rate", str(rate), "--retries", str(RETRIES), "--precedence"], variables


def most_workers() -> int:
    """Return how many processes may generate load: one for every second core."""
    return max(1, int(allowed_cores() / 2))


def in_processes(workers: int) -> list[str]:
    """Return the options with which Locust forks workers. Their master has no password, so it listens on loopback."""
    if workers < 2:
        return []
    with socket.create_server(("127.0.0.1", 0)) as free:
        host, port = free.getsockname()
    master = [f"--master-bind-host={host}", f"--master-bind-port={port}", f"--master-port={port}"]
    return ["--processes", str(workers), "--together", *master]


def own(locustfile: Path, history: Path) -> tuple[list[str], dict[str, str]]:
    """Return command and environment for the user's own locustfile; each request adds a line to `history`."""
    return own_command(locustfile, SCRIPT.with_name("own_requests.py")), {"OWN_HISTORY": str(history)}


def own_command(*files: Path) -> list[str]:
    """Return the command line for the user's own locustfile, and the suite's files that are loaded after it."""
    options = ["--headless", "--users", str(USERS), "--spawn-rate", str(USERS), "--only-summary"]
    options += ["--loglevel", "WARNING", "-f", ",".join(map(str, files))]
    return [sys.executable, str(SCRIPT.with_name("own_load.py")), *options]
