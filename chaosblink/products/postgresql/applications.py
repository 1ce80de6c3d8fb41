"""Writes to PostgreSQL through psycopg_pool and SQLAlchemy, to show what a fault does to an ordinary application.

These *stock clients* keep their library's defaults, apart from the timeouts that the user has set. Each function
returns a `Write`, which inserts one row with a new id, and returns that id with the server that committed it. After the
fault, every such id must still be there.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Self

import psycopg
import psycopg_pool
import sqlalchemy

from chaosblink.clients.connections import Refused
from chaosblink.clients.spec import Spec
from chaosblink.clients.stores import Acknowledged, Write, stock_id
from chaosblink.instances import Service, entrances
from chaosblink.products.postgresql.libpq import PostgresqlRoute, for_libpq, renew_account, translate_login_refusal
from chaosblink.products.postgresql.parameters import TIMEOUTS
from chaosblink.products.postgresql.server import IDENTITY
from chaosblink.products.postgresql.sweeper import HAS_ROOM, own_sweeper
from chaosblink.products.postgresql.writer import TABLE

INSERT = f"INSERT INTO chaos_ops (run, id) SELECT %(run)s, %(id)s WHERE {HAS_ROOM} RETURNING {IDENTITY}, id"
"""Inserts nothing if too many of our writes already wait on the server (`sweeper.py`)."""


def psycopg_pool_client(spec: Spec) -> Write:
    """Return a write through psycopg's own pool, which checks each connection before use."""
    check = psycopg_pool.ConnectionPool.check_connection
    pool = psycopg_pool.ConnectionPool(
        connection_class=_renewing(spec), kwargs=_connection_options(spec), min_size=2, check=check, open=True
    )
    insert = PostgresqlRoute.of(spec).sql(INSERT)

    def write() -> Acknowledged:
        with pool.connection() as connection:
            return _acknowledged(connection.execute(insert.encode(), {"run": spec.run, "id": stock_id()}).fetchone())

    return write


def sqlalchemy_client(spec: Spec) -> Write:
    """Return a write through SQLAlchemy, whose pool checks each connection before use."""
    engine = sqlalchemy.create_engine(
        "postgresql+psycopg://", connect_args=_connection_options(spec), pool_pre_ping=True
    )
    connect = _renewing(spec).connect
    sqlalchemy.event.listen(engine, "do_connect", lambda _dialect, _record, words, options: connect(*words, **options))
    insert = PostgresqlRoute.of(spec).sql(INSERT)

    def write() -> Acknowledged:
        with engine.begin() as connection:
            return _acknowledged(connection.exec_driver_sql(insert, {"run": spec.run, "id": stock_id()}).fetchone())

    return write


def _renewing(spec: Spec) -> type[psycopg.Connection[Any]]:
    """Return psycopg's class of connections, which also reads the password's file again if its login is refused."""
    file, newer = PostgresqlRoute.of(spec).password_file, dict[str, Any]()

    class Renewing(psycopg.Connection[Any]):
        @classmethod
        def connect(cls, *words: Any, **options: Any) -> Self:
            options |= newer
            try:
                with translate_login_refusal(options):
                    return super().connect(*words, **options)
            except psycopg.OperationalError as error:
                if not renew_account(newer, file, options, error):
                    raise
            return cls.connect(*words, **options)

    return Renewing


def _acknowledged(row: Sequence[Any] | None) -> Acknowledged:
    if row is None:
        raise Refused("too-many-waiting")
    return Acknowledged(*row)


def _connection_options(spec: Spec) -> dict[str, object]:
    """Return the connection parameters of a stock client."""
    route = PostgresqlRoute.of(spec)
    name = own_sweeper().name  # a stock client's COMMIT cannot be marked for the sweeper
    hosts, ports = (",".join(map(str, each)) for each in zip(*entrances(route.address, route.port), strict=True))
    place = {"host": hosts, "port": ports, "dbname": route.database, "application_name": name}
    service = spec.services.get("postgresql", Service())
    place |= {key: service.value(key) for key in TIMEOUTS if service.has(key)}
    user, password = route.credentials()
    account = {"user": user, "password": password, "client_encoding": "UTF8"}
    # Before version 1.21, PgBouncer breaks prepared statements even without a fault.
    pooled = {} if spec.states("postgresql", "takes_prepared_statements") else {"prepare_threshold": None}
    return {**place, **account, **for_libpq(), **route.own(route.address, route.port), **pooled}


def make_table(spec: Spec) -> None:
    """Create the table for the writes to PostgreSQL if it is missing."""
    with psycopg.connect(**_connection_options(spec)) as connection:  # type: ignore[arg-type]
        connection.execute(PostgresqlRoute.of(spec).sql(TABLE).encode())


CLIENTS = {"psycopg_pool": psycopg_pool_client, "SQLAlchemy": sqlalchemy_client}
