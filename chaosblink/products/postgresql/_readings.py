"""Reads what PostgreSQL's conformance rules judge: catalogs and statistics, and the state of Patroni or repmgr."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from typing import Any

import psycopg
from psycopg.rows import dict_row

from chaosblink.components.rules import NotChecked
from chaosblink.instances import ENDPOINT, Instance, one_line
from chaosblink.products.postgresql import libpq, waits
from chaosblink.products.postgresql.description import PATRONI
from chaosblink.products.postgresql.server import Postgresql

Row = dict[str, Any]
REPMGR = "repmgrd"
ADMINISTRATOR = "add a superuser to the account as admin_username and admin_password"
BEGIN = "BEGIN ISOLATION LEVEL READ COMMITTED, READ ONLY; SET LOCAL statement_timeout = '2s'; SAVEPOINT reading"
"""The server itself then refuses any write, and no setting stays in a pooler's session."""
STUCK_S = 30
"""Seconds for which a WAL file may wait without progress. A command that hangs or is not found counts no failure."""
QUERIES = {
    "pg_settings": "SELECT name, current_setting(name) AS value FROM pg_settings",
    "pg_stat_activity": "SELECT DISTINCT application_name, datname FROM pg_stat_activity WHERE datname IS NOT NULL",
    "pg_replication_slots": """SELECT * FROM pg_replication_slots
        WHERE slot_type = 'logical' AND NOT temporary AND slot_name !~ '^pg_[0-9]+_sync_' ORDER BY slot_name""",
    "pg_stat_archiver": """SELECT last_failed_wal FROM pg_stat_archiver
        WHERE last_failed_time > coalesce(last_archived_time, '-infinity')""",
    "pg_is_wal_replay_paused()": "SELECT WHERE CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END",
    "pg_ls_archive_statusdir()": f"""SELECT name FROM pg_ls_archive_statusdir(), pg_stat_archiver
        WHERE name ~ 'ready$' AND greatest(modification, last_archived_time) < now() - interval '{STUCK_S} s'
        LIMIT 1""",
    "pg_hba_file_rules()": """SELECT type, database, user_name, address, netmask, auth_method
        FROM pg_hba_file_rules() WHERE type <> 'local' AND database <> '{replication}'""",
}
"""By the view or function for which the account needs a right."""
ALLOWED = "SELECT name FROM unnest(%s::text[]) name WHERE has_function_privilege(to_regprocedure(name), 'execute')"
"""Asked first, because every refusal would be an error in the server's log."""
READ_FILE = "pg_read_file(text, bigint, bigint, boolean)"
APPLICATION = """
SELECT current_setting('synchronous_commit') AS synchronous_commit,
    current_setting('synchronous_standby_names') AS synchronous_standby_names,
    ARRAY(SELECT oid::regclass::text FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY 1) AS unlogged
"""
REPMGR_NODE = """
SELECT repmgr.repmgrd_is_paused() AS paused,
    (SELECT priority FROM repmgr.nodes WHERE node_id = repmgr.get_local_node_id()) AS priority
"""


@dataclass(frozen=True, repr=False)
class State:
    """One server's answers to the `QUERIES` that the account may ask. Its settings may hold secrets."""

    user: str
    answers: dict[str, list[Row]]
    patroni_file: str
    """Patroni's copy of its dynamic configuration, if the account may read files."""

    def rows(self, source: str) -> list[Row]:
        """Return the rows of a query; NotChecked with the grant if it was not allowed."""
        if source not in self.answers:
            right = "EXECUTE ON FUNCTION" if source.endswith(")") else "SELECT ON"
            raise NotChecked(f"the account may not read {source}", f"GRANT {right} {source} TO {self.user}")
        return self.answers[source]

    @property
    def settings(self) -> dict[str, str]:
        return {row["name"]: row["value"] for row in self.rows("pg_settings")}

    @property
    def manager(self) -> str:
        """The failover manager that keeps a session on the server; every account sees the names of sessions."""
        names = [row["application_name"] or "" for row in self.rows("pg_stat_activity")]
        return PATRONI if any(name.startswith(PATRONI) for name in names) else REPMGR if "repmgr" in names else ""


@contextmanager
def _reading(servers: Postgresql, server: Instance, account: tuple[str, str, str]) -> Iterator[waits.Connection]:
    place = server.address, server.port
    options = libpq.parameters(*place, *account) | libpq.for_service(servers.service, *place)
    with closing(libpq.connect(**options)) as link:
        link.execute(BEGIN)
        yield link
        link.execute("ROLLBACK")


def _rows(link: waits.Connection, query: str, *values: object) -> list[Row]:
    try:
        return link.cursor(row_factory=dict_row).execute(query.encode(), values or None).fetchall()
    except libpq.REFUSALS as error:
        link.execute("ROLLBACK TO reading")
        raise NotChecked(one_line(error), ADMINISTRATOR) from None


def _strongest(servers: Postgresql) -> tuple[str, str, str]:
    return servers._account(administrator=servers._has_administrator)


def state(servers: Postgresql, server: Instance) -> State:
    """Return a server's state, as the administrator sees it if there is one."""
    account, answers = _strongest(servers), {}
    with _reading(servers, server, account) as link:
        functions = [READ_FILE, *(source for source in QUERIES if source.endswith(")"))]
        denied = set(functions) - {row["name"] for row in _rows(link, ALLOWED, functions)}
        for source in (each for each in QUERIES if each not in denied):
            with suppress(NotChecked):
                answers[source] = _rows(link, QUERIES[source])
        [user] = _rows(link, "SELECT quote_ident(current_user) AS name")
        return State(user["name"], answers, "" if READ_FILE in denied else waits._file(link, "patroni.dynamic.json"))


def application(servers: Postgresql, server: Instance) -> Row:
    """Return what depends on the application's role and database."""
    with _reading(servers, server, servers._account()) as link:
        return _rows(link, APPLICATION)[0]


def patroni_cluster(servers: Postgresql, server: Instance) -> Row:
    """Return Patroni's view of all members."""
    return _of_patroni(servers, server, "/cluster")


def patroni_config(servers: Postgresql, server: Instance) -> Row:
    """Return Patroni's dynamic configuration."""
    return _of_patroni(servers, server, "/config")


def _of_patroni(servers: Postgresql, server: Instance, path: str) -> Row:
    if servers.service.has(ENDPOINT):
        raise NotChecked("Patroni's API is not behind the endpoint", ADMINISTRATOR)
    with suppress(ValueError, TypeError):
        return dict(json.loads(waits._from_patroni(servers._target, server, path)))
    raise NotChecked("Patroni's API does not answer", f"allow plain HTTP to port {waits.PATRONI_PORT} of each server")


@dataclass(frozen=True)
class Repmgr:
    """Reads a server's `paused`, `priority` and `manual` in repmgr's database."""

    database: str

    def __call__(self, servers: Postgresql, server: Instance) -> Row:
        user, _, password = _strongest(servers)
        try:
            with _reading(servers, server, (user, self.database, password)) as link:
                [node] = _rows(link, REPMGR_NODE)
                written = waits._repmgr_conf(servers._target, server, link, bool(_rows(link, ALLOWED, [READ_FILE])))
        except psycopg.OperationalError as error:
            if re.search("permission denied|pg_hba.conf", str(error)):
                raise NotChecked("the account may not connect to repmgr's database", ADMINISTRATOR) from None
            raise
        return node | {"manual": not any(waits.of_repmgr(written)) if written else None}
