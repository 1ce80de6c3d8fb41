"""Dovecot's queries to PostgreSQL, including when it had no connection and could not quote the name."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import psycopg
import pytest

from blinkchamber.chart.description import edge_addresses_and_port
from blinkchamber.locations import CHART
from chaosblink.platforms import open_target
from chaosblink.products.postgresql.libpq import platform_tls_parameters

PERSON = "user-1@blinkchamber.test"


@pytest.fixture(scope="module")
def queries(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """The queries for one user, as the start script writes them."""
    place = tmp_path_factory.mktemp("dovecot")
    (place / "mail-password").write_text("swordfish")
    for name in ("dovecot", "doveadm"):
        (place / name).write_text("#!/bin/sh\n")
        (place / name).chmod(0o755)
    given = {"ADDRESS": "127.0.0.1", "DATA": str(place), "SECRETS": str(place), "DATABASE_HOST": "127.0.0.1"}
    files = CHART / "files" / "dovecot"
    path = f"{place}:{os.environ['PATH']}"
    started = subprocess.Popen([files / "start.sh"], env={**given, "FILES": str(files), "PATH": path}, process_group=0)
    assert started.wait(10) == 0
    os.killpg(started.pid, 9)  # it would look for duplicates forever
    lines = Path(place, "etc", "sql.conf").read_text().splitlines()
    return [line.partition(" = ")[2] for line in lines if line.startswith(("password_query", "user_query"))]


def test_a_lost_name_is_an_error_instead_of_an_empty_result(queries: list[str], platform: str) -> None:
    """An empty result would mean `550 No such user`, and an acknowledged mail would bounce."""
    target = open_target(platform)
    host, port = edge_addresses_and_port(target, "postgresql")
    known = {"user": "mail", "dbname": "mail", "password": target.secret("mail-password"), **platform_tls_parameters()}
    with psycopg.connect(host=host, port=port, **known, autocommit=True) as database:
        database.execute("CREATE TEMP TABLE mailboxes (address text, password text, quota bigint, enabled boolean)")
        database.execute("INSERT INTO mailboxes VALUES (%s, 'x', 1, true)", [PERSON])
        assert len(queries) == 2
        for query in queries:
            assert len(database.execute(query.replace("%Lu", PERSON)).fetchall()) == 1
            assert database.execute(query.replace("%Lu", "nobody")).fetchall() == []
            with pytest.raises(psycopg.errors.DivisionByZero):
                database.execute(query.replace("%Lu", ""))
