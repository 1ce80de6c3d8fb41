"""Any proxy in front of PostgreSQL, such as PgBouncer or PgPool."""

from __future__ import annotations

from chaosblink.components.advice import Advice
from chaosblink.components.server import Server
from chaosblink.components.signs import Signs
from chaosblink.products.postgresql.advice import ADVICE
from chaosblink.products.postgresql.entry import PoolerEntry
from chaosblink.products.postgresql.question import Sql


class Pooler(Server):
    """It works if it passes a query on."""

    name = "pooler"
    port = 6432
    entry = PoolerEntry
    question = Sql(b"SELECT 1 AS one")

    @classmethod
    def signs(cls) -> Signs:
        """Return none: a pooler is found through the service of its servers."""
        return Signs()

    @classmethod
    def advice(cls) -> Advice:
        return ADVICE
