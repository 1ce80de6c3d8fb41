"""The instances of a local platform, their addresses, and the environment of their start scripts."""

from __future__ import annotations

import os
import pwd
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from blinkchamber import components
from blinkchamber.chart.chart_values import cheap, complete, overridden
from blinkchamber.components.deployed import Group
from blinkchamber.components.redis import sentinels_have_password
from blinkchamber.local import network, unpacked
from chaosblink.components import Server
from chaosblink.instances import Instance, PlatformError
from chaosblink.system.environment import minimal

IDENTITY_HOST = "identity.blinkchamber.test"
VAULT_HOST = "vault.blinkchamber.test"
EDGE_HOST = "edge.ingress.svc.cluster.local"
REDIS_HOST = "redis-master.database.svc.cluster.local"
"""The servers' names for the edge and for the current master of set 1: each has one address per edge instance."""


SECURED = {
    "identity": (IDENTITY_HOST,),
    "postgresql": (),
    "pgpool": (EDGE_HOST,),
    "redis": (REDIS_HOST,),
    "sentinel": (),
    "backup": (),
}
"""Servers that speak TLS if `tls.everywhere` is set, and their names for clients that use the edge."""
COMPONENTS = tuple(components.ALL)
FREE = 200
"""Lowest last octet of the addresses for servers whose module names none."""
NEEDED = ("zitadel", "vault", "vault.setup", "edge")
"""Parts that a local platform needs; only a cluster can get them elsewhere (`enabled: false`)."""


def load_values(overrides: tuple[str, ...] = ()) -> dict[str, Any]:
    """Return a local platform's values with overrides (see `chart_values.overridden`); PlatformError if invalid."""
    values = complete(overridden(cheap(), overrides))
    for part in NEEDED:
        if not value(values, f"{part}.enabled"):
            raise PlatformError(f"{part}.enabled=false: a local platform needs it; only a cluster can have another one")
    return values


def value(values: dict[str, Any], dotted: str) -> Any:
    """Return the value at a dotted key; PlatformError when there is none."""
    place: Any = values
    for key in dotted.split("."):
        if not isinstance(place, dict) or key not in place:
            raise PlatformError(f"no value {dotted}; see platform/chart/values.yaml")
        place = place[key]
    return place


def _count(values: dict[str, Any], dotted: str) -> int:
    """Return how many instances the values ask for, or the default if a stored platform has no valid number."""
    try:
        return int(value(values, dotted))
    except (PlatformError, TypeError, ValueError):
        return int(value(load_values(), dotted))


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
        found, free = [], FREE
        for kind in components.ALL.values():
            for group in kind.groups:
                size = self._size(kind, group)
                first, free = (group.first, free) if group.first else (free, free + size)
                found += [self._instance(kind, group, first, number) for number in range(size)]
        return sorted((each for each in found if component in (None, each.component)), key=lambda each: each.name)

    def _size(self, kind: type[Server], group: Group) -> int:
        """Return a group's size; each Redis master has a replica, because it cannot fail over without one."""
        if not group.replicas:
            return int(self.entry(kind.name).get("replicaCount", 0))
        count = _count(self.values, group.replicas)
        return max(count, self._redis_sets) if group.stem == "redis-replica" else count

    @property
    def _redis_sets(self) -> int:
        return max(1, _count(self.values, "redis.master.replicaCount"))

    def _instance(self, kind: type[Server], group: Group, first: int, number: int) -> Instance:
        """Return an instance; a Redis server's ordinal is that of its set, and the sets share the replicas."""
        name = f"{group.stem}-{number}"
        ordinal = number % self._redis_sets if kind.has_sets else number
        more, place = divmod(number, group.room)
        address = f"{self.prefix}.{first + place + 100 * more}"
        node = f"{self.name}-{name}" if self.namespaces else name
        return Instance(name, kind.name, ordinal, address, self.port(kind), node)

    def entry(self, component: str) -> dict[str, Any]:
        """Return a component's entry in `servers`; empty if it is switched off, is left out or has its own templates,
        or if the values are older."""
        return {} if component in self.left_out else self._switched_on(component)

    @property
    def left_out(self) -> list[str]:
        """Return the components that are switched on but cannot run here, with all others of their part: one needs
        packages that only a namespace can show, or another Debian release."""
        unseen = [name for name in components.ALL if unpacked.packages(name)]
        lacking = {
            self._switched_on(name).get("part") for name in unseen if not (self.namespaces and unpacked.fit(name))
        }
        return [name for name in unseen if self._switched_on(name).get("part") in lacking]

    def _switched_on(self, component: str) -> dict[str, Any]:
        found: dict[str, Any] = self.values.get("servers", {}).get(component, {})
        part = self.values.get(found.get("part", ""), {})
        return found if part.get("enabled", True) else {}

    def reached(self, component: str) -> dict[str, str]:
        """Return `NAME_SERVERS` for each component that a component of `servers` connects to."""
        names = {place.partition(":")[0] for place in self.entry(component).get("reaches", ())}
        return {f"{name.upper()}_SERVERS": self.listed(name) for name in names}

    def settings(self, instance: Instance) -> dict[str, Any]:
        """Return the variables that the values give the instance's start script."""
        key = group_of(instance).env
        return dict(value(self.values, key) if key else self.entry(instance.component).get("env", {}))

    def secrets(self, instance: Instance) -> tuple[str, ...]:
        """Return the names of the files that the instance's start script finds in $SECRETS."""
        group = group_of(instance)
        databases = value(self.values, group.databases) if group.databases else ()
        passwords = (f"{name}-password" for name in databases)
        return (*group.secrets, *passwords, *self.entry(instance.component).get("secrets", ()))

    def host_names(self, component: str) -> tuple[str, ...]:
        """Return the names in a component's certificate; none where it speaks no TLS."""
        own = (component, *SECURED[component]) if self.speaks_tls_everywhere and component in SECURED else ()
        return (*components.ALL[component].certificate, *self.entry(component).get("hosts", ()), *own)

    def addresses(self, instance: Instance) -> list[str]:
        """Return the addresses in an instance's certificate, with the edge's if clients connect through it."""
        return [instance.address, *(edge.address for edge in self.edges if SECURED.get(instance.component))]

    @property
    def speaks_tls_everywhere(self) -> bool:
        """Whether identity, PostgreSQL, PgPool, Redis and Sentinel use TLS too."""
        return bool(self.values.get("tls", {}).get("everywhere"))

    def uses_edge(self, component: str) -> bool:
        """Return whether a component connects to PostgreSQL, Redis or Vault through the edge."""
        reached = self.entry(component).get("reaches", ())
        return components.ALL[component].uses_edge or any(place.startswith("edge:") for place in reached)

    def port(self, kind: type[Server]) -> int:
        """Return the port, or 8443 where no server may bind one below 1024."""
        return 8443 if kind.port < 1024 and not self.namespaces and os.geteuid() else kind.port

    def listed(self, component: str, stem: str = "") -> str:
        """Return `name=address name=address`, the form that start scripts read."""
        chosen = [i for i in self.instances(component) if i.name.startswith(stem)]
        return " ".join(f"{instance.name}={instance.address}" for instance in chosen)

    def redis_set(self, number: int) -> list[Instance]:
        """Return master and replicas (by name, not by role) of a set, counted from 1."""
        return [i for i in self.instances("redis") if i.ordinal == number - 1]

    @property
    def edges(self) -> list[Instance]:
        """Return the edges; clients use any."""
        return self.instances("edge")


def group_of(instance: Instance) -> Group:
    """Return the group of an instance."""
    groups = components.ALL[instance.component].groups
    return next(group for group in groups if instance.name.rpartition("-")[0] == group.stem)


def environment(layout: Layout, state: Path, instance: Instance) -> dict[str, str]:
    """Return the variables of one instance; see docs/reference/configuration.md for what each means."""
    home = state / "instances" / instance.name
    system = minimal()
    files = str(state / "files" / instance.component)
    own = (files,) if layout.speaks_tls_everywhere else ()
    variables = {
        **system,
        "INSTANCE": instance.name,
        "ADDRESS": instance.address,
        "PORT": str(instance.port),
        "PEERS": layout.listed(instance.component),
        "DATA": str(home / "data"),
        "SECRETS": str(home / "secrets"),
        "TLS": str(home / "tls"),
        "FILES": files,
        "HOME": str(home / "data"),
        "PATH": os.pathsep.join((*own, str(state / "bin"), system["PATH"])),
        "RUN_AS": run_as(instance),
        **(secured(home) if layout.speaks_tls_everywhere else {}),
        **({"SENTINEL_AUTH": "true"} if sentinels_have_password(layout.values) else {}),
        **(through_the_edge(layout) if layout.uses_edge(instance.component) else {}),
        **layout.reached(instance.component),
        **components.ALL[instance.component].variables(layout, instance),
    }
    return variables | {name: str(setting) for name, setting in layout.settings(instance).items()}


def secured(home: Path) -> dict[str, str]:
    """Return the CA for a server's database connections; `redis-cli` is then the one beside the start scripts."""
    ca_file = str(home / "tls" / "ca.crt")
    return {"TRUSTED_CA": ca_file, "PGSSLMODE": "verify-full", "PGSSLROOTCERT": ca_file}


def run_as(instance: Instance) -> str:
    """Return the user that a start script switches to; empty if the caller is not root and cannot switch.

    A server without its own user stays root, because the user of sudo may have no access to its program.
    """
    return "" if os.geteuid() else group_of(instance).user


def through_the_edge(layout: Layout) -> dict[str, str]:
    """Return where a server finds PostgreSQL, Redis and Vault: names with one address per edge instance.

    Without namespaces there are no such names. Then libpq gets all addresses, and the two clients that take only one
    get the first: while that edge is down, the cache misses and a starting node waits for Vault.
    """
    first = layout.edges[0].address
    every = ",".join(edge.address for edge in layout.edges)
    return {
        "DATABASE_HOST": EDGE_HOST if layout.namespaces else every,
        "DATABASE_PORT": "5432",
        "REDIS_HOST": REDIS_HOST if layout.namespaces else first,
        "REDIS_PORT": "6379",
        "VAULT_ADDR": f"https://{EDGE_HOST if layout.namespaces else first}:8200",
    }


def enter(layout: Layout, state: Path, instance: Instance) -> list[str]:
    """Return the prefix that makes a command run where the instance runs, with the same host names."""
    if not layout.namespaces:
        return []
    where = network.entering(instance.node)
    mounts = unpacked.LAY_OVER if unpacked.packages(instance.component) else ""
    if layout.uses_edge(instance.component):
        mounts += f'mount --bind "$0/instances/{instance.name}/hosts" /etc/hosts; '
    return [*where, "unshare", "--mount", "sh", "-ec", f'{mounts}exec "$@"', str(state)] if mounts else where


def hosts(layout: Layout, instance: Instance) -> str:
    """Return an instance's hosts file. Each instance has another edge first, so that all edges carry traffic."""
    first = instance.ordinal % len(layout.edges)
    edges = layout.edges[first:] + layout.edges[:first]
    return "127.0.0.1 localhost\n" + "".join(f"{edge.address} {EDGE_HOST} {REDIS_HOST}\n" for edge in edges)


def becoming(layout: Layout, instance: Instance) -> list[str]:
    """Return the prefix that runs a server of `servers` as its user; other start scripts switch by themselves."""
    user = run_as(instance)
    if not user or not layout.entry(instance.component):
        return []
    return ["setpriv", "--reuid", user, "--regid", str(pwd.getpwnam(user).pw_gid), "--init-groups"]
