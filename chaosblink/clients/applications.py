"""Typical applications that run beside the probers: `python -m chaosblink.clients.applications SPEC.json`.

Each writes four times a second through the stock client of its protocol, with that client's own defaults. After an
error it backs off and retries with the same client; it is never restarted. Each write is one line of
`applications.jsonl`.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import random
import sys
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial
from itertools import count, repeat
from pathlib import Path
from typing import Any, NamedTuple

import hvac
import psycopg
import psycopg_pool
import redis
import sqlalchemy
from redis.sentinel import Sentinel

from chaosblink.clients import stores
from chaosblink.clients.connections import Refused
from chaosblink.clients.prober import Recorder
from chaosblink.clients.spec import Spec, read_spec, secret
from chaosblink.companions.address_book import follow, update_instances
from chaosblink.companions.companion import watch
from chaosblink.components.https import Named
from chaosblink.components.tls import for_libpq, for_redis
from chaosblink.history import APPLICATIONS, Operation, Outcome, store_of
from chaosblink.instances import authority
from chaosblink.products.postgresql.libpq import secured
from chaosblink.products.postgresql.server import IDENTITY
from chaosblink.products.postgresql.sweeper import HAS_ROOM, Sweeper
from chaosblink.products.postgresql.writer import TABLE
from chaosblink.products.redis.writer import key
from chaosblink.products.vault.writer import folder

Write = Callable[[], object]
"""One write; any exception means that it failed."""
EVERY_S = 0.25
LONGEST_PAUSE_S = 1.0
INSERT = f"INSERT INTO chaos_ops (run, id) SELECT 'applications', 'written' WHERE {HAS_ROOM} RETURNING {IDENTITY}"
SWEEPER = Sweeper()
"""Knows this process's sessions by their `application_name`, because a stock client's COMMIT cannot be marked."""
REDIS_KEY = "chaos:applications"


class Acknowledged(NamedTuple):
    """The result of a write whose client can tell which server acknowledged it."""

    server: str


def psycopg_pool_client(spec: Spec) -> Write:
    """Return a write through psycopg's own pool, which checks each connection before use."""
    check = psycopg_pool.ConnectionPool.check_connection
    pool = psycopg_pool.ConnectionPool(kwargs=_database(spec), min_size=2, check=check, open=True)

    def write() -> Acknowledged:
        with pool.connection() as connection:
            return _written(connection.execute(_sql(spec, INSERT).encode()).fetchone())

    return write


def sqlalchemy_client(spec: Spec) -> Write:
    """Return a write through SQLAlchemy, whose pool checks each connection before use."""
    engine = sqlalchemy.create_engine("postgresql+psycopg://", connect_args=_database(spec), pool_pre_ping=True)

    def write() -> Acknowledged:
        with engine.begin() as connection:
            return _written(connection.execute(sqlalchemy.text(_sql(spec, INSERT))).fetchone())

    return write


def redis_client(spec: Spec) -> Write:
    """Return a write through redis-py, to the address that follows the master of set 1."""
    assert spec.redis is not None
    address, password = spec.redis.edge_address.split(",")[0], secret(spec.redis.password_file)
    client = redis.Redis(address, spec.redis.edge_port, password=password, **for_redis())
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
        return super().discover_master(service_name)


def sentinel_client(spec: Spec, number: int) -> Write:
    """Return a write through redis-py to the master that the Sentinels name for a set."""
    route = spec.redis
    assert route is not None
    asking = _account(route.sentinel_username, route.sentinel_password_file)
    client = _Sentinels(spec, sentinel_kwargs=asking, **for_redis()).master_for(
        route.master or f"set-{number}", **_account(route.username, route.password_file)
    )

    def write() -> Acknowledged:
        if spec.tidy:
            client.rpush(key(spec.run, "applications"), "written")
        else:
            client.set(REDIS_KEY, "written")
        return Acknowledged(spec.name_of("redis", client.connection_pool.master_address[0]))

    return write


def _account(username: str, password_file: str) -> dict[str, Any]:
    return {"username": username or None, "password": (password_file and secret(password_file)) or None, **for_redis()}


def hvac_client(spec: Spec) -> Write:
    """Return a write through one hvac session, with the token of its first login."""
    route = spec.vault
    assert route is not None
    url = f"{'https' if route.ca_file else 'http'}://{authority(route.address.split(',')[0], route.port)}"
    client = hvac.Client(
        url, token=route.token_file and secret(route.token_file), cert=(), verify=route.ca_file or True
    )
    client.session.headers["Host"] = route.host
    client.session.mount("https://", Named(route.host))
    if not route.token_file:
        client.auth.approle.login(secret(route.role_id_file), secret(route.secret_id_file))
    kept = client.secrets.kv.v2
    # A guest's token may create secrets, but not update them.
    paths = (f"{folder(spec.run)}/{number}" for number in count()) if spec.tidy else repeat("chaos/applications")
    version = 0 if spec.tidy else None  # the engine may have `cas_required`
    return lambda: kept.create_or_update_secret(next(paths), {"chaos": "1"}, cas=version, mount_point=route.mount)


CLIENTS: dict[str, Callable[[Spec], Write]] = {
    "postgresql/psycopg_pool": psycopg_pool_client,
    "postgresql/SQLAlchemy": sqlalchemy_client,
    "redis-1/redis-py": redis_client,
    **{f"redis-{set_}/redis-py+Sentinel": lambda spec, set_=set_: sentinel_client(spec, set_) for set_ in (1, 2, 3)},
    "vault/hvac": hvac_client,
}
"""Every application by the store it writes to and the client it uses."""


def clients_of(spec: Spec) -> dict[str, Callable[[Spec], Write]]:
    """Return the applications whose stores and entrances the platform has."""
    there = stores.written_to(spec)
    found = {name: client for name, client in CLIENTS.items() if store_of(name) in there}
    entrance = spec.redis and spec.redis.edge_address
    return {name: client for name, client in found.items() if entrance or client is not redis_client}


def _sql(spec: Spec, statement: str) -> str:
    assert spec.postgresql is not None
    return spec.postgresql.sql(statement)


def _written(row: Sequence[Any] | None) -> Acknowledged:
    if row is None:
        raise Refused("too-many-waiting")
    return Acknowledged(row[0])


def _database(spec: Spec) -> dict[str, object]:
    route = spec.postgresql
    assert route is not None
    place = {"host": route.address, "port": route.port, "dbname": route.database, "application_name": SWEEPER.name}
    account = {"user": route.user, "password": secret(route.password_file)}
    # Before version 1.21, PgBouncer breaks prepared statements even without a fault.
    pooled = {"prepare_threshold": None} if spec.tidy else {}
    return {**place, **account, **for_libpq(), **secured(route.sslmode, route.ca_file), **pooled}


def work(name: str, write: Write, record: Callable[[Operation], object], stopping: threading.Event) -> None:
    """Write sequentially until `stopping` is set, and record each write."""
    number = failed = 0
    while not stopping.wait(pause(failed)):
        number += 1
        start = time.monotonic_ns()
        try:
            done = write()
            reason, failed = "", 0
        except Exception as error:  # an application would get any of these; the message may quote values
            done, reason, failed = None, type(error).__name__, failed + 1
        outcome: Outcome = "fail" if reason else "ok"
        end, server = time.monotonic_ns(), done.server if isinstance(done, Acknowledged) else ""
        record(Operation(name, "write", f"{name}-{number}", start, start, end, outcome, reason, server))


def pause(failed: int) -> float:
    """Return the seconds until the next write: a random wait whose limit doubles with each consecutive failure."""
    return random.uniform(EVERY_S, min(EVERY_S * 2 ** min(failed, 8), LONGEST_PAUSE_S)) if failed else EVERY_S


async def run(spec: Spec) -> None:
    """Run every application until this process is told to stop."""
    over, stopping, loop = asyncio.Event(), threading.Event(), asyncio.get_running_loop()
    clients = clients_of(spec)
    recorder = Recorder(Path(spec.folder), list(clients), APPLICATIONS)

    def record(operation: Operation) -> None:
        loop.call_soon_threadsafe(recorder.operation, operation)

    for name, client in clients.items():
        told = (name, await asyncio.to_thread(client, spec), record, stopping)
        threading.Thread(target=work, args=told, daemon=True).start()
    watching = asyncio.create_task(watch(over))
    following = asyncio.create_task(follow(spec.book, partial(update_instances, spec.instances)))
    while not over.is_set():
        recorder.flush()
        print(recorder.status(), flush=True)
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(over.wait(), 1)
    stopping.set()
    watching.cancel()
    following.cancel()
    recorder.flush()


def make_table(spec: Spec) -> None:
    """Create the table for the writes to PostgreSQL if it is missing."""
    with psycopg.connect(**_database(spec)) as connection:  # type: ignore[arg-type]
        connection.execute(_sql(spec, TABLE).encode())


def main() -> None:
    """Run the applications of a spec; a write that hangs does not keep the process alive."""
    spec = read_spec(Path(sys.argv[1]))
    with SWEEPER.running(spec):
        if spec.postgresql:
            make_table(spec)
        asyncio.run(run(spec))
    os._exit(0)


if __name__ == "__main__":
    main()
