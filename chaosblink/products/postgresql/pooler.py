"""Any proxy in front of PostgreSQL, such as PgBouncer or PgPool."""

from __future__ import annotations

from chaosblink.components.server import Server, Sql
from chaosblink.products.postgresql.entry import PoolerEntry


class Pooler(Server):
    """It works if it passes a query on."""

    name = "pooler"
    port = 6432
    entry = PoolerEntry
    question = Sql(b"SELECT 1 AS one")
