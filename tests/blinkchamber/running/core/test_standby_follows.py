"""A PostgreSQL standby follows a new primary without a restart, even if its repmgrd misses the notification."""

from __future__ import annotations

import json

import psutil
import pytest

from chaosblink.waiting import until
from tests.support.running.commands import Cli
from tests.support.running.postgresql import _kill, _log_from_now, _postgresql


@pytest.mark.long
def test_a_standby_without_repmgrd_follows_the_new_primary(cli: Cli, platform: str) -> None:
    """repmgrd cannot start while the primary it knows is gone, so the promotion itself must redirect both."""
    servers = _postgresql(cli, platform)
    primary = next(name for name, row in servers.items() if row["role"] == "primary")
    deaf = max(name for name in servers if name != primary)
    (successor,) = set(servers) - {primary, deaf}
    said = _log_from_now(platform, deaf)
    _kill(int(servers[primary]["pid"]))
    _end_repmgrd(platform, deaf)
    until(lambda: "restarted WAL streaming" in said(), 25, f"{deaf} streams")
    until(lambda: f'monitoring connection to upstream node "{successor}"' in said(), 25, f"it watches {successor}")
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    assert _postgresql(cli, platform)[deaf]["pid"] == servers[deaf]["pid"]


@pytest.mark.long
def test_the_guard_redirects_a_standby_that_the_promotion_did_not_reach(cli: Cli, platform: str) -> None:
    servers = _postgresql(cli, platform)
    standby = next(name for name, row in servers.items() if row["role"] == "standby")
    said = _log_from_now(platform, standby)
    nowhere = "ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=1'"
    assert (
        cli("exec", "--name", platform, standby, "psql", "-c", nowhere, "-c", "SELECT pg_reload_conf()").returncode == 0
    )
    until(lambda: "in repmgrd's place" in said(), 25, f"{standby} follows by itself")
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    assert _postgresql(cli, platform)[standby]["pid"] == servers[standby]["pid"]


def _end_repmgrd(platform: str, instance: str) -> None:
    """End repmgrd, which is identified by its configuration's path, unique to this platform."""
    (one,) = [
        process
        for process in psutil.process_iter(["name", "cmdline"])
        if process.info["name"] == "repmgrd"
        and f"/{platform}/instances/{instance}/" in " ".join(process.info["cmdline"] or [])  # a zombie has none
    ]
    one.terminate()


@pytest.mark.long
def test_a_standby_that_streams_is_not_promoted(cli: Cli, platform: str) -> None:
    """If its repmgrd is in an election while the guard follows the winner, it could become a second primary."""
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    standby = next(name for name, row in _postgresql(cli, platform).items() if row["role"] == "standby")
    said = cli("exec", "--name", platform, standby, "bash", "-c", "bash $FILES/promote.sh")
    assert (said.returncode, "not promoting" in said.stderr) == (1, True)
    assert _postgresql(cli, platform)[standby]["role"] == "standby"


@pytest.mark.long
def test_status_names_a_standby_whose_replay_is_paused(cli: Cli, platform: str) -> None:
    """It still streams and acknowledges commits, so the primary reports nothing wrong."""
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    standby = next(name for name, row in _postgresql(cli, platform).items() if row["role"] == "standby")
    psql = ("exec", "--name", platform, standby, "psql", "-c")
    assert cli(*psql, "SELECT pg_wal_replay_pause()").returncode == 0
    try:
        status = cli("status", "--name", platform, "--json")
    finally:
        assert cli(*psql, "SELECT pg_wal_replay_resume()").returncode == 0
    said = json.loads(status.stdout)
    assert (status.returncode, said["not_redundant"]["postgresql"]) == (1, f"{standby} has paused its replay")
    assert not next(row["healthy"] for row in said["instances"] if row["name"] == standby)
