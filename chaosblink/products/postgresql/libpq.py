"""Connections to PostgreSQL and PgPool that ignore the calling user's libpq settings."""

from __future__ import annotations

import os
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Self

import psycopg

from chaosblink.clients.spec import Route, Spec, secret
from chaosblink.components.questions import Known, Link
from chaosblink.components.tls import BY_ADDRESS, TRUSTED_CA
from chaosblink.instances import Instance

if TYPE_CHECKING:
    from chaosblink.products.postgresql.server import Sql

Connection = psycopg.AsyncConnection[tuple[Any, ...]]

_turn = threading.Lock()
_kept: dict[str, str] = {}
_inside = 0


def for_libpq() -> dict[str, str]:
    """Return libpq's TLS parameters for PostgreSQL and PgPool: a verified host name, or no TLS.

    Without TLS, libpq does not read `~/.postgresql`.
    """
    ca_file = os.environ.get(TRUSTED_CA)
    mode = "verify-ca" if BY_ADDRESS in os.environ else "verify-full"
    secured = {"sslmode": mode, "sslrootcert": ca_file} if ca_file else {"sslmode": "disable"}
    return {**secured, "gssencmode": "disable"}


def parameters(address: str, port: int, user: str, database: str, password: str) -> dict[str, Any]:
    """Return connection parameters that detect a dead peer, which `statement_timeout` alone does not."""
    return {
        "host": address,
        "port": port,
        "user": user,
        "dbname": database,
        "password": password,
        "connect_timeout": 3,
        "keepalives_idle": 1,
        "keepalives_interval": 1,
        "keepalives_count": 3,
        "tcp_user_timeout": 3000,
        **for_libpq(),
        "application_name": "chaosblink",
        "client_encoding": "UTF8",  # psycopg returns bytes from a database whose encoding is SQL_ASCII
    }


def secured(sslmode: str, ca_file: str) -> dict[str, str]:
    """Return the TLS parameters of a service; none without `sslmode`, so that the platform's own setting holds."""
    return {"sslmode": sslmode, "sslrootcert": ca_file} if sslmode else {}


@contextmanager
def own_settings() -> Iterator[None]:
    """Hide the caller's PG* variables from connections that are opened in this block.

    Parameters alone are not enough, because nothing overrides PGSERVICE, PGTZ and PGDATESTYLE. The variables are
    restored afterwards, for programs that the caller's experiments start.
    """
    global _inside
    with _turn:
        _inside += 1
        _kept.update({name: os.environ.pop(name) for name in list(os.environ) if name.startswith("PG")})
    try:
        yield
    finally:
        with _turn:
            _inside -= 1
            if not _inside:
                os.environ.update(_kept)
                _kept.clear()


def connect(**options: Any) -> psycopg.Connection[Any]:
    """Like `psycopg.connect`, in autocommit mode; psycopg.Error if the connection fails.

    No statement is prepared.
    """
    with own_settings():
        return psycopg.connect(**{**for_libpq(), **options}, autocommit=True, prepare_threshold=None)


async def connect_async(**options: Any) -> Connection:
    """As `connect`, for asyncio."""
    with own_settings():
        return await psycopg.AsyncConnection.connect(
            **{**for_libpq(), **options}, autocommit=True, prepare_threshold=None
        )


def cut(connection: psycopg.BaseConnection[Any]) -> None:
    """End a connection under a pending query: the kernel reports end of file and psycopg raises at once.

    Cancelling the task instead would make psycopg send a cancel request and wait up to 10 s for a dead server.
    """
    try:
        with socket.socket(fileno=os.dup(connection.pgconn.socket)) as sock:
            sock.shutdown(socket.SHUT_RDWR)
    except (OSError, psycopg.Error):
        return  # it is already closed


@dataclass(frozen=True, slots=True)
class PostgresqlRoute(Route):
    """How clients reach PostgreSQL (edge or PgPool); final reads use the same user on each instance."""

    name: ClassVar = "postgresql"
    address: str
    port: int
    password_file: str
    user: str = "chaos"
    database: str = "chaos"
    tables: str = "chaos_"
    """The prefix of the tables' names."""
    sslmode: str = ""
    """libpq's parameter; empty for the platform's own setting."""
    ca_file: str = ""

    def sql(self, statement: str) -> str:
        """Return a statement with this route's tables."""
        return statement.replace("chaos_", self.tables)

    def options(self, address: str, port: int) -> dict[str, Any]:
        """Return the connection parameters for one server; OSError when the password cannot be read."""
        account = (self.user, self.database, secret(self.password_file))
        return parameters(address, port, *account) | secured(self.sslmode, self.ca_file)

    def connect(self, server: Instance | None = None) -> psycopg.Connection[Any]:
        """Connect to one server, or else through the service."""
        place = server or self
        return connect(**self.options(place.address, place.port))

    @classmethod
    def described(cls, spec: Spec) -> Self | None:
        if not (service := spec.services.get(cls.name)):
            return None
        user, database, tables, sslmode = map(service.value, ("username", "dbname", "tables", "sslmode"))
        account = (service.files["password"], user, database)
        return cls(service.address, service.port, *account, tables, sslmode, service.ca_file)


class SqlLink(Link):
    """One query after the other on a kept connection."""

    def __init__(self, question: Sql, instance: Instance, known: Known) -> None:
        self._query = question.query
        if service := known.services.get(instance.component):
            account = map(service.value, ("username", "dbname", "password"))
            own = secured(service.value("sslmode"), service.ca_file)
        else:
            account, own = map(str, ("chaos", "chaos", known.secret("chaos-password"))), {}
        self._parameters = parameters(instance.address, instance.port, *account) | own
        self._link: Connection | None = None

    async def reply(self) -> list[dict[str, Any]]:
        """psycopg.Error when there is no answer."""
        if self._link is None or self._link.closed:
            self._link = await connect_async(**self._parameters)
        asked = self._link
        self.abort = lambda: cut(asked)
        try:
            cursor = await asked.execute(self._query)
            names = [column.name for column in cursor.description or []]
            return [dict(zip(names, row, strict=True)) for row in await cursor.fetchall()]
        finally:
            self.abort = None

    async def close(self) -> None:
        """Close the kept connection."""
        if self._link is not None:
            await self._link.close()
            self._link = None
