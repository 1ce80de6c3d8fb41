"""Reads what the conformance rules of Redis and Sentinel judge. No key is touched."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import redis

from chaosblink.components.rules import NotChecked
from chaosblink.instances import Instance
from chaosblink.products.redis.check import Told, no_quorum
from chaosblink.products.redis.server import Redis, Sentinel, _asked, connection


@dataclass(frozen=True, repr=False)
class State:
    """One server's reply to each command, or its refusal. The settings hold secrets."""

    replies: dict[str, Any]

    def _reply(self, command: str) -> Any:
        if isinstance(reply := self.replies[command], Exception):
            raise reply
        return reply

    @property
    def info(self) -> Told:
        return dict(self._reply("INFO"))

    @property
    def settings(self) -> dict[str, str]:
        return dict(self._reply("CONFIG GET"))

    @property
    def users(self) -> dict[str, frozenset[str]]:
        """Each enabled user's password hashes, or `nopass`."""
        lines = [line.split() for line in self._reply("ACL LIST")]
        enabled = {name: words for _, name, *words in lines if "on" in words}
        return {name: frozenset(x for x in words if x == "nopass" or x[0] == "#") for name, words in enabled.items()}


def _refusal(command: str, error: redis.ResponseError, user: str) -> Exception:
    if isinstance(error, redis.exceptions.NoPermissionError):
        grant = f"run `ACL SETUSER {user or 'default'} +{command.lower().replace(' ', '|')}` on every server"
        return NotChecked(f"the account may not run {command}", grant)
    if str(error).startswith(("BUSY", "MASTERDOWN")):
        return error
    return NotChecked(f"the server does not offer {command}", "enable that command, if you can")


def state(servers: Redis, server: Instance) -> State:
    """Return a server's state. It speaks the older protocol, because some providers have no HELLO."""
    user, replies = servers.service.value("username"), dict[str, Any]()
    with connection(server.address, server.port, servers.service.value("password") or None, user, protocol=2) as link:
        for command, *arguments in (("INFO",), ("CONFIG GET", "*"), ("ACL LIST",)):
            try:
                replies[command] = link.execute_command(command, *arguments)
            except redis.ResponseError as error:
                replies[command] = _refusal(command, error, user)
    return State(replies)


def watched(sentinels: Sentinel, server: Instance) -> dict[str, Told]:
    """Return a Sentinel's entry for each of the platform's masters; it is empty for one that is not watched."""
    with sentinels.client(server) as link:
        try:
            entries = {each["name"]: each for each in _asked(link, "SENTINEL MASTERS")}
        except redis.ResponseError as error:
            raise _refusal("SENTINEL MASTERS", error, sentinels.service.value("username")) from None
    return {name: entries.get(name, {}) for name in _masters(sentinels)}


def quorums(sentinels: Sentinel, server: Instance) -> list[str]:
    """Return a Sentinel's words about each master for which it could not start a failover now."""
    with sentinels.client(server) as link:
        try:
            return [said for name in _masters(sentinels) if (said := no_quorum(link, name, must_answer=True))]
        except redis.ResponseError as error:
            raise _refusal("SENTINEL CKQUORUM", error, sentinels.service.value("username")) from None


def _masters(sentinels: Sentinel) -> list[str]:
    return [words[-1] for words in sentinels.asks(sentinels.known).commands] or [sentinels.service.value("master")]
