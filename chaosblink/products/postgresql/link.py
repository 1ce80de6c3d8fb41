"""Puts SQL questions to one server."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from chaosblink.components.questions import Known
from chaosblink.instances import Instance
from chaosblink.products.postgresql.libpq import Connection, connect_async, cut, parameters, secured

if TYPE_CHECKING:
    from chaosblink.products.postgresql.question import Sql


class SqlLink:
    """One query after the other on a kept connection."""

    def __init__(self, question: Sql, instance: Instance, known: Known) -> None:
        self.abort: Callable[[], None] | None = None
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
