"""What PostgreSQL's errors and settings mean for the user."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from chaosblink.components.advice import WRONG_ACCOUNT, Advice, Failure

STANDBYS = "synchronous_standby_names"
MANAGED_BY, PATRONI = "managed by", "Patroni"
"""The entry in the store's settings if Patroni runs the servers."""
PATRONI_SESSIONS = "SELECT count(*) FROM pg_stat_activity WHERE application_name ~ '^Patroni'"
"""Patroni keeps a session on its server, and every account sees the names of sessions."""


class PostgresqlAdvice(Advice):
    """Also explains lost writes."""

    def likely_settings(self, settings: Mapping[str, str], failure: Failure) -> Iterator[str]:
        """Name what lets a commit end before a standby has it."""
        if not failure.lost_writes or settings.get("replication") != "asynchronous":
            return
        name = STANDBYS if settings.get(STANDBYS) == "empty" else "synchronous_commit"
        cause = f"PostgreSQL probably lost writes because commits wait for no standby: {name} is {settings.get(name)}."
        if name == STANDBYS and settings.get(MANAGED_BY) == PATRONI:
            cause += " Patroni fills it in once its setting synchronous_mode is true (patronictl edit-config)."
        yield cause


ADVICE = PostgresqlAdvice(
    {
        "password authentication failed|SASL authentication failed|role .* does not exist": WRONG_ACCOUNT,
        "database .* does not exist|no such database": "set dbname",
        "no pg_hba.conf entry": "admit {clients} in pg_hba.conf",
        "serializable mode in a hot standby": "use an account whose default_transaction_isolation is 'read committed'",
        "server does not support SSL": "the server speaks no TLS, so leave out ca.crt",
    }
)
