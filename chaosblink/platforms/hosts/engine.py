"""The user's own `docker` or `podman`, on the machine that runs its containers."""

from __future__ import annotations

import json
import shlex
from dataclasses import replace
from typing import Any
from urllib.parse import urlsplit

from chaosblink.environment import CALLERS
from chaosblink.instances import PlatformError
from chaosblink.platforms.hosts.shell import Failed, Host, Shell
from chaosblink.platforms.place_keys import CONTAINERS

PROGRAMS = ("docker", "podman")
Inspected = dict[str, Any]
"""What `container inspect` tells about one container."""


def find(entry: dict[str, Any]) -> dict[str, str]:
    """Return `engine` and `ssh` for an entry: the program that answers, and the machine on which it must run.

    A fault is undone by a timer next to the engine. So a context that leads through ssh is followed to its machine.
    """
    host = Host(entry.get("ssh", ""), entry.get("ssh_config", ""), entry.get("sudo", False))
    errors, answering = [], []
    with Shell(host) as shell:
        for program in [entry["engine"]] if "engine" in entry else PROGRAMS:
            if not shell.succeeds(f"command -v {program}"):
                continue
            try:
                there = _machine_of(shell, program)
                shell.run(f"{program} ps --quiet")
            except Failed as error:
                errors.append(str(error))
            else:
                answering.append({"engine": program, "ssh": there.destination})
                if shell.succeeds(_has_first(program, entry)):
                    return answering[-1]
    if answering:
        return answering[0]
    missing = f"{entry.get('engine', 'docker or podman')} is not installed on {host}"
    raise PlatformError(f"no container engine answers: {'; '.join(errors) or missing}")


def _has_first(program: str, entry: dict[str, Any]) -> str:
    """Return the command that tells whether an engine has the entry's first container, if there is a choice."""
    if "engine" in entry or not entry.get(CONTAINERS):
        return "true"
    return f"{shlex.join([program, 'container', 'inspect', '--', next(iter(entry[CONTAINERS]))])} >/dev/null"


def _machine_of(shell: Shell, program: str) -> Host:
    if shell.host.destination:
        return shell.host
    if program == "docker":
        endpoint = shell.run("docker context inspect --format '{{.Endpoints.docker.Host}}' 2>/dev/null || :")
    else:
        endpoint = CALLERS.get("CONTAINER_HOST", "")
        if CALLERS.get("CONTAINER_CONNECTION"):
            raise PlatformError("CONTAINER_CONNECTION names another machine: unset it, and add `ssh: HOST` to the file")
    url = urlsplit(endpoint)
    if url.hostname in (None, "localhost", "127.0.0.1", "::1"):
        return shell.host
    if url.scheme != "ssh":
        why = "where no timer could undo a fault if the connection is lost"
        raise PlatformError(f"{program} leads to {url.hostname}, {why}: add `ssh: {url.hostname}` to the file")
    return replace(shell.host, destination=f"ssh://{url.netloc}")


def inspect(shell: Shell, program: str, names: list[str]) -> list[Inspected]:
    """Return what the engine tells about these containers; PlatformError if one does not exist."""
    command = shlex.join([program, "container", "inspect", "--", *names])
    try:
        return list(json.loads(shell.run(f"{command} 2>/dev/null")))
    except Failed:  # its output holds the variables of the other containers, which may be secret
        why = shell.run(f"{command} 2>&1 >/dev/null || :").partition("\n")[0]
        raise PlatformError(f"{shell.host}: {why}; `{program} ps --all` shows the containers' names") from None


def variables(container: Inspected) -> dict[str, str]:
    """Return a container's environment."""
    return {name: value for name, _, value in (each.partition("=") for each in container["Config"].get("Env") or ())}


def published(container: Inspected, port: int) -> tuple[str, int] | None:
    """Return the address and port on its machine at which a container's port is published; no address means all."""
    bindings = (container["NetworkSettings"].get("Ports") or {}).get(f"{port}/tcp")
    if not bindings:
        return None
    address = bindings[0].get("HostIp", "")
    return "" if address in ("0.0.0.0", "::") else address, int(bindings[0]["HostPort"])


def of_networks(container: Inspected, *keys: str) -> list[str]:
    """Return the values of these keys, such as `IPAddress`, in all networks of a container."""
    networks = (container["NetworkSettings"].get("Networks") or {}).values()
    values = [network.get(key) or [] for key in keys for network in networks]
    return list(dict.fromkeys(each for value in values for each in ([value] if isinstance(value, str) else value)))
