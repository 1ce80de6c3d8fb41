"""Tells a server on this machine from one behind a tunnel. Both call themselves 127.0.0.1."""

from __future__ import annotations

import ipaddress
import re
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

import psutil

Place = tuple[str, int]
_EVERY_ADDRESS = ("0.0.0.0", "::")
_LISTENS = "0A"
"""The state of a listening socket in /proc/net/tcp."""


def has_address(address: str) -> bool:
    """Return whether an IP address is one of this machine's interfaces."""
    return any(each.address == address for own in psutil.net_if_addrs().values() for each in own)


def has_connection(server: Place, client: Place) -> bool:
    """Return whether the server's end of a connection is on this machine, also behind a local proxy."""
    with suppress(psutil.Error):
        ends = ((each.laddr, each.raddr) for each in psutil.net_connections("tcp") if each.raddr)
        return any((tuple(own), tuple(other)) == (server, client) for own, other in ends)
    return False


def serves(program: str, addresses: Collection[str], port: int) -> bool:
    """Return whether the port belongs to a process whose command begins with the pattern `program`."""
    places = {(address, port) for address in (*addresses, *_EVERY_ADDRESS)}
    command = re.compile(rf"(\S*python\S*( -\w+)* )?(\S*/)?({program})( |$)")
    for process in psutil.process_iter(["cmdline"]):
        if command.match(" ".join(process.info["cmdline"] or ())):
            with suppress(psutil.Error, OSError):
                if _listens(process, places):
                    return True
    return False


def _listens(process: psutil.Process, places: Collection[Place]) -> bool:
    """Return whether a process listens at one of these addresses.

    Another user's sockets are hidden, so the socket's owner decides then. Root does not count: it also runs tunnels.
    """
    try:
        return any(x.status == psutil.CONN_LISTEN and tuple(x.laddr) in places for x in process.net_connections("tcp"))
    except psutil.AccessDenied:
        owners = {owner for place, owner in _listeners() if place in places}
        same_owner = 0 not in owners and owners == {process.uids().effective}
        return same_owner and Path(f"/proc/{process.pid}/net/tcp").samefile("/proc/net/tcp")


def _listeners() -> Iterator[tuple[Place, int]]:
    """Yield each listening socket with its owner. The kernel prints an address as words in its own byte order."""
    for table in filter(Path.exists, (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))):
        for row in map(str.split, table.read_text(encoding="ascii").splitlines()[1:]):
            if row[3] == _LISTENS:
                words, _, port = row[1].partition(":")
                packed = b"".join(int(word, 16).to_bytes(4, sys.byteorder) for word in re.findall(".{8}", words))
                yield (str(ipaddress.ip_address(packed)), int(port, 16)), int(row[7])
