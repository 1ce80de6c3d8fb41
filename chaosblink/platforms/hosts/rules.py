"""The packet filter rules of all faults and places, for nft and iptables. They touch no rule of the user's."""

from __future__ import annotations

import ipaddress
import os
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from chaosblink.instances import PlatformError


class Direction(NamedTuple):
    """A hook, with the words for this side and the other side of its packets."""

    hook: str
    near: str
    far: str


INBOUND, OUTBOUND = Direction("input", "d", "s"), Direction("output", "s", "d")
SSH = 22


def directions(inbound: bool, outbound: bool) -> list[Direction]:
    """Return the chosen directions."""
    return [way for way, is_chosen in ((INBOUND, inbound), (OUTBOUND, outbound)) if is_chosen]


class Opening(NamedTuple):
    """Packets that a partition spares: their protocol, far address, and port here or there. Empty means any."""

    protocol: str
    address: str = ""
    near: int = 0
    far: int = 0

    def for_nft(self, way: Direction) -> str:
        """Return the expression that matches them."""
        address = [f"{_family(self.address)} {way.far}addr {self.address}"] if self.address else []
        ports = [f"{self.protocol} {side}port {port}" for side, port in self._ports(way)]
        return " ".join([*address, f"meta l4proto {self.protocol}", *ports])

    def for_iptables(self, way: Direction) -> str:
        """Return the options that match them."""
        address = [f"-{way.far} {ipaddress.ip_address(self.address)}"] if self.address else []
        return " ".join([*address, f"-p {self.protocol}", *(f"--{side}port {port}" for side, port in self._ports(way))])

    def _ports(self, way: Direction) -> list[tuple[str, int]]:
        return [(side, port) for side, port in ((way.near, self.near), (way.far, self.far)) if port]


LEASES = (Opening("udp", near=68, far=67), Opening("udp", near=546, far=547))
"""A machine whose DHCP lease ends loses the address that ssh uses."""
UPKEEP = (2, 130, 131, 133, 134, 135, 136, 143)
"""The types of ICMPv6 without which no connection lasts: path MTU, and finding routers and neighbours."""
AT_THE_EDGE = {"input": "prerouting", "output": "postrouting"}
"""The hooks that also see the packets of a machine's containers."""


@dataclass(frozen=True, slots=True)
class NetworkCut:
    """Cuts off a whole network: that of a container, or with an `ssh_port` that of a machine and its containers.

    `clients` may still reach the server's `ports`.
    """

    token: str
    directions: list[Direction]
    clients: list[str]
    ports: list[int]
    ssh_port: int = 0
    openings: Sequence[Opening] = ()
    """What else a machine needs; by default `ssh_port` stays open to all."""
    inner: Sequence[str] = ()
    """The devices that do not lead out of the machine."""
    outer: Sequence[str] = ()
    """The devices on which no address is announced except those of `announced`. This needs nft."""
    announced: Sequence[str] = ()
    for_proxies: Sequence[Opening] = ()
    """The ways in of the file's proxies and applications, which include their health checks."""
    percent: int = 100
    """The share of the other packets that is dropped."""
    queue: str = ""
    """A class of tc, as in `7cb0:2`, that gets the packets instead."""

    def variables(self) -> dict[str, str]:
        """Return the variables of `cut_off` in scripts/firewall.sh."""
        chains = {self._hook(direction): list(self._for_nft(direction)) for direction in self.directions}
        return {
            "nft_rules": "\n".join([_table(self.token, chains, priority=-300), *self._silenced()]),
            "iptables_rules": "\n".join(self._for_iptables(4)),
            "ip6tables_rules": "\n".join(self._for_iptables(6)),
        }

    def _hook(self, way: Direction) -> str:
        return AT_THE_EDGE[way.hook] if self.ssh_port else way.hook

    def _openings(self) -> list[Opening]:
        needed = [*(self.openings or [Opening("tcp", near=self.ssh_port)]), *LEASES] if self.ssh_port else []
        return [
            *needed,
            *self.for_proxies,
            *(Opening("tcp", client, near=port) for client in self.clients for port in self.ports),
        ]

    def _for_nft(self, way: Direction) -> Iterator[str]:
        if self.ssh_port:
            yield from (f'{_device(way)} "{_name(one)}" accept' for one in ("lo", *self.inner))
            yield "icmp type destination-unreachable icmp code frag-needed accept"
            # A tunnel's large packets arrive in fragments. Only the first has ports, and it decides for all.
            yield from ("ip frag-off & 0x1fff != 0 accept", "frag frag-off != 0 accept")
        else:  # without root, a published port's connections arrive on the loopback interface too
            yield from ("ip daddr 127.0.0.0/8 accept", "ip6 daddr ::1 accept")
        yield f"icmpv6 type {_set(UPKEEP)} accept"
        yield from (f"{each.for_nft(way)} accept" for each in self._openings())
        yield from _passing(self.percent, way)
        yield _fate(self.queue)

    def _silenced(self) -> Iterator[str]:
        """Keep it from claiming a floating address, which keepalived does as soon as it hears no other machine."""
        if not self.outer or OUTBOUND not in self.directions:
            return
        yield f"table netdev chaosblink_{self.token} {{"
        for number, device in enumerate(self.outer):
            yield f'chain out{number} {{\ntype filter hook egress device "{_name(device)}" priority 0; policy accept;'
            for address in (*self.announced, "fe80::/10"):
                yield f"ip6 saddr {address} accept" if ":" in address else f"arp saddr ip {address} accept"
            yield from ("meta protocol arp drop", "icmpv6 type nd-neighbor-advert drop", "}")
        yield "}"

    def _for_iptables(self, version: int) -> Iterator[str]:
        yield "*mangle" if self.ssh_port else "*filter"
        for way in self.directions:
            chain = f"chaosblink-{self.token}-{way.hook.upper()}"
            yield f":{chain} - [0:0]"
            yield from (f"-A {chain} {spared} -j RETURN" for spared in self._spared(way, version))
            chance = f" -m statistic --mode random --probability {self.percent / 100}" if self.percent < 100 else ""
            fate = f"CLASSIFY --set-class {self.queue}" if self.queue else "DROP"
            yield f"-A {chain}{chance} -j {fate}"
            yield f"-I {self._hook(way).upper()} 1 -j {chain}"
        yield "COMMIT"

    def _spared(self, way: Direction, version: int) -> Iterator[str]:
        if self.ssh_port:
            yield from (f"-{'i' if way is INBOUND else 'o'} {_name(device)}" for device in ("lo", *self.inner))
        else:
            yield "-d 127.0.0.0/8" if version == 4 else "-d ::1"
        if self.percent < 100 and way is OUTBOUND:
            yield "-p udp"  # as in _passing
        if version == 4:
            yield from ("-p icmp --icmp-type fragmentation-needed", "--fragment")
        else:
            yield from (f"-p ipv6-icmp --icmpv6-type {kind}" for kind in UPKEEP)
        for each in self._openings():
            if not each.address or ipaddress.ip_address(each.address).version == version:
                yield each.for_iptables(way)
                is_client = each.address in self.clients or each in self.for_proxies
                if self.inner and way is OUTBOUND and is_client and each.near:
                    # A container's answer gets its published port only after this table.
                    yield f"-d {each.address} -p tcp -m conntrack --ctdir REPLY --ctorigdstport {each.near}"


class End(NamedTuple):
    """One end of a socket; a listener on all addresses has none."""

    address: str
    port: int

    def matched(self, side: str, protocol: str = "tcp") -> str:
        """Return the nft expression for packets that have this as their source (`s`) or destination (`d`)."""
        port = f"{protocol} {side}port {self.port}"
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
    """Cuts off one server that shares its network with others.

    The server still reaches itself. So do the processes of `friends`, and the addresses of `clients`.
    """

    token: str
    directions: list[Direction]
    server: Group
    friends: list[Group]
    clients: list[str]
    datagrams: Sequence[Socket] = ()
    """The server's UDP sockets."""
    percent: int = 100
    """The share of its packets that is dropped."""
    queue: str = ""
    """A class of tc, as in `7cb0:2`, that gets the packets instead."""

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
            ends += [each.local.matched(way.near, "udp") for each in self.datagrams if each.local != each.peer]
            chains[way.hook] += _passing(self.percent, way)
            chains[way.hook] += [f"{each} {_fate(self.queue)}" for each in (*ends, self.server.matched())]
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


@dataclass(frozen=True, slots=True)
class ConnectionCut:
    """Drops what is sent on some open TCP connections, each given by its near and its far end."""

    token: str
    connections: list[tuple[End, End]]

    def variables(self) -> dict[str, str]:
        """Return the variables of `cut_off` in scripts/firewall.sh."""
        drops = [f"{near.matched('s')} {far.matched('d')} counter drop" for near, far in self.connections]
        return {
            "nft_rules": _table(self.token, {"output": drops}, priority=-300),
            "iptables_rules": "\n".join(self._for_iptables("ip")),
            "ip6tables_rules": "\n".join(self._for_iptables("ip6")),
        }

    def _for_iptables(self, family: str) -> Iterator[str]:
        chain = f"chaosblink-{self.token}-OUTPUT"
        yield from ("*filter", f":{chain} - [0:0]")
        for near, far in self.connections:
            if _family(far.address) == family:
                ports = f"--sport {near.port} --dport {far.port}"
                yield f"-A {chain} -s {near.address} -d {far.address} -p tcp {ports} -j DROP"
        yield from (f"-I OUTPUT 1 -j {chain}", "COMMIT")


def of_pod(ways: list[Direction], spared: Sequence[str]) -> str:
    """Return the table that cuts off a pod, except from itself and from these addresses."""
    chains = {}
    for way in ways:
        accepted = [f"{_family(address)} {way.far}addr {address} accept" for address in spared]
        chains[way.hook] = [f"{_device(way)} lo accept", *accepted, _fate()]
    return _table("", chains, priority=-300)


def of_uplink(ways: list[Direction], device: str) -> str:
    """Return the table that drops all packets on one device of a machine, including those of its containers."""
    chains = {AT_THE_EDGE[way.hook]: [f'{_device(way)} "{_name(device)}" {_fate()}'] for way in ways}
    return _table("", chains, priority=-300)


def on_bridge(way: Direction, address: str, spared: str = "", percent: int = 100) -> str:
    """Return the rule that drops a share of one server's forwarded frames, except those of a spared address."""
    others = f" ip {way.far}addr != {spared}" if spared else ""
    share = f" numgen random mod 100 < {percent:d}" if percent < 100 else ""
    return f"ip {way.near}addr {address}{others}{share} {_fate()}"


def untracked(token: str, mark: int) -> str:
    """Return the table that keeps outgoing packets with this mark from connection tracking, and so from NAT."""
    return _table(token, {"output": [f"meta mark {mark:d} notrack"]}, priority=-301)


def _device(way: Direction) -> str:
    return "iifname" if way is INBOUND else "oifname"


def _fate(queue: str = "") -> str:
    return f'meta priority set "{queue}"' if queue else "counter drop"


def _passing(percent: int, way: Direction) -> list[str]:
    """Return the rules that leave only this share of the packets to the rules after them.

    Outgoing datagrams all pass, because their sender would get EPERM, which no lossy link causes.
    """
    datagrams = ["meta l4proto udp accept"] if way is OUTBOUND else []
    return [*datagrams, f"numgen random mod 100 >= {percent:d} accept"] if percent < 100 else []


def _table(token: str, chains: dict[str, list[str]], priority: int) -> str:
    lines = [f"table inet {'_'.join(filter(None, ('chaosblink', token)))} {{"]
    for hook, rules in chains.items():
        order = -priority if hook == "postrouting" else priority  # outside NAT, so that ports are the published ones
        lines += [f"chain {hook} {{", f"type filter hook {hook} priority {order}; policy accept;", *rules, "}"]
    return "\n".join([*lines, "}"])


def _family(address: str) -> str:
    """Return nft's name of an address's family; ValueError for any other text, which so never becomes a rule."""
    return "ip" if ipaddress.ip_address(address).version == 4 else "ip6"


def _name(device: str) -> str:
    """Return a device's name; PlatformError for one that a rule would not take as mere text."""
    if not re.fullmatch(r"\w[\w.-]*", device, re.ASCII):
        raise PlatformError(f"isolate cannot name the network device {device!r} in a rule; rename it")
    return device


def _set(ports: Iterable[int]) -> str:
    return f"{{ {', '.join(map(str, sorted(set(ports))))} }}"
