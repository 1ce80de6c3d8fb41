"""How clients reach Redis and its Sentinels."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar, Self

from chaosblink.clients.spec import Route, Spec
from chaosblink.instances import ENDPOINT, Service


@dataclass(frozen=True, slots=True)
class RedisRoute(Route):
    """Redis: masters are found by asking the Sentinels among `instances` for `set-<n>`; `edge_*` is `redis-master`."""

    name: ClassVar = "redis"
    password_file: str
    sentinel_password_file: str = ""
    edge_address: str = ""
    edge_port: int = 6379
    master: str = ""
    """The Sentinels' name of the only set, if it is not `set-1`."""
    wait: bool = False
    """Whether a write counts as acknowledged only after `WAIT` has confirmed that a replica has it."""
    username: str = ""
    sentinel_username: str = ""
    """ACL users; empty for the default one."""
    managed: bool = False
    """Whether there are no Sentinels, and `edge_*` is the only way to the master."""

    @classmethod
    def described(cls, spec: Spec) -> Self | None:
        if not (service := spec.services.get(cls.name)):
            return None
        sentinel = spec.services.get("sentinel", Service())
        passwords = (service.files["password"], sentinel.files.get("password", ""))
        users = (service.value("username"), sentinel.value("username"))
        entrance, managed = (service.address, service.port), service.has(ENDPOINT)
        return cls(*passwords, *entrance, sentinel.value("master"), spec.confirmed, *users, managed)
