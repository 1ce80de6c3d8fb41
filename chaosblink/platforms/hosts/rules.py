"""The firewall rules of a partition, as text for nft and for iptables. They touch no rule of the user's."""

from __future__ import annotations

import ipaddress
import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple


class Direction(NamedTuple):
    """A hook, with the words for this side and the other side of its packets."""

    hook: str
    near: str
    far: str


INBOUND, OUTBOUND = Direction("input", "d", "s"), Direction("output", "s", "d")
SSH = 22


@dataclass(frozen=True, slots=True)
class NetworkCut:
    """Cuts off a whole network: all packets of a container, or the TCP of a machine.

    On a machine, `ssh_port` stays open, and so does UDP, which name servers and most VPNs need.
    `clients` may still reach the server's `ports`.
    """

    token: str
    directions: list[Direction]
    clients: list[str]
    ports: list[int]
    ssh_port: int = 0

    def variables(self) -> dict[str, str]:
        """Return the variables of `cut_off` in scripts/firewall.sh."""
        chains = {direction.hook: list(self._for_nft(direction)) for direction in self.directions}
        return {
            "nft_rules": _table(self.token, chains, priority=-300),
            "iptables_rules": "\n".join(self._for_iptables(4)),
            "ip6tables_rules": "\n".join(self._for_iptables(6)),
        }

    def _for_nft(self, way: Direction) -> Iterator[str]:
        if self.ssh_port:
            yield f"{'iif' if way is INBOUND else 'oif'} lo accept"
            yield "meta l4proto != tcp accept"
            yield from (f"tcp {side}port {_set({SSH, self.ssh_port})} accept" for side in "sd")
        else:  # without root, a published port's connections arrive on the loopback interface too
            yield from ("ip daddr 127.0.0.0/8 accept", "ip6 daddr ::1 accept")
            yield "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept"
        for client in self.clients:
            yield f"{_family(client)} {way.far}addr {client} tcp {way.near}port {_set(self.ports)} accept"
        yield "counter drop"

    def _for_iptables(self, version: int) -> Iterator[str]:
        yield "*filter"
        for way in self.directions:
            chain = f"chaosblink-{self.token}-{way.hook.upper()}"
            yield f":{chain} - [0:0]"
            yield from (f"-A {chain} {spared} -j RETURN" for spared in self._spared(way, version))
            yield f"-A {chain} -j DROP"
            yield f"-I {way.hook.upper()} 1 -j {chain}"
        yield "COMMIT"

    def _spared(self, way: Direction, version: int) -> Iterator[str]:
        if self.ssh_port:
            yield from (f"-{'i' if way is INBOUND else 'o'} lo", "! -p tcp")
            yield from (f"-p tcp --{side}port {port}" for side in "sd" for port in sorted({SSH, self.ssh_port}))
        else:
            yield from ("-d 127.0.0.0/8",) if version == 4 else ("-d ::1", "-p ipv6-icmp")
        for client in (each for each in self.clients if ipaddress.ip_address(each).version == version):
            yield from (f"-{way.far} {client} -p tcp --{way.near}port {port}" for port in self.ports)


class End(NamedTuple):
    """One end of a socket; a listener on all addresses has none."""

    address: str
    port: int

    def matched(self, side: str) -> str:
        """Return the nft expression for packets that have this as their source (`s`) or destination (`d`)."""
        port = f"tcp {side}port {self.port}"
        if not self.address:
            return f"fib {side}addr type local {port}"
        return f"{_family(self.address)} {side}addr {self.address} {port}"

    def takes(self, other: End) -> bool:
        """Return whether this listener serves the other end."""
        return self.port == other.port and self.address in ("", other.address)


class Socket(NamedTuple):
    """A line of `ss -Htanp`."""

    listens: bool
    local: End
    peer: End
    pids: set[int]


def sockets(listing: str) -> list[Socket]:
    """Parse the output of `ss -Htanp`."""
    found = []
    for line in listing.splitlines():
        state, _, _, local, peer, *_ = line.split()
        pids = {int(pid) for pid in re.findall(r",pid=(\d+),", line)}
        found.append(Socket(state == "LISTEN", _end(local), _end(peer), pids))
    return found


def _end(text: str) -> End:
    host, _, port = text.rpartition(":")
    address = host.partition("%")[0].strip("[]").removeprefix("::ffff:")
    return End("" if address in ("*", "0.0.0.0", "::") else address, int(port) if port.isdecimal() else 0)


class Group(NamedTuple):
    """Processes in a control group of their own. A socket that they opened before is known only by its ends."""

    path: str
    """Its path below the root of cgroup v2, which is mounted at `mount`."""
    mount: str
    sockets: list[Socket]

    def matched(self) -> str:
        """Return the nft expression for the packets of sockets that were opened in the group."""
        known_to_nft = os.path.relpath(f"{self.mount}/{self.path}", "/sys/fs/cgroup")
        return f'socket cgroupv2 level {self.path.count("/") + 1} "{known_to_nft}"'


@dataclass(frozen=True, slots=True)
class ProcessCut:
    """Cuts off the TCP of one server that shares its network with others.

    The server still reaches itself. So do the processes of `friends`, and the addresses of `clients`.
    """

    token: str
    directions: list[Direction]
    server: Group
    friends: list[Group]
    clients: list[str]

    def variables(self) -> dict[str, str]:
        """Return the variables of `cut_off` in scripts/firewall.sh."""
        listeners = sorted({each.local for each in self.server.sockets if each.listens})
        outgoing = {each.local for each in self.server.sockets if not any(one.takes(each.local) for one in listeners)}
        mark = f"0x{self.token}"
        chains = {
            "input": [*self._spared(listeners, INBOUND), f"ct mark {mark} accept"],
            "output": [*self._spared(listeners, OUTBOUND), f"ct mark {mark} accept"],
        }
        for way in self.directions:
            ends = [end.matched(way.near) for end in (*listeners, *sorted(outgoing))]
            chains[way.hook] += [
                f"{each} counter drop" for each in (*ends, f"meta l4proto tcp {self.server.matched()}")
            ]
        return {"nft_rules": _table(self.token, chains, priority=-150)}  # after connection tracking

    def _spared(self, listeners: list[End], way: Direction) -> Iterator[str]:
        for listener in listeners:
            for client in self.clients:
                yield f"{_family(client)} {way.far}addr {client} {listener.matched(way.near)} accept"
            for group in (self.server, *self.friends):
                if way is OUTBOUND:
                    yield f"{listener.matched('d')} {group.matched()} ct mark set 0x{self.token}"
                if ports := {each.local.port for each in group.sockets if listener.takes(each.peer)}:
                    yield f"{listener.matched('d')} tcp sport {_set(ports)} accept"
                    yield f"{listener.matched('s')} tcp dport {_set(ports)} accept"


def _table(token: str, chains: dict[str, list[str]], priority: int) -> str:
    lines = [f"table inet chaosblink_{token} {{"]
    for hook, rules in chains.items():
        lines += [f"chain {hook} {{", f"type filter hook {hook} priority {priority}; policy accept;", *rules, "}"]
    return "\n".join([*lines, "}"])


def _family(address: str) -> str:
    """Return nft's name of an address's family; ValueError for any other text, which so never becomes a rule."""
    return "ip" if ipaddress.ip_address(address).version == 4 else "ip6"


def _set(ports: Iterable[int]) -> str:
    return f"{{ {', '.join(map(str, sorted(set(ports))))} }}"
