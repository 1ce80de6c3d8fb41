"""Starts the servers of a new local platform in the order of their dependencies, and sets up Vault and identity.

A component is one kind of server, and an instance is one process of it. The edge is the HAProxy in front of all
servers, and identity is the login server. `target.state` is the platform's folder, which has its scripts and secrets.
"""

from __future__ import annotations

import contextlib
import socket
import subprocess
from collections.abc import Callable

from blinkchamber.chart.zitadel_clients import identity_needs_set_up
from blinkchamber.local import zitadel
from blinkchamber.local.environment import start_script_variables, system_user_of
from blinkchamber.local.layout import COMPONENT_NAMES
from blinkchamber.local.provisioning import chown_tree
from blinkchamber.local.target import LocalTarget
from chaosblink.instances import Instance, PlatformError
from chaosblink.system.state import write_private
from chaosblink.waiting import Timeout, until

Progress = Callable[[str], None]
COMES_UP_WITHIN_S = 90.0
"""Seconds for a component to become healthy: over twice the 40 s that are promised for the whole platform."""


class StartFailed(PlatformError):
    """An instance did not become healthy; carries its name and the last lines of its log."""

    def __init__(self, message: str, instance: str, log: str) -> None:
        super().__init__(message)
        self.instance = instance
        self.log_tail = "\n".join(log.splitlines()[-15:])


def start_servers(target: LocalTarget, progress: Progress) -> None:
    """Start the components in the order of their dependencies; StartFailed with the log of one that stays unhealthy."""
    started: set[str] = set()

    def start(*names: str) -> None:
        started.update(names)
        for name in names:
            for instance in target.instances(name):
                target.start(instance)

    def wait_for(*names: str) -> None:
        for name in names:
            for instance in target.instances(name):
                _until_healthy(target, instance)
            progress(f"  {name} healthy")

    start("vault", "postgresql", "redis", "edge")
    wait_for("redis")
    start("sentinel")
    set_up_vault(target)
    progress("  vault set up")
    wait_for("vault", "postgresql")
    start("pgpool", "identity")
    wait_for("pgpool", "sentinel", "identity", "edge")
    if identity_needs_set_up(target.settings):
        zitadel.set_up(target)
        progress("  identity set up")
    remaining = [name for name in COMPONENT_NAMES if name not in started and target.instances(name)]
    start(*remaining)
    wait_for(*remaining)


def _until_healthy(target: LocalTarget, instance: Instance) -> None:
    """Wait until its health.sh succeeds or, where it has none, until it accepts connections."""
    script = target.state / "files" / instance.component / "health.sh"
    command, variables = target.inside(instance, [str(script)])

    def healthy() -> bool:
        if not script.exists():
            with contextlib.suppress(OSError), socket.create_connection((instance.address, instance.port), timeout=1):
                return True
            return False
        return subprocess.run(command, env=variables, capture_output=True, check=False, timeout=10).returncode == 0

    try:
        until(healthy, COMES_UP_WITHIN_S, f"{instance.name} is healthy", every=0.3)
    except Timeout as timeout:
        message = f"{instance.name} did not come up: {timeout}"
        raise StartFailed(message, instance.name, target.log(instance) or "(no log)") from None


def set_up_vault(target: LocalTarget) -> None:
    """Initialise Vault, give it its policies and secrets, and hand each identity node its AppRole."""
    secrets = target.state / "secrets"
    variables = start_script_variables(target.layout, target.state, target.instances("vault")[0])
    variables |= {"SECRETS": str(secrets), "SETUP_DIR": str(secrets), "SETUP_AUTH": "approle"}
    script = target.state / "files" / "vault" / "setup.sh"
    log = target.state / "logs" / "vault-setup.log"
    with log.open("w") as output:
        done = subprocess.run([script], env=variables, stdout=output, stderr=subprocess.STDOUT, check=False)
    if done.returncode:
        raise StartFailed("vault set-up failed", "vault-setup", log.read_text(errors="replace"))
    for instance in target.instances("identity"):
        its_secrets = target.state / "instances" / instance.name / "secrets"
        for name in ("role-id", "secret-id"):
            write_private(its_secrets / f"approle-{name}", (secrets / f"zitadel-{name}").read_bytes())
        chown_tree(its_secrets, system_user_of(instance))
