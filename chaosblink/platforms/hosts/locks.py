"""Keeps two commands on this machine off the same server, whichever files, users and state folders they have."""

from __future__ import annotations

import errno
import hashlib
import socket
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from chaosblink.instances import PlatformError, authority, entrances
from chaosblink.platforms.hosts.target import HostsTarget


@contextmanager
def of_servers(target: HostsTarget) -> Iterator[None]:
    """Lock every server by its address and by what its host calls it; PlatformError if another command holds one."""
    names = {key: each.name for each in target.instances() for key in target.server(each).identities()}
    for each in (one for one in target.instances() if one.address):
        names |= {authority(*address): each.name for address in entrances(each.address, each.port)}
    with ExitStack() as held:
        for key, name in sorted(names.items()) if sys.platform == "linux" else ():  # faults need Linux
            # An abstract socket has no file or owner, and its name is free as soon as its process ends.
            lock = held.enter_context(socket.socket(socket.AF_UNIX))
            try:
                lock.bind(f"\0chaosblink-server-{hashlib.sha256(key.encode()).hexdigest()}")
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
                raise PlatformError(f"another run holds the server {name}; wait for it to end") from None
        yield
