"""An edge in a cluster knows its servers' addresses before it starts. The resolver and HAProxy are fakes here."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from chaosblink.waiting import until
from tests.chart.running_edge import running_edge

GETENT = """#!/bin/sh
echo "$2" >>"$TLS/asked"
[ "$(wc -l <"$TLS/asked")" -gt "$UNANSWERED" ] || exit 2
echo "127.77.3.1 STREAM $2"
"""
HAPROXY = """#!/bin/sh
[ "$1" = -v ] || cp "$DATA/backends.cfg" "$TLS/started"
"""


@pytest.mark.parametrize("unanswered", [0, 3])
def test_it_waits_until_the_clusters_dns_answers(unanswered: int, tmp_path: Path) -> None:
    for name, text in {"getent": GETENT, "haproxy": HAPROXY}.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    cluster = {"EDGE_RESOLVE": "true", "KUBERNETES_SERVICE_HOST": "127.0.0.1", "IDENTITY_NODES": "nodes"}
    with running_edge(tmp_path, PATH=f"{tmp_path}:{os.environ['PATH']}", UNANSWERED=str(unanswered), **cluster):
        started = until((tmp_path / "started").read_text, 20, "HAProxy starts")
    assert "identity-1 nodes:8080 check resolvers dns resolve-prefer ipv4 init-addr 127.77.3.1,none" in started
    assert "init-addr libc,none" in started
