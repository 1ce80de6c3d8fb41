"""What servers that are no store need outside a cluster, and which servers share a machine."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from typing import TYPE_CHECKING

from chaosblink.components.other_servers import is_other
from chaosblink.instances import PlatformError
from chaosblink.platforms.file.server_keys import READY
from chaosblink.platforms.hosts import reach
from chaosblink.platforms.hosts.process import Process, own_network_id
from chaosblink.platforms.hosts.server import HostedServer

if TYPE_CHECKING:
    from chaosblink.platforms.hosts.target import HostsTarget

READY_WITHIN_S = 10.0
MACHINE = "{ cat /proc/sys/kernel/random/boot_id && readlink /proc/self/ns/net; } 2>/dev/null || uname -n"


def machine_of(server: HostedServer) -> str:
    """Return a text that is the same for all servers of one machine, under whichever names ssh reaches it."""
    return server.shell.run(MACHINE)


def not_ready(target: HostsTarget, component: str) -> Iterator[str]:
    """Yield a line for each of an entry's servers in whose container or on whose machine `ready` fails."""
    words = shlex.split(target.parts[component].written.get(READY, ""))
    for instance in target.instances(component) if words else ():
        name = target.server(instance).name.rpartition("@")[2]
        try:
            target.output_of(instance, [word.replace("{name}", name) for word in words], READY_WITHIN_S)
        except PlatformError:  # its output may hold secrets
            yield f"{instance.name} is not ready ({component}.{READY} fails)"


def network(target: HostsTarget, name: str) -> dict[str, str]:
    """Return how a server is cut off: with its whole machine only if neither the run nor another server is there."""
    server = target.servers[name][1]
    found = server.network()
    if isinstance(server, Process):
        machines = [machine_of(each) for _, each in target.servers.values()]
        alone = found["id"] != own_network_id() and machines.count(machine_of(server)) == 1
        found["cuts"] = "machine" if alone else "processes"
        if not alone:
            server.check_process_cut(found["tool"])
    reach.check_possible(server, found)
    return found


def refusal(target: HostsTarget, name: str, fault: str) -> str:
    """Return why a server that is no store does not allow a fault; empty if it does, or if it is a store's.

    Such a server must not keep the stores from being tested, so `HostsTarget.cannot` does not ask it.
    """
    kind, server = target.servers[name]
    if not is_other(kind):
        return ""
    try:
        if not (why := server.cannot(fault)) and fault == "isolate":
            target.network(name)
    except PlatformError as error:
        return str(error)
    return why
