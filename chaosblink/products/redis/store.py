"""Lets a run prove that Redis has lost no acknowledged write. It implements the engine's interface `Store`.

During a fault, each of our writers appends unique ids to a list of its own. Afterwards, the engine takes the master's
`position`, lets each replica `wait` for it, and compares each server's `ids` with the acknowledged ones.

- A *path* is one writer, named like `redis-1/fresh`. A *patient* one waits for any answer instead of timing out.
- A *set* is one master with its replicas. The *edge* is a proxy that leads to the master.
- `_route` has the addresses and accounts. If it is `managed`, we reach only a provider's address, without Sentinels.
- `spec.states` tells whether the platform declares a fact, such as that our account is an administrator.
- The *stock clients* at the end of the file use redis-py with its defaults, as an application does.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path as Folder
from typing import Any

import redis
from redis.sentinel import Sentinel

from chaosblink.clients.connections import Path
from chaosblink.clients.spec import PathSpec, Spec, read_secret_file
from chaosblink.clients.stores.store import Acknowledged, Concern, RunRequirements, Settings, Store, Write, stock_id
from chaosblink.history import (
    EDGE_REDIS,
    PATIENT_CONFIRMED,
    PATIENT_DIRECT,
    PATIENT_PLAIN,
    PATIENT_VIA_EDGE,
    client_kind_of,
    read_operations,
    store_of,
)
from chaosblink.instances import Instance, PlatformError, Service, authority, reachable_address, split_hosts
from chaosblink.products.redis import certificates
from chaosblink.products.redis import check as redis_check
from chaosblink.products.redis.description import TIMEOUTS
from chaosblink.products.redis.route import RedisRoute
from chaosblink.products.redis.server import Redis as Servers
from chaosblink.products.redis.server import connect
from chaosblink.products.redis.writer import PatientRedis, RedisPath, RedisReadPath, list_key
from chaosblink.recording.files import HISTORY, STOCK_WRITES
from chaosblink.waiting import until


class Redis(Store):
    """One master with its replicas. It makes the writers, and reads their lists back."""

    server = Servers
    scratch = "the keys chaos:{run}:*"
    libraries = ("hiredis", "redis")
    stock_clients = ("redis-py", "redis-py+Sentinel")
    place_keys = ("db",)
    names_servers = may_lose = finds_stock_writes = True
    lockout_reasons = ("WRONGPASS", "NOAUTH", "no-master")

    def __init__(self, spec: Spec, store: str) -> None:
        super().__init__(spec, store)
        self._keys = [list_key(spec.run, path.path) for path in spec.paths if store_of(path.path) == store]

    def writer(self, path: PathSpec) -> Path:
        return (RedisReadPath if client_kind_of(path.path) == "read" else RedisPath)(self.spec, path)

    def patient_paths(self) -> list[str]:
        """Return paths that confirm each write with WAIT, or a plain one if they cannot.

        The timed writers never wait for a replica, because a set serves them without one.
        """
        confirmed = [f"{self.name}/{PATIENT_CONFIRMED}"] if self._route.wait else []
        if self._route.managed:
            return [f"{self.name}/{PATIENT_VIA_EDGE}", *confirmed]
        if not self._can_wait():
            return confirmed or [f"{self.name}/{PATIENT_PLAIN}"]
        paths = [f"{self.name}/{PATIENT_DIRECT}"]
        if self._has_proxy and (self._is_administrator or self._route.is_proxied):
            paths.insert(0, f"{EDGE_REDIS}/{PATIENT_VIA_EDGE}")
        return paths + confirmed

    def _can_wait(self) -> bool:
        """Return whether there is a replica, and the account may wait for it."""
        if self._is_administrator:
            return True
        for server in self.servers:
            with suppress(redis.RedisError), self._connect(server) as link:  # a replica refuses it in any case
                link.wait(0, 1)
                return len(self.servers) > 1
        return False

    def patient_writer(self, path: PathSpec) -> Path:
        return PatientRedis(self.spec, path)

    def stock_client(self, name: str) -> Write:
        if name == "redis-py":
            return redis_client(self.spec)
        set_number = int(self.name.rpartition("-")[2])  # as in `redis-1`
        return sentinel_client(self.spec, set_number)

    def serves(self, path: PathSpec) -> bool:
        """Return whether a path can run here.

        The reading path needs LLEN, which an application's account may lack. redis-py without Sentinels needs an
        address that follows the master.
        """
        may_overwrite = self.spec.states("redis", "may_overwrite")
        can_run = {"read": self._is_administrator, "redis-py": self._has_proxy and may_overwrite}
        if self._route.managed or self._route.is_proxied:
            can_run |= {"redis-py": True, "redis-py+Sentinel": False}
        return can_run.get(client_kind_of(path.path), True)

    @property
    def _is_administrator(self) -> bool:
        return self.spec.states("redis", "administrator")

    @property
    def _has_proxy(self) -> bool:
        """Whether there is a proxy that leads to this master."""
        return bool(self._route.edge_address) and self.name == store_of(EDGE_REDIS)

    def position(self, leader: Instance) -> int:
        """Return its offset. A managed service may tell none, and has no replica to wait for."""
        return 0 if self._route.managed else int(self._replication(leader)["master_repl_offset"])

    def wait(self, follower: Instance, position: int) -> None:
        """Wait until it has received this offset."""

        def received() -> bool:
            info = self._replication(follower)
            return info["master_link_status"] == "up" and int(info["slave_repl_offset"]) >= position

        until(received, self.spec.final_read_deadline_s, f"offset {position}", 0.2)

    def ids(self, instance: Instance) -> list[str]:
        with self._connect(instance) as link:
            found: list[list[str]] = [link.lrange(name, 0, -1) for name in self._keys]
            found.append(link.lrange(list_key(self.run, "applications"), 0, -1))
        return [identity for ids in found for identity in ids]

    def _replication(self, instance: Instance) -> redis_check.Fields:
        with self._connect(instance) as link:
            return dict(link.info("replication"))

    def version(self, instance: Instance) -> str:
        with self._connect(instance) as link:
            info = link.info("server")
        return f"Valkey {info['valkey_version']}" if "valkey_version" in info else str(info["redis_version"])

    def settings(self, leader: Instance) -> Settings:
        """Return the settings that decide how long a failover takes and what it loses, for the report."""
        found = {}
        if sentinels := self.spec.instances_of("sentinel"):
            watched = self._master_entry(sentinels[0])
            found = {name: str(watched[name]) for name in ("down-after-milliseconds", "failover-timeout", "quorum")}
        found |= {name: self._setting(leader, name) for name in ("min-replicas-to-write", "appendonly")}
        return {"replication": "asynchronous"} | found

    def aliases(self) -> list[Instance]:
        """Return each server again under any other address by which a Sentinel names it, such as a Service's."""
        if not self._route.master:  # several sets, whose Sentinels know the servers' own names
            return []
        servers = self.servers
        with self._sentinel(self.spec.instances_of("sentinel")[0]) as link:
            named = [link.sentinel_masters()[self._route.master], *link.sentinel_slaves(self._route.master)]
        aliases = []
        for other in (each for each in named if not any(server.is_at(each["ip"]) for server in servers)):
            with suppress(redis.RedisError):  # Sentinels remember replicas that are long gone
                run_id = self._run_id(replace(servers[0], address=other["ip"], port=int(other["port"])))
                aliases += [
                    replace(server, address=other["ip"], port=int(other["port"]))
                    for server in servers
                    if self._run_id(server) == run_id
                ]
        return aliases

    def unlisted_leader(self) -> Instance | None:
        """Return the master that clients now reach, if the user's platform file does not list it."""
        if not (leader := self._reached_by_clients()):
            return None
        run_id = self._run_id(leader)
        for listed in self.servers:
            with suppress(redis.RedisError):
                if leader.name == authority(listed.address, listed.port) or self._run_id(listed) == run_id:
                    return None
        is_master = self._replication(leader)["role"] == "master"
        return leader if is_master and self._run_id(leader) == run_id else None  # it may have changed meanwhile

    def _reached_by_clients(self) -> Instance | None:
        """Return the server behind the proxy, or else the one that a Sentinel names. Its name is its own address."""
        if self._route.is_proxied:
            proxy = _server_at(*split_hosts(self._route.edge_address, self._route.edge_port)[0])
            with self._connect(proxy) as link:
                return replace(proxy, name=str(link.client_info()["laddr"]))
        for sentinel in self.spec.instances_of("sentinel"):
            with suppress(PlatformError):
                watched = self._master_entry(sentinel)
                place = reachable_address(self.servers, watched["ip"], int(watched["port"]))
                return _server_at(*place, name=authority(*place))
        return None

    def concerns(self, leader: Instance, demand: RunRequirements) -> Iterator[Concern]:  # noqa: ARG002
        """Yield what speaks against a run on these servers."""
        for server in self.servers:
            with self._connect(server) as link:
                info = link.info()
                yield from redis_check.concerns_from_info(server.name, info)
                if self._route.managed:
                    yield from redis_check.warn_of_hidden_limits(info)
                yield from redis_check.try_writer_commands(server.name, link, list_key(self.run, "applications"))
        for sentinel in self.spec.instances_of("sentinel"):
            self._master_entry(sentinel)  # it raises for a wrong account or name

    def watch_policy(self) -> None:
        """Record the servers' counts of evicted keys, so that `removed_by_policy` can tell evictions from losses."""
        if self.spec.states("redis", "never_evicts"):
            return
        for server in self.servers:
            with suppress(redis.RedisError), self._connect(server) as link:
                redis_check.record_evictions(Folder(self.spec.folder), link.info())

    def removed_by_policy(self, held: list[str]) -> tuple[list[str], str]:
        """Return the acknowledged ids that are not `held` because Redis evicted them, and the evidence."""
        if self.spec.states("redis", "never_evicts"):
            return [], ""
        self.watch_policy()
        folder = Folder(self.spec.folder)
        every = read_operations(folder / HISTORY) + read_operations(folder / STOCK_WRITES)
        written = [op for op in every if store_of(op.path) == self.name]
        return redis_check.find_evicted_writes(folder, written, set(held))

    def _master_entry(self, sentinel: Instance) -> redis_check.Fields:
        """Return a Sentinel's entry for the master."""
        try:
            with self._sentinel(sentinel) as link:
                masters = link.sentinel_masters()
        except redis.RedisError as error:
            raise PlatformError(f"{sentinel.name}: {error} (see the entry sentinel and its Secret)") from None
        if (name := self._route.master) not in masters:
            raise PlatformError(f"the Sentinels know no {name}: set sentinel.master to {' or '.join(masters)}")
        return dict(masters[name])

    def _setting(self, instance: Instance, name: str) -> str:
        with self._connect(instance) as link, suppress(redis.ResponseError, KeyError):  # charts often disable CONFIG
            return str(link.config_get(name)[name])
        return "not readable"

    def check(self, leader: Instance) -> None:
        """Ask every Sentinel for the master, and write to the address that it names."""
        leading = self._run_id(leader)
        self.clean(leader)  # first, so that nothing is written that cannot be removed
        for sentinel in self.spec.instances_of("sentinel"):
            watched = self._master_entry(sentinel)
            address, port = reachable_address(self.servers, watched["ip"], int(watched["port"]))
            named = replace(leader, address=address, port=port)
            if self._run_id(named) != leading:
                where = f"the master of {sentinel.name} is {named.address}, not {leader.name}"
                raise PlatformError(f"{where}: correct the selectors or sentinel.master")
        if self._route.is_proxied:
            for host, port in split_hosts(self._route.edge_address, self._route.edge_port):
                self._check_proxy(replace(leader, address=host, port=port), leading)
        try:
            with self._connect(leader) as link:
                link.rpush(list_key(self.run, "applications"), "check")
                link.lrange(list_key(self.run, "applications"), 0, -1)
        finally:
            self.clean(leader)

    def _check_proxy(self, proxy: Instance, leading: str) -> None:
        """Raise PlatformError unless a proxy always leads to the server with the run id `leading`."""
        where = f"redis.service: {proxy.address}:{proxy.port}"
        try:
            with self._connect(proxy) as link:
                link.client_info()  # only to see that it is allowed
            if any(self._run_id(proxy) != leading for _ in self.servers):  # it may take the servers in turn
                raise PlatformError(f"{where} does not always lead to the master {proxy.name}; name the one for writes")
        except redis.ResponseError:
            why = "which tell the server behind it (Redis 6.2 or later); allow them, or leave out `service`"
            raise PlatformError(f"{where} refuses INFO or CLIENT INFO, {why}") from None

    def clean(self, leader: Instance) -> None:
        with self._connect(leader) as link:
            link.delete(list_key(self.run, "applications"), *self._keys)

    @property
    def _route(self) -> RedisRoute:
        return RedisRoute.of(self.spec)

    def _run_id(self, instance: Instance) -> str:
        with self._connect(instance) as link:
            return str(link.info("server")["run_id"])

    def _connect(self, instance: Instance) -> redis.Redis:
        route = self._route
        own = {"db": route.db, "protocol": 2} if route.managed else {}  # some providers have no HELLO
        return connect(
            instance.address, instance.port, read_secret_file(route.password_file) or None, route.username, **own
        )

    def _sentinel(self, instance: Instance) -> redis.Redis:
        password = read_secret_file(self._route.sentinel_password_file) or None
        return connect(instance.address, instance.port, password, self._route.sentinel_username)


def _server_at(address: str, port: int, name: str = "") -> Instance:
    """Return a server of which we know only the address."""
    return Instance(name, "redis", 0, address, port, "")


def redis_client(spec: Spec) -> Write:
    """Return a write through redis-py, to the address that follows the master of set 1."""
    route = RedisRoute.of(spec)
    address = route.edge_address.split(",")[0]
    options = _login_options(route.username, route.password_file) | _timeout_options(spec)
    client = redis.Redis(address, route.edge_port, route.db, **options)
    return lambda: Acknowledged("", _append_new_id(spec, client))


class _RelocatingSentinel(Sentinel):
    """Finds Sentinels whose pods were replaced, as an application does through their DNS names."""

    def __init__(self, spec: Spec, **options: Any) -> None:
        self._spec = spec
        self._known = spec.instances_of("sentinel")
        super().__init__([(server.address, server.port) for server in self._known], **options)

    def discover_master(self, service_name: str) -> Any:
        if (now := self._spec.instances_of("sentinel")) != self._known:
            addresses = [(server.address, server.port) for server in now]
            self._known = now
            self.sentinels = Sentinel(addresses, sentinel_kwargs=self.sentinel_kwargs).sentinels
        return reachable_address(self._spec.instances_of("redis"), *super().discover_master(service_name))


def sentinel_client(spec: Spec, number: int) -> Write:
    """Return a write through redis-py to the master that the Sentinels name for a set."""
    route = RedisRoute.of(spec)
    asking = _login_options(route.sentinel_username, route.sentinel_password_file) | _timeout_options(spec)
    client = _RelocatingSentinel(spec, sentinel_kwargs=asking, **certificates.tls_options()).master_for(
        route.master or f"set-{number}", **_login_options(route.username, route.password_file), **_timeout_options(spec)
    )

    def write() -> Acknowledged:
        stored = _append_new_id(spec, client)
        return Acknowledged(spec.name_of("redis", *client.connection_pool.master_address), stored)

    return write


def _append_new_id(spec: Spec, client: redis.Redis) -> str:
    """Append a new id, and return it."""
    stored = stock_id()
    client.rpush(list_key(spec.run, "applications"), stored)
    return stored


class _CredentialsFromFile(redis.CredentialProvider):
    """An account whose password is read for each connection. Our own writers renew that file after a rotation."""

    def __init__(self, username: str, password_file: str) -> None:
        self.username, self._file = username, password_file

    def get_credentials(self) -> Any:
        return (self.username, read_secret_file(self._file)) if self.username else (read_secret_file(self._file),)


def _login_options(username: str, password_file: str) -> dict[str, Any]:
    secured = certificates.tls_options() | certificates.certificate_check_options()
    if password_file and read_secret_file(password_file):
        return {"credential_provider": _CredentialsFromFile(username, password_file), **secured}
    return {"username": username or None, "password": None, **secured}


def _timeout_options(spec: Spec) -> dict[str, Any]:
    service = spec.services.get("redis", Service())
    return {key: float(service.value(key)) for key in TIMEOUTS if service.has(key)}
