"""A client that `exec` starts beside a server reaches that server and may ask it."""

from __future__ import annotations

import pytest

from tests.support.running.commands import Cli


@pytest.mark.parametrize(
    ("beside", "command", "answer"),
    [
        ("postgresql-0", ["psql", "-XAtc", "SELECT inet_server_addr() IS NOT NULL"], "t"),  # null over a socket
        ("pgpool-0", ["psql", "-XAtc", "SELECT 1"], "1"),
        ("redis-master-0", ["redis-cli", "ping"], "PONG"),
        ("sentinel-0", ["redis-cli", "ping"], "PONG"),
    ],
)
def test_a_client_reaches_the_server_beside_it(
    cli: Cli, platform: str, beside: str, command: list[str], answer: str
) -> None:
    assert cli("exec", "--name", platform, beside, *command).stdout == f"{answer}\n"
