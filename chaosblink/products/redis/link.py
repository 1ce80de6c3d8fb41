"""Sends commands to one Redis or Sentinel server, with asyncio."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from redis.asyncio import Connection as RedisConnection
from redis.asyncio import SSLConnection
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff

from chaosblink.components.questions import Known
from chaosblink.instances import Instance
from chaosblink.products.redis.tls import for_redis

if TYPE_CHECKING:
    from chaosblink.products.redis.question import Commands

TIMEOUT_S = 5.0
"""Longer than any caller waits for an answer."""


class CommandLink:
    """Commands to Redis or a Sentinel on a kept connection."""

    def __init__(self, question: Commands, instance: Instance, known: Known) -> None:
        self.abort: Callable[[], None] | None = None
        self._commands, self._instance = question.commands, instance
        if service := known.services.get(instance.component):
            self._username, self._password = service.value("username"), service.value("password")
        else:
            self._username, self._password = "", known.secret(question.needs[0]) if question.needs else ""
        self._link: RedisConnection | None = None

    async def reply(self) -> list[Any]:
        """RedisError or OSError when there is no answer."""
        if self._link is None:
            made = connection(self._instance.address, self._instance.port, self._password, TIMEOUT_S, self._username)
            await made.connect()
            self._link = made
        return [await command(self._link, *words) for words in self._commands]

    async def close(self) -> None:
        """Close the kept connection."""
        if self._link is not None:
            await self._link.disconnect(nowait=True)
            self._link = None


def connection(address: str, port: int, password: str, timeout_s: float, username: str = "") -> RedisConnection:
    """Return a client without redis-py's own retries, which would blur an outage and could write twice."""
    secured = for_redis()
    kind = SSLConnection if secured.pop("ssl", False) else RedisConnection
    return kind(
        host=address,
        port=port,
        username=username or None,
        password=password or None,
        socket_timeout=timeout_s,
        socket_connect_timeout=min(timeout_s, 1.0),
        retry=Retry(NoBackoff(), 0),
        decode_responses=True,
        protocol=2,
        driver_info=None,
        **secured,
    )


async def command(link: RedisConnection, *words: str) -> object:
    """Send one command and read its reply; RedisError or OSError when the connection or the server refuses."""
    await link.send_command(*words)
    return await link.read_response()
