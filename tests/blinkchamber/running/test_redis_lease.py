"""A Redis set with one server, on real servers: it takes writes, and no server that missed them replaces it."""

from __future__ import annotations

import os
import signal
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest
import redis

from blinkchamber.locations import CHART
from chaosblink.products.redis.server import connect
from chaosblink.waiting import Timeout, until
from tests.support.chart.redis_set import (
    FIRST,
    PASSWORD,
    SECOND,
    SENTINELS,
    Set,
    answer,
    ask_sentinel,
    is_complete,
    may_lead,
    role,
    running,
    with_sentinels,
)

pytestmark = pytest.mark.long

MASTER, REPLICA = "redis-master-0", "redis-replica-0"
STOPS_WITHIN_S = 4
ATTEMPTS_S = 12
"""Time for two of the Sentinels' attempts to fail over."""


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[Set]:
    with running(tmp_path) as made:
        yield with_sentinels(made)


@pytest.fixture
def alone(servers: Set) -> Set:
    """The first master is dead, and its successor has taken a write that only it has."""
    servers.stop(MASTER)
    until(lambda: accepts(SECOND, "alone"), 20, "the promoted replica takes a write")
    return servers


def accepts(address: str, key: str = "probe") -> bool:
    try:
        return bool(answer(address, "SET", key, "written"))
    except redis.RedisError:
        return False


def never(condition: Callable[[], object], seconds: float) -> None:
    with pytest.raises(Timeout):
        until(condition, seconds, "it happens", every=0.02)


def last_write_after(address: str) -> float:
    """Return the seconds from now to the last write that a server accepts. It must then refuse them, not be dead."""
    began = last = time.monotonic()

    def has_stopped() -> bool:
        nonlocal last
        asked = time.monotonic()
        last = asked if accepts(address) else last
        return asked - last > 2

    until(has_stopped, 15, "it refuses writes", every=0.02)
    with pytest.raises(redis.ResponseError, match="NOREPLICAS"):
        until_answered(address)
    return last - began


def until_answered(address: str) -> None:
    """Write, and retry if the connection ends: a master without a lease disconnects its writers."""
    for _ in range(3):
        with suppress(redis.ConnectionError, redis.TimeoutError):
            answer(address, "SET", "probe", "written")
            return


def named() -> set[str]:
    return {ask_sentinel(address, "MASTER")["ip"] for address in SENTINELS.values()}


def test_a_dead_server_does_not_pass_for_one_that_refuses_writes() -> None:
    with pytest.raises(pytest.fail.Exception):
        last_write_after(FIRST)


def test_a_set_takes_writes_for_a_minute_without_its_master(alone: Set) -> None:
    never(lambda: not accepts(SECOND), 60)
    assert {ask_sentinel(address, "MASTER")["num-slaves"] for address in SENTINELS.values()} == {1}
    alone.start(MASTER)
    until(lambda: may_lead(FIRST), 20, "the old master has caught up")
    assert answer(FIRST, "GET", "alone") == "written"
    assert [replica[0] for replica in answer(SECOND, "ROLE")[2]] == [FIRST]


@pytest.mark.usefixtures("alone")
def test_a_replica_that_leaves_before_it_has_caught_up_fails_no_write() -> None:
    info = answer(SECOND, "INFO")
    with socket.create_connection((SECOND, 6379)) as replica:
        replica.sendall(f"AUTH {PASSWORD}\r\n".encode())
        assert replica.recv(64) == b"+OK\r\n"
        replica.sendall(f"PSYNC {info['master_replid']} {info['master_repl_offset'] + 1}\r\n".encode())
        assert replica.recv(64).startswith(b"+CONTINUE")
        never(lambda: not accepts(SECOND), 0.8)
    never(lambda: not accepts(SECOND), 2)


@pytest.mark.usefixtures("alone")
def test_wait_does_not_count_the_lease() -> None:
    with connect(SECOND, 6379, PASSWORD) as client:
        assert client.set("unconfirmed", "1")
        assert client.wait(1, 400) == 0


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP])
def test_a_master_takes_writes_without_its_replica_and_one_sentinel(servers: Set, fault: signal.Signals) -> None:
    for name in (REPLICA, "sentinel-0"):
        servers.signal(name, fault)
    until(lambda: "writes alone" in servers.said(MASTER), 6, "the master has its lease")
    never(lambda: not accepts(FIRST), 6)


def test_a_lone_master_writes_only_while_a_majority_confirms_it(alone: Set) -> None:
    silent = list(SENTINELS)[:2]
    for name in silent:
        alone.signal(name, signal.SIGSTOP)
    assert last_write_after(SECOND) < STOPS_WITHIN_S
    alone.signal(silent[0], signal.SIGCONT)
    until(lambda: accepts(SECOND), 10, "it takes writes again")


def test_a_master_that_is_cut_off_stops_before_its_replica_could_write(servers: Set) -> None:
    for name in (REPLICA, *SENTINELS):
        servers.signal(name, signal.SIGSTOP)
    assert last_write_after(FIRST) < 3


def test_a_master_that_is_cut_off_disconnects_its_writers_but_not_its_readers(servers: Set) -> None:
    with connect(FIRST, 6379, PASSWORD) as writer, connect(FIRST, 6379, PASSWORD) as reader:
        ids = [str(client.client_id()) for client in (writer, reader)]
        writer.set("before", "1")
        for name in (REPLICA, *SENTINELS):
            servers.signal(name, signal.SIGSTOP)
        until(lambda: ids[0] not in {each["id"] for each in reader.client_list()}, 5, "the writer is disconnected")
        assert str(reader.client_id()) == ids[1]


def test_the_lease_ends_by_itself_if_its_program_hangs(alone: Set) -> None:
    for pid in alone.pid_of("lease.pl", REPLICA):
        os.kill(pid, signal.SIGSTOP)
    assert last_write_after(SECOND) < STOPS_WITHIN_S + 0.1  # Redis's timer runs every 100 ms


def test_a_lone_master_that_thaws_does_not_renew_its_lease_on_old_answers(alone: Set) -> None:
    alone.signal(REPLICA, signal.SIGSTOP)
    until(lambda: "o_down" in ask_sentinel(SENTINELS["sentinel-0"], "MASTER")["flags"], 10, "the Sentinels miss it")
    never(lambda: role(SECOND), 2)
    for name in SENTINELS:
        alone.signal(name, signal.SIGSTOP)
    alone.signal(REPLICA, signal.SIGCONT)
    assert last_write_after(SECOND) < 1


def test_the_old_master_waits_for_the_lone_master_that_died(alone: Set) -> None:
    alone.stop(REPLICA)
    alone.start(MASTER)
    never(lambda: role(FIRST) == "master", ATTEMPTS_S)
    assert f"has missed writes and waits for {SECOND}" in alone.said(MASTER)
    alone.start(REPLICA)
    until(lambda: is_complete(SECOND), 20, "the lone master leads again")
    assert answer(FIRST, "GET", "alone") == "written"


def test_a_replica_that_thaws_does_not_replace_the_master_that_wrote_alone(servers: Set) -> None:
    servers.signal(REPLICA, signal.SIGSTOP)
    until(lambda: "writes alone" in servers.said(MASTER), 6, "the master has its lease")
    servers.stop(MASTER)
    servers.signal(REPLICA, signal.SIGCONT)
    never(lambda: role(SECOND) == "master", ATTEMPTS_S)
    assert any("-failover-abort-slave-timeout" in servers.said(name) for name in SENTINELS)


def test_an_operator_can_give_up_the_writes_of_a_lone_master(alone: Set) -> None:
    alone.stop(REPLICA)
    alone.start(MASTER)
    assert alone.script(MASTER, "accept-loss.sh").wait(10) == 0
    until(lambda: accepts(FIRST), 30, "the old master leads")
    assert answer(FIRST, "GET", "alone") is None


def test_an_operator_can_promote_a_replica_that_was_detached_for_long(servers: Set) -> None:
    answer(SECOND, "CONFIG", "SET", "masterauth", "wrong")
    answer(FIRST, "CLIENT", "KILL", "TYPE", "replica")
    until(lambda: answer(SECOND, "INFO").get("master_link_down_since_seconds", 0) > 18, 40, "Sentinel would skip it")
    servers.stop(MASTER)
    assert servers.script(REPLICA, "accept-loss.sh").wait(10) == 0
    until(lambda: accepts(SECOND), 40, "the replica leads")


@pytest.fixture
def superseded(servers: Set) -> Set:
    """The first master is frozen and no Sentinel tries to demote it any more. Its successor has written alone."""
    Path(servers.variables("sentinel-0")["FILES"], "demote.sh").write_text(
        (CHART / "files/sentinel/demote.sh").read_text().replace("+ 50", "+ 0")
    )
    servers.signal(MASTER, signal.SIGSTOP)
    until(lambda: accepts(SECOND, "alone") and named() == {SECOND}, 30, "the promoted replica takes a write")
    never(lambda: not accepts(SECOND), 4)  # the write is in its file, and demote.sh has ended
    return servers


def promote_the_old_master(servers: Set) -> None:
    """Thaw the first master, but its lease.pl only when the Sentinels have chosen it."""
    os.kill(servers.pid_of("redis-server", MASTER)[0], signal.SIGCONT)
    until(lambda: named() == {FIRST}, 40, "the Sentinels name the old master")
    servers.signal(MASTER, signal.SIGCONT)
    never(lambda: accepts(FIRST), 3)


@pytest.mark.parametrize("is_killed", [True, False])
def test_an_old_master_that_the_sentinels_promote_gives_way_to_the_lone_one(superseded: Set, is_killed: bool) -> None:
    superseded.stop(REPLICA) if is_killed else superseded.signal(REPLICA, signal.SIGSTOP)
    promote_the_old_master(superseded)
    superseded.start(REPLICA) if is_killed else superseded.signal(REPLICA, signal.SIGCONT)
    until(lambda: is_complete(SECOND) and named() == {SECOND} and may_lead(FIRST), 40, "the lone master leads again")
    assert answer(FIRST, "GET", "alone") == "written"


def test_an_operator_can_let_an_old_master_lead_that_has_stepped_down(superseded: Set) -> None:
    superseded.stop(REPLICA)
    promote_the_old_master(superseded)
    until(lambda: role(FIRST) == "slave", 20, "it has stepped down")
    assert superseded.script(MASTER, "accept-loss.sh").wait(10) == 0
    until(lambda: accepts(FIRST), 30, "the old master leads")


def test_a_lone_master_that_lost_its_disk_says_so_and_makes_way(alone: Set) -> None:
    alone.stop(REPLICA)
    alone.config(REPLICA).parent.rename(alone.config(REPLICA).parent.with_name("lost"))
    alone.start(MASTER)
    until(lambda: role(FIRST), 20, "the old master is back")
    alone.start(REPLICA)
    until(lambda: accepts(FIRST), 30, "the old master leads")
    assert "the writes that its master took alone are lost" in alone.said(REPLICA)


def test_a_lone_master_stops_at_once_when_it_is_asked_to(alone: Set) -> None:
    began = time.monotonic()
    alone.shut_down(REPLICA)
    assert time.monotonic() - began < 5
