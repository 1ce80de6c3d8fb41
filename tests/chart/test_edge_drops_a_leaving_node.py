"""A real HAProxy stops using an identity node that says it is leaving, before its checks notice."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import httpx

from chaosblink.waiting import until
from tests.chart.ports import reserved_port
from tests.chart.running_edge import running_edge

FIRST, SECOND = "127.77.4.1", "127.77.4.2"


@contextmanager
def edge_before(nodes: list[str], leaving: set[str], unready: set[str], folder: Path) -> Iterator[httpx.Client]:
    """Yield a client of an edge whose nodes answer with their address. The sets may change meanwhile."""

    class Node(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            address = self.connection.getsockname()[0]
            self.send_response(412 if self.path == "/debug/ready" and address in unready else 200)
            if address in leaving:
                self.send_header("x-leaving", "1")
            self.send_header("content-length", str(len(address)))
            self.end_headers()
            self.wfile.write(address.encode())

    with ExitStack() as stack:
        port = stack.enter_context(reserved_port())
        for address in nodes:
            node = stack.enter_context(ThreadingHTTPServer((address, port), Node))
            threading.Thread(target=node.serve_forever, daemon=True).start()
            stack.callback(node.shutdown)
        listed = " ".join(f"node-{number}={address}" for number, address in enumerate(nodes))
        ports = stack.enter_context(running_edge(folder, IDENTITY=listed, IDENTITY_PORT=str(port)))
        client = httpx.Client(base_url=f"https://127.0.0.1:{ports['TLS']}", verify=False, trust_env=False)
        stack.enter_context(client)
        until(lambda: {client.get("/").text for _ in nodes} == set(nodes), 10, "every node serves")
        yield client


def test_one_answer_drops_it_until_it_is_ready_again(tmp_path: Path) -> None:
    leaving: set[str] = set()
    with edge_before([FIRST, SECOND], leaving, leaving, tmp_path) as client:
        leaving.add(FIRST)
        answers = [client.get("/").raise_for_status() for _ in range(20)]
        # A check that passed just before may bring it back for one more request.
        assert [answer.text for answer in answers].count(FIRST) <= 2
        assert not any("x-leaving" in answer.headers for answer in answers)
        leaving.clear()
        until(lambda: client.get("/").text == FIRST, 10, "its successor serves")


def test_the_last_node_is_left_to_the_checks(tmp_path: Path) -> None:
    with edge_before([FIRST], {FIRST}, set(), tmp_path) as client:
        assert {client.get("/").status_code for _ in range(20)} == {200}
