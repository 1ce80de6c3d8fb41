"""A Redis set and its Sentinels on loopback, run by the chart's scripts."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import redis

from blinkchamber.locations import CHART
from chaosblink.products.redis.server import connect
from chaosblink.waiting import until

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

    def pid_of(self, program: str, name: str) -> list[int]:
        """Return the processes of an instance that run this program."""
        command = ["pgrep", "-g", str(self._running[name].pid), "-x", program]
        return [int(pid) for pid in subprocess.run(command, capture_output=True, check=True).stdout.split()]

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
    with connect(address, 6379, PASSWORD) as asked:
        return asked.execute_command(*command)


def role(address: str) -> str:
    try:
        return str(answer(address, "ROLE")[0])
    except redis.RedisError:
        return ""


def priority(address: str) -> str:
    return str(answer(address, "CONFIG", "GET", "replica-priority")["replica-priority"])


def may_lead(address: str) -> bool:
    return bool(role(address)) and answer(address, "ACL", "DRYRUN", "default", "SLAVEOF", "NO", "ONE") in (True, "OK")


def is_complete(master: str) -> bool:
    """Whether it takes a write, and its replica gets it."""
    try:
        with connect(master, 6379, PASSWORD) as client:
            return bool(client.set("complete", "1") and client.wait(1, 200))
    except redis.RedisError:
        return False


@contextmanager
def running(home: Path) -> Iterator[Set]:
    """Run the master and its replica, which is in sync."""
    made = Set(home)
    try:
        made.start(*SERVERS)
        until(lambda: is_complete(FIRST), 20, "the first server leads with its replica")
        until(lambda: priority(SECOND) == "100", 20, "the replica may be promoted")
        yield made
    finally:
        made.end()


def with_sentinels(servers: Set, **more: str) -> Set:
    """Start real Sentinels, which all know of each other and of the replica."""
    servers.start(*SENTINELS, **more)
    until(lambda: all(knows_all(address) for address in SENTINELS.values()), 20, "the Sentinels know each other")
    until(lambda: may_lead(SECOND), 20, "the replica has heard them")
    return servers


def ask_sentinel(address: str, command: str, password: str | None = None) -> Any:
    with connect(address, 26379, password) as asked:
        return asked.execute_command(f"SENTINEL {command}", "set-1")


def knows_all(address: str, password: str | None = None) -> bool:
    seen = ask_sentinel(address, "MASTER", password)
    return (seen["num-slaves"], seen["num-other-sentinels"]) == (1, 2)
