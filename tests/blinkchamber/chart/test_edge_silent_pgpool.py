"""A real edge holds clients while no PgPool answers, and closes their sessions with one that falls silent."""

from __future__ import annotations

import signal
import socket
import subprocess
from pathlib import Path

import httpx
import pytest

from blinkchamber.locations import CHART
from chaosblink.waiting import until
from tests.support.chart.running_edge import running_edge

HERE = "127.77.6.1"


@pytest.mark.long
def test_a_session_that_began_during_a_restart_ends_when_its_pgpool_freezes(tmp_path: Path) -> None:
    with (
        socket.create_server((HERE, 5432), backlog=500),  # it never answers, so only the unchecked entry gets clients
        subprocess.Popen([CHART / "files/pgpool/announce.pl", HERE], stdin=subprocess.PIPE) as announcer,
        running_edge(tmp_path, PGPOOL=f"pgpool={HERE}") as ports,
    ):

        def shows(line: str) -> None:
            url = f"http://127.0.0.1:{ports['METRICS']}/metrics"
            until(lambda: f"haproxy_{line} 1" in httpx.get(url, trust_env=False, verify=False).text, 20, line)

        shows('server_status{proxy="pgpool",server="pgpool",state="DOWN"}')
        with socket.create_connection(("127.0.0.1", ports["POSTGRESQL"]), timeout=15) as client:
            shows('server_current_sessions{proxy="pgpool",server="pgpool-again"}')
            announcer.send_signal(signal.SIGSTOP)
            try:
                assert client.recv(1) == b""
            finally:
                announcer.send_signal(signal.SIGCONT)
        shows('server_status{proxy="pgpool",server="pgpool-again",state="UP"}')
