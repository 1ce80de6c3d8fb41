"""Writers without timeouts, which still receive the acknowledgement of a leader that was frozen or cut off.

Each connection writes, waits for the answer, and stays with its server until the connection breaks or the server
refuses. Only the search for a leader has timeouts, as in a multi-host client.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from weakref import WeakKeyDictionary

import aiohttp
from redis.asyncio import Connection as RedisConnection

from chaosblink.clients.connections import Attempt, Kept, Refused
from chaosblink.clients.prober import Prober
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.components.asking import command
from chaosblink.history import DIRECT, PLAIN, kind_of
from chaosblink.products.postgresql.libpq import Connection, connect_async
from chaosblink.products.postgresql.sweeper import Sweeper
from chaosblink.products.postgresql.writer import PostgresqlPath
from chaosblink.products.redis.writer import RedisPath
from chaosblink.products.vault.writer import VaultPath, url

RETRY_AFTER_S = 0.5
"""Seconds between two attempts to connect during an outage, so that logins take no CPU from the failover."""
BACKLOG = 10
"""The most writes that a connection catches up on after a late answer. A thawed leader gets them without a pause."""
LEADER_WITHIN = aiohttp.ClientTimeout(total=2)
"""How long a Vault server may take to say whether it leads."""


class PatientProber(Prober):
    """Drives a patient path in a closed loop: a connection starts a write only when its last one was answered."""

    async def run(self, first: int, stopping: asyncio.Event) -> None:
        """Write from `first` (monotonic ns) until `stopping` is set; a write that is then still open is unknown."""
        preparing = asyncio.create_task(self._path.open())
        apart = round(self._spec.interval_ms * 1e6) // self._spec.connections
        loops = [asyncio.create_task(self._loop(first + n * apart, stopping)) for n in range(self._spec.connections)]
        await stopping.wait()
        preparing.cancel()
        await asyncio.wait(loops, timeout=self._spec.deadline_ms / 1e3)
        for loop in loops:
            loop.cancel()
        await asyncio.wait(loops)
        if self._open:
            await asyncio.wait(self._open, timeout=1)
        await self._path.close()

    async def _loop(self, due: int, stopping: asyncio.Event) -> None:
        interval = round(self._spec.interval_ms * 1e6)
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout((due - time.monotonic_ns()) / 1e9):
                    await stopping.wait()
            if stopping.is_set():
                return
            if await self._write():
                due = max(due + interval, time.monotonic_ns() - BACKLOG * interval)
            else:
                due = time.monotonic_ns() + round(RETRY_AFTER_S * 1e9)

    async def _write(self) -> bool:
        """Write once, record the outcome and return whether the server answered without an error."""
        attempt = self._attempt(time.monotonic_ns())
        task = asyncio.ensure_future(self._path.operate(attempt))
        self._open.add(task)
        task.add_done_callback(self._open.discard)
        task.add_done_callback(lambda done: self._record_result(attempt, done))
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            if not task.done():
                self._expire(attempt, task)
            raise
        return not task.cancelled() and task.exception() is None


class PatientPostgresql(PostgresqlPath):
    """Inserts through the edge, or at whichever server libpq finds to be the primary."""

    def __init__(self, spec: Spec, path: PathSpec, sweeper: Sweeper | None = None) -> None:
        super().__init__(spec, path, sweeper)
        self._kept = Kept(self._connect, path.connections, RETRY_AFTER_S, full=True)
        self._direct = kind_of(path.path) == DIRECT
        self._options = {name: value for name, value in self._options.items() if not name.startswith(("keep", "tcp"))}

    async def open(self) -> None:
        """Do nothing: the timed paths create the table and make the transfers."""

    async def _connect(self) -> Connection:
        if not self._direct:
            return await super()._connect()
        servers = self._spec.of("postgresql")
        hosts = {"host": ",".join(one.address for one in servers), "port": ",".join(str(one.port) for one in servers)}
        return await connect_async(**self._options | hosts, target_session_attrs="primary")


class PatientRedis(RedisPath):
    """Appends through the edge or at the master that the Sentinels name, and waits until the replica has the write."""

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        super().__init__(spec, path)
        self._kept = Kept(self._connect, path.connections, full=True)
        self._wait = kind_of(path.path) != PLAIN
        self._behind_edge: WeakKeyDictionary[RedisConnection, str] = WeakKeyDictionary()

    def _server(self, link: RedisConnection) -> str:
        return self._behind_edge.get(link) or super()._server(link)

    async def _connect(self) -> RedisConnection:
        link = await super()._connect()
        if not self._master:
            told = dict(field.split("=", 1) for field in str(await command(link, "CLIENT", "INFO")).split())
            self._behind_edge[link] = self._spec.name_of("redis", told["laddr"].rpartition(":")[0].strip("[]"))
        link.socket_timeout = None
        return link


class DirectVault(VaultPath):
    """Writes secrets at the server that says it leads, and does not let it forward them."""

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        super().__init__(spec, path)
        self._kept = Kept(self._find_leader, path.connections, RETRY_AFTER_S, full=True)

    async def operate(self, attempt: Attempt) -> None:
        """Write the attempt's id as a new secret, and search for the leader again after any error."""
        if not self._token:
            raise Refused("no-token")
        client, port = await self._kept.take()
        try:
            await self._write(client, attempt, port)
        except BaseException:
            self._kept.drop()
            await client.close()
            raise
        self._kept.give((client, port))

    async def close(self) -> None:
        """Close every connection."""
        for client, _ in self._kept.idle():
            await client.close()
        await super().close()

    async def _find_leader(self) -> tuple[aiohttp.ClientSession, int]:
        for server in self._spec.of("vault"):
            async with contextlib.AsyncExitStack() as unused:
                client = await unused.enter_async_context(self._session(server.address, limit=1))
                with contextlib.suppress(aiohttp.ClientError, OSError):
                    async with client.get(url(self._route, "sys/health", server.port), timeout=LEADER_WITHIN) as answer:
                        await answer.read()
                    if answer.status == 200:
                        unused.pop_all()
                        return client, server.port
        raise Refused("no-leader")
