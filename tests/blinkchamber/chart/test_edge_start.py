"""An edge in a cluster starts once it can find and reach its servers. The resolver and HAProxy are fakes here."""

from __future__ import annotations

import os
import shutil
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from chaosblink.waiting import until
from tests.support.chart.ports import reserved_port
from tests.support.chart.running_edge import running_edge

GETENT = """#!/bin/sh
echo "$2" >>"$TLS/asked"
[ "$(wc -l <"$TLS/asked")" -gt "$UNANSWERED" ] || exit 2
for address in $NODES; do echo "$address STREAM $2"; done
"""
HAPROXY = """#!/bin/sh
[ "$1" = -v ] || cp "$DATA/backends.cfg" "$TLS/started"
"""
COUNTING_CURL = f"""#!/bin/sh
printf . >>"$TLS/tried"
exec {shutil.which("curl")} "$@"
"""
NODE, OTHER_NODE = "127.77.3.1", "127.77.3.2"


@contextmanager
def edge_in_a_cluster(folder: Path, port: int | str, nodes: str = NODE, unanswered: int = 0) -> Iterator[None]:
    for name, text in {"getent": GETENT, "haproxy": HAPROXY, "curl": COUNTING_CURL}.items():
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    cluster = {"EDGE_RESOLVE": "true", "KUBERNETES_SERVICE_HOST": "127.0.0.1", "IDENTITY_NODES": "nodes"}
    fakes = {"PATH": f"{folder}:{os.environ['PATH']}", "UNANSWERED": str(unanswered), "NODES": nodes}
    with running_edge(folder, IDENTITY_PORT=str(port), ZITADEL_LOGIN="login=service", **cluster, **fakes):
        yield


@contextmanager
def unreachable_node() -> Iterator[socket.socket]:
    """Yield a listener whose queue is full, so that the kernel drops new connections as a network policy does."""
    with socket.create_server((NODE, 0), backlog=0) as node, socket.create_connection(node.getsockname()):
        yield node


def started(folder: Path) -> str:
    return until((folder / "started").read_text, 20, "HAProxy starts")


def tries(folder: Path) -> int:
    return len((folder / "tried").read_text())


@pytest.mark.parametrize("unanswered", [0, 3])
def test_it_waits_until_the_clusters_dns_answers(unanswered: int, tmp_path: Path) -> None:
    with reserved_port() as port, edge_in_a_cluster(tmp_path, port, unanswered=unanswered):
        servers = started(tmp_path)
    assert f"identity-1 nodes:{port} check resolvers dns resolve-prefer ipv4 init-addr {NODE},none" in servers
    assert "init-addr libc,none" in servers


def test_the_service_of_login_v2_is_not_checked(tmp_path: Path) -> None:
    with edge_in_a_cluster(tmp_path, port="", nodes=""):
        assert "server login service:3000  resolvers" in started(tmp_path)


def test_identity_has_its_default_port(tmp_path: Path) -> None:
    with edge_in_a_cluster(tmp_path, port="", nodes=""):  # without an address, the edge contacts nobody
        assert "identity-1 nodes:8080 check" in started(tmp_path)


def test_it_waits_while_its_packets_are_dropped(tmp_path: Path) -> None:
    with unreachable_node() as node, edge_in_a_cluster(tmp_path, node.getsockname()[1]):
        until(lambda: tries(tmp_path) >= 3, 20, "the edge tries again")
        assert not (tmp_path / "started").exists()
        node.close()
        dropped = tries(tmp_path)
        started(tmp_path)
    assert tries(tmp_path) <= dropped + 1


def test_it_does_not_wait_for_a_lost_node_if_another_answers(tmp_path: Path) -> None:
    with unreachable_node() as node, edge_in_a_cluster(tmp_path, node.getsockname()[1], f"{NODE} {OTHER_NODE}"):
        started(tmp_path)
    assert tries(tmp_path) == 2


@pytest.mark.long
def test_it_starts_in_the_end_if_every_node_is_lost(tmp_path: Path) -> None:
    with unreachable_node() as node, edge_in_a_cluster(tmp_path, node.getsockname()[1]):
        assert "backend pgpool" in started(tmp_path)
