"""The edge's Redis entrance on a real HAProxy: it always and promptly follows the master that the Sentinels name."""

from __future__ import annotations

import os
import socket
import socketserver
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, ClassVar

import pytest

from chaosblink.waiting import until
from tests.support.chart.running_edge import FILES, running_edge

FIRST, SECOND, SENTINELS = "127.77.1.1", "127.77.1.2", ("127.77.1.3", "127.77.1.4", "127.77.1.5")
FOLLOWS_S = 1.0
"""The Sentinels are asked every 250 ms, the servers every 500 ms."""


class Answers(socketserver.StreamRequestHandler):
    """What a Redis server and a Sentinel answer to the edge's checks, and `GET`: which server this is."""

    server: Stand

    def handle(self) -> None:
        """Answer line by line until the peer disconnects."""
        own = str(self.server.server_address[0])
        for line in self.rfile:
            said = line.decode().split()[0]
            if said == "SENTINEL":
                self.server.askers.append(self.client_address)
                if (named := self.server.names.get(own, self.server.master)) is None:
                    continue
                answer = f"*2\r\n${len(named)}\r\n{named}\r\n$4\r\n6379\r\n"
            elif said == "INFO":
                answer = f"$12\r\nrole:{'master' if own == self.server.master else 'slave '}\r\n"
            else:
                answer = "+OK\r\n" if said == "AUTH" else f"+{own}\r\n"
            try:
                self.wfile.write(answer.encode())
            except OSError:  # a check ends as soon as it knows enough
                return


class Stand(socketserver.ThreadingTCPServer):
    """One address of the set; `master` is what all of them say."""

    allow_reuse_address = True
    daemon_threads = True
    master = SECOND
    names: ClassVar[dict[str, str | None]] = {}
    """The Sentinels that name another server, or are silent."""
    askers: ClassVar[list[object]] = []
    """The connection of each question to a Sentinel."""

    def handle_error(self, request: Any, client_address: Any) -> None:
        """A check that ended the connection is no error."""


@pytest.fixture
def stands() -> Iterator[None]:
    """Two servers and three Sentinels; the second server is the master."""
    places = [(address, 6379) for address in (FIRST, SECOND)] + [(address, 26379) for address in SENTINELS]
    servers = [Stand(place, Answers) for place in places]
    for server in servers:
        threading.Thread(target=server.serve_forever, daemon=True).start()
    yield
    Stand.master, Stand.names, Stand.askers = SECOND, {}, []
    for server in servers:
        server.shutdown()
        server.server_close()


@pytest.fixture
def entrance(stands: None, tmp_path: Path) -> Iterator[int]:  # noqa: ARG001
    """The port of an edge that has just been started."""
    sentinels = " ".join(f"sentinel-{n}={address}" for n, address in enumerate(SENTINELS))
    with running_edge(tmp_path, REDIS_SET1=f"first={FIRST} second={SECOND}", SENTINELS=sentinels) as ports:
        yield ports["REDIS"]


def _leads_to(port: int) -> str:
    with socket.create_connection(("127.0.0.1", port), timeout=2) as client:
        client.sendall(b"GET who\r\n")
        return client.recv(64).decode().strip("+\r\n")


@pytest.mark.measures_time
def test_even_the_first_client_reaches_the_master(entrance: int) -> None:
    """A starting edge has not heard from any Sentinel yet, and must not pick the first server in its list."""
    assert until(lambda: _leads_to(entrance), 10, "the edge serves", every=0.01) == SECOND


@pytest.mark.measures_time
def test_a_new_master_is_followed_at_once(entrance: int) -> None:
    until(lambda: _leads_to(entrance) == SECOND, 10, "the edge leads to the master")
    for master in (FIRST, SECOND, FIRST, SECOND):
        changed, Stand.master = time.monotonic(), master
        until(lambda now=master: _leads_to(entrance) == now, 5, "the edge leads to the new master", every=0.02)  # type: ignore[misc]
        assert time.monotonic() - changed < FOLLOWS_S


def _is_refused(port: int) -> bool:
    try:
        return not _leads_to(port)
    except ConnectionError:
        return True


@pytest.mark.parametrize("named", [FIRST, None])
def test_a_master_gets_clients_only_while_two_sentinels_name_it(entrance: int, named: str | None) -> None:
    Stand.names = {SENTINELS[0]: named}
    until(lambda: _leads_to(entrance) == SECOND, 10, "two votes are enough")
    Stand.names = dict.fromkeys(SENTINELS[:2], named)
    until(lambda: _is_refused(entrance), 5, "one vote is not")
    Stand.names = {}
    until(lambda: _leads_to(entrance) == SECOND, 10, "the votes count again")


@pytest.mark.usefixtures("entrance")
def test_each_sentinel_is_asked_over_one_connection() -> None:
    until(lambda: len(Stand.askers) > 40, 20, "the connections are older than their timeout")
    assert len(set(Stand.askers)) == len(SENTINELS)


@pytest.mark.long
def test_it_outlives_the_renewal_of_ca_and_certificate(entrance: int, tmp_path: Path) -> None:
    until(lambda: _leads_to(entrance) == SECOND, 10, "the edge leads to the master")
    variables = {**os.environ, "DATA": str(tmp_path / "data"), "TLS": str(tmp_path)}
    for _ in range(20):
        told = subprocess.run([FILES / "renew.sh"], env=variables, capture_output=True, check=True)
        assert told.stdout.count(b"Success!") == 2
    until(lambda: _leads_to(entrance) == SECOND, 10, "the edge still leads to the master")
