"""Derives the instances of a local platform from the chart's values: their names, addresses, secrets and host names.

Each component class lists its `InstanceGroup`s, which are like StatefulSets: Redis has one of masters and one of
replicas. Optional servers are described below the key `servers` of the values; `Layout.entry` returns such a
description.

Each optional server belongs to a `part`, such as `mail`, which the values switch on or off. A Redis set is a master
with its replicas. The edge is the HAProxy in front of all servers.
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from typing import Any

from blinkchamber import components
from blinkchamber.chart.chart_names import EDGE_HOST, REDIS_HOST
from blinkchamber.chart.chart_values import apply_overrides, cheap_security_values, with_chart_defaults
from blinkchamber.components import identity
from blinkchamber.components.deployed import InstanceGroup
from blinkchamber.local import unpacked
from chaosblink.components import Server
from chaosblink.instances import Instance, PlatformError

TLS_NAMES = {
    "identity": (identity.HOST,),
    "postgresql": (),
    "pgpool": (EDGE_HOST,),
    "redis": (REDIS_HOST,),
    "sentinel": (),
    "backup": (),
}
"""Servers that speak TLS if `tls.everywhere` is set, and their names for clients that use the edge."""
COMPONENTS = tuple(components.COMPONENT_CLASSES)
FIRST_FREE_OCTET = 200
"""Lowest last octet of the addresses for servers whose module names none."""
REQUIRED_PARTS = ("zitadel", "vault", "vault.setup", "edge")
"""Parts that a local platform needs; only a cluster can get them elsewhere (`enabled: false`)."""


def load_values(overrides: tuple[str, ...] = ()) -> dict[str, Any]:
    """Return a local platform's values with overrides (see `chart_values.overridden`); PlatformError if invalid."""
    values = with_chart_defaults(apply_overrides(cheap_security_values(), overrides))
    for part in REQUIRED_PARTS:
        if not value_at(values, f"{part}.enabled"):
            raise PlatformError(f"{part}.enabled=false: a local platform needs it; only a cluster can have another one")
    return values


def value_at(values: dict[str, Any], dotted: str) -> Any:
    """Return the value at a dotted key; PlatformError when there is none."""
    node: Any = values
    for key in dotted.split("."):
        if not isinstance(node, dict) or key not in node:
            raise PlatformError(f"no value {dotted}; see platform/chart/values.yaml")
        node = node[key]
    return node


def _count(values: dict[str, Any], dotted: str) -> int:
    """Return how many instances the values ask for, or the default if a stored platform has no valid number."""
    try:
        return int(value_at(values, dotted))
    except (PlatformError, TypeError, ValueError):
        return int(value_at(load_values(), dotted))


@dataclass(frozen=True, slots=True)
class Layout:
    """The plan of a platform: its name, its values, the prefix of its addresses and whether it has namespaces."""

    name: str
    values: dict[str, Any]
    prefix: str
    """First three octets: `198.18.0`."""
    namespaces: bool

    @property
    def network(self) -> str:
        """Return the clients' network: on loopback, a client without its own address is 127.0.0.1."""
        return f"{self.prefix}.0/24" if self.namespaces else "127.0.0.0/8"

    def instances(self, component: str | None = None) -> list[Instance]:
        """Return all instances, or one component's, in order of name."""
        instances = []
        next_free = FIRST_FREE_OCTET
        for server in components.COMPONENT_CLASSES.values():
            for group in server.groups:
                size = self._size(server, group)
                first_octet = group.first or next_free
                if not group.first:
                    next_free += size
                instances += [self._instance(server, group, first_octet, number) for number in range(size)]
        if component is not None:
            instances = [each for each in instances if each.component == component]
        return sorted(instances, key=lambda each: each.name)

    def _size(self, server: type[Server], group: InstanceGroup) -> int:
        """Return a group's size; each Redis master has a replica, because it cannot fail over without one."""
        if not group.replicas:  # an optional server
            return int(self.entry(server.name).get("replicaCount", 0))
        count = _count(self.values, group.replicas)
        return max(count, self._redis_sets) if group.stem == "redis-replica" else count

    @property
    def _redis_sets(self) -> int:
        return max(1, _count(self.values, "redis.master.replicaCount"))

    def _instance(self, server: type[Server], group: InstanceGroup, first_octet: int, number: int) -> Instance:
        """Return an instance; a Redis server's ordinal is that of its set, and the sets share the replicas."""
        name = f"{group.stem}-{number}"
        ordinal = number % self._redis_sets if server.has_sets else number
        block, offset = divmod(number, group.room)  # a group that outgrows its addresses continues 100 higher
        address = f"{self.prefix}.{first_octet + offset + 100 * block}"
        node = f"{self.name}-{name}" if self.namespaces else name  # the name of its network namespace
        return Instance(name, server.name, ordinal, address, self.port(server), node)

    def entry(self, component: str) -> dict[str, Any]:
        """Return a component's description below `servers`; empty if it has none, or does not run here."""
        return {} if component in self.left_out else self._switched_on(component)

    @property
    def left_out(self) -> list[str]:
        """Return the components that are switched on but cannot run here.

        A server with unpacked packages (unpacked.py) needs namespaces and the right Debian release. If one cannot run,
        the others of its optional part are left out too.
        """
        with_packages = [name for name in components.COMPONENT_CLASSES if unpacked.packages_to_unpack(name)]
        impossible = [name for name in with_packages if not (self.namespaces and unpacked.supports_this_debian(name))]
        impossible_parts = {self._switched_on(name).get("part") for name in impossible}
        return [name for name in with_packages if self._switched_on(name).get("part") in impossible_parts]

    def _switched_on(self, component: str) -> dict[str, Any]:
        """Return a component's description below `servers`; empty if it has none, or if its part is switched off."""
        entry: dict[str, Any] = self.values.get("servers", {}).get(component, {})
        part = self.values.get(entry.get("part", ""), {})
        return entry if part.get("enabled", True) else {}

    def reached(self, component: str) -> dict[str, str]:
        """Return a variable such as VAULT_SERVERS for each component that this one connects to."""
        names = {place.partition(":")[0] for place in self.entry(component).get("reaches", ())}  # `edge:5432`
        return {f"{name.upper()}_SERVERS": self.listed(name) for name in names}

    def settings(self, instance: Instance) -> dict[str, Any]:
        """Return the variables that the values give the instance's start script."""
        key = group_of(instance).env
        return dict(value_at(self.values, key) if key else self.entry(instance.component).get("env", {}))

    def secrets(self, instance: Instance) -> tuple[str, ...]:
        """Return the names of the files that the instance's start script finds in $SECRETS."""
        group = group_of(instance)
        databases = value_at(self.values, group.databases) if group.databases else ()
        passwords = (f"{name}-password" for name in databases)
        return (*group.secrets, *passwords, *self.entry(instance.component).get("secrets", ()))

    def host_names(self, component: str) -> tuple[str, ...]:
        """Return the names in a component's certificate; none where it speaks no TLS."""
        uses_optional_tls = self.speaks_tls_everywhere and component in TLS_NAMES
        own = (component, *TLS_NAMES[component]) if uses_optional_tls else ()
        return (*components.COMPONENT_CLASSES[component].certificate, *self.entry(component).get("hosts", ()), *own)

    def addresses(self, instance: Instance) -> list[str]:
        """Return the addresses in an instance's certificate, with the edge's if clients connect through it."""
        edges = self.edges if TLS_NAMES.get(instance.component) else []
        return [instance.address, *(edge.address for edge in edges)]

    @property
    def speaks_tls_everywhere(self) -> bool:
        """Whether identity, PostgreSQL, PgPool, Redis and Sentinel use TLS too."""
        return bool(self.values.get("tls", {}).get("everywhere"))

    def uses_edge(self, component: str) -> bool:
        """Return whether a component connects to PostgreSQL, Redis or Vault through the edge."""
        reached = self.entry(component).get("reaches", ())
        return components.COMPONENT_CLASSES[component].uses_edge or any(place.startswith("edge:") for place in reached)

    def port(self, server: type[Server]) -> int:
        """Return the port, or 8443 where no server may bind one below 1024."""
        may_bind_low_ports = self.namespaces or os.geteuid() == 0
        return 8443 if server.port < 1024 and not may_bind_low_ports else server.port

    def listed(self, component: str, stem: str = "") -> str:
        """Return `name=address name=address`, the form that start scripts read."""
        chosen = [each for each in self.instances(component) if each.name.startswith(stem)]
        return " ".join(f"{instance.name}={instance.address}" for instance in chosen)

    def redis_set(self, number: int) -> list[Instance]:
        """Return master and replicas (by name, not by role) of a set, counted from 1."""
        return [each for each in self.instances("redis") if each.ordinal == number - 1]

    @property
    def edges(self) -> list[Instance]:
        """Return the edges; clients use any."""
        return self.instances("edge")


def group_of(instance: Instance) -> InstanceGroup:
    """Return the group of an instance."""
    groups = components.COMPONENT_CLASSES[instance.component].groups
    return next(group for group in groups if instance.name.rpartition("-")[0] == group.stem)
