"""A real edge holds requests to identity while PgPool restarts, and then lets logins that have begun go first."""

from __future__ import annotations

import http.server
import select
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import httpx
import pytest

from blinkchamber.locations import CHART
from chaosblink.waiting import until
from tests.support.chart.login_server import Server
from tests.support.chart.running_edge import running_edge

HERE = "127.77.6.1"


class Platform:
    """An identity node that notes each path, PgPool's announcer, and clients of the edge."""

    client: httpx.Client
    announcer: subprocess.Popen[bytes]
    metrics: str
    trust: ssl.SSLContext

    def __init__(self) -> None:
        self.paths: list[str] = []
        self.unblocked = threading.Event()

    def announce(self, line: float | str) -> None:
        assert self.announcer.stdin
        self.announcer.stdin.write(f"{line}\n".encode())

    def answer(self, within: float) -> bytes:
        return self.announcer.stdout.readline() if select.select([self.announcer.stdout], [], [], within)[0] else b""

    def shows(self, line: str) -> None:
        until(lambda: f"haproxy_{line}" in self.client.get(self.metrics).text, 20, line, every=0.02)

    def is_held(self) -> bool:
        try:
            self.client.get("/", timeout=0.3)
        except httpx.ReadTimeout:
            return True
        return False


@pytest.fixture
def platform(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Platform]:
    made = Platform()

    class Node(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            made.paths.append(self.path)
            if self.path == "/blocks":
                made.unblocked.wait(20)
            self.send_response_only(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.do_GET()

    given = {"IDENTITY": f"identity={HERE}", "PGPOOL": f"pgpool={HERE}"}
    given["EDGE_IDENTITY_REQUESTS"] = getattr(request, "param", "1")
    command = [str(CHART / "files/pgpool/announce.pl"), HERE]
    with (
        Server((HERE, 0), Node) as node,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as made.announcer,
        running_edge(tmp_path, IDENTITY_PORT=str(node.server_address[1]), **given) as ports,
    ):
        threading.Thread(target=node.serve_forever, args=(0.05,), daemon=True).start()
        trust, url = ssl.create_default_context(cafile=tmp_path / "ca.crt"), f"https://127.0.0.1:{ports['TLS']}"
        made.trust, made.metrics = trust, f"http://127.0.0.1:{ports['METRICS']}/metrics"
        with httpx.Client(base_url=url, verify=trust, trust_env=False, timeout=15) as made.client:
            until(lambda: made.client.get("/").is_success, 10, "the edge serves")
            made.shows('backend_current_sessions{proxy="holds-pgpool"} 1')
            yield made
        node.shutdown()


@pytest.mark.measures_time
def test_requests_wait_for_the_time_that_was_last_announced(platform: Platform) -> None:
    platform.announce(4)
    until(platform.is_held, 2, "requests are held")
    assert platform.client.get("/debug/healthz", timeout=1).is_success
    began = time.monotonic()
    platform.announce(1)
    assert platform.client.get("/").is_success
    assert 0.95 < time.monotonic() - began < 2.5


def test_a_pgpool_cannot_hold_requests_for_long(platform: Platform) -> None:
    platform.announce(3600)
    until(platform.is_held, 2, "requests are held")
    until(lambda: not platform.is_held(), 8, "the hold ends")


@pytest.mark.measures_time
def test_a_hold_ends_with_the_connection_that_would_announce_its_end(platform: Platform) -> None:
    platform.announce(3600)
    until(platform.is_held, 2, "requests are held")
    platform.announcer.kill()
    assert platform.client.get("/", timeout=2).is_success


@pytest.mark.measures_time
def test_a_login_that_has_begun_goes_before_a_new_one(platform: Platform) -> None:
    paths = ["/oauth/v2/authorize", "/oauth/v2/token"]
    with ThreadPoolExecutor() as pool:
        pool.submit(platform.client.get, "/blocks")
        until(lambda: "/blocks" in platform.paths, 10, "the node is busy")
        for number, path in enumerate(paths, 1):
            pool.submit(platform.client.get, path)
            platform.shows(f'backend_current_queue{{proxy="identity"}} {number}')
        platform.unblocked.set()
    assert [path for path in platform.paths if path in paths] == paths[::-1]


@pytest.mark.measures_time
def test_pgpool_learns_when_identity_has_finished_its_requests(platform: Platform) -> None:
    with ThreadPoolExecutor() as pool:
        pool.submit(platform.client.get, "/blocks")
        until(lambda: "/blocks" in platform.paths, 10, "the node is busy")
        platform.announce("drained 1")
        assert not platform.answer(within=0.2)
        platform.unblocked.set()
        assert platform.answer(within=0.6) == b"drained 1\n"


def test_a_request_that_was_just_admitted_counts_as_open(platform: Platform) -> None:
    """Another thread may not have given it to a node yet."""
    began = time.monotonic()
    platform.client.get("/")
    platform.announce("drained 1")
    assert platform.answer(within=5) == b"drained 1\n"
    assert time.monotonic() - began > 0.09


@pytest.mark.long
def test_an_edge_stays_connected_to_a_quiet_pgpool(platform: Platform) -> None:
    """An announcement would be lost while it reconnects."""

    def connections() -> str:
        lines = platform.client.get(platform.metrics).text.splitlines()
        return next(line for line in lines if 'backend_sessions_total{proxy="holds-pgpool"}' in line)

    before = connections()
    assert not platform.answer(within=12)
    assert connections() == before


@pytest.mark.parametrize("platform", ["8"], indirect=True)
@pytest.mark.parametrize("sent", [1, 50_000])
def test_clients_with_stalled_bodies_do_not_block_logins(platform: Platform, sent: int) -> None:
    assert platform.client.post("/", content=b"x" * 100_000).is_success
    with ExitStack() as stalled:
        for _ in range(16):
            link = socket.create_connection(("127.0.0.1", platform.client.base_url.port))
            client = stalled.enter_context(platform.trust.wrap_socket(link, server_hostname="127.0.0.1"))
            with suppress(OSError):  # it was refused
                client.sendall(b"POST / HTTP/1.1\r\nHost: edge\r\nContent-Length: 100000\r\n\r\n" + b"x" * sent)
        assert platform.client.post("/oauth/v2/token", content=b"code", timeout=5).is_success
