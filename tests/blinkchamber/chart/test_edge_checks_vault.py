"""The edge, a real HAProxy, checks and uses Vault's leader over kept connections, which saves TLS handshakes."""

from __future__ import annotations

import csv
import http.server
import ssl
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest

from chaosblink.waiting import until
from tests.support.chart.login_server import Server
from tests.support.chart.running_edge import running_edge
from tests.support.kubernetes.fake_api import STOPS_WITHIN_S

NODES = {"vault-0": "127.77.4.1", "vault-1": "127.77.4.2"}
PATIENT_HAPROXY = """#!/bin/sh
# A check that times out costs a connection, and two of them detach the leader.
[ "$1" = -v ] || sed -i 's/ 1500ms$/ 15s/' "$DATA/backends.cfg"
exec haproxy "$@"
"""


class Node(Server):
    """A Vault server that answers health checks with `status`, and counts them and its connections."""

    status, checks, connections = 429, 0, 0

    def process_request(self, *request: Any) -> None:
        self.connections += 1
        super().process_request(*request)


class Health(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Node

    def do_GET(self) -> None:
        self.server.checks += 1
        self.send_response(self.server.status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_POST(self) -> None:
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Do not log requests."""


@pytest.fixture
def edge(tmp_path: Path) -> Iterator[tuple[dict[str, int], list[Node]]]:
    """The edge's ports, and two standbys."""
    haproxy = tmp_path / "patient-haproxy"
    haproxy.write_text(PATIENT_HAPROXY)
    haproxy.chmod(0o755)
    vault = " ".join(f"{name}={address}" for name, address in NODES.items())
    with running_edge(tmp_path, HAPROXY=str(haproxy), VAULT=vault) as ports:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(tmp_path / "tls.pem")
        nodes = [Node((address, 8200), Health) for address in NODES.values()]
        for node in nodes:
            node.socket = context.wrap_socket(node.socket, server_side=True)
            threading.Thread(target=node.serve_forever, args=(STOPS_WITHIN_S,), daemon=True).start()
        yield ports, nodes
    for node in nodes:
        node.shutdown()
        node.server_close()


def serving(port: int) -> list[str]:
    lines = csv.DictReader(httpx.get(f"http://127.0.0.1:{port}/;csv", trust_env=False).text[2:].splitlines())
    up = [line["svname"] for line in lines if line["pxname"] == "vault" and line["status"].startswith("UP")]
    return [name for name in up if name in NODES]


def test_it_follows_the_leader_without_new_connections(edge: tuple[dict[str, int], list[Node]]) -> None:
    ports, (first, second) = edge
    port = ports["METRICS"]
    first.status = 200
    until(lambda: first.checks and second.checks and serving(port) == ["vault-0"], 20, "only the leader serves")
    first.status, second.status = 429, 200
    until(lambda: serving(port) == ["vault-1"], 20, "only the new leader serves")
    assert first.checks >= 3
    assert max(first.connections, second.connections) <= 2  # one for each of HAProxy's threads


def test_new_clients_cause_no_handshakes_with_the_leader(edge: tuple[dict[str, int], list[Node]]) -> None:
    ports, (leader, _) = edge
    leader.status = 200
    until(lambda: leader.checks and serving(ports["METRICS"]) == ["vault-0"], 20, "only the leader serves")
    for _ in range(20):
        answer = httpx.post(f"https://127.0.0.1:{ports['VAULT']}/v1/secret", verify=False, trust_env=False)
        assert answer.status_code == 204
    assert leader.connections <= 4  # for checks and for clients, in each of HAProxy's threads


def test_standbys_are_asked_only_while_there_are_requests(edge: tuple[dict[str, int], list[Node]]) -> None:
    ports, (leader, standby) = edge
    leader.status = 200
    until(lambda: leader.checks >= 3 and serving(ports["METRICS"]) == ["vault-0"], 20, "only the leader serves")
    asked, enough = standby.checks, leader.checks + 2
    until(lambda: leader.checks >= enough, 20, "the leader has two more checks")
    assert standby.checks <= asked + 1  # one may have been under way
    with httpx.Client(base_url=f"https://127.0.0.1:{ports['VAULT']}", verify=False, trust_env=False) as client:
        until(lambda: client.post("/v1/secret") and standby.checks > asked + 2, 20, "the standby is asked again")
