"""The servers of a platform file for a command that only reads: it takes no lock, keeps no state and needs no root."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import Any

from chaosblink.environment import forget_network
from chaosblink.instances import Instance
from chaosblink.platforms.hosts.process import Machine
from chaosblink.platforms.hosts.server import resolved
from chaosblink.platforms.hosts.target import HostsTarget, disconnect
from chaosblink.platforms.place_keys import CONTAINERS, MACHINES
from chaosblink.platforms.platform_file import Parts


class _ReadOnly(HostsTarget):
    def _located(self, name: str) -> dict[str, Any]:
        """Find a machine in ssh's configuration without a login, so that a dead one is a finding and no delay."""
        kind, server = self.servers[name]
        if not isinstance(server, Machine):
            return super()._located(name)
        address, port = server.written_address(MACHINES) or (resolved(server.host.hostname()), server.entry["port"])
        return asdict(Instance(name, kind, 0, address, port, str(server.host), server.short_name, server.entry["port"]))


@contextmanager
def opened(file: Path, parts: Parts, private: Path) -> Iterator[HostsTarget]:
    """Yield the target, whose secrets go into a private folder. Only a container engine is still called with sudo."""
    plain = {kind: part.written | {"sudo": False} for kind, part in parts.items() if part.place != CONTAINERS}
    try:
        target = _ReadOnly.of(file, Parts(parts.content | plain))
        target._private = private
        forget_network()
        yield target
    finally:
        disconnect()
