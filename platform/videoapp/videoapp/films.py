"""The films' records in PostgreSQL. All changes are idempotent.

A film is `uploading` until its last chunk is stored, `waiting` until an instance has converted it, and then `ready` or
`unusable`. The column `told` has the time of the mail to its owner, and `telling_until` reserves the sending of it.
"""

from __future__ import annotations

from typing import Any

from psycopg import AsyncConnection
from psycopg.rows import DictRow, dict_row
from psycopg_pool import AsyncConnectionPool

from videoapp.settings import Settings

TABLES = """
CREATE SCHEMA IF NOT EXISTS videoapp;
CREATE TABLE IF NOT EXISTS videoapp.films (
    id text PRIMARY KEY, owner text NOT NULL, title text NOT NULL, chunks int NOT NULL,
    state text NOT NULL DEFAULT 'uploading', result text, sha256 text, worker text, leased_until timestamptz,
    created timestamptz NOT NULL DEFAULT now()
);
ALTER TABLE videoapp.films ADD COLUMN IF NOT EXISTS email text, ADD COLUMN IF NOT EXISTS told timestamptz,
    ADD COLUMN IF NOT EXISTS telling_until timestamptz;
CREATE INDEX IF NOT EXISTS films_to_tell ON videoapp.films (created) WHERE state = 'ready' AND told IS NULL;
CREATE INDEX IF NOT EXISTS films_owner ON videoapp.films (owner, created);
CREATE INDEX IF NOT EXISTS films_waiting ON videoapp.films (created) WHERE state = 'waiting';
CREATE TABLE IF NOT EXISTS videoapp.chunks (
    film text NOT NULL REFERENCES videoapp.films ON DELETE CASCADE, number int NOT NULL, sha256 text NOT NULL,
    PRIMARY KEY (film, number)
);
CREATE TABLE IF NOT EXISTS videoapp.finished (
    film text NOT NULL REFERENCES videoapp.films ON DELETE CASCADE, worker text NOT NULL, at timestamptz DEFAULT now()
);
CREATE INDEX IF NOT EXISTS finished_film ON videoapp.finished (film);
"""
# One round trip per chunk. The row lock serialises the last two chunks, since neither would see the other otherwise.
STORE = """
CREATE OR REPLACE FUNCTION videoapp.store(called text, place int, content text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE known videoapp.films;
BEGIN
    SELECT * INTO known FROM videoapp.films WHERE id = called FOR UPDATE;
    IF known.id IS NULL THEN RETURN 'conflict'; END IF;
    INSERT INTO videoapp.chunks VALUES (called, place, content) ON CONFLICT DO NOTHING;
    IF NOT EXISTS (SELECT FROM videoapp.chunks WHERE (film, number, sha256) = (called, place, content)) THEN
        RETURN 'conflict';
    END IF;
    IF known.state <> 'uploading' OR (SELECT count(*) FROM videoapp.chunks WHERE film = called) < known.chunks THEN
        RETURN 'stored';
    END IF;
    UPDATE videoapp.films SET state = 'waiting' WHERE id = called;
    RETURN 'last';
END $$
"""
_TAKE = """
UPDATE videoapp.films SET worker = %(worker)s, leased_until = now() + make_interval(secs => %(lease)s)
WHERE id = (
    SELECT id FROM videoapp.films
    WHERE state = 'waiting' AND (leased_until IS NULL OR leased_until < now() OR worker = %(worker)s)
    ORDER BY created LIMIT 1 FOR UPDATE SKIP LOCKED
) RETURNING *
"""
_NEXT_TO_NOTIFY = """
UPDATE videoapp.films SET telling_until = now() + interval '30 s'
WHERE id = (
    SELECT id FROM videoapp.films
    WHERE state = 'ready' AND told IS NULL AND email <> '' AND (telling_until IS NULL OR telling_until < now())
    ORDER BY created LIMIT 1 FOR UPDATE SKIP LOCKED
) RETURNING id, title, email
"""
_KEEP = """
UPDATE videoapp.films SET leased_until = now() + make_interval(secs => %s) WHERE id = %s AND worker = %s
"""
_SHOW = """
SELECT id, title, chunks, state, sha256, result,
       (SELECT coalesce(json_object_agg(number, c.sha256), '{}') FROM videoapp.chunks c WHERE film = id) AS stored,
       (SELECT count(*) FROM videoapp.finished WHERE film = id) AS finished
FROM videoapp.films WHERE owner = %(owner)s AND %(film)s IN ('', id)
    AND (%(before)s = '' OR (created, id) < (SELECT created, id FROM videoapp.films WHERE id = %(before)s))
ORDER BY created DESC, id DESC LIMIT 200
"""
_END = """
UPDATE videoapp.films SET state = %(state)s, result = %(result)s, sha256 = %(sha256)s
WHERE id = %(film)s AND state = 'waiting' RETURNING id
"""
Connection = AsyncConnection[DictRow]


class Conflict(Exception):
    """Another film or chunk already has this name."""


class Films:
    """The films, through a connection pool; methods raise psycopg.Error or PoolTimeout without a database."""

    def __init__(self, settings: Settings) -> None:
        self._worker, self._lease_s = settings.instance, settings.lease_s
        parameters: dict[str, Any] = {
            "host": settings.database_host,
            "port": settings.database_port,
            "user": "videoapp",
            "dbname": "videoapp",
            "password": settings.database_password,
            "application_name": settings.instance,
            "connect_timeout": 3,
            "keepalives_idle": 2,
            "keepalives_interval": 1,
            "keepalives_count": 3,
            "tcp_user_timeout": 5000,
            "options": "-c statement_timeout=10000",
            "prepare_threshold": None,
            "row_factory": dict_row,
        }
        # Check each connection before use, because after a failover all connections in the pool are dead.
        check = AsyncConnectionPool.check_connection
        self.pool: AsyncConnectionPool[Connection] = AsyncConnectionPool(
            kwargs=parameters, min_size=1, max_size=5, timeout=5, check=check, open=False, reconnect_timeout=30
        )

    async def prepare(self) -> None:
        """Create the tables if another instance has not."""
        async with self.pool.connection() as connection:
            await connection.execute("SELECT pg_advisory_xact_lock(hashtext('videoapp'))")
            await connection.execute(TABLES.encode())
            await connection.execute(STORE.encode())

    async def create(self, film: str, owner: str, title: str, chunks: int, email: str) -> None:
        """Start an upload; Conflict if another film has this id."""
        values = (film, owner, title, chunks)
        async with self.pool.connection() as connection:
            await connection.execute(
                "INSERT INTO videoapp.films (id, owner, title, chunks, email) VALUES (%s, %s, %s, %s, %s) "
                "ON CONFLICT DO NOTHING",
                (*values, email),
            )
            found = await connection.execute(
                "SELECT id FROM videoapp.films WHERE (id, owner, title, chunks) = (%s, %s, %s, %s)", values
            )
            if await found.fetchone() is None:
                raise Conflict

    async def store(self, film: str, number: int, sha256: str) -> bool:
        """Record a chunk that is on disk and return whether it was the last; Conflict if its number is taken."""
        async with self.pool.connection() as connection:
            cursor = await connection.execute("SELECT videoapp.store(%s, %s, %s) AS outcome", (film, number, sha256))
            found = await cursor.fetchone()
        if found is None or found["outcome"] == "conflict":
            raise Conflict
        return bool(found["outcome"] == "last")

    async def find(self, owner: str, film: str = "", before: str = "") -> list[DictRow]:
        """Return one film, or the user's next 200 older than `before`, with their chunks and number of conversions."""
        async with self.pool.connection() as connection:
            cursor = await connection.execute(_SHOW, {"owner": owner, "film": film, "before": before})
            return await cursor.fetchall()

    async def take(self) -> DictRow | None:
        """Lease and return the next job; None if there is none."""
        async with self.pool.connection() as connection:
            cursor = await connection.execute(_TAKE, {"worker": self._worker, "lease": self._lease_s})
            return await cursor.fetchone()

    async def extend_lease(self, film: str) -> None:
        """Extend the lease."""
        async with self.pool.connection() as connection:
            await connection.execute(_KEEP, (self._lease_s, film, self._worker))

    async def end(self, film: str, state: str, result: str = "", sha256: str = "") -> None:
        """Record that a job succeeded or cannot be done; a second call changes nothing."""
        async with self.pool.connection() as connection:
            values = {"film": film, "state": state, "result": result, "sha256": sha256}
            if await (await connection.execute(_END, values)).fetchone():
                await connection.execute("INSERT INTO videoapp.finished VALUES (%s, %s)", (film, self._worker))

    async def next_to_notify(self) -> DictRow | None:
        """Return a ready film whose owner has no mail yet, and reserve it for 30 s."""
        async with self.pool.connection() as connection:
            return await (await connection.execute(_NEXT_TO_NOTIFY)).fetchone()

    async def mark_notified(self, film: str) -> None:
        """Record that the owner was notified."""
        async with self.pool.connection() as connection:
            await connection.execute("UPDATE videoapp.films SET told = now() WHERE id = %s", (film,))

    async def remove(self, owner: str, film: str) -> None:
        """Delete a film's records."""
        async with self.pool.connection() as connection:
            await connection.execute("DELETE FROM videoapp.films WHERE owner = %s AND id = %s", (owner, film))
