"""Lets the tests in suites/ run commands in the servers, and see their secret files' names and their
environments.
"""

from __future__ import annotations

import functools
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple, NoReturn

import pytest

from blinkchamber.cluster.target import ReleaseTarget
from blinkchamber.components.vault import is_upstream
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms import Target

COMMAND_TIMEOUT_S = 20.0
DOES_NOT_APPLY = "does not apply: "
"""Marks the reason of a skip, which is all that pytest hands on."""


def does_not_apply(why: str) -> NoReturn:
    """Skip a test about something that this platform does not have. Any other skipped test should have run."""
    pytest.skip(DOES_NOT_APPLY + why)


def needs_our_chart(target: Target, component: str) -> None:
    if is_upstream(target.settings) and component in ("vault", "injector", "identity"):
        does_not_apply(f"this test describes our chart's pods, and {component} comes from its makers' chart")


def instances_or_skip(target: Target, component: str) -> list[Instance]:
    """Return a component's instances; skip the test if there is none, because a loop over nothing checks nothing."""
    instances = target.instances(component)
    if not instances:
        does_not_apply(f"{component} is not deployed")
    return instances


def run_in_instance(target: Target, instance: Instance, command: list[str]) -> str:
    """Run a command in an instance and return its standard output; PlatformError if it fails.

    Skips the test if the target does not support this. In a cluster, only conformance runs have the right to do it.

    The command's environment is the instance's own: DATA, SECRETS, FILES, ADDRESS (docs/reference/configuration.md).
    """
    if isinstance(target, ReleaseTarget):
        return target.output_of(instance, command)
    command_for_instance = getattr(target, "inside", None)
    if command_for_instance is None:
        does_not_apply(f"a {target.kind} platform does not support commands inside an instance")
    command_line, variables = command_for_instance(instance, command)
    done = subprocess.run(
        command_line, env=variables, capture_output=True, text=True, check=False, timeout=COMMAND_TIMEOUT_S
    )
    if done.returncode:
        raise PlatformError(f"{instance.name}: {command[0]} failed: {' '.join(done.stderr.split())[-300:]}")
    return done.stdout


TOKEN_FILE = "/var/run/secrets/kubernetes.io/serviceaccount/token"
# The shell scripts of an inspection print three sections, separated by the byte 2: the files in $SECRETS, "token" if
# there is one, and the environments. Each environment begins with the byte 1, its folder in /proc, and a zero byte.
LIST_SECRETS_SCRIPT = (
    '[ ! -e "$SECRETS" ] || ls "$SECRETS" || exit; printf "\\002"; '
    f'[ ! -e {TOKEN_FILE} ] || echo token; printf "\\002";'
)
# Only a process's owner may read its environment, and the command runs as the server's user.
DUMP_ENVIRONMENTS_SCRIPT = (
    ' for p in /proc/[0-9]*; do printf "\\001%s\\0" "$p"; cat "$p/environ" 2>/dev/null; done; true'
)


class Inspection(NamedTuple):
    environments: dict[str, bytes]
    """The environment of each process, by its pid and program name."""
    secret_files: frozenset[str]
    token: bool


def inspect_instance(target: Any, instance: Instance) -> Inspection:
    """Inspect an instance once and cache the result, because starting a program there takes 0.3 s in a cluster.

    Short-lived processes may end before they are read. RuntimeError if no environment could be read.
    """
    inspection = _inspect_once(target, instance)
    if not inspection.environments:
        raise RuntimeError(f"{instance.name}: the environment of no process could be read")
    return inspection


def has_token(target: Any, instance: Instance) -> bool:
    """Return whether an instance has a Kubernetes token.

    This needs no environment. The kernel hides that of a process which has changed its user, as Postfix's have.
    """
    return _inspect_once(target, instance).token


@functools.cache
def _inspect_once(target: Any, instance: Instance) -> Inspection:
    is_local = target.kind == "local"
    script = LIST_SECRETS_SCRIPT if is_local else LIST_SECRETS_SCRIPT + DUMP_ENVIRONMENTS_SCRIPT
    file_names, token_marker, dump = run_in_instance(target, instance, ["sh", "-c", script]).split("\2", 2)
    if is_local:  # the processes are on this machine, so we read their environments directly
        environments = dict(filter(None, map(_local_environment, target.processes(instance))))
    else:
        environments = _environments_in(dump)
    return Inspection(environments, frozenset(file_names.split()), bool(token_marker))


def _environments_in(dump: str) -> dict[str, bytes]:
    parts = [text.partition("\0") for text in dump.split("\1")]
    environments = {process: environment.encode() for process, _, environment in parts if environment}
    # Process 1 is the server. Without it, we may have read only the inspection's own processes.
    return environments if "/proc/1" in environments else {}


def component_parameters(components: Iterable[str]) -> list[Any]:
    return [pytest.param(one, marks=pytest.mark.xdist_group(f"look-{one}")) for one in components]


def _local_environment(pid: int) -> tuple[str, bytes] | None:
    proc_folder = Path("/proc", str(pid))
    try:
        return f"{pid} {(proc_folder / 'comm').read_text().strip()}", (proc_folder / "environ").read_bytes()
    except OSError:
        return None
