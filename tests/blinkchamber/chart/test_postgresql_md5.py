"""Data that was created with md5 opens with SCRAM, and the server then stops accepting md5; on a real PostgreSQL."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psycopg

from blinkchamber.locations import CHART
from chaosblink.waiting import until

ADDRESS, PASSWORD = "127.77.3.1", "swordfish"


@contextmanager
def server(home: Path, authentication: str) -> Iterator[None]:
    """Run a single server through the chart's start script."""
    variables = {"INSTANCE": "postgresql-0", "ADDRESS": ADDRESS, "PEERS": f"postgresql-0={ADDRESS}"}
    variables |= {name: str(home / name.lower()) for name in ("DATA", "SECRETS", "FILES")}
    variables |= {"PG_AUTHENTICATION": authentication, "PG_SYNCHRONOUS_COMMIT": "local", "PATH": os.environ["PATH"]}
    with (home / "log").open("w") as log:
        script = subprocess.Popen([home / "files/start.sh"], env=variables, stdout=log, stderr=log)
    try:
        until(lambda: ": serving" in (home / "log").read_text(), 60, "the server has started")
        yield
    finally:
        script.terminate()
        script.wait(30)


def rows(statement: str, user: str = "postgres") -> set[object]:
    with psycopg.connect(host=ADDRESS, user=user, dbname="postgres", password=PASSWORD, autocommit=True) as session:
        answer = session.execute(statement.encode())
        return {row[0] for row in answer} if answer.description else set()


def methods() -> set[object]:
    return rows("SELECT auth_method FROM pg_hba_file_rules")


def test_md5_is_accepted_until_the_last_hash_is_replaced() -> None:
    with tempfile.TemporaryDirectory() as folder:  # the server's user cannot enter pytest's
        home = Path(folder)
        home.chmod(0o755)
        shutil.copytree(CHART / "files/postgresql", home / "files")
        (home / "secrets").mkdir()
        for name in ("postgres", "repmgr", "chaos"):
            (home / "secrets" / f"{name}-password").write_text(PASSWORD)
        with server(home, "md5"):
            rows("CREATE ROLE own LOGIN PASSWORD 'other'")
        with server(home, "scram-sha-256"):
            until(lambda: "new passwords: own\n" in (home / "log").read_text(), 30, "only one md5 hash is left")
            assert methods() == {"md5"}
            rows("ALTER ROLE own PASSWORD 'other'")
            until(lambda: methods() == {"scram-sha-256"}, 30, "the server requires SCRAM")
            assert rows("SELECT current_user", "chaos") == {"chaos"}
        assert PASSWORD not in (home / "log").read_text()
