"""Finds the TCP connections by which servers reach each other, and tries them from inside their own networks.

This proves that a partition outside a cluster works. A route is a connection that one server can open to another. An
`SocketAddress` is an address with a port. `network` is a dictionary of shell variables from `HostedServer.network`,
which say how the server's network is entered, and whether a partition `cuts` its whole machine or only its processes.

The commands are shell functions in scripts/network.sh. `knock` tries connections and prints those that work, and
`connections` prints the state, near end and far end of each socket. A server's `port` is the one at which this machine
reaches it, which may be a published one, and its `own_port` is the one on which it listens.
"""

from __future__ import annotations

import ipaddress
import shlex
import struct
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import NamedTuple

from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.hosts import lifelines
from chaosblink.platforms.hosts.engine import ADDRESS_KEYS, Container, network_values
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.socket_table import SocketAddress, parse_ss

LISTENING = "0A"
"""The state of a listening socket in /proc/net/tcp."""
ESTABLISHED = "01"
MAX_ROUTES = 8
"""The most routes that are tried from one server to another. Each takes a process."""


def check_partition_possible(server: HostedServer, network: dict[str, str]) -> None:
    """Raise PlatformError unless a server's partition would be safe and complete, and could be proven."""
    if not server.in_network(network, "find_knocker"):
        where = server.entry.get("tools_image") or server.host
        raise PlatformError(f"isolate needs bash, python3 or nc in {where}, to prove that {server.name} is cut off")
    if network.get("cuts") == "machine":
        lifelines.find_lifelines(server.shell)  # raises if our ssh login or a network disk could be cut too
    if network.get("cuts") != "processes":
        arp_filterable_devices(server, network)


def arp_filterable_devices(server: HostedServer, network: dict[str, str]) -> list[str]:
    """Return the devices on which a partition can stop ARP; PlatformError if it must and cannot."""
    if network["tool"] == "nft":
        devices = server.in_network(network, "! filters_frames || devices")  # none if nft is too old for that
        if devices:
            return devices.split()
    has_floating_address = server.in_network(network, "! speaks_vrrp || echo yes")
    if has_floating_address:
        why = f"or {server.name} would claim its floating address while it is cut off"
        raise PlatformError(f"isolate needs nft 1.0.1 and Linux 5.16 on {server.host}, {why}")
    return []


@dataclass(frozen=True, slots=True)
class NetworkView:
    """One server, seen from inside its own network."""

    instance: Instance
    server: HostedServer
    network: dict[str, str]
    group: str = ""
    """The folder of its control group, if a partition knows it by that."""

    @property
    def addresses(self) -> set[str]:
        """Its addresses in its own network."""
        return {*self.ordered_addresses}

    @property
    def ordered_addresses(self) -> list[str]:
        """Its addresses, beginning with the main one."""
        listed = self.network.get("addresses", self.instance.known_as)
        return [each for each in listed.split(",") if _is_external_address(each)]

    def shares_network(self, other: NetworkView) -> bool:
        """Return whether both are processes in one network."""
        return "id" in self.network and self.network["id"] == other.network.get("id")

    def connected_to(self) -> set[SocketAddress]:
        """Return the far ends of the connections that were opened from its network; none while it is down."""
        with suppress(PlatformError):
            rows = self._socket_rows()
            served = {_parse_end(near).port for state, near, _ in rows if state == LISTENING}
            return {_parse_end(far) for _, near, far in rows if _parse_end(near).port not in served}
        return set()

    def listening(self) -> set[int]:
        """Return the ports on which its network accepts connections."""
        return {_parse_end(near).port for state, near, _ in self._socket_rows() if state == LISTENING}

    def _socket_rows(self) -> list[list[str]]:
        return [line.split() for line in self.server.in_network(self.network, "connections").splitlines()]

    def reaches(self, ends: Collection[SocketAddress]) -> set[SocketAddress]:
        """Return the ends that accept a connection from it; PlatformError if none could be tried."""
        by_argument = {f"{each.address}/{each.port}": each for each in ends}
        # Rules may match by control group. So the attempt must come from the server's group, and never from the run's.
        group = f"join_group {shlex.quote(self.group)} || exit" if self.group else "leave_the_run"
        reached = self.server.in_network(self.network, f"{group}\nknock {shlex.join(by_argument)}").split()
        if "done" not in reached:
            raise PlatformError(f"no connection could be tried from {self.instance.name}")
        return {end for argument, end in by_argument.items() if argument in reached}


def view_of(instance: Instance, server: HostedServer, network: dict[str, str]) -> NetworkView:
    """Return a server's view. If we do not know a container's addresses yet, as for a proxy, ask its engine."""
    if isinstance(server, Container) and not instance.known_as:
        instance = replace(instance, known_as=",".join(network_values(server.inspect(), *ADDRESS_KEYS)))
    return NetworkView(instance, server, network)


class Route(NamedTuple):
    """A connection that one server can open to another."""

    source: str
    to: str
    end: SocketAddress

    def __str__(self) -> str:
        return f"{self.source} reaches {self.to} at {self.end.address} port {self.end.port}"


def direct_routes(source: NetworkView, to: NetworkView, connected: set[SocketAddress]) -> list[Route]:
    """Return the routes that a server uses to reach another, as its connections show, and those that it could use."""
    only_of_peer = to.addresses - source.addresses
    used = sorted(end for end in connected if end.address in only_of_peer)
    usual = list(_usual_ends(source, to)) if to.instance.port else []
    ends = list(dict.fromkeys(usual + used))[:MAX_ROUTES]
    return [Route(source.instance.name, to.instance.name, end) for end in ends]


def published_routes(
    source: NetworkView, to: NetworkView, connected: set[SocketAddress], others: list[Instance]
) -> list[Route]:
    """Return the routes by which a server uses the published port of a container, as the run's clients do."""
    if not isinstance(to.server, Container):
        return []
    port = to.instance.port
    is_only_user_of_port = not any(port in (each.port, each.own_port) for each in others)

    def leads_to_container(end: SocketAddress) -> bool:
        if end.port != port or end.address in to.addresses:  # its own addresses are covered by `routes`
            return False
        # If no other server has this port, any address outside the source must be one of the publishing machine.
        return (is_only_user_of_port and _is_external_address(end.address)) or end.address == to.instance.address

    ends = [end for end in connected if leads_to_container(end)]
    if isinstance(source.server, Container):  # its loopback is its own
        ends = [end for end in ends if _is_external_address(end.address)]
    return [Route(source.instance.name, to.instance.name, end) for end in sorted(ends)]


def connections_between(
    server: HostedServer, network: dict[str, str], peers: list[HostedServer]
) -> list[tuple[SocketAddress, SocketAddress]]:
    """Return the near and the far end of each open connection between a server and its peers.

    A container is known by its addresses. A process shares them with other programs, and is known by its sockets.
    """
    if isinstance(server, Container):
        inspected = [each.inspect() for each in peers if isinstance(each, Container)]
        addresses = {address for each in inspected for address in network_values(each, *ADDRESS_KEYS)}
        connections = parse_established(server.in_network(network, "cat /proc/net/tcp*"))
        return [(near, far) for near, far in connections if far.address in addresses]
    of_server = _connections_of(server)
    of_peers_reversed = {(far, near) for peer in peers for near, far in _connections_of(peer)}
    return sorted(of_server & of_peers_reversed)


def _connections_of(server: HostedServer) -> set[tuple[SocketAddress, SocketAddress]]:
    pids = {*map(int, server.shell.run("all_pids").split())}
    return {(each.local, each.peer) for each in parse_ss(server.shell.run("ss -Htnp 2>/dev/null")) if each.pids & pids}


def parse_established(table: str) -> list[tuple[SocketAddress, SocketAddress]]:
    """Return the near and the far end of each open connection in the text of /proc/net/tcp and tcp6."""
    rows = (line.split() for line in table.splitlines())  # number, near end, far end, state, ...
    return [(_parse_end(row[1]), _parse_end(row[2])) for row in rows if row[3:4] == [ESTABLISHED]]


def _usual_ends(source: NetworkView, to: NetworkView) -> Iterator[SocketAddress]:
    """Yield where `source` would reach the server port of `to`, whether it is connected now or not."""
    if isinstance(to.server, Container):
        is_on_same_machine = to.server.host.destination == source.server.host.destination
        if is_on_same_machine:
            yield from (SocketAddress(address, to.instance.own_port) for address in sorted(to.addresses))
    elif to.instance.address in to.addresses or (to.shares_network(source) and not to.server.host.destination):
        yield SocketAddress(to.instance.address, to.instance.port)
    else:  # this machine reaches it through a tunnel or NAT
        own = [each for each in to.ordered_addresses if to.shares_network(source) or each not in source.addresses]
        yield from (SocketAddress(address, to.instance.own_port) for address in own[:1])


def _is_external_address(text: str) -> bool:
    """Return whether a text is an IP address other than a loopback address."""
    return lifelines.is_address(text) and not ipaddress.ip_address(text).is_loopback


def _parse_end(text: str) -> SocketAddress:
    """Parse an end in /proc/net/tcp, which writes an address as words of 32 bits with the lowest byte first."""
    digits, _, port = text.partition(":")
    words = [int(digits[at : at + 8], 16) for at in range(0, len(digits), 8)]
    address = ipaddress.ip_address(struct.pack(f"<{len(words)}I", *words))
    return SocketAddress(str(getattr(address, "ipv4_mapped", None) or address), int(port, 16))
