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
from collections.abc import Callable
from pathlib import Path

import hvac
import psycopg
import psycopg_pool
import redis
import sqlalchemy
from redis.sentinel import Sentinel

from chaosblink.clients.companion import watch
from chaosblink.clients.connections import Refused
from chaosblink.clients.postgresql import TABLE
from chaosblink.clients.prober import Recorder
from chaosblink.clients.spec import Spec, read_spec, secret
from chaosblink.clients.sweeper import HAS_ROOM, Sweeper
from chaosblink.components.https import Named
from chaosblink.components.tls import for_libpq, for_redis
from chaosblink.history import APPLICATIONS, Operation, Outcome

Write = Callable[[], object]
"""One write; any exception means that it failed."""
EVERY_S = 0.25
LONGEST_PAUSE_S = 1.0
INSERT = f"INSERT INTO chaos_ops (run, id) SELECT 'applications', 'written' WHERE {HAS_ROOM}"
SWEEPER = Sweeper()
"""Knows this process's sessions by their `application_name`, because a stock client's COMMIT cannot be marked."""
REDIS_KEY = "chaos:applications"


def psycopg_pool_client(spec: Spec) -> Write:
    """Return a write through psycopg's own pool, which checks each connection before use."""
    check = psycopg_pool.ConnectionPool.check_connection
    pool = psycopg_pool.ConnectionPool(kwargs=_database(spec), min_size=2, check=check, open=True)

    def write() -> None:
        with pool.connection() as connection:
            _written(connection.execute(INSERT).rowcount)

    return write


def sqlalchemy_client(spec: Spec) -> Write:
    """Return a write through SQLAlchemy, whose pool checks each connection before use."""
    engine = sqlalchemy.create_engine("postgresql+psycopg://", connect_args=_database(spec), pool_pre_ping=True)

    def write() -> None:
        with engine.begin() as connection:
            _written(connection.execute(sqlalchemy.text(INSERT)).rowcount)

    return write


def redis_client(spec: Spec) -> Write:
    """Return a write through redis-py, to the address that follows the master of set 1."""
    assert spec.redis is not None
    address, password = spec.redis.edge_address.split(",")[0], secret(spec.redis.password_file)
    client = redis.Redis(address, spec.redis.edge_port, password=password, **for_redis())
    return lambda: client.set(REDIS_KEY, "written")


def sentinel_client(spec: Spec, number: int) -> Write:
    """Return a write through redis-py to the master that the Sentinels name for a set."""
    assert spec.redis is not None
    sentinels = [(each.address, each.port) for each in spec.of("sentinel")]
    client = Sentinel(sentinels, sentinel_kwargs=for_redis(), **for_redis()).master_for(
        f"set-{number}", password=secret(spec.redis.password_file)
    )
    return lambda: client.set(REDIS_KEY, "written")


def hvac_client(spec: Spec) -> Write:
    """Return a write through one hvac session, with the token of its first login."""
    route = spec.vault
    assert route is not None
    address = route.address.split(",")[0]
    client = hvac.Client(f"https://{address}:{route.port}", token="", cert=(), verify=route.ca_file)
    client.session.headers["Host"] = route.host
    client.session.mount("https://", Named(route.host))
    client.auth.approle.login(secret(route.role_id_file), secret(route.secret_id_file))
    kept = client.secrets.kv.v2
    return lambda: kept.create_or_update_secret("chaos/applications", {"chaos": "1"})


CLIENTS: dict[str, Callable[[Spec], Write]] = {
    "postgresql/psycopg_pool": psycopg_pool_client,
    "postgresql/SQLAlchemy": sqlalchemy_client,
    "redis-1/redis-py": redis_client,
    **{f"redis-{set_}/redis-py+Sentinel": lambda spec, set_=set_: sentinel_client(spec, set_) for set_ in (1, 2, 3)},
    "vault/hvac": hvac_client,
}
"""Every application by the store it writes to and the client it uses."""


def _written(rows: int) -> None:
    if not rows:
        raise Refused("too-many-waiting")


def _database(spec: Spec) -> dict[str, object]:
    route = spec.postgresql
    assert route is not None
    place = {"host": route.address, "port": route.port, "dbname": route.database, "application_name": SWEEPER.name}
    return {**place, "user": route.user, "password": secret(route.password_file), **for_libpq()}


def work(name: str, write: Write, record: Callable[[Operation], object], stopping: threading.Event) -> None:
    """Write sequentially until `stopping` is set, and record each write."""
    count = failed = 0
    while not stopping.wait(pause(failed)):
        count += 1
        start = time.monotonic_ns()
        try:
            write()
            reason, failed = "", 0
        except Exception as error:  # an application would get any of these; the message may quote values
            reason, failed = type(error).__name__, failed + 1
        outcome: Outcome = "fail" if reason else "ok"
        record(Operation(name, "write", f"{name}-{count}", start, start, time.monotonic_ns(), outcome, reason))


def pause(failed: int) -> float:
    """Return the seconds until the next write: a random wait whose limit doubles with each consecutive failure."""
    return random.uniform(EVERY_S, min(EVERY_S * 2 ** min(failed, 8), LONGEST_PAUSE_S)) if failed else EVERY_S


async def run(spec: Spec) -> None:
    """Run every application until this process is told to stop."""
    over, stopping, loop = asyncio.Event(), threading.Event(), asyncio.get_running_loop()
    recorder = Recorder(Path(spec.folder), list(CLIENTS), APPLICATIONS)

    def record(operation: Operation) -> None:
        loop.call_soon_threadsafe(recorder.operation, operation)

    for name, client in CLIENTS.items():
        told = (name, await asyncio.to_thread(client, spec), record, stopping)
        threading.Thread(target=work, args=told, daemon=True).start()
    watching = asyncio.create_task(watch(over))
    while not over.is_set():
        recorder.flush()
        print(recorder.status(), flush=True)
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(over.wait(), 1)
    stopping.set()
    watching.cancel()
    recorder.flush()


def make_table(spec: Spec) -> None:
    """Create the table for the writes to PostgreSQL if it is missing."""
    with psycopg.connect(**_database(spec)) as connection:  # type: ignore[arg-type]
        connection.execute(TABLE)


def main() -> None:
    """Run the applications of a spec; a write that hangs does not keep the process alive."""
    spec = read_spec(Path(sys.argv[1]))
    with SWEEPER.running(spec):
        make_table(spec)
        asyncio.run(run(spec))
    os._exit(0)


if __name__ == "__main__":
    main()
