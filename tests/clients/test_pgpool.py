"""A real PgPool, started as on the platform, in front of a PostgreSQL whose commits wait for a missing standby."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections import deque
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext, suppress
from pathlib import Path
from typing import Any

import psutil
import psycopg
import pytest
from psycopg.rows import dict_row

from blinkchamber.locations import CHART
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.platforms import Instance
from chaosblink.products.postgresql.libpq import cut_connection
from chaosblink.products.postgresql.route import PostgresqlRoute
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.clients.no_standby import direct, no_standby
from tests.support.servers.loopback import HERE, PASSWORD, Server

FILES = CHART / "files" / "pgpool"
USERS = ("postgres", "zitadel", "chaos", "mail", "videoapp", "pgpool")


@pytest.fixture(scope="module")
def pgpool(postgresql: Server) -> Iterator[Server]:
    """One PgPool; it serves the user `chaos`."""
    if shutil.which("pgpool", path=f"{os.environ['PATH']}:/usr/sbin") is None:
        pytest.skip("no pgpool on this machine")
    with direct(postgresql) as administrator:
        administrator.execute(f"CREATE ROLE pgpool LOGIN PASSWORD '{PASSWORD}' IN ROLE pg_monitor".encode())
        administrator.execute("CREATE TABLE IF NOT EXISTS written (number int)")
    folder, port = Path(tempfile.mkdtemp()), free_port()
    variables = settings(folder, port, postgresql)
    with (folder / "log").open("w") as log:
        process = subprocess.Popen([str(FILES / "start.sh")], env=variables, stdout=log, stderr=log)
    server = Server(port, process, folder)
    until(lambda: through(server).close() is None, within=60, what="PgPool serves", every=0.1)
    yield server
    server.end()
    shutil.rmtree(folder)


def settings(folder: Path, port: int, postgresql: Server) -> dict[str, str]:
    """Create PgPool's secrets and return the environment of its start script."""
    folder.chmod(0o711)
    (folder / "secrets").mkdir()
    for user in USERS:
        (folder / "secrets" / f"{user}-password").write_text(PASSWORD)
    return {
        "INSTANCE": "pgpool-0",
        "ADDRESS": HERE,
        "DATA": str(folder / "data"),
        "SECRETS": str(folder / "secrets"),
        "FILES": str(FILES),
        "BACKENDS": f"postgresql-0={HERE}",
        "ALLOWED_NETWORK": "127.0.0.0/8",
        "PGPOOL_PORT": str(port),
        "PGPOOL_BACKEND_PORT": str(postgresql.port),
        "PGPOOL_PCP_PORT": str(free_port()),
        "PGPOOL_CHILDREN": "4",
        "PGPOOL_SILENT_TIMEOUT": "60",  # a server that only stalls must not restart PgPool
        "PATH": os.environ["PATH"],
    }


through = direct
"""The same to PgPool, which speaks PostgreSQL's protocol."""


def committing(administrator: psycopg.Connection[Any]) -> set[int]:
    """Return the sessions whose commit waits for a standby."""
    return {pid for (pid,) in administrator.execute("SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'")}


def give_up_a_commit(pgpool: Server, postgresql: Server, number: int) -> None:
    """Write through PgPool, and cut the connection once the commit waits.

    PgPool must have passed on the server's first answers by then, or it would notice that the client has left.
    """
    with direct(postgresql) as administrator, closing(through(pgpool)) as client, ThreadPoolExecutor(1) as pool:
        earlier = committing(administrator)
        with socket.socket(fileno=os.dup(client.pgconn.socket)) as own:
            port = own.getsockname()[1]
        writing = pool.submit(client.execute, "INSERT INTO written VALUES (%s)", [number])
        try:
            until(lambda: committing(administrator) - earlier, within=60, what="the commit waits")
            until(lambda: processes(pgpool, port) == [psutil.STATUS_SLEEPING], within=60, what="PgPool waits too")
        finally:
            cut_connection(client)
        with pytest.raises(psycopg.OperationalError):
            writing.result()


def processes(pgpool: Server, client_port: int | None = None) -> list[str]:
    """Return the state of each of PgPool's processes that has a client, or had one."""
    found, title = [], f"pgpool: chaos chaos {HERE}(" + (f"{client_port})" if client_port else "")
    for process in psutil.Process(pgpool.process.pid).children(recursive=True):
        with suppress(psutil.Error):
            if " ".join(process.cmdline()).startswith(title):
                found.append(process.status())
    return found


def test_a_client_that_gives_up_leaves_no_busy_process_behind(pgpool: Server, postgresql: Server) -> None:
    """PgPool would keep a core busy for it until the server answers."""
    with no_standby(postgresql):
        for number in range(3):
            give_up_a_commit(pgpool, postgresql, number)

        looks: deque[list[str]] = deque(maxlen=20)

        def mostly_stopped() -> bool:
            """Count states, because CPU time depends on the machine's speed and on its number of sockets."""
            looks.append(processes(pgpool))
            assert looks.count([psutil.STATUS_STOPPED] * 3) >= 15, looks
            return True

        until(mostly_stopped, within=60, what="its processes are quiet")
        with through(pgpool) as another:
            assert another.execute("SELECT 1").fetchone() == (1,)
    until(lambda: not processes(pgpool), within=60, what="they serve others once the server has answered")


def test_a_client_that_waits_is_left_alone(pgpool: Server, postgresql: Server) -> None:
    with no_standby(postgresql), through(pgpool) as client, direct(postgresql) as administrator:
        waiting = threading.Thread(target=client.execute, args=["INSERT INTO written VALUES (7)"])
        waiting.start()
        until(lambda: committing(administrator), within=60, what="the commit waits")
        began = time.monotonic()
        until(lambda: time.monotonic() - began > 3, within=60, what="the follower has looked three times", every=0.1)
        assert waiting.is_alive()
        administrator.execute("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
        waiting.join(5)
        assert client.execute("SELECT 1").fetchone() == (1,)


@pytest.mark.parametrize("streams", [True, False])
def test_clients_are_kept_out_until_a_commit_is_acknowledged(
    postgresql: Server, pgpool: Server, tmp_path: Path, streams: bool
) -> None:
    """The wait is limited, because reads need no standby."""
    variables = settings(tmp_path, pgpool.port, postgresql) | {"PGPOOL_COMMIT_TIMEOUT": "60" if streams else "1"}
    (tmp_path / "data").mkdir()
    functions = "".join(f"source $FILES/{part}.sh; " for part in ("settings", "configure", "follow"))
    wait = functions + 'umask 077; pass_line "*:*:*:pgpool" >$PGPASSFILE; commits 0'
    with nullcontext() if streams else no_standby(postgresql):
        began = time.monotonic()
        done = subprocess.run(["bash", "-euc", wait], env=variables, check=False, timeout=30)
    assert done.returncode == (0 if streams else 1)
    assert streams or time.monotonic() - began >= 1


def test_it_reports_which_backends_are_up(pgpool: Server) -> None:
    with through(pgpool) as client:
        (node,) = client.cursor(row_factory=dict_row).execute("SHOW pool_nodes").fetchall()
        (checked,) = client.cursor(row_factory=dict_row).execute("SHOW pool_health_check_stats").fetchall()
    assert (node["status"], node["pg_status"], node["role"], node["pg_role"]) == ("up", "up", "primary", "primary")
    assert (checked["status"], checked["role"]) == ("up", "primary")


@pytest.mark.long
def test_killed_writers_leave_no_waiting_session_behind_pgpool(pgpool, postgresql, password_file, tmp_path):
    server = Instance("postgresql-0", "postgresql", 0, HERE, postgresql.port, "")
    paths = [PathSpec("postgresql/persistent", 100, 500, connections=2)]
    spec = Spec("pgpool", str(tmp_path), paths, [server]).using(PostgresqlRoute(HERE, pgpool.port, str(password_file)))
    command = [sys.executable, "-m", "chaosblink.clients", str(spec.write(tmp_path / "spec.json"))]
    waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    with ChildProcess("writers", command, tmp_path / "log") as writers, direct(postgresql) as administrator:
        until(lambda: writers.succeeded(paths[0].path), within=90, what="the writers work")
        with no_standby(postgresql):
            until(lambda: administrator.execute(waiting).fetchone()[0], within=20, what="commits wait", every=0.05)
            writers.stop(within=0)
            until(lambda: not administrator.execute(waiting).fetchone()[0], within=20, what="no commit waits")
            until(lambda: not processes(pgpool), within=20, what="PgPool's processes are free")
