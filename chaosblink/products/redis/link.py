"""The asyncio connections of our own clients to Redis and its Sentinels.

`RedisRoute` is all that a writer needs to find the master. `CommandLink` asks one server for its state, many times a
second. These connections never retry, and share their TLS context and cached addresses, so that a slow reply is the
server's doing and not ours.

A *set* is one master with its replicas. A `Service` has the accounts from the user's platform file. An *endpoint* is a
managed Redis without Sentinels, whose name moves to the new master. `names` is our cache of DNS answers.
"""

from __future__ import annotations

import ssl
import threading
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any

from redis.asyncio import Connection as RedisConnection
from redis.asyncio import SSLConnection
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff
from redis.exceptions import AuthenticationError, NoPermissionError, ResponseError
from redis.exceptions import ConnectionError as RedisConnectionError

from chaosblink.components import dns_cache
from chaosblink.components.questions import Known, Link
from chaosblink.instances import MANAGED_ENDPOINT, Instance
from chaosblink.platforms.file import rotation
from chaosblink.products.redis import certificates

CommandList = tuple[tuple[str, ...], ...]
TIMEOUT_S = 5.0
"""Longer than any caller waits for an answer."""


class CommandLink(Link):
    """Commands to Redis or a Sentinel on a kept connection."""

    def __init__(
        self, commands: CommandList, fallback: CommandList, secrets: tuple[str, ...], instance: Instance, known: Known
    ) -> None:
        """`fallback` is for a server that refuses a command.

        The account comes from the platform file. On our own test platform, `secrets` names the password instead.
        """
        self._commands = commands
        self._fallback = fallback
        self._instance = instance
        self._connection = new_connection
        """The function that makes a connection."""
        if service := known.services.get(instance.component):
            self._username = service.value("username")
            self._password = service.value("password")
            if service.has(MANAGED_ENDPOINT):
                self._connection = new_endpoint_connection
                dns_cache.preload(instance.address)
        else:
            self._username = ""
            self._password = known.secret(secrets[0]) if secrets else ""
        self._password_file = service.files.get("password", "") if service else ""
        self._link: RedisConnection | None = None
        secured = certificates.tls_options()
        if secured.pop("ssl", False):
            # Make the context now, so that the first reply is not late. If that fails, `reply` reports it.
            with suppress(OSError):
                shared_tls_context("" if self._connection is new_connection else instance.address, secured)

    async def reply(self) -> list[Any]:
        """Send the commands and return their replies; RedisError or OSError when there is no answer."""
        if isinstance(self._link, EndpointConnection) and self._link.has_moved():
            await self.close()
        if self._link is None:
            place = (self._instance.address, self._instance.port)
            made = self._connection(*place, self._password, TIMEOUT_S, self._username)
            self._password = await log_in(made, self._password_file)
            self._link = made
        try:
            return [await run_command(self._link, *words) for words in self._commands]
        except ResponseError as error:
            is_refused = isinstance(error, NoPermissionError) or "unknown command" in str(error)
            if not (self._fallback and is_refused):
                raise
        self._commands = self._fallback
        self._fallback = ()
        return await self.reply()

    async def close(self) -> None:
        """Close the kept connection."""
        if self._link is not None:
            await self._link.disconnect(nowait=True)
            self._link = None


def new_connection(address: str, port: int, password: str, timeout_s: float, username: str = "") -> RedisConnection:
    """Return a client without redis-py's own retries, which would blur an outage and could write twice."""
    options = _plain_options(address, port, password, timeout_s, username)
    secured = certificates.tls_options()
    if not secured.pop("ssl", False):
        return RedisConnection(**options)
    link = SSLConnection(**options, **secured, **certificates.certificate_check_options(for_asyncio=True))
    link.ssl_context.context = shared_tls_context("", secured)
    return link


def new_endpoint_connection(
    address: str, port: int, password: str, timeout_s: float, username: str = "", *, db: int = 0
) -> RedisConnection:
    """Return such a client of a managed service, whose name may move."""
    options = _plain_options(address, port, password, timeout_s, username)
    secured = certificates.tls_options()
    if not secured.pop("ssl", False):
        return EndpointConnection(**options, db=db)
    link = _EndpointTlsConnection(
        **options, **secured, **certificates.certificate_check_options(for_asyncio=True), db=db
    )
    link.ssl_context.context = shared_tls_context(address, secured)
    return link


def _plain_options(address: str, port: int, password: str, timeout_s: float, username: str) -> dict[str, Any]:
    return {
        "host": address,
        "port": port,
        "username": username or None,
        "password": password or None,
        "socket_timeout": timeout_s,
        "socket_connect_timeout": min(timeout_s, 1.0),
        "retry": Retry(NoBackoff(), 0),
        "decode_responses": True,
        "protocol": 2,
        "driver_info": None,
    }


class EndpointConnection(RedisConnection):
    """Connects to its name's latest address. redis-py would ask the resolver for each connection."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self._host_name = self.host

    def has_moved(self) -> bool:
        return self.host not in dns_cache.addresses(self._host_name)

    async def connect_check_health(self, *arguments: Any, **options: Any) -> None:
        if not self.is_connected:
            try:
                self.host = dns_cache.address(self._host_name)
            except OSError as error:
                raise RedisConnectionError(f"Error connecting to {self._host_name}:{self.port}. {error}") from error
        await super().connect_check_health(*arguments, **options)


class _EndpointTlsConnection(EndpointConnection, SSLConnection):
    """The same with TLS."""


_making_context = threading.Lock()


def shared_tls_context(name: str, secured: dict[str, Any]) -> ssl.SSLContext:
    """Return a shared TLS context. redis-py would load the machine's CAs for each connection, within its timeout."""
    files = filter(None, map(secured.get, ("ssl_ca_certs", "ssl_certfile")))
    with _making_context:
        return _new_context(name, tuple(Path(file).stat().st_mtime_ns for file in files), **secured)


@lru_cache(maxsize=8)
def _new_context(
    name: str,
    _files_written_at: tuple[int, ...],
    ssl_ca_certs: str,
    ssl_check_hostname: bool,
    ssl_exclude_verify_flags: tuple[ssl.VerifyFlags, ...],
    ssl_certfile: str = "",
    ssl_cert_reqs: str = "required",
) -> ssl.SSLContext:
    """Return the context that redis-py makes of these arguments.

    With a `name`, it verifies that name although we dial an address. `_files_written_at` only renews the cache.
    """
    context = ssl.create_default_context()
    for flag in ssl_exclude_verify_flags:
        context.verify_flags &= ~flag
    if name:
        wrap = context.wrap_bio
        context.wrap_bio = lambda read, written, **_: wrap(read, written, server_hostname=name)  # type: ignore[method-assign]
    context.load_verify_locations(ssl_ca_certs)
    context.check_hostname = ssl_check_hostname
    context.verify_mode = ssl.CERT_NONE if ssl_cert_reqs == "none" else ssl.CERT_REQUIRED
    if ssl_certfile:
        context.load_cert_chain(ssl_certfile)
    return context


async def log_in(link: RedisConnection, password_file: str) -> str:
    """Connect, with a newer password if the server refuses the link's own. Return the one that it has accepted."""
    try:
        await link.connect()
    except AuthenticationError:
        if not (newer := rotation.reload_secret(password_file, link.password or "")):
            raise
        link.password = newer
        await link.connect()
    return link.password or ""


async def run_command(link: RedisConnection, *words: str) -> object:
    """Send one command and read its reply; RedisError or OSError when the connection or the server refuses."""
    await link.send_command(*words)
    return await link.read_response()
