"""A real HAProxy gives requests only to identity nodes whose whole API works, and whose pod is not being deleted."""

from __future__ import annotations

import csv
import json
import queue
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import httpx
import pytest

from blinkchamber.chart.certificates import CertificateAuthority
from chaosblink.waiting import until
from tests.support.chart.ports import reserved_port
from tests.support.chart.running_edge import running_edge

FIRST, SECOND = "127.77.4.1", "127.77.4.2"
SLICES = "/apis/discovery.k8s.io/v1/namespaces/identity/endpointslices?labelSelector=a=b"


@dataclass
class Nodes:
    """Nodes that always pass /debug/ready and answer with their address, behind an edge."""

    unconnected: set[tuple[str, str]]
    """The addresses and paths that answer 503."""
    connections: list[socket.socket] = field(default_factory=list)
    posts: list[tuple[socket.socket, str | None]] = field(default_factory=list)
    """The connection of each POST, and its header of that name."""
    client: httpx.Client = field(init=False)
    statistics: str = field(init=False)

    def serving(self) -> set[str]:
        return {self.client.get("/").raise_for_status().text for _ in range(6)}

    def drained(self) -> int:
        lines = csv.DictReader(httpx.get(self.statistics, trust_env=False).text[2:].splitlines())
        return sum(line["pxname"] == "identity" and line["status"].startswith("DRAIN") for line in lines)

    def restart(self, address: str) -> None:
        """Close its connections, as if it were back before any check."""
        for connection in self.connections:
            with suppress(OSError):
                if connection.getsockname()[0] == address:
                    connection.shutdown(socket.SHUT_RDWR)


def serve(stack: ExitStack, server: ThreadingHTTPServer, certificate: Path | None) -> None:
    if certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate / "tls.crt", certificate / "tls.key")
        server.socket = stack.enter_context(context.wrap_socket(server.socket, server_side=True))
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    stack.callback(server.shutdown)


@contextmanager
def behind_an_edge(folder: Path, *unconnected: tuple[str, str], **variables: str) -> Iterator[Nodes]:
    nodes = Nodes(set(unconnected))

    class Node(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            address = self.connection.getsockname()[0]
            nodes.connections.append(self.connection)
            self.send_response_only(503 if (address, self.path) in nodes.unconnected else 200)
            self.send_header("content-length", str(len(address)))
            self.end_headers()
            self.wfile.write(address.encode())

        def do_POST(self) -> None:
            nodes.posts.append((self.connection, self.headers["connection"]))
            self.do_GET()

    with ExitStack() as stack:
        port = stack.enter_context(reserved_port())
        servers = [stack.enter_context(ThreadingHTTPServer((address, port), Node)) for address in (FIRST, SECOND)]
        given = {"IDENTITY": f"first={FIRST} second={SECOND}", "IDENTITY_PORT": str(port)}
        ports = stack.enter_context(running_edge(folder, **given, **variables))
        for server in servers:
            serve(stack, server, folder if "TRUSTED_CA" in variables else None)
        nodes.statistics = f"http://127.0.0.1:{ports['METRICS']}/;csv"
        client = httpx.Client(base_url=f"https://127.0.0.1:{ports['TLS']}", verify=False, trust_env=False)
        nodes.client = stack.enter_context(client)
        until(lambda: nodes.drained() == len(unconnected), 10, "the sound nodes are admitted")
        yield nodes


@pytest.mark.parametrize("gateway", ["/healthz", "/management/v1/healthz"])
def test_a_ready_node_gets_no_request_until_each_gateway_works(tmp_path: Path, gateway: str) -> None:
    with behind_an_edge(tmp_path, (FIRST, gateway)) as nodes:
        assert nodes.serving() == {SECOND}
        nodes.unconnected.clear()
        until(lambda: nodes.serving() == {FIRST, SECOND}, 10, "both serve")


def test_a_node_that_returns_between_two_checks_must_prove_itself_again(tmp_path: Path) -> None:
    with behind_an_edge(tmp_path) as nodes:
        nodes.unconnected.add((FIRST, "/healthz"))
        nodes.restart(FIRST)
        until(nodes.drained, 5, "it is drained")
        assert nodes.serving() == {SECOND}


def test_a_node_that_restarts_without_closing_its_connections_is_noticed(tmp_path: Path) -> None:
    with behind_an_edge(tmp_path) as nodes:
        nodes.unconnected.add((FIRST, "/healthz"))
        until(nodes.drained, 8, "its proof has run out")
        assert nodes.serving() == {SECOND}


def test_no_request_fails_while_sound_nodes_close_idle_connections(tmp_path: Path) -> None:
    with behind_an_edge(tmp_path) as nodes:
        for _ in range(3):
            for connection in nodes.connections[:]:
                with suppress(OSError):
                    connection.shutdown(socket.SHUT_RDWR)
            assert nodes.serving()


def test_each_request_has_its_own_connection_but_the_node_is_not_told_so(tmp_path: Path) -> None:
    with behind_an_edge(tmp_path) as nodes:
        for _ in range(6):
            nodes.client.post("/").raise_for_status()
    connections, headers = zip(*nodes.posts, strict=True)
    assert len(set(connections)) == 6
    assert "close" not in headers


def test_nodes_with_tls_are_proved_too(tmp_path: Path) -> None:
    with behind_an_edge(tmp_path, (FIRST, "/healthz"), TRUSTED_CA=str(tmp_path / "ca.crt")) as nodes:
        assert nodes.serving() == {SECOND}


def test_a_request_waits_for_the_only_node_that_is_starting(tmp_path: Path) -> None:
    with behind_an_edge(tmp_path, (FIRST, "/healthz"), (SECOND, "/healthz")) as nodes:
        threading.Timer(0.5, nodes.unconnected.remove, [(FIRST, "/healthz")]).start()
        assert nodes.client.get("/").raise_for_status().text == FIRST


@pytest.fixture
def watched(tmp_path: Path) -> Iterator[tuple[Nodes, queue.Queue[str]]]:
    """Yield nodes whose edge watches a fake of Kubernetes' API, and the queue of that API's events."""
    events: queue.Queue[str] = queue.Queue()
    account = tmp_path / "account"
    account.mkdir()
    (account / "token").write_text("the-token")
    CertificateAuthority("api").issue(account, [], ["kubernetes.default.svc"])

    class Api(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            allowed = self.headers["authorization"] == "Bearer the-token" and self.path.startswith(f"{SLICES}&watch=1")
            self.send_response_only(200 if allowed else 403)
            self.end_headers()
            while allowed and (event := events.get()):
                self.wfile.write(f"{event}\n".encode())

    with ExitStack() as stack:
        api = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Api))
        serve(stack, api, account)
        given = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(api.server_port)}
        given |= {"IDENTITY_SLICES": SLICES, "IDENTITY_ACCOUNT": str(account)}
        nodes = stack.enter_context(behind_an_edge(tmp_path, **given))
        events.put(listing({FIRST: False, SECOND: False}))
        yield nodes, events
        events.put("")


def listing(terminating: dict[str, bool]) -> str:
    """Return an event as the API writes it."""
    endpoints = [
        {"addresses": [address], "conditions": {"ready": True, "terminating": ends}, "targetRef": {"name": "zitadel-x"}}
        for address, ends in terminating.items()
    ]
    held = {"kind": "EndpointSlice", "metadata": {"name": "zitadel-nodes-a"}, "endpoints": endpoints}
    return json.dumps({"type": "MODIFIED", "object": held}, separators=(",", ":"))


@pytest.mark.parametrize("first", [{FIRST: True}, {}], ids=["with a grace period", "by force"])
def test_a_deleted_pod_gets_no_request_although_it_is_ready(watched, first: dict[str, bool]) -> None:
    nodes, events = watched
    events.put(listing(first | {SECOND: False}))
    until(nodes.drained, 5, "it is drained")
    assert nodes.serving() == {SECOND}
    events.put("")  # the edge watches again when a watch ends
    events.put(listing({FIRST: False, SECOND: False}))
    until(lambda: nodes.serving() == {FIRST, SECOND}, 10, "a new pod with that address serves")


def test_the_last_pods_serve_while_they_can(watched) -> None:
    nodes, events = watched
    events.put(listing({FIRST: True, SECOND: False}))
    until(nodes.drained, 5, "the first is drained")
    events.put(listing({FIRST: True, SECOND: True}))
    until(lambda: not nodes.drained(), 5, "both are admitted")
    assert nodes.serving() == {FIRST, SECOND}
