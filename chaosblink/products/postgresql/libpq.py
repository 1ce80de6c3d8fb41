"""Opens all of our own connections to PostgreSQL and its poolers.

Compared with `psycopg.connect`, such a connection

- ignores the user's PG* variables, so that only the platform file decides where a password goes;
- uses cached addresses, so that a slow name server does not look like an outage;
- detects a dead peer within seconds;
- accepts a certificate with any of the servers' names, if it reaches a server by its address.

The *service* is the address that applications use, and a `PostgresqlRoute` is all that a client needs to reach it. A
`Service` has the settings and secrets from the user's platform file. `options` are libpq's connection parameters.
"""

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
from chaosblink.components.tls import BY_ADDRESS, TRUSTED_CA
from chaosblink.instances import HOST_LIST_SETTING, Instance, Service, split_hosts
from chaosblink.platforms.file import rotation
from chaosblink.products.postgresql.budget import LOGIN_REFUSED, split_by_host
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
"""Words of the messages that need no translation."""

_environment_lock = threading.Lock()
_hidden_variables: dict[str, str] = {}
"""The PG* variables that `own_settings` has taken out of the environment."""
_hiding_count = 0
"""How many threads or tasks are within `own_settings`."""
_name_in_certificate: dict[tuple[str, str], str] = {}
"""By address and port, the name that a server's certificate had last."""
_WRONG_NAME = "does not match host name"
_ACCOUNT_ENDED = re.compile(f'{LOGIN_REFUSED}|role ".*" (does not exist|is not permitted to log in)')
"""The errors after which a rotated account is worth a try."""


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
    places = split_hosts(address, port)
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


def _extra_parameters(service: Service) -> dict[str, str]:
    """Return the further parameters that a service's description has."""
    default_attributes = (
        "read-write" if service.has(HOST_LIST_SETTING) else ""
    )  # in a list of hosts, search for the primary
    attributes = service.value("target_session_attrs", default_attributes)
    further = {"options": service.value("options"), "target_session_attrs": attributes}
    further |= {name: service.value(name) for name in PROTECTIONS}
    further |= {name: service.files.get(name, "") for name in (*CLIENT_CERTIFICATE, CRL)}
    return {name: value for name, value in further.items() if value}


def _for_destination(own: dict[str, str], is_service: bool) -> dict[str, str]:
    """Return a service's parameters. For a single server, which may be a standby, drop `target_session_attrs`."""
    return {name: value for name, value in own.items() if is_service or name != "target_session_attrs"}


def for_service(service: Service, address: str, port: int) -> dict[str, str]:
    """Return the parameters that a service's description adds for a connection to this address."""
    own = secured(service.value("sslmode"), service.ca_file) | _extra_parameters(service)
    return _for_destination(own, (address, port) == (service.address, service.port))


def with_addresses(options: dict[str, Any]) -> dict[str, Any]:
    """Add the latest addresses of the hosts' names, so that psycopg asks no name server."""
    hosts = str(options.get("host", "")).split(",")
    if "hostaddr" in options or all(not host or host.startswith("/") or names.is_address(host) for host in hosts):
        return options
    ports = str(options.get("port", "")).split(",")
    if len(ports) == 1:
        ports *= len(hosts)
    found = [
        (host, address, port) for host, port in zip(hosts, ports, strict=True) for address in names.addresses(host)
    ]
    if not found:
        raise psycopg.OperationalError(f"{options['host']} has no address")
    host_list, address_list, port_list = (",".join(column) for column in zip(*found, strict=True))
    return options | {"host": host_list, "hostaddr": address_list, "port": port_list}


@contextmanager
def own_settings() -> Iterator[None]:
    """Hide the caller's PG* variables from connections that are opened in this block.

    Parameters alone are not enough, because nothing overrides PGSERVICE, PGTZ and PGDATESTYLE. The variables are
    restored afterwards, for programs that the caller's experiments start.
    """
    global _hiding_count
    with _environment_lock:
        _hiding_count += 1
        _hidden_variables.update({name: os.environ.pop(name) for name in list(os.environ) if name.startswith("PG")})
    try:
        yield
    finally:
        with _environment_lock:
            _hiding_count -= 1
            if not _hiding_count:
                os.environ.update(_hidden_variables)
                _hidden_variables.clear()


@contextmanager
def translate_login_refusal(options: dict[str, Any]) -> Iterator[None]:
    """Prefix a refused login's error with the English words, if the server speaks another language.

    libpq gives no SQLSTATE for a failed login. But in every language, the refusal follows the password and names the
    user.
    """
    try:
        yield
    except psycopg.OperationalError as error:
        message = SERVER_MESSAGE.search(str(error))
        is_foreign = message and str(options.get("user")) in message[1] and not _ENGLISH.search(message[1])
        if is_foreign and error.pgconn and error.pgconn.used_password:
            error.args = (f"password authentication failed: {error}",)
        raise


def connect(**options: Any) -> psycopg.Connection[Any]:
    """Like `psycopg.connect`, in autocommit mode; psycopg.Error if the connection fails.

    No statement is prepared, and a refused password is not tried on the next host.
    """
    return connect_to_first_host(options, _permitted_certificate_names())


def connect_to_first_host(options: dict[str, Any], permitted: Sequence[str]) -> psycopg.Connection[Any]:
    """Try each host in turn, and stop at one that refuses the password. `permitted` are names for a certificate."""
    located = with_addresses(options)
    *earlier, last = split_by_host(located) if "," in str(located.get("host")) else [located]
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
            return psycopg.connect(**_final_parameters(options, permitted), autocommit=True, prepare_threshold=None)

    try:
        return attempt()
    except psycopg.OperationalError as error:
        if _WRONG_NAME not in str(error) or not _learn_name(options, permitted):
            raise
    return attempt()


async def connect_async(**options: Any) -> Connection:
    """As `connect`, for asyncio."""
    permitted = _permitted_certificate_names()

    async def attempt() -> Connection:
        with own_settings(), translate_login_refusal(options):
            complete = _final_parameters(options, permitted)
            return await psycopg.AsyncConnection.connect(**complete, autocommit=True, prepare_threshold=None)

    try:
        return await attempt()
    except psycopg.OperationalError as error:
        if _WRONG_NAME not in str(error) or not await asyncio.to_thread(_learn_name, options, permitted):
            raise
    return await attempt()


def _permitted_certificate_names() -> list[str]:
    return [name for name in os.environ.get(NAMES_VARIABLE, "").split(",") if name]


def _final_parameters(options: dict[str, Any], permitted: Sequence[str]) -> dict[str, Any]:
    """Return all parameters for libpq. If `_learn_name` knows the certificate's name, libpq gets it as `host`."""
    name = _name_in_certificate.get((str(options.get("host")), str(options.get("port"))))
    named = {"host": name, "hostaddr": options["host"]} if name in permitted else {}
    return for_libpq() | with_addresses(options) | named


def _learn_name(options: dict[str, Any], permitted: Sequence[str]) -> bool:
    """Note which permitted name the server at an address has, and return whether it has one. libpq checks only one."""
    host, port = str(options.get("host")), str(options.get("port"))
    if not (permitted and names.is_address(host) and port.isdecimal()):
        return False
    _name_in_certificate[host, port] = certified_name(options.get("sslrootcert", ""), host, int(port), permitted)
    return bool(_name_in_certificate[host, port])


def renew_account(options: dict[str, Any], file: str, refused: dict[str, Any], error: psycopg.Error) -> bool:
    """After a refused login, reread the password's `file`, and return whether the account has been rotated.

    `refused` has the parameters of that login. The new user and password are put into `options`.
    """
    if not _ACCOUNT_ENDED.search(str(error)):
        return False
    newer = {"user": rotation.reload_user(file, refused["user"])}
    newer |= {"password": rotation.reload_secret(file, refused["password"])}
    options |= {name: value for name, value in newer.items() if value}
    return any(newer.values())


def account_of(service: Service) -> tuple[str, str, str]:
    """Return the current user, database and password.

    A rotation stores the new user first. Reading it last means that a new password never goes with an old user.
    """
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
    """How our clients reach PostgreSQL through its service. The same account also reads each single server."""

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
        """Return a statement in which each table `chaos_...` has this route's schema and prefix."""
        return statement.replace("chaos_", f'"{self.schema}".{self.tables}' if self.schema else self.tables)

    def options(self, address: str, port: int) -> dict[str, Any]:
        """Return the connection parameters for one server; OSError when the password cannot be read."""
        user, password = self.credentials()
        return parameters(address, port, user, self.database, password) | self.own(address, port)

    def credentials(self) -> tuple[str, str]:
        """Return the current user and password, read in the same order as in `account_of`."""
        password = secret(self.password_file)
        return rotation.current_user(self.password_file) or self.user, password

    def own(self, address: str, port: int) -> dict[str, str]:
        """Return the parameters that the description adds for a connection to this address."""
        is_service = (address, port) == (self.address, self.port)
        return _for_destination(secured(self.sslmode, self.ca_file) | self.further, is_service)

    def connect(self, server: Instance | None = None) -> psycopg.Connection[Any]:
        """Connect to one server, or else through the service."""
        place = server or self
        return connect(**self.options(place.address, place.port))

    @classmethod
    def described(cls, spec: Spec) -> Self | None:
        """Return the route from the platform's description; None if that has no PostgreSQL."""
        if not (service := spec.services.get(cls.name)):
            return None
        return cls(
            address=service.address,
            port=service.port,
            password_file=service.files["password"],
            user=service.value("username"),
            database=service.value("dbname"),
            tables=service.value("tables"),
            sslmode=service.value("sslmode"),
            ca_file=service.ca_file,
            further=_extra_parameters(service),
            listed=service.has(HOST_LIST_SETTING),
            schema="" if "search_path" in service.value("options") else service.value("schema"),
        )
