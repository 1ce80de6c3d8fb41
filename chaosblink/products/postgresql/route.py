"""How clients reach PostgreSQL."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, ClassVar, Self

from chaosblink.clients.spec import Route, Spec, secret
from chaosblink.products.postgresql import libpq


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
        parameters = libpq.parameters(address, port, self.user, self.database, secret(self.password_file))
        return parameters | libpq.secured(self.sslmode, self.ca_file)

    @classmethod
    def described(cls, spec: Spec) -> Self | None:
        if not (service := spec.services.get(cls.name)):
            return None
        user, database, tables, sslmode = map(service.value, ("username", "dbname", "tables", "sslmode"))
        account = (service.files["password"], user, database)
        return cls(service.address, service.port, *account, tables, sslmode, service.ca_file)
