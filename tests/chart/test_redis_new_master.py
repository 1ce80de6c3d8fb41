"""Scripts of Redis and Sentinel on real servers: a hand-over loses no write, and an old master follows at once."""

from __future__ import annotations

import os
import re
import shutil
import signal
import socketserver
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
import redis

from blinkchamber.locations import CHART
from chaosblink.products.redis.server import connection
from chaosblink.waiting import Timeout, until

PASSWORD = "swordfish"
SERVERS = {"redis-master-0": "127.77.2.1", "redis-replica-0": "127.77.2.2"}
SENTINELS = {f"sentinel-{number}": f"127.77.2.{3 + number}" for number in range(3)}
FIRST, SECOND = SERVERS.values()
THIRD = "127.77.2.6"


def listed(addresses: dict[str, str]) -> str:
    return " ".join(f"{name}={address}" for name, address in addresses.items())


class Set:
    """A master, its replica and their Sentinels, each run by its start script."""

    def __init__(self, home: Path) -> None:
        self._home = home
        self._running: dict[str, subprocess.Popen[bytes]] = {}
        (home / "secrets").mkdir()
        (home / "secrets" / "redis-password").write_text(PASSWORD)
        for component in ("redis", "sentinel"):
            for each in ("tls", component):  # as every platform copies them
                shutil.copytree(CHART / "files" / each, home / component, dirs_exist_ok=True)

    def variables(self, name: str) -> dict[str, str]:
        is_server, servers = name not in SENTINELS, SERVERS | ({} if name in SERVERS else {name: THIRD})
        return {
            "PATH": os.environ["PATH"],
            "INSTANCE": name,
            "ADDRESS": (servers | SENTINELS)[name],
            "PEERS": listed(servers if is_server else SENTINELS),
            "DATA": str(self._home / name),
            "SECRETS": str(self._home / "secrets"),
            "FILES": str(self._home / ("redis" if is_server else "sentinel")),
            "SET": "1",
            "SENTINELS": listed(SENTINELS),
            "INITIAL_ROLE": name.split("-")[1],
            "MASTERS": f"set-1={FIRST}",
            "SENTINEL_DOWN_AFTER_MS": "1000",
        }

    def script(self, name: str, script: str, *arguments: str, **more: str) -> subprocess.Popen[bytes]:
        """Run an instance's script in its environment."""
        variables = self.variables(name)
        with (self._home / f"{name}.log").open("ab") as log:
            command = [f"{variables['FILES']}/{script}", *arguments]
            return subprocess.Popen(command, env=variables | more, stdout=log, stderr=log, start_new_session=True)

    def start(self, *names: str, **more: str) -> None:
        self._running |= {name: self.script(name, "start.sh", **more) for name in names}

    def shut_down(self, name: str) -> None:
        """Stop an instance as a kubelet does."""
        self._running[name].terminate()
        self._running.pop(name).wait(20)

    def signal(self, name: str, number: signal.Signals) -> None:
        """Signal every process of one instance."""
        os.killpg(self._running[name].pid, number)

    def said(self, name: str) -> str:
        return (self._home / f"{name}.log").read_text()

    def config(self, name: str) -> Path:
        return self._home / name / ("sentinel.conf" if name in SENTINELS else "redis.conf")

    def stop(self, name: str) -> None:
        self.signal(name, signal.SIGKILL)
        self._running.pop(name).wait(10)

    def end(self) -> None:
        for name in [*self._running]:
            self.stop(name)


def answer(address: str, *command: str) -> Any:
    with connection(address, 6379, PASSWORD) as asked:
        return asked.execute_command(*command)


def role(address: str) -> str:
    try:
        return str(answer(address, "ROLE")[0])
    except redis.RedisError:
        return ""


def priority(address: str) -> str:
    return str(answer(address, "CONFIG", "GET", "replica-priority")["replica-priority"])


def is_complete(master: str) -> bool:
    """Whether it takes writes, which it does only with its replica."""
    try:
        return bool(answer(master, "SET", "complete", "1"))
    except redis.RedisError:
        return False


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[Set]:
    """The master and its replica, which is in sync."""
    made = Set(tmp_path)
    try:
        made.start(*SERVERS)
        until(lambda: is_complete(FIRST), 20, "the first server leads with its replica")
        until(lambda: priority(SECOND) == "100", 20, "the replica may be promoted")
        yield made
    finally:
        made.end()


class SlowSentinel(socketserver.StreamRequestHandler):
    """Accepts a failover and reports it in progress until `fail_over` returns."""

    fail_over: Callable[[], None]
    busy = threading.Event()

    def handle(self) -> None:
        """Answer one command after another, each an array of strings."""
        while head := self.rfile.readline():
            words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2).strip() for _ in range(int(head[1:]))]
            if words[1] == b"FAILOVER":
                self.busy.set()
                threading.Thread(target=self.work).start()
            flags = "failover_in_progress" if self.busy.is_set() else "master"
            answers = {b"FAILOVER": ["OK"], b"MASTER": ["flags", flags], b"GET-MASTER-ADDR-BY-NAME": [FIRST, "6379"]}
            told = answers[words[1]]
            self.wfile.write("".join([f"*{len(told)}\r\n", *(f"+{word}\r\n" for word in told)]).encode())

    def work(self) -> None:
        type(self).fail_over()
        self.busy.clear()


@contextmanager
def slow_sentinel(fail_over: Callable[[], None]) -> Iterator[None]:
    """The first Sentinel; the others do not answer."""
    SlowSentinel.fail_over = staticmethod(fail_over)
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    with socketserver.ThreadingTCPServer((SENTINELS["sentinel-0"], 26379), SlowSentinel) as sentinel:
        threading.Thread(target=sentinel.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            sentinel.shutdown()


class Writer(threading.Thread):
    """Writes to the first server as long as it is master, and knows what was acknowledged."""

    def __init__(self) -> None:
        super().__init__()
        self.acknowledged: list[int] = []
        self.start()

    def run(self) -> None:
        number = 0
        while role(FIRST) != "slave":
            with suppress(redis.RedisError), connection(FIRST, 6379, PASSWORD) as client:
                while True:
                    number += 1
                    client.set(f"written-{number}", "x" * 1000)
                    self.acknowledged.append(number)


def test_no_write_is_accepted_and_lost_while_a_hand_over_takes_long(servers: Set) -> None:
    """The replica is frozen until 200 more writes were accepted, or none for 2.5 s, and promoted before it has them."""
    writer = Writer()

    def promote() -> None:
        with connection(SECOND, 6379, PASSWORD) as client:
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
    assert is_complete(FIRST)


@pytest.fixture
def watched(servers: Set) -> Set:
    """The same set with real Sentinels, which all know of each other and of the replica."""
    servers.start(*SENTINELS)
    until(lambda: all(knows_all(address) for address in SENTINELS.values()), 20, "the Sentinels know each other")
    return servers


def ask_sentinel(address: str, command: str) -> Any:
    with connection(address, 26379, None) as asked:
        return asked.execute_command(f"SENTINEL {command}", "set-1")


def knows_all(address: str) -> bool:
    seen = ask_sentinel(address, "MASTER")
    return (seen["num-slaves"], seen["num-other-sentinels"]) == (1, 2)


def fail_over() -> float:
    """Fail over as an operator does, and return the seconds without a successful write."""
    until(lambda: ask_sentinel(SENTINELS["sentinel-1"], "FAILOVER"), 5, "a Sentinel fails over")
    until(lambda: not is_complete(FIRST), 10, "the first server takes no writes", every=0.01)
    stopped = time.monotonic()
    until(lambda: is_complete(SECOND), 20, "the second server leads with its replica", every=0.02)
    return time.monotonic() - stopped


def test_writes_return_at_once_after_a_failover_that_an_operator_typed(watched: Set) -> None:
    """On its own, Sentinel reconfigures the old master only after 8 s."""
    assert fail_over() < 4
    assert (
        f"replicaof {SECOND} 6379" in watched.config("redis-master-0").read_text()
    )  # its fallback if no Sentinel answers


def test_a_late_message_demotes_no_master(watched: Set) -> None:
    fail_over()
    until(lambda: ask_sentinel(SENTINELS["sentinel-0"], "GET-MASTER-ADDR-BY-NAME")[0] == SECOND, 5, "all know")
    late = watched.script("sentinel-0", "demote.sh", "set-1", "leader", "start", SECOND, "6379", FIRST, "6379")
    assert late.wait(10) == 0
    assert role(SECOND) == "master"


def test_an_old_master_that_was_frozen_follows_as_soon_as_it_thaws(watched: Set) -> None:
    watched.signal("redis-master-0", signal.SIGSTOP)
    until(lambda: role(SECOND) == "master", 20, "the second server is promoted")
    watched.signal("redis-master-0", signal.SIGCONT)
    until(lambda: is_complete(SECOND), 5, "the second server has its replica")


def test_a_replica_that_stopped_before_its_master_does_not_replace_it(watched: Set) -> None:
    """An upgrade restarts masters and replicas at the same time, and the replica may be back first."""
    answer(FIRST, "CONFIG", "SET", "min-replicas-to-write", "0")  # as in the moment before it misses its replica
    watched.shut_down("redis-replica-0")
    answer(FIRST, "SET", "last", "write")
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
    use("wrong")
    until(sees_it_down, 10, "a Sentinel misses the master")
    watched.start("redis-replica-0")
    with pytest.raises(Timeout):
        until(lambda: role(SECOND), 3, "the replica starts")
    use(PASSWORD)
    until(lambda: is_complete(FIRST), 20, "the first server leads with its replica")


def test_a_stopped_replica_replaces_a_master_that_never_returns(watched: Set) -> None:
    watched.shut_down("redis-replica-0")
    watched.stop("redis-master-0")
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
