"""The servers of a platform file for a command that only reads: it takes no lock, keeps no state and needs no root."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.file.place_keys import CONTAINERS, MACHINES
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.hosts.process import Machine
from chaosblink.platforms.hosts.server import resolved, split_address
from chaosblink.platforms.hosts.target import HostsTarget, disconnect
from chaosblink.system.environment import forget_network


class _ReadOnly(HostsTarget):
    """The servers that the user's platform file names."""

    def _located(self, name: str) -> dict[str, Any]:
        """Find a machine in ssh's configuration without a login, so that a dead one is a finding and no delay."""
        component, server = self.servers[name]
        if not isinstance(server, Machine):
            return super()._located(name)
        address, port = server.written_address(MACHINES) or (resolved(server.host.hostname()), server.entry["port"])
        return asdict(
            Instance(name, component, 0, address, port, str(server.host), server.short_name, server.entry["port"])
        )


class _Discovered(_ReadOnly):
    """Servers that have named each other. The user has not, so ssh never logs in to them."""

    def _located(self, name: str) -> dict[str, Any]:
        component, server = self.servers[name]
        host, port = split_address(self.parts[component].servers[server.name])
        address = host
        with suppress(PlatformError):  # a dead member may have lost its name, and is then a finding
            address = resolved(host)
        node = address if isinstance(server, Machine) else str(server.host)
        return asdict(Instance(name, component, 0, address, port, node, f"{server.name},{host}", port))

    def output_of(self, instance: Instance, words: list[str], within: float) -> str:  # noqa: ARG002
        raise PlatformError(f"only a platform file allows a command on {instance.name}")


@contextmanager
def opened(file: Path | None, parts: Parts, private: Path) -> Iterator[HostsTarget]:
    """Yield the target, whose secrets go into a private folder. Only a container engine is still called with sudo."""
    plain = {component: part.written | {"sudo": False} for component, part in parts.items() if part.place != CONTAINERS}
    try:
        target_class = _ReadOnly if file else _Discovered
        target = target_class.of(file or private, Parts(parts.content | plain))
        target.keep_secrets_in(private)
        forget_network()
        yield target
    finally:
        disconnect()
