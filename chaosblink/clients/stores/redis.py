"""One Redis master with its replicas as a store, watched by Sentinels: ids are the elements of lists."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import Any

import redis

from chaosblink.clients.connections import Path
from chaosblink.clients.patient import PatientRedis
from chaosblink.clients.redis import RedisPath, RedisReadPath, key
from chaosblink.clients.spec import PathSpec, RedisRoute, Spec, secret
from chaosblink.clients.stores.store import Settings, Store
from chaosblink.clients.sweeper import Sweeper
from chaosblink.components.redis import Redis as Servers
from chaosblink.components.redis import connection
from chaosblink.history import kind_of, store_of
from chaosblink.instances import Instance, PlatformError
from chaosblink.waiting import until


class Redis(Store):
    """The lists of one set, one for each path."""

    server = Servers
    scratch = "the keys chaos:{run}:*"
    names_servers = may_lose = True

    def __init__(self, spec: Spec, store: str) -> None:
        super().__init__(spec, store)
        self._keys = [key(spec.run, path.path) for path in spec.paths if store_of(path.path) == store]

    def writer(self, path: PathSpec, sweeper: Sweeper | None = None) -> Path:  # noqa: ARG002
        if path.patient:
            return PatientRedis(self._spec, path)
        return (RedisReadPath if kind_of(path.path) == "read" else RedisPath)(self._spec, path)

    def serves(self, path: PathSpec) -> bool:
        """An application's account may lack LLEN and WAIT."""
        return not self._spec.tidy or kind_of(path.path) in ("persistent", "fresh")

    def position(self, leader: Instance) -> int:
        return int(self._role(leader)[1])

    def wait(self, follower: Instance, position: int) -> None:
        """Wait until it has received this offset: a replica's ROLE ends with its link's state and its offset."""

        def received() -> bool:
            state, offset = self._role(follower)[3:]
            return state == "connected" and int(offset) >= position

        until(received, self._spec.final_read_deadline_s, f"offset {position}", 0.2)

    def ids(self, instance: Instance) -> list[str]:
        with self._connect(instance) as link:
            found: list[list[str]] = [link.lrange(name, 0, -1) for name in self._keys]
        return [identity for ids in found for identity in ids]

    def _role(self, instance: Instance) -> list[Any]:
        with self._connect(instance) as link:
            return list(link.execute_command("ROLE"))

    def version(self, instance: Instance) -> str:
        with self._connect(instance) as link:
            told = link.info("server")
        return f"Valkey {told['valkey_version']}" if "valkey_version" in told else str(told["redis_version"])

    def settings(self, leader: Instance) -> Settings:
        with self._sentinel(self._spec.of("sentinel")[0]) as link:
            watched = link.sentinel_masters()[self._route.master]
        found = {name: str(watched[name]) for name in ("down-after-milliseconds", "failover-timeout", "quorum")}
        for name in ("min-replicas-to-write", "appendonly"):
            found[name] = "not readable"
            with self._connect(leader) as link, suppress(redis.ResponseError):  # charts often disable CONFIG
                found[name] = str(link.config_get(name)[name])
        return {"replication": "asynchronous"} | found

    def aliases(self) -> list[Instance]:
        """Return each server again under any other address by which a Sentinel names it, such as a Service's."""
        if not self._spec.tidy:
            return []
        servers = self._spec.of("redis")
        with self._sentinel(self._spec.of("sentinel")[0]) as link:
            named = [link.sentinel_masters()[self._route.master], *link.sentinel_slaves(self._route.master)]
        found = []
        for other in (each for each in named if not any(one.is_at(each["ip"]) for one in servers)):
            with suppress(redis.RedisError):  # Sentinels remember replicas that are long gone
                there = self._run_id(replace(servers[0], address=other["ip"], port=int(other["port"])))
                found += [replace(one, address=other["ip"]) for one in servers if self._run_id(one) == there]
        return found

    def check(self, leader: Instance) -> None:
        """Ask every Sentinel for the master, and write to the address that it names."""
        name, leading = self._route.master, self._run_id(leader)
        self.clean(leader)  # first, so that nothing is written that cannot be removed
        for sentinel in self._spec.of("sentinel"):
            try:
                with self._sentinel(sentinel) as link:
                    masters = link.sentinel_masters()
            except redis.RedisError as error:
                raise PlatformError(f"{sentinel.name}: {error} (see the entry sentinel and its Secret)") from None
            if name not in masters:
                raise PlatformError(f"the Sentinels know no {name}: set sentinel.master to {' or '.join(masters)}")
            named = replace(leader, address=masters[name]["ip"], port=int(masters[name]["port"]))
            if self._run_id(named) != leading:
                where = f"the master of {sentinel.name} is {named.address}, not {leader.name}"
                raise PlatformError(f"{where}: correct the selectors or sentinel.master")
        try:
            with self._connect(leader) as link:
                link.rpush(key(self.run, "applications"), "check")
                link.lrange(key(self.run, "applications"), 0, -1)
        finally:
            self.clean(leader)

    def clean(self, leader: Instance) -> None:
        with self._connect(leader) as link:
            link.delete(key(self.run, "applications"), *self._keys)

    @property
    def _route(self) -> RedisRoute:
        assert self._spec.redis is not None
        return self._spec.redis

    def _run_id(self, instance: Instance) -> str:
        with self._connect(instance) as link:
            return str(link.info("server")["run_id"])

    def _connect(self, instance: Instance) -> redis.Redis:
        route = self._route
        return connection(instance.address, instance.port, secret(route.password_file) or None, route.username)

    def _sentinel(self, instance: Instance) -> redis.Redis:
        password = secret(self._route.sentinel_password_file) or None
        return connection(instance.address, instance.port, password, self._route.sentinel_username)
