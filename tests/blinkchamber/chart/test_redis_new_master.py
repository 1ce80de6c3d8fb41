"""Scripts of Redis and Sentinel on real servers: a hand-over loses no write, and an old master follows at once."""

from __future__ import annotations

import re
import signal
import socket
import socketserver
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest
import redis

from chaosblink.products.redis.server import connect
from chaosblink.waiting import Timeout, until
from tests.support.chart.redis_set import (
    FIRST,
    PASSWORD,
    SECOND,
    SENTINELS,
    THIRD,
    Set,
    answer,
    ask_sentinel,
    is_complete,
    knows_all,
    may_lead,
    priority,
    role,
    running,
    with_sentinels,
)

pytestmark = pytest.mark.long


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[Set]:
    with running(tmp_path) as made:
        yield made


@pytest.fixture
def watched(servers: Set) -> Set:
    """The Sentinels do not replace a master that only stalls, until a test calls `notice_failures`."""
    return with_sentinels(servers, SENTINEL_DOWN_AFTER_MS="30000")


def notice_failures() -> None:
    """Make the Sentinels miss a server after 1 s. The last waits longer to break a tie, as in its start script."""
    for address, after_ms in zip(SENTINELS.values(), (1000, 1000, 1500), strict=True):
        with redis.Redis(address, 26379) as sentinel:
            sentinel.execute_command("SENTINEL", "SET", "set-1", "down-after-milliseconds", after_ms)


class SlowSentinel(socketserver.StreamRequestHandler):
    """Accepts a failover and reports it in progress until `fail_over` returns."""

    fail_over: Callable[[], None]
    busy = threading.Event()

    def handle(self) -> None:
        """Answer one command after another, each an array of strings."""
        while head := self.rfile.readline():
            words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2).strip() for _ in range(int(head[1:]))]
            if words[0] != b"SENTINEL":  # redis-cli asks for help texts when it starts a session
                self.wfile.write(b"-ERR unknown command\r\n")
                continue
            if words[1] == b"FAILOVER":
                self.busy.set()
                threading.Thread(target=self.work).start()
            flags = "failover_in_progress" if self.busy.is_set() else "master"
            view = ["name", "set-1", "ip", FIRST, "config-epoch", "0", "parallel-syncs", "1", "flags", flags]
            told = {b"MASTER": view, b"GET-MASTER-ADDR-BY-NAME": [FIRST, "6379"]}.get(words[1], ["OK"])
            self.wfile.write("".join([f"*{len(told)}\r\n", *(f"+{word}\r\n" for word in told)]).encode())

    def work(self) -> None:
        type(self).fail_over()
        self.busy.clear()


@contextmanager
def slow_sentinel(fail_over: Callable[[], None]) -> Iterator[None]:
    """Answer for all Sentinels."""
    SlowSentinel.fail_over = staticmethod(fail_over)
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    with ExitStack() as started:
        for address in SENTINELS.values():
            sentinel = started.enter_context(socketserver.ThreadingTCPServer((address, 26379), SlowSentinel))
            sentinel.daemon_threads = True
            threading.Thread(target=sentinel.serve_forever, args=(0.05,), daemon=True).start()
            started.callback(sentinel.shutdown)
        until(lambda: may_lead(SECOND), 20, "the replica has heard them")
        yield


class Writer(threading.Thread):
    """Writes to the first server as long as it is master, and knows what was acknowledged."""

    def __init__(self) -> None:
        super().__init__()
        self.acknowledged: list[int] = []
        self.start()

    def run(self) -> None:
        number = 0
        while role(FIRST) != "slave":
            with suppress(redis.RedisError), connect(FIRST, 6379, PASSWORD) as client:
                while True:
                    number += 1
                    client.set(f"written-{number}", "x" * 1000)
                    self.acknowledged.append(number)


def test_no_write_is_accepted_and_lost_while_a_hand_over_takes_long(servers: Set) -> None:
    """The replica is frozen until 200 more writes were accepted, or none for 2.5 s, and promoted before it has them."""
    writer = Writer()
    until(lambda: writer.acknowledged, 20, "the first write is accepted")

    def promote() -> None:
        with connect(SECOND, 6379, PASSWORD) as client:
            client.ping()
            servers.signal("redis-replica-0", signal.SIGSTOP)
            enough = len(writer.acknowledged) + 200
            with suppress(Timeout):
                until(lambda: len(writer.acknowledged) >= enough, 2.5, "writes are accepted")
            assert client.connection
            client.connection.send_command("REPLICAOF", "NO", "ONE")
            servers.signal("redis-replica-0", signal.SIGCONT)
            client.connection.read_response()

    with slow_sentinel(promote):
        asked = servers.script("redis-master-0", "hand-over.sh", REDIS_HAND_OVER_WITHIN="2")
        assert asked.wait(30) == 0, servers.said("redis-master-0")
    writer.join(20)
    written = [f"written-{number}" for number in writer.acknowledged]
    assert written
    assert answer(SECOND, "EXISTS", *written) == len(written)


def test_a_hand_over_passes_on_a_replica_that_no_sentinel_knows(servers: Set) -> None:
    servers.start("redis-replica-1")
    until(lambda: role(THIRD) and priority(THIRD) == "100", 20, "the new replica is in sync")
    with slow_sentinel(lambda: answer(SECOND, "REPLICAOF", "NO", "ONE")):
        assert servers.script("redis-master-0", "hand-over.sh").wait(30) == 0
    assert answer(THIRD, "ROLE")[1] == SECOND
    assert f"replicaof {SECOND} 6379" in servers.config("redis-replica-1").read_text()


def test_a_master_that_is_not_replaced_takes_writes_again(servers: Set) -> None:
    with slow_sentinel(lambda: None):
        assert servers.script("redis-master-0", "hand-over.sh").wait(30) == 1
    assert "was not replaced" in servers.said("redis-master-0")
    until(lambda: is_complete(FIRST), 5, "the master takes writes before its pause of 10 s ends by itself")


def test_a_master_leaves_no_record_while_it_hands_over(watched: Set) -> None:
    """Its replica is promoted before any Sentinel says so. A record would make that successor step down."""

    def is_recorded() -> bool:
        return any(ask_sentinel(address, "MASTER")["parallel-syncs"] != 1 for address in SENTINELS.values())

    with socket.create_server((THIRD, 26379)) as silent:
        silent.settimeout(20)
        asked = watched.script("redis-master-0", "hand-over.sh", SENTINELS=f"late={THIRD} later={THIRD}")
        with silent.accept()[0]:
            answer(SECOND, "REPLICAOF", "NO", "ONE")
            with pytest.raises(Timeout):
                until(is_recorded, 2, "the master records that it is alone")
        assert asked.wait(30) == 1
    until(is_recorded, 5, "the master goes on alone after the failed hand-over")


def fail_over() -> float:
    """Fail over as an operator does, and return the seconds without a successful write."""
    until(lambda: ask_sentinel(SENTINELS["sentinel-1"], "FAILOVER"), 20, "a Sentinel fails over")
    until(lambda: not is_complete(FIRST), 10, "the first server takes no writes", every=0.01)
    stopped = time.monotonic()
    until(lambda: is_complete(SECOND), 20, "the second server leads with its replica", every=0.02)
    return time.monotonic() - stopped


def has_saved_its_new_master(servers: Set) -> bool:
    """The first server falls back on this if it restarts and no Sentinel answers."""
    return f"replicaof {SECOND} 6379" in servers.config("redis-master-0").read_text()


@pytest.mark.measures_time
def test_writes_return_at_once_after_a_failover_that_an_operator_typed(watched: Set) -> None:
    """On its own, Sentinel reconfigures the old master only after 8 s."""
    assert fail_over() < 4
    until(lambda: has_saved_its_new_master(watched), 5, "the old master saves its role")


@pytest.mark.measures_time
def test_an_old_master_saves_its_role_if_it_steps_down_before_a_sentinel_tells_it(servers: Set, tmp_path: Path) -> None:
    (tmp_path / "sentinel" / "demote.sh").write_text("#!/bin/sh\n")
    with_sentinels(servers, SENTINEL_DOWN_AFTER_MS="30000")
    fail_over()
    assert "steps down" in servers.said("redis-master-0")
    until(lambda: has_saved_its_new_master(servers), 5, "the old master saves its role")


def test_a_late_message_demotes_no_master(watched: Set) -> None:
    fail_over()
    until(lambda: ask_sentinel(SENTINELS["sentinel-0"], "GET-MASTER-ADDR-BY-NAME")[0] == SECOND, 20, "all know")
    late = watched.script("sentinel-0", "demote.sh", "set-1", "leader", "start", SECOND, "6379", FIRST, "6379")
    assert late.wait(10) == 0
    assert role(SECOND) == "master"


@pytest.mark.measures_time
def test_an_old_master_that_was_frozen_follows_as_soon_as_it_thaws(watched: Set) -> None:
    notice_failures()
    watched.signal("redis-master-0", signal.SIGSTOP)
    until(lambda: role(SECOND) == "master", 40, "the second server is promoted")
    watched.signal("redis-master-0", signal.SIGCONT)
    until(lambda: is_complete(SECOND), 5, "the second server has its replica")


def test_a_replica_that_stopped_before_its_master_does_not_replace_it(watched: Set) -> None:
    """An upgrade restarts masters and replicas at the same time, and the replica may be back first."""
    watched.shut_down("redis-replica-0")
    until(lambda: answer(FIRST, "SET", "last", "write"), 10, "the master writes alone")
    notice_failures()
    watched.shut_down("redis-master-0")
    watched.start("redis-replica-0")
    with pytest.raises(Timeout):
        until(lambda: role(SECOND), 3, "the replica starts alone")
    watched.start("redis-master-0")
    until(lambda: is_complete(FIRST), 20, "the first server leads with its replica")
    assert answer(FIRST, "GET", "last") == answer(SECOND, "GET", "last") == "write"


def test_a_stopped_replica_waits_until_the_sentinels_see_its_master_again(watched: Set) -> None:
    """They would promote it beside a master that accepts writes. A wrong password stands in for an old address."""

    def use(password: str) -> None:
        for address in SENTINELS.values():
            with redis.Redis(address, 26379) as sentinel:
                sentinel.execute_command("SENTINEL", "SET", "set-1", "auth-pass", password)

    def sees_it_down() -> bool:
        return "s_down" in ask_sentinel(SENTINELS["sentinel-0"], "MASTER")["flags"]

    watched.shut_down("redis-replica-0")
    notice_failures()
    use("wrong")
    until(sees_it_down, 10, "a Sentinel misses the master")
    watched.start("redis-replica-0")
    with pytest.raises(Timeout):
        until(lambda: role(SECOND), 3, "the replica starts")
    use(PASSWORD)
    until(lambda: is_complete(FIRST), 20, "the first server leads with its replica")


def test_a_stopped_replica_replaces_a_master_that_never_returns(watched: Set) -> None:
    watched.stop("redis-master-0")  # first, so that it writes nothing alone
    watched.shut_down("redis-replica-0")
    notice_failures()
    watched.start("redis-replica-0", REDIS_WAITS_FOR_MASTER="1")
    until(lambda: role(SECOND) == "master", 30, "the second server is promoted")


def test_a_restarted_sentinel_has_one_script_per_set(watched: Set) -> None:
    """This also holds for an earlier release's configuration, which has no scripts."""
    watched.stop("sentinel-0")
    config = watched.config("sentinel-0")
    written = config.read_text()
    assert written.count("client-reconfig-script") == 1
    for earlier in (written, re.sub("sentinel client-reconfig-script.*\n", "", written)):
        config.write_text(earlier)
        watched.start("sentinel-0")
        until(lambda: knows_all(SENTINELS["sentinel-0"]), 20, "the Sentinel is back")
        watched.stop("sentinel-0")
        assert config.read_text().count("client-reconfig-script") == 1


def test_the_lease_waits_for_as_long_as_a_hand_over_pauses_writes():
    """Both state the time: the mark between them is an empty file, because the disk may be full."""
    files = Path(__file__).parents[3] / "platform/chart/files/redis"
    [pause_ms] = re.findall(r"CLIENT PAUSE (\d+)", (files / "hand-over.sh").read_text())
    [wait_s] = re.findall(r"PAUSE_S => (\d+)", (files / "lease.pl").read_text())
    assert int(pause_ms) == 1000 * int(wait_s)
