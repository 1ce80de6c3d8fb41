"""The work of `chaosblink load`: builds the command of the user's own Locust, or searches for the knee.

The knee is the number of users beyond which throughput stops growing. Each step of the search has its own Locust
process, because importing Locust patches the standard library. A mix is the shares of the users' operations.
"""

from __future__ import annotations

import argparse
import contextlib
import errno
import json
import os
import runpy
import socket
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import psutil

from blinkchamber.load.steps import KNEE_FILE, Knee, Step, knee_of, summarise_step, users_of_steps
from chaosblink import components
from chaosblink.clients.locust import LOCUSTFILE, closed_loop_command, target_options
from chaosblink.instances import PlatformError
from chaosblink.platforms import Target
from chaosblink.runs import load_step
from chaosblink.system import text_files
from chaosblink.system.child_process import ChildProcess


def mixes() -> dict[str, Any]:
    """Return the mixes of loadtests/mix.py by name; that folder is for Locust and not a package."""
    found: dict[str, Any] = runpy.run_path(str(LOCUSTFILE.with_name("mix.py")))["MIXES"]
    return found


def locust_command(target: Target, *options: str) -> list[str]:
    """Return the command line for the user's own Locust against the platform's edge, with these options."""
    return [str(Path(sys.executable).parent / "locust"), *target_options(target), *options]


def check_ports(options: Sequence[str]) -> None:
    """Raise PlatformError if a port that Locust needs with these options is taken."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    for flag in ("--headless", "--worker", "--master"):
        parser.add_argument(flag, action="store_true")
    parser.add_argument("--web-host", default="*")
    parser.add_argument("--web-port", "-P", default=os.environ.get("LOCUST_WEB_PORT", "8089"))
    parser.add_argument("--master-bind-host", default="*")
    parser.add_argument("--master-bind-port", default=os.environ.get("LOCUST_MASTER_BIND_PORT", "5557"))
    chosen = parser.parse_known_args(options)[0]
    if not (chosen.headless or chosen.worker or os.environ.get("LOCUST_HEADLESS")):
        _check_port("--web-port", chosen.web_host, chosen.web_port)
    if chosen.master:
        _check_port("--master-bind-port", chosen.master_bind_host, chosen.master_bind_port)


def _check_port(option: str, host: str, port: str) -> None:
    if not port.isdecimal():
        return  # Locust reports this error itself
    try:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        socket.create_server(("" if host == "*" else host, int(port)), family=family).close()
    except (OSError, OverflowError) as error:
        taken = isinstance(error, OSError) and error.errno == errno.EADDRINUSE
        why = "is taken by another program" if taken else f"of {host} cannot be used ({error})"
        raise PlatformError(f"port {port} {why}: choose another with {option}") from None


WARM_UP_S = 3.0
"""Seconds to ignore after a step's first request, while users start and connections and caches are cold."""
START_WITHIN_S = 60.0
"""Timeout in seconds for a Locust process's first request."""


@dataclass(frozen=True, slots=True)
class KneeSearch:
    """The search: measured seconds per step, users in the first and the largest step, and the mix."""

    seconds: float = 12.0
    first: int = 1
    most: int = 64
    mix: str = "everyday"


def find_knee(target: Target, folder: Path, plan: KneeSearch, progress: Callable[[str], None]) -> Path:
    """Increase the users until `knee_of` finds the limit; write `knee.json` to the folder and return its path.

    PlatformError if a step has no usable result, because then the platform's capacity is unknown.
    """
    folder.mkdir(parents=True, exist_ok=True)
    steps: list[Step] = []
    reached: Knee | None = None
    for users in users_of_steps(plan.first, plan.most):
        steps.append(_run_step(target, folder, plan, users))
        progress(_one_line(steps[-1]))
        reached = knee_of(steps)
        if reached:
            break
    file = folder / KNEE_FILE
    file.write_text(json.dumps(_knee_file_content(target, plan, steps, reached), indent=1) + "\n", encoding="utf-8")
    return file


def _one_line(step: Step) -> str:
    """Return a step's figures in one line."""
    return (
        f"{step.users:3d} users: {step.requests_per_s:6.1f} requests/s, {step.logins_per_s:5.2f} logins/s, median"
        f" {step.median_ms:5.1f} ms, p95 {step.p95_ms:6.1f} ms, {step.failed} failed; generator"
        f" {step.generator_cores:.2f} of {step.machine_cores:.2f} busy cores"
    )


def summarise_knee_file(file: Path) -> str:
    """Return the two lines that sum up a knee.json for the terminal."""
    result = json.loads(file.read_text(encoding="utf-8"))
    at_knee = result["knee"]
    knee_line = (
        f"knee: {at_knee['users']} users, {at_knee['requests_per_s']:.0f} requests/s; {at_knee['why']}"
        if at_knee
        else f"no knee up to {result['steps'][-1]['users']} users"
    )
    per_core = result["generator"]["requests_per_core"]
    return f"{knee_line}\none core of load generator drives {per_core:.0f} requests/s of this mix"


def _run_step(target: Target, folder: Path, plan: KneeSearch, users: int) -> Step:
    """Run Locust with this many users, and return the step's figures."""
    request_log = folder / f"users-{users:03d}.jsonl"
    log = folder / f"users-{users:03d}.log"
    for earlier in (request_log, log):
        earlier.unlink(missing_ok=True)
    arguments, variables = closed_loop_command(target, request_log, users, think_s=0)
    with ChildProcess("locust", [*arguments, "--mix", plan.mix], log, variables) as locust:
        load_step.wait_for_first_request(
            locust, request_log, START_WITHIN_S, f"Locust's first request with {users} users"
        )
        try:
            measured = load_step.measure(locust, request_log, WARM_UP_S, plan.seconds)
        except PlatformError:
            raise PlatformError(f"Locust ended early; see {log}") from None
    try:
        return summarise_step(users, measured)
    except ValueError as error:
        raise PlatformError(f"{error}; see {log}") from None


def _knee_file_content(target: Target, plan: KneeSearch, steps: list[Step], reached: Knee | None) -> dict[str, Any]:
    """Return the content of `knee.json`."""
    at_knee = next((step for step in steps if reached and step.users == reached.users), steps[-1])  # else the last
    version = "unknown"
    with contextlib.suppress(Exception):  # the measurement is worth storing without the version
        version = components.for_target(target, "identity").version()
    return {
        "format": text_files.FORMAT_VERSION,
        "wall": time.strftime("%Y-%m-%dT%H:%M:%S%z"),
        "target": target.kind,
        "cores": psutil.cpu_count(),
        "identity": version,
        "mix": {"name": plan.mix, "shares_per_cent": dict(mixes()[plan.mix].shares)},
        "seconds_of_a_step": plan.seconds,
        "think_s": 0,
        "steps": [asdict(step) for step in steps],
        "knee": asdict(reached) if reached else None,
        "generator": {
            "requests_per_core": round(at_knee.requests_per_generator_core, 1),
            "how": "requests a second at the knee divided by the cores the Locust process used meanwhile",
        },
    }
