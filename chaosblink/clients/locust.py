"""Builds the command lines with which a run starts Locust, to put load on the platform during a fault.

Locust runs only as a subprocess, because importing it patches the standard library. There are three kinds of load:

- `headless`: a fixed number of simulated users log in again and again (a closed loop);
- `arriving`: new users arrive at a fixed rate, however slow the platform is (an open loop);
- `own`: the user's own locustfile.

Options that Locust does not have, such as `--shape` and `--rate`, are defined by our scripts in `loadtests/`.
"""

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
"""Concurrent users, unless a run chooses fewer. Few are enough, because our own clients do the measuring."""
RETRIES = 2
"""How often an arriving person retries a failed login."""
WORKER_RATE = 300
"""The requests a second that one process sends; that leaves it time for the retries after an outage."""
MASTER_PORT = 5557
"""Locust's default, at which worker pods find their master."""
SCRIPT = LOADTESTS / "locustfile.py"


def environment(target: Target) -> dict[str, str]:
    """Return the variables that our locustfile needs: the platform's addresses and file names, but no secrets."""
    return workload.logins(target).locust_environment()


def alone(target: Target, *options: str) -> list[str]:
    """Return the command line for our locustfile. `alone.py` runs Locust without the user's own Locust settings."""
    return [sys.executable, str(SCRIPT.with_name("alone.py")), *against(target), *options]


def against(target: Target) -> list[str]:
    """Return the options that name the suite's locustfile and the identity server."""
    login_component = workload.logins(target).component
    service = target.services()[login_component]
    first_address = service.address.partition(",")[0]
    scheme = "https" if service.ca_file else "http"
    return ["-f", str(SCRIPT), "--host", f"{scheme}://{authority(first_address, service.port)}"]


def headless(
    target: Target, logins: Path, users: int = USERS, think_s: float = 1.0
) -> tuple[list[str], dict[str, str]]:
    """Return command and environment for a fixed number of users. Each request adds a line to the file `logins`."""
    options = ["--headless", "--users", str(users), "--spawn-rate", str(users), "--shape", "steady"]
    options += ["--think-s", str(think_s)]
    options += ["--logins", str(logins), "--only-summary", "--loglevel", "WARNING"]
    return alone(target, *options), environment(target)


def arriving(target: Target, logins: Path, rate: float, workers: int = 0) -> tuple[list[str], dict[str, str]]:
    """Return command and environment for `rate` requests a second. Without `workers`, use as many as that needs."""
    worker_pods = int(os.environ.get(WORKER_PODS, 0))
    workers = worker_pods or workers or min(math.ceil(rate / WORKER_RATE), most_workers())
    command, variables = headless(target, logins, users=workers)  # one Locust user generates each worker's arrivals
    if worker_pods:
        command += ["--master", "--expect-workers", str(worker_pods), "--together"]
    else:
        command += in_processes(workers)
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
