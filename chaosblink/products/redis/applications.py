"""Writes to Redis through redis-py with its own defaults."""

from __future__ import annotations

from typing import Any

import redis
from redis.sentinel import Sentinel

from chaosblink.clients.spec import Spec, secret
from chaosblink.clients.stores import Acknowledged, Write
from chaosblink.instances import reached_at
from chaosblink.products.redis.route import RedisRoute
from chaosblink.products.redis.tls import for_redis
from chaosblink.products.redis.writer import key

REDIS_KEY = "chaos:applications"


def redis_client(spec: Spec) -> Write:
    """Return a write through redis-py, to the address that follows the master of set 1."""
    route = RedisRoute.of(spec)
    address = route.edge_address.split(",")[0]
    client = redis.Redis(address, route.edge_port, **_account(route.username, route.password_file))
    if not spec.states("redis", "may_overwrite"):
        return lambda: client.rpush(key(spec.run, "applications"), "written")
    return lambda: client.set(REDIS_KEY, "written")


class _Sentinels(Sentinel):
    """Finds Sentinels whose pods were replaced, as an application does through their DNS names."""

    def __init__(self, spec: Spec, **options: Any) -> None:
        self._spec, self._known = spec, spec.of("sentinel")
        super().__init__([(each.address, each.port) for each in self._known], **options)

    def discover_master(self, service_name: str) -> Any:
        if (now := self._spec.of("sentinel")) != self._known:
            addresses = [(each.address, each.port) for each in now]
            self._known, self.sentinels = now, Sentinel(addresses, sentinel_kwargs=self.sentinel_kwargs).sentinels
        return reached_at(self._spec.of("redis"), *super().discover_master(service_name))


def sentinel_client(spec: Spec, number: int) -> Write:
    """Return a write through redis-py to the master that the Sentinels name for a set."""
    route = RedisRoute.of(spec)
    asking = _account(route.sentinel_username, route.sentinel_password_file)
    client = _Sentinels(spec, sentinel_kwargs=asking, **for_redis()).master_for(
        route.master or f"set-{number}", **_account(route.username, route.password_file)
    )

    def write() -> Acknowledged:
        if spec.states("redis", "may_overwrite"):
            client.set(REDIS_KEY, "written")
        else:
            client.rpush(key(spec.run, "applications"), "written")
        return Acknowledged(spec.name_of("redis", *client.connection_pool.master_address))

    return write


def _account(username: str, password_file: str) -> dict[str, Any]:
    return {"username": username or None, "password": (password_file and secret(password_file)) or None, **for_redis()}
