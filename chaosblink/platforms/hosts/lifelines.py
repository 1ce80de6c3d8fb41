"""Finds the connections that must survive when a whole machine is cut off: our ssh login, and its network disks.

Without these lifelines, the run could not undo the partition, or the machine would hang. Each becomes an `Opening`, an
exception in the firewall rules, whose `near` port is on that machine and whose `far` port is at the other end. If ssh
or a disk uses a tunnel or a relay, the connections that carry it are spared too. If they cannot be found, the partition
is refused.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from chaosblink.instances import PlatformError
from chaosblink.platforms.hosts.rules import End, Opening, Socket, sockets
from chaosblink.platforms.hosts.shell import Shell, assigned, script

DISK_PORTS = {"nfs": 2049, "nfs4": 2049, "cifs": 445, "smb3": 445, "iscsi": 3260, "nvme": 4420}
"""The usual port of each kind of network disk."""
UNKNOWN_DISKS = re.compile(
    r"ceph|lustre|gfs2|ocfs2|afs|beegfs|gpfs|fuse\.(glusterfs|ceph-fuse|sshfs|s3fs|gcsfuse|rclone|juicefs|mfs)"
)
"""File systems whose servers their mount does not name."""
OVER_UDP = {"wireguard", "vxlan", "geneve"}
"""The kinds of tunnel device whose packets are found by their UDP ports."""
OTHER_TUNNELS = {"gre", "gretap", "ip6gre", "ip6gretap", "ipip", "ip6tnl", "sit", "vti", "vti6", "xfrm", "ovpn-dco"}
"""The kinds of tunnel device whose packets cannot be found."""


class Lifelines(NamedTuple):
    """What stays open while a machine is cut off."""

    openings: list[Opening]
    addresses: list[str]
    """The machine's own addresses that these use."""
    inner: list[str]
    """The bridges that lead only to its own containers and guests, and their ports."""


class _Link(NamedTuple):
    name: str
    master: str
    words: set[str]
    """What `ip -d link` says about it, which includes its kind."""


def find(shell: Shell) -> Lifelines:
    """Return a machine's lifelines; PlatformError if they cannot be known."""
    return _Machine(shell).lifelines()


class _Machine:
    """One look at a machine's sockets and devices."""

    def __init__(self, shell: Shell) -> None:
        self._shell = shell
        if not shell.succeeds("has ip && has ss"):
            raise PlatformError(f"isolate needs ip and ss on {shell.host}: install iproute2")
        self._sockets = {"tcp": sockets(self._ask("ss -Htanp")), "udp": sockets(self._ask("ss -Huanp"))}
        self._links = {link.name: link for link in map(_link, self._ask("ip -d -o link show").splitlines())}

    def lifelines(self) -> Lifelines:
        """Start from the ssh connection (`$connection` is SSH_CONNECTION), add the disks, and then their tunnels."""
        if len(connection := self._ask('echo "$connection"').split()) != 4:
            raise PlatformError(f"{self._shell.host} does not set SSH_CONNECTION, so a partition might cut ssh")
        client, server = (End(_plain(address), int(port)) for address, port in (connection[:2], connection[2:]))
        openings = {Opening("tcp", client.address, near=server.port)}
        if self._route(client.address)[0] == "lo":
            openings = self._relayed([each for each in self._sockets["tcp"] if each.local == client], "ssh")
        openings |= {*self._disks()}
        for device in {self._route(each.address)[0] for each in openings if each.address}:
            openings |= self._tunnel(device)
        routes = [self._route(each.address) for each in openings if each.address]
        own_addresses = {server.address, *(source for _, source in routes), *self._used_by(openings)}
        return Lifelines(sorted(openings), sorted(own_addresses - {""}), self._inner({device for device, _ in routes}))

    def _ask(self, command: str) -> str:
        """Run a command on the machine, with the functions of scripts/network.sh."""
        return self._shell.run(f"{script('network')}\n{command} 2>/dev/null")

    def _route(self, address: str) -> tuple[str, str]:
        """Return the device and the source address of packets to an address."""
        route = self._ask(f'{assigned(address=address)}{{ ip -o route get "$address" || :; }}')
        device, source = (re.search(rf" {key} (\S+)", route) for key in ("dev", "src"))
        return device[1] if device else "", source[1] if source else ""

    def _relayed(self, ends: list[Socket], what: str) -> set[Opening]:
        """Return the connections of the program on this machine that has these sockets, and passes their data on."""
        pids = " ".join(str(pid) for each in ends for pid in each.pids)
        return self._carrying(self._ask(f"with_ancestors {pids}"), what)

    def _tunnel(self, device: str) -> set[Opening]:
        """Return what carries a tunnel's packets. The rules still cut the other traffic inside it."""
        words = self._links[device].words if device in self._links else set()
        if words & OTHER_TUNNELS:
            raise self._unknown(f"which packets carry the tunnel {device}")
        if words & OVER_UDP:  # the kernel's own sockets have no process
            ports = {each.local.port for each in self._sockets["udp"] if not each.pids}
            sent_to = () if "wireguard" in words else ports  # the others send from any port
            return {*(Opening("udp", near=port) for port in ports), *(Opening("udp", far=port) for port in sent_to)}
        if "tun" in words:
            return self._carrying(self._ask(f'{assigned(device=device)}holders_of "$device"'), device)
        return set()

    def _carrying(self, pids: str, what: str) -> set[Opening]:
        """Return the connections that these processes have with other machines, and their UDP ports."""
        carriers = {*map(int, pids.split())}
        of_carriers = {
            protocol: [one for one in listed if one.pids & carriers] for protocol, listed in self._sockets.items()
        }
        listeners = [each.local for each in self._sockets["tcp"] if each.listens]
        openings = {
            Opening("udp", near=each.local.port) for each in of_carriers["udp"] if not _is_loopback(each.local.address)
        }
        for each in of_carriers["tcp"]:
            if each.peer.address and self._route(each.peer.address)[0] != "lo":
                accepted = any(one.takes(each.local) for one in listeners)
                ports = {"near": each.local.port} if accepted else {"far": each.peer.port}
                openings.add(Opening("tcp", each.peer.address, **ports))
        if not openings:
            raise self._unknown(f"which connections carry {what}, which passes through a program there")
        return openings

    def _disks(self) -> Iterator[Opening]:
        """Yield the openings for the machine's network disks."""
        connected = [each.peer for each in self._sockets["tcp"] if each.peer.port in DISK_PORTS.values()]
        for address, port in {*connected, *self._mounted(), *self._attached()}:
            if not _is_loopback(address):
                yield from (Opening(protocol, address, far=port) for protocol in (("tcp",) if port else ("tcp", "udp")))
            elif pids := [pid for each in self._sockets["tcp"] if each.local.port == port for pid in each.pids]:
                yield from self._carrying(" ".join(map(str, pids)), "a disk")  # stunnel, for one

    def _mounted(self) -> Iterator[End]:
        """Yield the servers of mounts. NFS before version 4 picks its ports freely, so it gets all."""
        for line in self._ask("cat /proc/mounts").splitlines():
            _, mount_point, file_system, written, *_ = line.split()
            options = dict(each.partition("=")[::2] for each in written.split(","))
            if UNKNOWN_DISKS.fullmatch(file_system) or (file_system in DISK_PORTS and "addr" not in options):
                raise self._unknown(f"which connections the {file_system} mount {mount_point} needs")
            if file_system in DISK_PORTS:
                port = 0 if file_system == "nfs" else int(options.get("port", 0)) or DISK_PORTS[file_system]
                yield End(_plain(options["addr"]), port)

    def _attached(self) -> Iterator[End]:
        """Yield the servers of network block devices, such as iSCSI targets."""
        for transport, *end in map(str.split, self._ask("block_devices").splitlines()):
            if transport not in DISK_PORTS:
                raise self._unknown(f"which connections the disk {transport} needs")
            if len(end) == 2 and is_address(end[0]):
                yield End(_plain(end[0]), int(end[1]))

    def _used_by(self, openings: Iterable[Opening]) -> Iterator[str]:
        """Yield the local addresses of the openings' sockets. An unbound socket uses the first of each device."""
        for opening in openings:
            for each in self._sockets[opening.protocol]:
                has_ports = opening.near in (0, each.local.port) and opening.far in (0, each.peer.port)
                if has_ports and opening.address in ("", each.peer.address):
                    yield from [each.local.address] if each.local.address else self._first_addresses()

    def _first_addresses(self) -> list[str]:
        """Return the first global address of each device and address family."""
        lines = [line.split() for line in self._ask("ip -o address show scope global").splitlines()]
        return [*{(words[1], words[2]): words[3].partition("/")[0] for words in reversed(lines)}.values()]

    def _inner(self, outer: set[str]) -> list[str]:
        """Return the bridges that do not lead out of the machine, and their ports. `outer` are devices that do."""
        defaults = self._ask("{ ip route show default; ip -6 route show default || :; }")
        outer = outer | {*re.findall(r" dev (\S+)", defaults)}
        outer |= {link.master for link in self._links.values() if not link.words & {"veth", "tun"}}
        bridges = [name for name, link in self._links.items() if "bridge" in link.words and name not in outer]
        return [*bridges, *(name for name, link in self._links.items() if link.master in bridges)]

    def _unknown(self, what: str) -> PlatformError:
        return PlatformError(f"isolate could harm {self._shell.host}, because the suite cannot tell {what}")


def is_address(text: str) -> bool:
    """Return whether a text is an IP address."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


def _link(line: str) -> _Link:
    """Parse a line of `ip -d -o link show`."""
    master = re.search(r" master (\S+)", line)
    kinds = {part.split()[0] for part in line.split("\\")[1:] if part.split()}
    return _Link(line.split()[1].rstrip(":").partition("@")[0], master[1] if master else "", kinds)


def _plain(address: str) -> str:
    """Return an address without its zone, and without the prefix that maps IPv4 into IPv6."""
    return str(ipaddress.ip_address(address.partition("%")[0].removeprefix("::ffff:")))


def _is_loopback(address: str) -> bool:
    return bool(address) and ipaddress.ip_address(address).is_loopback
