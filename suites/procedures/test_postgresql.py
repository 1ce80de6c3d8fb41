"""Manual PostgreSQL procedures: the document's dump, restored into a fresh database and compared row by row."""

from __future__ import annotations

import secrets

import pytest

from blinkchamber.conformance.kubectl import Kubectl, PodAddress, exec_arguments, with_variable_from_stdin
from chaosblink.platforms import Target
from suites.procedures.survey import roles_when_redundant

pytestmark = pytest.mark.only_on("kubernetes", "the owner's commands are kubectl's and Helm's")

NAMED = "postgresql-ha-postgresql.database.svc"
TABLES = (
    "SELECT quote_ident(schemaname) || '.' || quote_ident(tablename) FROM pg_tables "
    "WHERE schemaname NOT IN ('pg_catalog', 'information_schema') ORDER BY 1"
)
DIGEST = "SELECT count(*) || ' ' || md5(coalesce(string_agg(md5(t::text), '' ORDER BY md5(t::text)), '')) FROM {} t"


class Server:
    """Runs PostgreSQL's programs in a server's pod as superuser."""

    def __init__(self, target: Target, kubectl: Kubectl, pod: str) -> None:
        self._kubectl = kubectl
        self._where: PodAddress = ("database", pod)
        self._password = target.secret("postgres-password")

    def __call__(self, *command: str, stdin: str = "") -> str:
        """Run a program and return its standard output; its standard input is the password's line, then `stdin`."""
        line = with_variable_from_stdin("PGPASSWORD", *command)
        return self._kubectl.run_in_pod(self._where, *line, stdin=f"{self._password}\n{stdin}", within=300)

    def ask(self, host: str, database: str, question: str) -> str:
        """Return the unformatted answer to a query."""
        return self(
            "psql", "-h", host, "-U", "postgres", "-d", database, "-XAtq", "-v", "ON_ERROR_STOP=1", "-c", question
        )

    def digests(self, host: str, database: str) -> dict[str, str]:
        """Return each table's number of rows and a digest of them."""
        tables = self.ask(host, database, TABLES).split()
        whole = " UNION ALL ".join(f"SELECT '{table} ' || ({DIGEST.format(table)})" for table in tables)
        lines = self.ask(host, database, whole).splitlines()
        return {line.split()[0]: line.split(" ", 1)[1] for line in lines}


def test_a_dump_is_restored_row_for_row(target: Target, kubectl: Kubectl) -> None:
    """The documented PostgreSQL dump is restored through the primary without any difference.

    Dump as in the document, then restore through the primary's address (finding 15) into a new database.
    """
    roles = roles_when_redundant(target)
    primary = next(i for i in target.instances("postgresql") if roles[i.name] == "primary")
    server, fresh = Server(target, kubectl, primary.name), f"restored_{secrets.token_hex(4)}"
    before = server.digests(NAMED, "zitadel")
    backup = server("pg_dump", "-h", NAMED, "-U", "postgres", "-d", "zitadel")
    assert server.digests(NAMED, "zitadel") == before, "the data changed meanwhile, so it cannot be compared"
    host = f"{primary.name}.{NAMED}"
    server.ask(host, "postgres", f"CREATE DATABASE {fresh}")
    try:
        restore = ("psql", "-h", host, "-U", "postgres", "-d", fresh, "-Xq", "-v", "ON_ERROR_STOP=1")
        server(*restore, stdin=backup)
        assert server.digests(host, fresh) == before
    finally:
        server.ask(host, "postgres", f"DROP DATABASE {fresh} WITH (FORCE)")
    assert sum(int(found.split()[0]) for found in before.values()) > 0, "there was nothing to restore"


@pytest.mark.confirms_defect(15)
def test_the_documents_restore_by_a_standbys_address_is_refused(target: Target, kubectl: Kubectl) -> None:
    """Known defect of the design: the documented PostgreSQL restore fails if it reaches a standby.

    Finding 15: the name resolves to all servers, and standbys refuse writes.
    """
    roles = roles_when_redundant(target)
    standby = next(i for i in target.instances("postgresql") if roles[i.name] == "standby")
    server = Server(target, kubectl, standby.name)
    line = with_variable_from_stdin(
        "PGPASSWORD", "psql", "-h", f"{standby.name}.{NAMED}", "-U", "postgres", "-d", "zitadel"
    )
    stdin = f"{target.secret('postgres-password')}\nCREATE TABLE nobody_wants (id int);\n"
    command = (*line, "-X", "-v", "ON_ERROR_STOP=1")
    done = kubectl.run_unchecked(*exec_arguments(("database", standby.name), command, stdin=True), stdin=stdin)
    assert done.code != 0
    assert "read-only transaction" in done.stderr
    assert server.ask(f"{standby.name}.{NAMED}", "zitadel", "SELECT to_regclass('nobody_wants')").strip() == ""
