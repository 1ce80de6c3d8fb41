"""While commits wait for a missing standby, the clients' sessions stay few, and none outlives the clients."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import read_operations
from chaosblink.instances import Service
from chaosblink.platforms import Instance
from chaosblink.products.postgresql.libpq import connect, connection_parameters
from chaosblink.products.postgresql.route import PostgresqlRoute
from chaosblink.products.postgresql.sweeper import WAITING_LIMIT
from chaosblink.recording.files import PATIENT_WRITES
from chaosblink.waiting import until
from tests.support.clients.no_standby import no_standby
from tests.support.clients.writers import WITHIN, succeed, writers
from tests.support.servers.loopback import HERE, PASSWORD

pytestmark = pytest.mark.long

PATHS = [
    PathSpec("postgresql/persistent", 100, 500, connections=2),
    PathSpec("postgresql/fresh", 100, 500),
    PathSpec("postgresql/patient-direct", 100, 100, connections=3),
]
A_RUN = """
import sys, time
from pathlib import Path
from chaosblink.system.child_process import ChildProcess
clients = ChildProcess("writers", [sys.executable, "-m", "chaosblink.clients", sys.argv[1]], Path(sys.argv[2]))
time.sleep(600)
"""


@pytest.fixture
def spec(postgresql, administrator, password_file, tmp_path):
    """The clients of an ordinary role that owns its schema."""
    administrator.execute(f"CREATE ROLE app LOGIN PASSWORD '{PASSWORD}'; CREATE SCHEMA AUTHORIZATION app")
    route = PostgresqlRoute(HERE, postgresql.port, str(password_file), user="app")
    yield Spec("run-1", str(tmp_path), PATHS, [Instance("db-0", "postgresql", 0, HERE, postgresql.port, "")]).using(
        route
    )
    administrator.execute("SET synchronous_commit = local; DROP SCHEMA app CASCADE; DROP ROLE app")


def sessions(administrator, condition="true"):
    query = (
        f"SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND application_name ~ '^chaos' AND {condition}"
    )
    return administrator.execute(query).fetchone()[0]


def waiting(administrator):
    return sessions(administrator, "wait_event = 'SyncRep'")


def test_abandoned_commits_are_cancelled_but_patient_and_foreign_ones_are_not(spec, postgresql, administrator):
    other = connect(
        **connection_parameters(HERE, postgresql.port, "app", "chaos", PASSWORD) | {"application_name": "theirs"}
    )
    seen = []

    def many_were_abandoned():
        seen.append(sessions(administrator))
        return clients.failed("postgresql/fresh") > WAITING_LIMIT

    with other, ThreadPoolExecutor(1) as pool, writers(spec) as clients:
        succeed(clients, PATHS)
        with no_standby(postgresql):
            until(lambda: waiting(administrator), WITHIN, "commits wait", 0.02)
            theirs = pool.submit(other.execute, "CREATE TABLE theirs ()")
            until(many_were_abandoned, WITHIN, "more writes are abandoned than may wait", 0.05)
            assert sorted(seen)[len(seen) // 2] < WAITING_LIMIT / 2
        succeed(clients, PATHS)
        theirs.result(WITHIN)
        with no_standby(postgresql):
            until(lambda: waiting(administrator), WITHIN, "commits wait", 0.02)
            theirs = pool.submit(other.execute, "DROP TABLE theirs")
            clients.stop()
            until(lambda: not sessions(administrator), WITHIN, "no session is left")
            assert not theirs.done()
    late = [op for op in read_operations(Path(spec.folder, PATIENT_WRITES)) if op.end - op.start > 3e9]
    assert [op.outcome for op in late[:3]] == ["ok"] * 3
    assert Path(spec.folder, "log").read_text() == ""


def test_the_limit_holds_if_the_sweeper_cannot_reach_the_server(spec, postgresql, administrator):
    paths = [PathSpec("postgresql/fresh", 30, 500)]
    elsewhere = replace(spec, paths=paths, instances=[replace(spec.instances[0], port=1)])
    elsewhere = replace(elsewhere, services={"postgresql": Service(settings={"connection_budget": "200"})})

    def refused():
        return [op for op in read_operations(Path(spec.folder, "history.jsonl")) if op.reason == "too-many-waiting"]

    with writers(elsewhere) as clients:
        succeed(clients, paths)
        with no_standby(postgresql):
            until(lambda: len(refused()) > 10, WITHIN, "writes are refused")
            assert WAITING_LIMIT - 5 <= waiting(administrator) <= WAITING_LIMIT
        succeed(clients, paths)
    stored = {row[0] for row in administrator.execute("SELECT id FROM app.chaos_ops")}
    assert {op.outcome for op in refused()} == {"fail"}
    assert not stored & {op.id for op in refused()}


@contextmanager
def started(spec, *words):
    folder = Path(spec.folder)
    command = [sys.executable, *words, str(spec.write(folder / "spec.json"))]
    command += [str(folder / "log")] if A_RUN in words else []
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.parametrize(
    ("words", "whole_pod"),
    [
        pytest.param(("-m", "chaosblink.clients"), False, id="the writers"),
        pytest.param(("-m", "chaosblink.clients.applications"), False, id="the stock clients"),
        pytest.param(("-c", A_RUN), False, id="the run"),
        pytest.param(("-m", "chaosblink.clients"), True, id="the writers and their sweeper"),
    ],
)
def test_no_session_is_left_after_a_sigkill(spec, postgresql, administrator, words, whole_pod):
    def written():
        return administrator.execute("SELECT count(*) > 10 FROM app.chaos_ops").fetchone()[0]

    with started(spec, *words) as process:
        until(written, WITHIN, "rows are written", 0.05)
        with no_standby(postgresql):
            until(lambda: waiting(administrator) >= 2, WITHIN, "commits wait", 0.02)
            if whole_pod:
                until(lambda: sessions(administrator, "wait_event = 'PgSleep'"), WITHIN, "the sweeper works", 0.02)
                [sweeper] = psutil.Process(process.pid).children()
                process.send_signal(signal.SIGSTOP)
                os.kill(sweeper.pid, signal.SIGKILL)
            process.kill()
            until(lambda: not sessions(administrator), WITHIN, "no session is left")
