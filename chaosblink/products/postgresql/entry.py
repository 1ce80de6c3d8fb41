"""What a platform file may say about PostgreSQL and its pooler."""

from __future__ import annotations

from typing import ClassVar

from chaosblink.components.entry import CA, USERNAME, Entry, Setting, Values

TABLES = "chaosblink_scratch_"
ADMINISTRATOR = ("admin_username", "admin_password", "admin_dbname")
"""An optional account that may read the state of replication, such as a member of `pg_monitor`."""


class PostgresqlEntry(Entry):
    """An application's account and database.

    With an administrator, `standbys: synchronous` demands that every standby counts for commits and has a slot.
    """

    settings: ClassVar = {
        "username": USERNAME,
        "dbname": Setting("a name", from_account=True),
        "standbys": Setting("streaming or synchronous", "streaming|synchronous"),
    }
    needs_account = True
    account = ("username", "password", "dbname")
    optional_account = (CA, *ADMINISTRATOR)

    @classmethod
    def for_clients(cls, values: Values, host: str) -> tuple[Values, Values]:
        """Verify the servers if there is a CA, and mark the run's tables as scratch."""
        settings, secrets = super().for_clients(values, host)
        return settings | {"tables": TABLES, "sslmode": "verify-ca" if CA in values else "prefer"}, secrets


class PoolerEntry(Entry):
    """Only its servers."""

    settings: ClassVar = {}
    has_service = has_data = takes_may_lose = False
    optional_account = ()
    account_of = "postgresql"
