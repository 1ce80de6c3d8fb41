"""Runs the load steps, each in its own Locust process, because importing Locust patches the standard library."""

from __future__ import annotations

import argparse
import contextlib
import errno
import json
import os
import runpy
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import psutil

from blinkchamber.load.steps import Knee, Step, Window, knee, read, summarised, users_of_steps
from chaosblink import components
from chaosblink.clients.locust import SCRIPT, against, alone, environment
from chaosblink.instances import PlatformError
from chaosblink.platforms import Target
from chaosblink.system import text_files
from chaosblink.system.environment import clean
from chaosblink.waiting import until


def mixes() -> dict[str, Any]:
    """Return the mixes of loadtests/mix.py by name; that folder is for Locust and not a package."""
    found: dict[str, Any] = runpy.run_path(str(SCRIPT.with_name("mix.py")))["MIXES"]
    return found


def command(target: Target, *options: str) -> list[str]:
    """Return the command line for the user's own Locust against the platform's edge, with these options."""
    return [str(Path(sys.executable).parent / "locust"), *against(target), *options]


def check_ports(options: Sequence[str]) -> None:
    """Raise PlatformError if a port that Locust needs with these options is taken."""
    told = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    for flag in ("--headless", "--worker", "--master"):
        told.add_argument(flag, action="store_true")
    told.add_argument("--web-host", default="*")
    told.add_argument("--web-port", "-P", default=os.environ.get("LOCUST_WEB_PORT", "8089"))
    told.add_argument("--master-bind-host", default="*")
    told.add_argument("--master-bind-port", default=os.environ.get("LOCUST_MASTER_BIND_PORT", "5557"))
    chosen = told.parse_known_args(options)[0]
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
class Plan:
    """The search: measured seconds per step, users in the first and the largest step, and the mix."""

    seconds: float = 12.0
    first: int = 1
    most: int = 64
    mix: str = "everyday"


def find_knee(target: Target, folder: Path, plan: Plan, progress: Callable[[str], None]) -> Path:
    """Increase the users until `knee` finds the limit; write `knee.json` to the folder and return its path.

    PlatformError if a step has no usable result, because then the platform's capacity is unknown.
    """
    folder.mkdir(parents=True, exist_ok=True)
    steps: list[Step] = []
    found: Knee | None = None
    for users in users_of_steps(plan.first, plan.most):
        steps.append(_step(target, folder, plan, users))
        progress(told(steps[-1]))
        found = knee(steps)
        if found:
            break
    file = folder / "knee.json"
    file.write_text(json.dumps(_described(target, plan, steps, found), indent=1) + "\n", encoding="utf-8")
    return file


def told(step: Step) -> str:
    """Return a step's figures in one line."""
    return (
        f"{step.users:3d} users: {step.requests_per_s:6.1f} requests/s, {step.logins_per_s:5.2f} logins/s, median"
        f" {step.median_ms:5.1f} ms, p95 {step.p95_ms:6.1f} ms, {step.failed} failed; generator"
        f" {step.generator_cores:.2f} of {step.machine_cores:.2f} busy cores"
    )


def concluded(file: Path) -> str:
    """Return the result of a measurement in two lines."""
    said = json.loads(file.read_text(encoding="utf-8"))
    at = said["knee"]
    knee_line = (
        f"knee: {at['users']} users, {at['requests_per_s']:.0f} requests/s; {at['why']}"
        if at
        else f"no knee up to {said['steps'][-1]['users']} users"
    )
    drives = said["generator"]["requests_per_core"]
    return f"{knee_line}\none core of load generator drives {drives:.0f} requests/s of this mix"


def _step(target: Target, folder: Path, plan: Plan, users: int) -> Step:
    logins = folder / f"users-{users:03d}.jsonl"
    logins.unlink(missing_ok=True)
    options = ["--headless", "--only-summary", "--loglevel", "WARNING", "--shape", "steady", "--mix", plan.mix]
    options += ["--users", str(users), "--spawn-rate", str(users), "--think-s", "0", "--logins", str(logins)]
    options += ["--run-time", str(round(START_WITHIN_S + WARM_UP_S + plan.seconds))]
    with (folder / f"users-{users:03d}.log").open("wb") as log:
        process = psutil.Popen(
            alone(target, *options),
            env=clean(**environment(target)),
            stdout=log,
            stderr=subprocess.STDOUT,
        )
        try:
            until(lambda: _begun(process, logins), START_WITHIN_S, f"Locust's first request with {users} users")
            _work(process, WARM_UP_S)
            begin, own, all_cores = time.monotonic_ns(), process.cpu_times(), _busy()
            _work(process, plan.seconds)
            end, own_after, all_after = time.monotonic_ns(), process.cpu_times(), _busy()
        except psutil.NoSuchProcess:
            raise PlatformError(f"Locust ended early; see {log.name}") from None
        finally:
            _end(process)
    seconds = (end - begin) / 1e9
    generator = (own_after.user + own_after.system - own.user - own.system) / seconds
    try:
        return summarised(users, read(logins), Window(begin, end), generator, (all_after - all_cores) / seconds)
    except ValueError as error:
        raise PlatformError(f"{error}; see {log.name}") from None


def _begun(process: psutil.Popen, logins: Path) -> bool:
    if process.poll() is not None:
        raise PlatformError("Locust ended before its first request")
    return logins.exists() and logins.stat().st_size > 0


def _work(process: psutil.Popen, seconds: float) -> None:
    """Let Locust run for this time; NoSuchProcess if it ends earlier."""
    with contextlib.suppress(psutil.TimeoutExpired):
        process.wait(seconds)
        raise psutil.NoSuchProcess(process.pid)


def _end(process: psutil.Popen) -> None:
    """Stop Locust gracefully, so that its users remove their machine users; kill it after 15 s."""
    process.terminate()
    try:
        process.wait(15)
    except psutil.TimeoutExpired:
        process.kill()
        process.wait(5)


def _busy() -> float:
    """Return the machine's busy CPU seconds since boot, on all cores."""
    times = psutil.cpu_times()
    return float(sum(times) - times.idle - getattr(times, "iowait", 0.0) - getattr(times, "guest", 0.0))


def _described(target: Target, plan: Plan, steps: list[Step], found: Knee | None) -> dict[str, Any]:
    at_knee = next((step for step in steps if found and step.users == found.users), steps[-1])
    version = "unknown"
    with contextlib.suppress(Exception):
        version = components.of(target, "identity").version()
    return {
        "format": text_files.FORMAT,
        "wall": time.strftime("%Y-%m-%dT%H:%M:%S%z"),
        "target": target.kind,
        "cores": psutil.cpu_count(),
        "identity": version,
        "mix": {"name": plan.mix, "shares_per_cent": dict(mixes()[plan.mix].shares)},
        "seconds_of_a_step": plan.seconds,
        "think_s": 0,
        "steps": [asdict(step) for step in steps],
        "knee": asdict(found) if found else None,
        "generator": {
            "requests_per_core": round(at_knee.requests_per_generator_core, 1),
            "how": "requests a second at the knee divided by the cores the Locust process used meanwhile",
        },
    }
