"""Keeps two commands on this machine off the same server, whichever files, users and state folders they have."""

from __future__ import annotations

import errno
import hashlib
import socket
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from chaosblink.instances import PlatformError, authority, split_hosts
from chaosblink.platforms.hosts.target import HostsTarget


@contextmanager
def lock_servers(target: HostsTarget) -> Iterator[None]:
    """Lock every server while the block runs; PlatformError if another command holds one.

    Two files may name one server differently. So each server has several locks: one for each of its addresses, and one
    for each identity that its host knows, such as a container's id.
    """
    server_by_key = {}
    for instance in target.instances():
        for identity in target.server(instance).identities():
            server_by_key[identity] = instance.name
    for instance in target.instances():
        if instance.address:
            for host, port in split_hosts(instance.address, instance.port):
                server_by_key[authority(host, port)] = instance.name
    if sys.platform != "linux":  # only Linux has such locks, and faults need it too
        server_by_key.clear()
    with ExitStack() as held:
        for key, name in sorted(server_by_key.items()):
            # An abstract socket has no file or owner, and its name is free as soon as its process ends.
            lock = held.enter_context(socket.socket(socket.AF_UNIX))
            try:
                lock.bind(f"\0chaosblink-server-{hashlib.sha256(key.encode()).hexdigest()}")
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
                raise PlatformError(f"another run holds the server {name}; wait for it to end") from None
        yield
