"""Reads a server's own patroni.yml through SQL, because Patroni's API does not show that file.

Its settings decide whether an old primary can rejoin with pg_rewind, and whether a script can refuse a promotion.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath

import psycopg
import yaml

from chaosblink.components.rules import NotChecked, NotUnderstood
from chaosblink.instances import Instance
from chaosblink.products.postgresql import readings
from chaosblink.products.postgresql.failover import known
from chaosblink.products.postgresql.readings import Row
from chaosblink.products.postgresql.server import Postgresql
from chaosblink.products.postgresql.server_files import Connection
from chaosblink.system import yaml_files

USES_REWIND = "use_pg_rewind"
COPIES_IF_DIVERGED = "remove_data_directory_on_diverged_timelines"
COPIES_IF_REWIND_FAILS = "remove_data_directory_on_rewind_failure"
_PATHS_WITHOUT_ENDING = (
    "../patroni",
    "/etc/patroni/config",
    "/etc/patroni/patroni",
    "/etc/patroni",
    "/home/postgres/postgres",
)
"""Where patroni.yml may be: beside the data directory, and where the packages and Spilo put it."""
_FILE_QUERY = """SELECT text, current_setting('data_directory') AS data
    FROM unnest(ARRAY['.yml', '.yaml']) ending, pg_read_file(%s || ending, 0, 1000000, true) text WHERE text <> ''"""
"""Returns the file at a path without its ending, and the server's data directory."""
_REWIND_FUNCTIONS = [
    "pg_ls_dir(text, boolean, boolean)",
    "pg_stat_file(text, boolean)",
    "pg_read_binary_file(text)",
    "pg_read_binary_file(text, bigint, bigint, boolean)",
]
"""The functions that the user of pg_rewind must be allowed to call."""
_DENIED_FUNCTIONS_QUERY = """
SELECT ARRAY(SELECT name FROM unnest(%s::text[]) name WHERE NOT has_function_privilege(oid, name, 'execute'))
    AS denied FROM pg_roles WHERE rolname = %s AND rolcanlogin"""
"""Returns those of them that a role may not call; no row if it cannot log in."""


@dataclass(frozen=True)
class PatroniFile:
    """What a patroni.yml says. None of its secrets is kept."""

    settings: Row = field(default_factory=dict)
    """Its settings about rewinding and copying, which overrule the dynamic configuration."""
    rewind_user: str = ""
    """The user of pg_rewind, if it has its own."""
    rewind_user_lacks: str = ""
    """What that user would need."""
    not_understood: tuple[NotUnderstood, ...] = ()
    has_callbacks: bool = False


def read_patroni_file(servers: Postgresql, server: Instance) -> PatroniFile | None:
    """Return what a server's patroni.yml says; None if the file is not found, or has an unexpected form."""
    account, _, password = readings.strongest_account(servers)
    with (
        suppress(psycopg.Error, NotChecked, LookupError, TypeError, AttributeError),
        readings.read_only_transaction(servers, server, (account, "postgres", password)) as connection,
    ):
        if not (section := _postgresql_section(connection)):
            return None
        settings = {
            key: section[key] for key in (USES_REWIND, COPIES_IF_DIVERGED, COPIES_IF_REWIND_FAILS) if key in section
        }
        not_understood = tuple(known.doubts_in_patroni_section(section, server.name))
        result = PatroniFile(settings, not_understood=not_understood, has_callbacks=bool(section.get("callbacks")))
        user = section.get("authentication", {}).get("rewind", {}).get("username")
        if not user or section.get("database", "postgres") != "postgres":  # we read rights only in that database
            return result
        if not (roles := readings.query_rows(connection, _DENIED_FUNCTIONS_QUERY, _REWIND_FUNCTIONS, user)):
            return replace(result, rewind_user=user, rewind_user_lacks="a role that may log in")
        denied = ", ".join(roles[0]["denied"])
        return replace(result, rewind_user=user, rewind_user_lacks=denied and f"EXECUTE on {denied}")
    return None


def _postgresql_section(connection: Connection) -> Row:
    """Return the section `postgresql` of the file that names this server's data directory."""
    for place in _PATHS_WITHOUT_ENDING:
        with suppress(NotChecked, yaml.YAMLError, LookupError, TypeError):
            for file in readings.query_rows(connection, _FILE_QUERY, place):
                section = yaml_files.load(file["text"])["postgresql"]
                if PurePosixPath(section["data_dir"]) == PurePosixPath(file["data"]):
                    return dict(section)
    return {}
