"""Planned hand-overs, also with a slow standby or a crash: one primary at any time, and no acknowledged write is lost.

`--rounds 20` hands over twenty times; three are the default.
"""

from __future__ import annotations

import os
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from itertools import combinations, pairwise

import psycopg
import pytest

from blinkchamber.components.postgresql import Postgresql
from blinkchamber.faults.switching import switch_over
from chaosblink.instances import Instance
from chaosblink.platforms import open_target
from chaosblink.waiting import until
from tests.support.running.commands import Cli
from tests.support.running.postgresql import _kill, _log_from_now, _postgresql

LOGIN_TAKES_S = 6
STREAMING = (
    "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND application_name LIKE 'postgresql-%'"
)
PAST_CHECKPOINT = (
    "SELECT pid FROM pg_stat_replication, pg_control_checkpoint()"
    " WHERE application_name = %s AND flush_lsn > checkpoint_lsn"
)
Reign = tuple[str, float, float]
"""A server and the interval in which it was certainly primary."""


@pytest.mark.long
def test_one_primary_at_a_time_and_no_write_lost(
    cli: Cli, platform: str, request: pytest.FixtureRequest, show_progress: Callable[[str], None]
) -> None:
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    postgresql = Postgresql(target := open_target(platform))
    roles = postgresql.roles()
    # The first by name is the one that a primary would choose among equals.
    slow = next(each for each in postgresql.instances() if roles[each.name] == "standby")
    reigns: list[Reign] = []
    written: list[int] = []
    with slow_logins(postgresql, slow), watched(postgresql, reigns), writing(postgresql, written):
        for number in range(1, (request.config.getoption("--rounds") or 3) + 1):
            before = len(written)
            old, new, _ = switch_over(target, "postgresql/primary")
            until(lambda new=new: standbys(postgresql, new) == 2, 60, f"both standbys stream from {new}")
            until(lambda before=before: len(written) > before + 20, 30, "writes go on")
            show_progress(f"{number}: {old} handed over to {new}")
    reigns.sort(key=lambda reign: reign[1])
    assert [(one, other) for one, other in combinations(reigns, 2) if overlap(one, other)] == []
    without = sorted(after[1] - before[2] for before, after in pairwise(reigns))
    show_progress(f"without a primary for {without[0]:.1f} to {without[-1]:.1f} s")
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    for instance in postgresql.instances():
        assert set(written) <= rows(postgresql, instance), f"{instance.name} lost writes"
    show_progress(f"{len(written)} writes acknowledged, and all of them are on every server\n")


@pytest.mark.long
def test_no_repmgrd_holds_an_election(cli: Cli, platform: str) -> None:
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    logs = {name: _log_from_now(platform, name) for name in _postgresql(cli, platform)}
    _, new, _ = switch_over(open_target(platform), "postgresql/primary")
    for name, said in logs.items():
        watches = f'monitoring {"cluster primary" if name == new else "connection to upstream node"} "{new}"'
        until(lambda said=said, watches=watches: watches in said(), 60, f"{name} is {watches}")
        assert "sibling nodes registered" not in said()


@pytest.mark.long
def test_servers_that_were_scaled_away_lose_their_votes_in_a_rollout(cli: Cli, platform: str) -> None:
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    postgresql = Postgresql(target := open_target(platform))
    servers = {each.name: each for each in postgresql.instances()}
    old = next(name for name, role in postgresql.roles().items() if role == "primary")
    user, _, password = postgresql.credentials(administrator=True)
    with postgresql._connect(servers[old], user, "repmgr", password) as session:
        session.execute(
            "INSERT INTO repmgr.nodes (node_id, upstream_node_id, node_name, type, conninfo, repluser, config_file)"
            " SELECT id, node_id, 'gone-' || id, 'standby', 'host=127.0.0.1 port=1', repluser, config_file"
            " FROM repmgr.nodes, generate_series(4, 5) id WHERE node_name = %s",
            [old],
        )
    _, new, _ = switch_over(target, "postgresql/primary")
    with postgresql._connect(servers[new], user, "repmgr", password) as session:
        names = "SELECT node_name FROM repmgr.nodes"
        until(lambda: {name for (name,) in session.execute(names)} == {*servers}, 60, "only three are registered")


@pytest.mark.long
@pytest.mark.parametrize("victim", ["primary", "successor"])
@pytest.mark.parametrize("moment", ["received fast shutdown request", "received promote request"])
def test_a_crash_in_the_middle_loses_nothing(cli: Cli, platform: str, victim: str, moment: str) -> None:
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    postgresql, servers = Postgresql(open_target(platform)), _postgresql(cli, platform)
    old = next(name for name, row in servers.items() if row["role"] == "primary")
    logs = {name: _log_from_now(platform, name) for name in servers}
    reigns: list[Reign] = []
    written: list[int] = []
    with watched(postgresql, reigns), writing(postgresql, written):
        until(lambda: written, 30, "writes succeed")
        os.kill(servers[old]["pid"], signal.SIGUSR1)
        until(lambda: any(moment in said() for said in logs.values()), 30, moment, every=0.005)
        successor = logs[old]().partition("handing over to ")[2].split()[0]
        _kill(servers[old if victim == "primary" else successor]["pid"])
        before = len(written)
        until(lambda: len(written) > before + 20, 60, "writes go on")
        assert cli("status", "--name", platform, "--within", "60").returncode == 0
    assert victim != "primary" or postgresql.roles()[old] == "standby"
    assert [(one, other) for one, other in combinations(reigns, 2) if overlap(one, other)] == []
    for instance in postgresql.instances():
        until(
            lambda instance=instance: set(written) <= rows(postgresql, instance), 5, f"{instance.name} has all writes"
        )


@pytest.mark.long
def test_an_election_decides_if_the_primary_crashes_and_its_successor_lags(cli: Cli, platform: str) -> None:
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    postgresql, servers = Postgresql(open_target(platform)), _postgresql(cli, platform)
    old = next(each for each in postgresql.instances() if servers[each.name]["role"] == "primary")
    script, said = servers[old.name]["pid"], _log_from_now(platform, old.name)
    with closing(postgresql.administrator(old)) as administrator, closing(postgresql.client(old)) as client:
        administrator.autocommit = client.autocommit = True
        client.execute("CREATE TABLE IF NOT EXISTS hand_overs (number int); TRUNCATE hand_overs")
        os.kill(script, signal.SIGUSR1)
        successor = until(lambda: said().partition("handing over to ")[2].split(), 30, "a successor", every=0.002)[0]
        with stopped(script, then=signal.SIGCONT):
            administrator.execute("CHECKPOINT")
            (sender,) = until(
                lambda: administrator.execute(PAST_CHECKPOINT, (successor,)).fetchone(), 10, "it has the checkpoint"
            )
            with stopped(sender, then=signal.SIGKILL):  # the death of any of its processes crashes the server
                for number in range(20):
                    client.execute("INSERT INTO hand_overs VALUES (%s)", (number,))
    until(lambda: "did not take over" in said() or "handed over" in said(), 30, "the hand-over ends")
    assert "did not shut down cleanly" in said()
    assert cli("status", "--name", platform, "--within", "90").returncode == 0
    assert postgresql.roles()[successor] == "standby"
    for instance in postgresql.instances():
        until(lambda each=instance: rows(postgresql, each) == set(range(20)), 5, f"{instance.name} has all writes")


@contextmanager
def stopped(pid: int, then: signal.Signals) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, then)


def overlap(one: Reign, other: Reign) -> bool:
    return one[0] != other[0] and one[1] < other[2] and other[1] < one[2]


def standbys(postgresql: Postgresql, primary: str) -> int:
    instance = next(each for each in postgresql.instances() if each.name == primary)
    with postgresql.administrator(instance) as asked:
        return int(asked.execute(STREAMING).fetchone()[0])


def rows(postgresql: Postgresql, instance: Instance) -> set[int]:
    with postgresql.client(instance) as asked:
        return {number for (number,) in asked.execute("SELECT number FROM hand_overs")}


@contextmanager
def slow_logins(postgresql: Postgresql, instance: Instance) -> Iterator[None]:
    """Every login to this server takes 6 s, those of its own helpers too; sessions that are open stay quick."""
    with postgresql.administrator(instance) as session:
        session.autocommit = True
        session.execute(f"ALTER SYSTEM SET pre_auth_delay = {LOGIN_TAKES_S}")
        session.execute("SELECT pg_reload_conf()")
        try:
            yield
        finally:
            session.execute("ALTER SYSTEM RESET pre_auth_delay")
            session.execute("SELECT pg_reload_conf()")


@contextmanager
def running(works: list[Callable[[threading.Event], None]]) -> Iterator[None]:
    """Threads that are show_progress to end."""
    ended = threading.Event()
    threads = [threading.Thread(target=work, args=(ended,), daemon=True) for work in works]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        ended.set()
        for thread in threads:
            thread.join()


@contextmanager
def watched(postgresql: Postgresql, reigns: list[Reign]) -> Iterator[None]:
    """Ask every server twenty times a second whether it is primary, in a session that ends with the server."""

    def watch(instance: Instance, ended: threading.Event) -> None:
        while not ended.wait(0.05):
            leads_since = led_at = 0.0
            with suppress(psycopg.Error), postgresql.administrator(instance) as session:
                session.autocommit = True
                while not ended.wait(0.05):
                    asked = time.monotonic()
                    if not session.execute("SELECT pg_is_in_recovery()").fetchone()[0]:
                        leads_since, led_at = leads_since or time.monotonic(), asked
            if leads_since:
                reigns.append((instance.name, leads_since, led_at))

    with running([lambda ended, each=each: watch(each, ended) for each in postgresql.instances()]):
        yield


@contextmanager
def writing(postgresql: Postgresql, written: list[int]) -> Iterator[None]:
    """Write numbers through the edge and keep those that were acknowledged."""
    with postgresql.client() as session:
        session.execute("CREATE TABLE IF NOT EXISTS hand_overs (number int)")
        session.execute("TRUNCATE hand_overs")

    def write(ended: threading.Event) -> None:
        number = 0
        while not ended.wait(0.05):
            with suppress(psycopg.Error), postgresql.client() as session:
                session.autocommit = True
                while not ended.wait(0.02):
                    number += 1
                    session.execute("INSERT INTO hand_overs VALUES (%s)", (number,))
                    written.append(number)

    with running([write]):
        yield
