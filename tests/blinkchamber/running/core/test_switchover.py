"""A leader that hands over keeps running and follows its successor, which leads sooner than after a crash."""

from __future__ import annotations

import itertools
import json
import threading
import time
from contextlib import suppress

import pytest
import redis

from chaosblink import components
from chaosblink.platforms import open_target
from chaosblink.waiting import until
from tests.support.running.commands import Cli

FAILOVER = "redis-cli -h $ADDRESS -p 26379 SENTINEL FAILOVER set-1"
FAILOVER_S = 3.0
"""The longest time without writes after a manual SENTINEL FAILOVER, the same as promised for a hand-over."""


def _roles(cli: Cli, platform: str) -> dict[str, tuple[str, int]]:
    rows = json.loads(cli("status", "--name", platform, "--json").stdout)["instances"]
    return {row["name"]: (row["role"], row["pid"]) for row in rows}


@pytest.mark.parametrize(
    ("component", "follower"), [("vault", "standby"), ("redis@2", "replica"), ("postgresql", "standby")]
)
@pytest.mark.long
def test_a_leader_hands_over_and_keeps_running(component: str, follower: str, cli: Cli, platform: str) -> None:
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    before = _roles(cli, platform)
    said = cli("switchover", "--name", platform, component)
    assert said.returncode == 0, said.stderr
    new, *_, old, _follows, _it = said.stdout.split()
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    after = _roles(cli, platform)
    assert after[new][0] == before[old][0] != before[new][0]
    assert after[old] == (follower, before[old][1])


def test_a_component_without_a_leader_is_refused(cli: Cli, platform: str) -> None:
    said = cli("switchover", "--name", platform, "edge")
    assert (said.returncode, said.stderr.count("\n")) == (2, 1)
    assert "postgresql, redis, vault" in said.stderr


@pytest.mark.long
def test_a_redis_server_without_its_masters_data_is_not_promoted(cli: Cli, platform: str) -> None:
    """It would be copied by the master that comes back, and the set would be empty."""
    asked = ["bash", "-c", 'redis-cli -h $ADDRESS -a "$(cat $SECRETS/redis-password)" --no-auth-warning "$@"', "-"]
    servers = [name for name in _roles(cli, platform) if name in ("redis-master-2", "redis-replica-2")]
    master = next(name for name in servers if _roles(cli, platform)[name][0] == "master")
    (replica,) = {*servers} - {master}
    assert cli("exec", "--name", platform, master, *asked, "SET", "precious", "1").stdout == "OK\n"
    assert cli("stop", "--name", platform, replica).returncode == 0
    cli("exec", "--name", platform, replica, "bash", "-c", "rm -rf $DATA")
    cli("stop", "--name", platform, master)
    cli("start", "--name", platform, replica)
    gaps = cli("status", "--name", platform, "--within", "12").stdout
    cli("start", "--name", platform, master)
    assert cli("status", "--name", platform, "--within", "60").returncode == 0, gaps
    assert _roles(cli, platform)[master][0] == "master"
    for name in servers:
        assert cli("exec", "--name", platform, name, *asked, "GET", "precious").stdout == "1\n"


@pytest.mark.long
def test_writes_return_as_soon_after_a_manual_failover_as_after_a_hand_over(cli: Cli, platform: str) -> None:
    """On its own, Sentinel reconfigures the old master only after 8 s."""
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    servers = components.for_target(open_target(platform), "redis")
    written: list[float] = []
    over = threading.Event()

    def write() -> None:
        while not over.wait(0.01):
            with suppress(redis.RedisError), servers.client() as client:
                while not over.wait(0.01) and client.set("typed-failover", "1"):
                    written.append(time.monotonic())

    writer = threading.Thread(target=write)
    writer.start()
    try:
        until(lambda: written, 5, "writes succeed")
        old = _roles(cli, platform)
        typed = cli("exec", "--name", platform, "sentinel-0", "sh", "-c", FAILOVER)
        assert typed.stdout == "OK\n", typed.stderr
        until(lambda: _roles(cli, platform)["redis-master-0"][0] != old["redis-master-0"][0], 10, "another leads")
        assert cli("status", "--name", platform, "--within", "60").returncode == 0
        first = time.monotonic()
        until(lambda: written[-1] > first, 20, "writes succeed again")
    finally:
        over.set()
        writer.join()
    longest = max(later - earlier for earlier, later in itertools.pairwise(written))
    assert longest < FAILOVER_S
