"""The command lines of Locust beside a round; it is never imported, because it patches the standard library."""

from __future__ import annotations

import sys
from pathlib import Path

from chaosblink.clients import workload
from chaosblink.instances import authority
from chaosblink.locations import LOADTESTS
from chaosblink.platforms import Target

USERS = 2
"""Concurrent users during chaos, unless a run chooses fewer. They only confirm the prober."""
SCRIPT = LOADTESTS / "locustfile.py"


def environment(target: Target) -> dict[str, str]:
    """Return the environment for Locust's users: the edges and file names, but no secrets."""
    return workload.logins(target).locust_environment()


def alone(target: Target, *options: str) -> list[str]:
    """Return the command line for the suite's own load, which ignores the user's Locust settings."""
    return [sys.executable, str(SCRIPT.with_name("alone.py")), *against(target), *options]


def against(target: Target) -> list[str]:
    """Return the options that name the suite's locustfile and the identity server."""
    found = target.services()[workload.logins(target).component]
    place = authority(found.address.partition(",")[0], found.port)
    return ["-f", str(SCRIPT), "--host", f"{'https' if found.ca_file else 'http'}://{place}"]


def headless(
    target: Target, logins: Path, users: int = USERS, think_s: float = 1.0
) -> tuple[list[str], dict[str, str]]:
    """Return command and environment for the load during an experiment; each request adds a line to `logins`."""
    options = ["--headless", "--users", str(users), "--spawn-rate", str(users), "--shape", "steady"]
    options += ["--think-s", str(think_s)]
    options += ["--logins", str(logins), "--only-summary", "--loglevel", "WARNING"]
    return alone(target, *options), environment(target)


def own(locustfile: Path, history: Path) -> tuple[list[str], dict[str, str]]:
    """Return command and environment for the user's own locustfile; each request adds a line to `history`."""
    return own_command(locustfile, SCRIPT.with_name("own_requests.py")), {"OWN_HISTORY": str(history)}


def own_command(*files: Path) -> list[str]:
    """Return the command line for the user's own locustfile, and the suite's files that are loaded after it."""
    options = ["--headless", "--users", str(USERS), "--spawn-rate", str(USERS), "--only-summary"]
    options += ["--loglevel", "WARNING", "-f", ",".join(map(str, files))]
    return [sys.executable, str(SCRIPT.with_name("own_load.py")), *options]
