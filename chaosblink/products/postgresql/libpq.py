"""Connections to PostgreSQL and PgPool that ignore the calling user's libpq settings."""

from __future__ import annotations

import asyncio
import os
import re
import socket
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, ClassVar, Self

import psycopg

from chaosblink.clients.spec import Route, Spec, secret
from chaosblink.components import names, passwords
from chaosblink.components.questions import Known, Link
from chaosblink.components.tls import BY_ADDRESS, TRUSTED_CA
from chaosblink.instances import LISTED, Instance, Service, entrances
from chaosblink.platforms.file import rotation
from chaosblink.products.postgresql.budget import LOGIN_REFUSED, Budgets, split_by_host
from chaosblink.products.postgresql.issuer import certified_name
from chaosblink.products.postgresql.parameters import CLIENT_CERTIFICATE, CRL, NAMES_VARIABLE, PROTECTIONS

Connection = psycopg.AsyncConnection[tuple[Any, ...]]
REFUSALS = (
    psycopg.errors.InsufficientPrivilege,
    psycopg.errors.FeatureNotSupported,
    psycopg.errors.UndefinedFunction,
    psycopg.errors.ObjectNotInPrerequisiteState,
)
"""How a hardened server or a managed service refuses a function or a view. Aurora uses the second and the last."""

SERVER_MESSAGE = re.compile(r"failed: [^:\n]{1,30}:  (.+)")
"""libpq puts two spaces after a message's severity, which `lc_messages` translates too."""
_ENGLISH = re.compile("authentication failed|too many|does not exist|is not |denied|no such")

_UNANSWERED = 3
"""The most questions that one process leaves waiting at a server or pooler."""

_turn = threading.Lock()
_kept: dict[str, str] = {}
_inside = 0
_certified: dict[tuple[str, str], str] = {}
"""By address and port, the name that a server's certificate had last."""
_OTHER_NAME = "does not match host name"
_ENDED = re.compile(f'{LOGIN_REFUSED}|role ".*" (does not exist|is not permitted to log in)')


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
    places = entrances(address, port)
    return {
        "host": ",".join(host for host, _ in places),
        "port": port if len(places) < 2 else ",".join(str(own) for _, own in places),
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


def _of_service(service: Service) -> dict[str, str]:
    """Return the further parameters that a service's description has."""
    attributes = service.value("target_session_attrs", "read-write" if service.has(LISTED) else "")
    found = {"options": service.value("options"), "target_session_attrs": attributes}
    found |= {name: service.value(name) for name in PROTECTIONS}
    found |= {name: service.files.get(name, "") for name in (*CLIENT_CERTIFICATE, CRL)}
    return {name: value for name, value in found.items() if value}


def _towards(own: dict[str, str], is_service: bool) -> dict[str, str]:
    """Return a service's own parameters for the service or one server, which may be a standby."""
    return {name: value for name, value in own.items() if is_service or name != "target_session_attrs"}


def for_service(service: Service, address: str, port: int) -> dict[str, str]:
    """Return the parameters that a service's description adds for a connection to this address."""
    own = secured(service.value("sslmode"), service.ca_file) | _of_service(service)
    return _towards(own, (address, port) == (service.address, service.port))


def with_addresses(options: dict[str, Any]) -> dict[str, Any]:
    """Add the latest addresses of the hosts' names, so that psycopg asks no name server."""
    hosts = str(options.get("host", "")).split(",")
    if "hostaddr" in options or all(not host or host.startswith("/") or names.is_address(host) for host in hosts):
        return options
    ports = str(options.get("port", "")).split(",")
    places = zip(hosts, ports * len(hosts) if len(ports) == 1 else ports, strict=True)
    found = [(host, address, port) for host, port in places for address in names.addresses(host)]
    if not found:
        raise psycopg.OperationalError(f"{options['host']} has no address")
    return options | dict(zip(("host", "hostaddr", "port"), map(",".join, zip(*found, strict=True)), strict=True))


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


@contextmanager
def translate_login_refusal(options: dict[str, Any]) -> Iterator[None]:
    """Say in English that a server has refused the account. libpq gives no SQLSTATE for a failed login.

    In every language, such a refusal follows the password and names the user.
    """
    try:
        yield
    except psycopg.OperationalError as error:
        said = SERVER_MESSAGE.search(str(error))
        is_foreign = said and str(options.get("user")) in said[1] and not _ENGLISH.search(said[1])
        if is_foreign and error.pgconn and error.pgconn.used_password:
            error.args = (f"password authentication failed: {error}",)
        raise


def connect(**options: Any) -> psycopg.Connection[Any]:
    """Like `psycopg.connect`, in autocommit mode; psycopg.Error if the connection fails.

    No statement is prepared, and a refused password is not tried on the next host.
    """
    return connect_to_first_host(options, _servers_names())


def connect_to_first_host(options: dict[str, Any], permitted: Sequence[str]) -> psycopg.Connection[Any]:
    *earlier, last = (
        split_by_host(located) if "," in str((located := with_addresses(options)).get("host")) else [located]
    )
    for one in earlier:
        try:
            return _connect(one, permitted)
        except psycopg.OperationalError as error:
            if LOGIN_REFUSED in str(error):
                raise
    return _connect(last, permitted)


def _connect(options: dict[str, Any], permitted: Sequence[str]) -> psycopg.Connection[Any]:
    """Connect to one host. If that is an address, its certificate may have any of the `permitted` names instead."""
    account = options.get("user", ""), options.get("password", "")
    address = options.get("hostaddr") or options.get("host", ""), int(options.get("port") or 0)

    def attempt() -> psycopg.Connection[Any]:
        with (
            passwords.login(*account, address, psycopg.OperationalError),
            own_settings(),
            translate_login_refusal(options),
        ):
            return psycopg.connect(**_complete(options, permitted), autocommit=True, prepare_threshold=None)

    try:
        return attempt()
    except psycopg.OperationalError as error:
        if _OTHER_NAME not in str(error) or not _learn_name(options, permitted):
            raise
    return attempt()


async def connect_async(**options: Any) -> Connection:
    """As `connect`, for asyncio."""
    permitted = _servers_names()

    async def attempt() -> Connection:
        with own_settings(), translate_login_refusal(options):
            complete = _complete(options, permitted)
            return await psycopg.AsyncConnection.connect(**complete, autocommit=True, prepare_threshold=None)

    try:
        return await attempt()
    except psycopg.OperationalError as error:
        if _OTHER_NAME not in str(error) or not await asyncio.to_thread(_learn_name, options, permitted):
            raise
    return await attempt()


def _servers_names() -> list[str]:
    return [name for name in os.environ.get(NAMES_VARIABLE, "").split(",") if name]


def _complete(options: dict[str, Any], permitted: Sequence[str]) -> dict[str, Any]:
    """Return all parameters for libpq, with the name that it shall demand of a server at an address."""
    name = _certified.get((str(options.get("host")), str(options.get("port"))))
    named = {"host": name, "hostaddr": options["host"]} if name in permitted else {}
    return for_libpq() | with_addresses(options) | named


def _learn_name(options: dict[str, Any], permitted: Sequence[str]) -> bool:
    """Note which permitted name the server at an address has, and return whether it has one. libpq checks only one."""
    host, port = str(options.get("host")), str(options.get("port"))
    if not (permitted and names.is_address(host) and port.isdecimal()):
        return False
    _certified[host, port] = certified_name(options.get("sslrootcert", ""), host, int(port), permitted)
    return bool(_certified[host, port])


def renew_account(options: dict[str, Any], file: str, refused: dict[str, Any], error: psycopg.Error) -> bool:
    """Put a newer account into the options if this error has refused the old one. Return whether there is one."""
    if not _ENDED.search(str(error)):
        return False
    newer = {"user": rotation.renewed_user(file, refused["user"])}
    newer |= {"password": rotation.renewed(file, refused["password"])}
    options |= {name: value for name, value in newer.items() if value}
    return any(newer.values())


def account_of(service: Service) -> tuple[str, str, str]:
    """Return the current user, database and password. The user is renewed first, so it is read last."""
    password = service.value("password")
    user = rotation.current_user(service.files.get("password", "")) or service.value("username")
    return user, service.value("dbname"), password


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
    further: dict[str, str] = field(default_factory=dict)
    """Other parameters of libpq, such as `target_session_attrs`."""
    listed: bool = False
    """Whether `address` is a list of hosts that a client searches; otherwise it uses all its addresses in turn."""
    schema: str = ""
    """The tables' schema, or else the search path decides. Statements name it, because PgBouncer refuses a path."""

    def sql(self, statement: str) -> str:
        """Return a statement with this route's tables."""
        return statement.replace("chaos_", f'"{self.schema}".{self.tables}' if self.schema else self.tables)

    def options(self, address: str, port: int) -> dict[str, Any]:
        """Return the connection parameters for one server; OSError when the password cannot be read."""
        user, password = self.credentials()
        return parameters(address, port, user, self.database, password) | self.own(address, port)

    def credentials(self) -> tuple[str, str]:
        """Return the current user and password. The user is renewed first, so it is read last."""
        password = secret(self.password_file)
        return rotation.current_user(self.password_file) or self.user, password

    def own(self, address: str, port: int) -> dict[str, str]:
        """Return the parameters that the description adds for a connection to this address."""
        return _towards(
            secured(self.sslmode, self.ca_file) | self.further, (address, port) == (self.address, self.port)
        )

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
        schema = "" if "search_path" in service.value("options") else service.value("schema")
        further = (_of_service(service), service.has(LISTED), schema)
        return cls(service.address, service.port, *account, tables, sslmode, service.ca_file, *further)


def _has_moved(info: psycopg.ConnectionInfo) -> bool:
    """Return whether the name that a connection was made to now has another address."""
    by_name = info.hostaddr and not names.is_address(info.host)
    return bool(by_name) and info.hostaddr not in names.addresses(info.host)


class SqlLink(Link):
    """One query after the other on a kept connection."""

    def __init__(self, query: bytes, fallback: bytes, instance: Instance, known: Known) -> None:
        self._query, self._fallback = query, fallback
        names.prepare(*(host for host, _ in entrances(instance.address)))
        if service := known.services.get(instance.component):
            account = account_of(service)
            own = for_service(service, instance.address, instance.port)
        else:
            account, own = ("chaos", "chaos", known.secret("chaos-password")), {}
        self._parameters = parameters(instance.address, instance.port, *account) | own
        self._password_file = service.files.get("password", "") if service else ""
        self._budgets = Budgets("questions", _UNANSWERED, counts=False)
        self._link: Connection | None = None
        self._login: asyncio.Task[Connection] | None = None

    async def reply(self) -> list[dict[str, Any]]:
        """psycopg.Error when there is no answer."""
        is_named = not names.is_address(self._parameters["host"])
        if is_named and self._link and not self._link.closed and _has_moved(self._link.info):
            await self.close()
        if self._link is None or self._link.closed:
            # A slow login goes on for the next question, because a busy server would have to start another process.
            if self._login is None or self._login.done():
                self._login = asyncio.create_task(self._log_in())
                self._login.add_done_callback(lambda ended: ended.cancelled() or ended.exception())
            self._link = await asyncio.shield(self._login)
        asked = self._link
        self.abort = lambda: self._abandon(asked)
        try:
            try:
                cursor = await asked.execute(self._query)
            except REFUSALS:
                if not self._fallback:
                    raise
                self._query = self._fallback
                cursor = await asked.execute(self._query)
            columns = [column.name for column in cursor.description or []]
            return [dict(zip(columns, row, strict=True)) for row in await cursor.fetchall()]
        finally:
            self.abort = None

    def _abandon(self, asked: Connection) -> None:
        self._budgets.of(asked).abandon(asked)
        cut(asked)

    async def _log_in(self) -> Connection:
        try:
            self._link = await self._budgets.connect(connect_async, with_addresses(self._parameters))
        except psycopg.OperationalError as error:
            if not renew_account(self._parameters, self._password_file, self._parameters, error):
                raise
            return await self._log_in()
        return self._link

    async def close(self) -> None:
        """Close the kept connection, or give up the login."""
        if self._login is not None:
            self._login.cancel()
            self._login = None
        if (link := self._link) is not None:
            self._link = None
            if link.lock.locked():
                cut(link)
            # A query must leave the event loop first. The budget's copy of its socket would keep waking that forever.
            async with link.lock:
                await link.close()
