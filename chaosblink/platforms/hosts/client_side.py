"""Finds the file's proxies and applications, which stay on the clients' side of a partition."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from contextlib import suppress
from urllib.parse import urlsplit

from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.hosts import engine, reach, rules
from chaosblink.platforms.hosts.reach import Station
from chaosblink.platforms.hosts.server import resolved
from chaosblink.platforms.hosts.target import HostsTarget


class ClientSide:
    """The servers that may still connect to one victim."""

    def __init__(self, target: HostsTarget, victim: Instance) -> None:
        every = [_station(target, each) for each in target.instances()]
        [self.victim] = [each for each in every if each.instance.name == victim.name]
        said = {kind: part.is_client for kind, part in target.parts.items() if kind != victim.component}
        doors = set(_doors(target))
        undecided = (each for each in every if said.get(each.instance.component, False) is None)
        kinds = {kind for kind in said if said[kind]} | {
            one.instance.component for one in undecided if _serves(one, doors)
        }
        clients = [each for each in every if each.instance.component in kinds]
        taken = {address for each in every if each not in clients for address in each.addresses}
        self.beside = [each for each in clients if each.shares_network(self.victim)]
        """Those that are processes in the victim's own network."""
        self.addresses = sorted({address for each in clients for address in each.addresses} - taken)
        """The addresses of the others, except any that a peer has too."""
        self.cut_off = [each.instance.name for each in clients if each not in self.beside and each.addresses <= taken]
        """The names of those that no rule can tell from a peer."""
        self.spared = [each.instance.name for each in clients if each.instance.name not in self.cut_off]


def _station(target: HostsTarget, instance: Instance) -> Station:
    server = target.server(instance)
    with suppress(PlatformError):
        return reach.station(instance, server, target.network(instance.name))
    with suppress(PlatformError):  # a server that is no store need not let the suite into its network
        if isinstance(server, engine.Container):
            return reach.station(instance, server, {})
        network, _name, *addresses = server.shell.run("identity").split()
        return Station(instance, server, {"id": network, "addresses": ",".join(addresses)})
    return Station(instance, server, {})


def _doors(target: HostsTarget) -> Iterator[rules.End]:
    """Yield where the run's clients connect: each entry's `service`, and each path's URL."""
    named = [entrance for part in target.parts.values() for entrance in part.entrances]
    for url in (urlsplit(path["url"]) for path in target.parts.paths.values()):
        named.append((url.hostname or "", url.port or (443 if url.scheme == "https" else 80)))
    for host, port in named:
        with suppress(PlatformError):
            yield rules.End(resolved(host), port)


def _serves(station: Station, doors: set[rules.End]) -> bool:
    """Return whether a server is what listens at one of these doors."""
    server = station.server
    with suppress(PlatformError):
        machine = {resolved(server.host.hostname()), *station.addresses}
        if not server.host.destination:
            machine |= {each.address for each in doors if ipaddress.ip_address(each.address).is_loopback}
        ports = {each.port for each in doors if each.address in machine}
        if isinstance(server, engine.Container):
            bindings = (server.inspected()["NetworkSettings"].get("Ports") or {}).values()
            published = {int(each["HostPort"]) for binding in bindings for each in binding or ()}
            return bool(ports & published) or any(each.address in station.addresses for each in doors)
        pids = {*map(int, server.shell.run("all_pids").split())}
        sockets = rules.sockets(server.shell.run("ss -Htanp 2>/dev/null"))
        return any(each.listens and each.local.port in ports and each.pids & pids for each in sockets)
    return False
