"""A PostgreSQL whose commits wait for a standby that does not exist."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg

from chaosblink.products.postgresql.libpq import connect, connection_parameters
from chaosblink.waiting import until
from tests.support.servers.loopback import HERE, PASSWORD, Server


@contextmanager
def no_standby(postgresql: Server) -> Iterator[None]:
    """Make commits wait, even after their client has left."""

    def is_reloaded() -> bool:
        with direct(postgresql) as new:
            return new.execute("SHOW synchronous_standby_names").fetchone() == ("nobody",)

    with direct(postgresql) as administrator:
        administrator.execute("SET synchronous_commit = local")
        administrator.execute("ALTER SYSTEM SET synchronous_standby_names = 'nobody'")
        administrator.execute("SELECT pg_reload_conf()")
        until(is_reloaded, within=60, what="new sessions have the setting", every=0.02)
        administrator.execute("CHECKPOINT")  # commits wait only once the checkpointer has read the setting
        yield
        administrator.execute("ALTER SYSTEM RESET synchronous_standby_names")
        administrator.execute("SELECT pg_reload_conf()")


def direct(server: Server) -> psycopg.Connection[Any]:
    """A connection to PostgreSQL itself."""
    return connect(**connection_parameters(HERE, server.port, "chaos", "chaos", PASSWORD))
