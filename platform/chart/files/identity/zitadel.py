"""Starts ZITADEL itself with the variables and secret files that start.sh gives its stand-in.

The first node that finds a new database, or one of another version, sets it up. On a new one, that node stores a token
of the administrator in $DATA/admin-token, with which the installer creates users and applications.
"""

from __future__ import annotations

import os
import secrets
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
from psycopg import sql

PROGRAM = "zitadel"
CONFIG = ["--config", str(Path(__file__).with_name("zitadel.yaml"))]
SERVING = [*CONFIG, "--masterkeyFromEnv", "--tlsMode", "external"]
ALWAYS = {
    "ZITADEL_MACHINE_IDENTIFICATION_WEBHOOK_ENABLED": "false",
    "ZITADEL_SERVICEPING_ENABLED": "false",
    "ZITADEL_TELEMETRY_ENABLED": "false",
}
"""By default ZITADEL asks a cloud's metadata address and reports to its makers. No value or file can override these."""
LOCK = 0x7A697461
"""Key of the advisory lock under which one node at a time sets up the database."""
UNFINISHED = "ZITADEL's set-up has begun"
EVERY_S = 0.5
"""Seconds between the attempts to reach the database and get its lock."""


def variables(given: Mapping[str, str]) -> dict[str, str]:
    """Return ZITADEL's environment. Its own variables in `given` replace ours, except for those in `ALWAYS`."""

    def secret(name: str) -> str:
        return Path(given[f"{name}_FILE"]).read_text().strip()

    external = urlsplit(given["EXTERNAL_URL"])
    ours = {
        "PORT": given.get("PORT", "8080"),
        "EXTERNALDOMAIN": str(external.hostname),
        "EXTERNALPORT": str(external.port or 443),
        "MASTERKEY": secret("MASTERKEY"),
        "DATABASE_POSTGRES_HOST": given["DATABASE_HOST"],
        "DATABASE_POSTGRES_PORT": given.get("DATABASE_PORT", "5432"),
        "DATABASE_POSTGRES_USER_PASSWORD": secret("DATABASE_PASSWORD"),
        # The pool keeps ZITADEL's size of 10. With the stand-in's 5, a node would update one projection at a time.
        "DATABASE_POSTGRES_MAXCONNLIFETIME": f"{given.get('DATABASE_MAX_CONN_LIFETIME_S', '60')}s",
        "CACHES_CONNECTORS_REDIS_ADDR": f"{given['REDIS_HOST']}:{given.get('REDIS_PORT', '6379')}",
        "CACHES_CONNECTORS_REDIS_PASSWORD": secret("REDIS_PASSWORD"),
        "CACHES_CONNECTORS_REDIS_CLIENTNAME": f"zitadel:{given['INSTANCE']}",
        "SYSTEMDEFAULTS_PASSWORDHASHER_HASHER_COST": given.get("BCRYPT_COST", "10"),
        # The default is a known password. This one has every kind of character that ZITADEL wants, and is not kept.
        "FIRSTINSTANCE_ORG_HUMAN_PASSWORD": f"{secrets.token_urlsafe(24)}Aa1!",
        "FIRSTINSTANCE_ORG_MACHINE_MACHINE_USERNAME": "installer",
        "FIRSTINSTANCE_ORG_MACHINE_MACHINE_NAME": "BlinkChaos installer",
        "FIRSTINSTANCE_ORG_MACHINE_PAT_EXPIRATIONDATE": "9999-01-01T00:00:00Z",
        "FIRSTINSTANCE_PATPATH": f"{given['DATA']}/admin-token",
    }
    # A node derives the ids that it generates from its private address or, if it has none, from POD_IP.
    return {**{f"ZITADEL_{name}": text for name, text in ours.items()}, **given, "POD_IP": given["ADDRESS"], **ALWAYS}


def set_up(environment: dict[str, str]) -> None:
    """Set up the database unless its comment says that this version has done so; psycopg.Error if it is unavailable."""

    def run(*arguments: str) -> None:
        subprocess.run([PROGRAM, *arguments], env=environment, check=True)

    done = f"set up by {subprocess.check_output([PROGRAM, '--version'], env=environment, text=True).strip()}"
    with _connect(environment) as database:
        # Polled, because CREATE INDEX CONCURRENTLY would wait for a statement that waits for the lock.
        while _comment(database) != done and not _value(database, f"SELECT pg_try_advisory_lock({LOCK})"):
            time.sleep(EVERY_S)
        found = _comment(database)
        if found == done:
            return
        _note(database, UNFINISHED)
        run("init", "zitadel", *CONFIG)
        if found == UNFINISHED:  # ZITADEL would wait forever for the step during which a node died
            with suppress(subprocess.CalledProcessError):
                run("setup", "cleanup", *CONFIG)
        run("setup", "--init-projections=true", *SERVING)
        _note(database, done)


def _connect(environment: Mapping[str, str]) -> psycopg.Connection:
    host, port, password = (
        environment[f"ZITADEL_DATABASE_POSTGRES_{key}"] for key in ("HOST", "PORT", "USER_PASSWORD")
    )
    return psycopg.connect(
        host=host, port=port, user="zitadel", dbname="zitadel", password=password, connect_timeout=5, autocommit=True
    )


def _value(database: psycopg.Connection, query: str) -> object:
    return database.execute(query.encode()).fetchall()[0][0]


def _comment(database: psycopg.Connection) -> object:
    return _value(database, "SELECT shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = 'zitadel'")


def _note(database: psycopg.Connection, text: str) -> None:
    database.execute(sql.SQL("COMMENT ON DATABASE zitadel IS {}").format(text))


def main() -> None:
    """Wait for the database, set it up if necessary, and become ZITADEL."""
    environment = variables(os.environ)
    while True:
        try:
            set_up(environment)
            break
        except psycopg.Error as error:
            print(f"identity start: waiting for the database: {' '.join(str(error).split())}", file=sys.stderr)
            time.sleep(EVERY_S)
        except subprocess.CalledProcessError as error:
            sys.exit(f"identity start: `{PROGRAM} {error.cmd[1]}` ended with exit code {error.returncode}")
    os.execvpe(PROGRAM, [PROGRAM, "start", *SERVING], environment)


if __name__ == "__main__":
    main()
