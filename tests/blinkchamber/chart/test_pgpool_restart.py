"""A PgPool that is killed to be restarted leaves no process behind, although it starts new ones all the time."""

from __future__ import annotations

import os
import socket
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from blinkchamber.locations import CHART

PGPOOL = "while :; do sleep 60 & done"
"""Like a PgPool whose processes all fail at once: it replaces them as fast as it can."""


def commands() -> list[bytes]:
    """Return the command line of every process that does not end meanwhile."""
    found = []
    for folder in Path("/proc").iterdir():
        if folder.name.isdigit():
            with suppress(FileNotFoundError, ProcessLookupError):
                found.append((folder / "cmdline").read_bytes())
    return found


def test_no_process_survives(tmp_path: Path) -> None:
    (tmp_path / "free-memory.sh").write_text("#!/bin/sh\n")
    (tmp_path / "free-memory.sh").chmod(0o755)
    marked = "sleep-" + tmp_path.name
    (tmp_path / marked).symlink_to("/bin/sleep")
    pgpool = PGPOOL.replace("sleep", str(tmp_path / marked))
    script = f"""
        set -euo pipefail; pause() {{ sleep "$1"; }}; source {CHART}/files/pgpool/kill.sh
        bash -c {pgpool!r} & PGPOOL=$!
        while [[ $(wc -w <"/proc/$PGPOOL/task/$PGPOOL/children") -lt 20 ]]; do :; done
        kill_pgpool
        wait $! # for free-memory.sh, which is in the same folder
    """
    environment = {"PATH": os.environ["PATH"], "FILES": str(tmp_path)}
    for _ in range(5):
        subprocess.run(["bash", "-c", script], env=environment, check=True, timeout=30, stderr=subprocess.DEVNULL)
        assert not [command for command in commands() if str(tmp_path).encode() in command]


def test_only_surplus_idle_processes_end_before_a_switchover() -> None:
    script = f"""
        set -euo pipefail; pause() {{ sleep "$1"; }}; source {CHART}/files/pgpool/kill.sh
        PGPOOL_BACKEND_PORT=1
        titles() {{ ps -o args= --ppid "$PGPOOL" | grep '^pgpool:'; }}
        (for title in "wait for accept lock"{{,,,,,,}} INSERT; do
          (exec -a "pgpool: $title" sleep 60) &
        done; wait) &
        PGPOOL=$!
        until [[ $(titles | wc -l) == 8 ]]; do pause 0.02; done
        kill_idle_children
        titles
        kill -KILL "$PGPOOL" "${{CHILDREN[@]}}"
    """
    left = subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True, timeout=30).stdout
    assert (left.count("accept lock"), left.count("INSERT")) == (4, 1)


@pytest.mark.measures_time
@pytest.mark.parametrize("server_closes", [True, False])
def test_a_switchover_waits_briefly_for_the_server_to_end_those_sessions(server_closes: bool) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        socket.create_connection(server.getsockname()).close()
        session, _ = server.accept()
        script = f"""
            set -euo pipefail; pause() {{ echo waiting; read -rt 2 || true; }}; source {CHART}/files/pgpool/kill.sh
            PGPOOL_BACKEND_PORT={server.getsockname()[1]} wait_for_sessions_to_end
        """
        with session, subprocess.Popen(["bash", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
            assert shell.stdout.readline() == b"waiting\n"
            if server_closes:
                session.close()
            else:  # the pause outlasts the deadline
                shell.wait(10)
            assert (shell.communicate(timeout=10)[0], shell.returncode) == (b"", 0)
