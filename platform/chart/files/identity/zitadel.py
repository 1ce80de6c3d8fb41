"""Starts ZITADEL itself with the variables and secret files that start.sh gives its stand-in.

The first node that finds a new database, or one of another version, sets it up. On a new one, that node stores a token
of the administrator in $DATA/admin-token, with which the installer creates users and applications.

With a process id as its argument, it ends that ZITADEL instead, which reads certificates only when it starts.
"""

from __future__ import annotations

import json
import os
import secrets
import signal
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
from psycopg import sql

PROGRAM = "zitadel"
SECRET_SETTINGS, MASTERKEY = "secret-settings.yaml", "masterkey"
"""Private files in $DATA, where ZITADEL runs. They keep the secrets out of its environment."""
CONFIG = ["--config", str(Path(__file__).with_name("zitadel.yaml")), "--config", SECRET_SETTINGS]
SERVING = [*CONFIG, "--masterkeyFile", MASTERKEY, "--tlsMode", "enabled" if os.getenv("TRUSTED_CA") else "external"]
ALWAYS = {
    "ZITADEL_MACHINE_IDENTIFICATION_WEBHOOK_ENABLED": "false",
    "ZITADEL_SERVICEPING_ENABLED": "false",
    "ZITADEL_TELEMETRY_ENABLED": "false",
}
"""By default ZITADEL asks a cloud's metadata address and reports to its makers. No value or file can override these."""
GO_MEMORY = {"GOGC": "400", "GOMEMLIMIT": "768MiB"}
"""ZITADEL's heap is small, so with Go's default a tenth of its CPU time would go into collecting garbage."""
TIMER_SLACK_NS = 1_000_000
"""Go's monitor thread sleeps for 20 µs at a time, which takes an eighth of ZITADEL's CPU unless timers may be late."""
RELAY_INDEX = (
    'CREATE INDEX IF NOT EXISTS eventrelay_order ON eventstore.events2 ("position", in_tx_order) WHERE in_tx_order >= 0'
)
"""Without it, the event relay reads the whole table four times a second (eventrelay/source.py)."""
LOCK = 0x7A697461
"""Key of the advisory lock under which one node at a time sets up the database."""
RESTART_LOCK, RESTART_GAP_S = LOCK + 1, 15
"""A node holds this lock for so many seconds before it restarts, so that the previous one is back by then."""
UNFINISHED = "ZITADEL's set-up has begun"
EVERY_S = 0.5
"""Seconds between the attempts to reach the database and get its lock."""
WITHIN_S = 600.0
"""Seconds to wait for the database and for another node's set-up. Then the start fails, and is repeated."""


def variables(passed: Mapping[str, str]) -> dict[str, str]:
    """Return ZITADEL's environment. Its own variables in `passed` replace ours, except for those in `ALWAYS`."""
    external = urlsplit(passed["EXTERNAL_URL"])
    size = passed.get("ZITADEL_DATABASE_POSTGRES_MAXOPENCONNS") or passed.get("DATABASE_MAX_OPEN_CONNS", "10")
    pool = int(size)
    derived = {
        "PORT": passed.get("PORT", "8080"),
        "EXTERNALDOMAIN": str(external.hostname),
        "EXTERNALPORT": str(external.port or 443),
        "DATABASE_POSTGRES_HOST": passed["DATABASE_HOST"],
        "DATABASE_POSTGRES_PORT": passed.get("DATABASE_PORT", "5432"),
        "DATABASE_POSTGRES_MAXOPENCONNS": str(pool),
        # Otherwise each new session plans every statement five times, while logins catch up after a failover.
        "DATABASE_POSTGRES_OPTIONS": "--plan_cache_mode=force_generic_plan",
        # Each update of a projection may use two connections. By default, a pool of 5 would allow only one update.
        "PROJECTIONS_MAXPARALLELTRIGGERS": str(max(pool // 3, 2 if pool > 4 else 1)),
        # The lifetime is ZITADEL's own. With the stand-in's 60 s, most logins would prepare their statements again.
        "DATABASE_POSTGRES_MAXCONNLIFETIME": f"{passed.get('DATABASE_MAX_CONN_LIFETIME_S', '1800')}s",
        "CACHES_CONNECTORS_REDIS_ADDR": f"{passed['REDIS_HOST']}:{passed.get('REDIS_PORT', '6379')}",
        "CACHES_CONNECTORS_REDIS_CLIENTNAME": f"zitadel:{passed['INSTANCE']}",
        "SYSTEMDEFAULTS_PASSWORDHASHER_HASHER_COST": passed.get("BCRYPT_COST", "10"),
        "FIRSTINSTANCE_ORG_MACHINE_MACHINE_USERNAME": "installer",
        "FIRSTINSTANCE_ORG_MACHINE_MACHINE_NAME": "BlinkChaos installer",
        "FIRSTINSTANCE_ORG_MACHINE_PAT_EXPIRATIONDATE": "9999-01-01T00:00:00Z",
        "FIRSTINSTANCE_PATPATH": f"{passed['DATA']}/admin-token",
    }
    # A node derives the ids that it generates from its private address or, if it has none, from POD_IP.
    return {
        **{f"ZITADEL_{name}": text for name, text in derived.items()},
        **_secured(passed),
        **GO_MEMORY,
        **passed,
        "POD_IP": passed["ADDRESS"],
        **ALWAYS,
    }


def _secured(passed: Mapping[str, str]) -> dict[str, str]:
    """Return the variables for TLS with clients, PostgreSQL and Redis; none if the platform's servers use no TLS."""
    if not (ca_file := passed.get("TRUSTED_CA")):
        return {}
    return {
        "ZITADEL_TLS_CERTPATH": passed["CERTIFICATE_FILE"],
        "ZITADEL_TLS_KEYPATH": passed["KEY_FILE"],
        "ZITADEL_DATABASE_POSTGRES_USER_SSL_MODE": "verify-full",
        "ZITADEL_DATABASE_POSTGRES_USER_SSL_ROOTCERT": ca_file,
        "ZITADEL_CACHES_CONNECTORS_REDIS_ENABLETLS": "true",
        "SSL_CERT_FILE": ca_file,  # the cache has no setting for its CA; Go still reads the system's folder of CAs
    }


def write_secrets(environment: Mapping[str, str]) -> None:
    """Write the secrets into the files that ZITADEL reads."""
    settings = {
        "Database": {"postgres": {"User": {"Password": _secret(environment, "DATABASE_PASSWORD")}}},
        "Caches": {"Connectors": {"Redis": {"Password": _secret(environment, "REDIS_PASSWORD")}}},
    }
    for name, text in {SECRET_SETTINGS: json.dumps(settings), MASTERKEY: _secret(environment, "MASTERKEY")}.items():
        file = Path(environment["DATA"], name)
        file.touch(mode=0o600)
        file.write_text(text)


def _secret(environment: Mapping[str, str], name: str) -> str:
    return Path(environment[f"{name}_FILE"]).read_text().strip()


def set_up(environment: dict[str, str], deadline: float) -> None:
    """Set up the database unless its comment says that this version has done so; psycopg.Error if it is unavailable.

    Exits if another node still holds the lock at `deadline`, a monotonic time.
    """
    # The default is a known password. This one has every kind of character that ZITADEL wants, and is not kept.
    administrator = {"ZITADEL_FIRSTINSTANCE_ORG_HUMAN_PASSWORD": f"{secrets.token_urlsafe(24)}Aa1!"}

    def run(*arguments: str) -> None:
        subprocess.run([PROGRAM, *arguments], env=administrator | environment, check=True)

    done = f"set up by {subprocess.check_output([PROGRAM, '--version'], env=environment, text=True).strip()}"
    with _connect(environment) as database:
        # Polled, because CREATE INDEX CONCURRENTLY would wait for a statement that waits for the lock.
        while _comment(database) != done and not _value(database, f"SELECT pg_try_advisory_lock({LOCK})"):
            _pause(deadline, "another node has not finished its set-up")
        comment = _comment(database)
        if comment == done:
            return
        _set_comment(database, UNFINISHED)
        run("init", "zitadel", *CONFIG)
        if comment == UNFINISHED:  # ZITADEL would wait forever for the step during which a node died
            with suppress(subprocess.CalledProcessError):
                run("setup", "cleanup", *CONFIG)
        run("setup", "--init-projections=true", *SERVING)
        database.execute(RELAY_INDEX)
        _set_comment(database, done)


def _pause(deadline: float, trouble: str) -> None:
    """Wait for the next attempt, or exit with the trouble if the deadline has passed."""
    if time.monotonic() >= deadline:
        sys.exit(f"identity start: {trouble} after {WITHIN_S:g} s")
    time.sleep(EVERY_S)


def _connect(environment: Mapping[str, str]) -> psycopg.Connection:
    host, port = (environment[f"ZITADEL_DATABASE_POSTGRES_{key}"] for key in ("HOST", "PORT"))
    password = _secret(environment, "DATABASE_PASSWORD")
    return psycopg.connect(
        host=host, port=port, user="zitadel", dbname="zitadel", password=password, connect_timeout=5, autocommit=True
    )


def _value(database: psycopg.Connection, query: str) -> object:
    return database.execute(query.encode()).fetchall()[0][0]


def _comment(database: psycopg.Connection) -> object:
    return _value(database, "SELECT shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = 'zitadel'")


def _set_comment(database: psycopg.Connection, text: str) -> None:
    database.execute(sql.SQL("COMMENT ON DATABASE zitadel IS {}").format(text))


def end_in_turn(pid: int, environment: Mapping[str, str]) -> None:
    """End ZITADEL when it is this node's turn, or at once without a database. Its supervisor starts it again."""
    with ExitStack() as stack:
        with suppress(psycopg.Error):
            database = stack.enter_context(_connect(environment))
            while not _value(database, f"SELECT pg_try_advisory_lock({RESTART_LOCK})"):
                time.sleep(EVERY_S)
            time.sleep(RESTART_GAP_S)
        print("identity start: restarting ZITADEL for a renewed certificate", file=sys.stderr)
        os.kill(pid, signal.SIGTERM)


def main() -> None:
    """Wait for the database, set it up if necessary, and become ZITADEL."""
    environment, deadline = variables(os.environ), time.monotonic() + WITHIN_S
    write_secrets(environment)
    os.chdir(environment["DATA"])
    while True:
        try:
            set_up(environment, deadline)
            break
        except psycopg.Error as error:
            print(f"identity start: waiting for the database: {' '.join(str(error).split())}", file=sys.stderr)
            _pause(deadline, "the database is still unavailable")
        except subprocess.CalledProcessError as error:
            sys.exit(f"identity start: `{PROGRAM} {error.cmd[1]}` ended with exit code {error.returncode}")
    with suppress(OSError):  # some sandboxes lack the file
        Path("/proc/self/timerslack_ns").write_text(str(TIMER_SLACK_NS))
    os.execvpe(PROGRAM, [PROGRAM, "start", *SERVING], environment)


if __name__ == "__main__":
    if sys.argv[1:]:
        end_in_turn(int(sys.argv[1]), variables(os.environ))
    else:
        main()
