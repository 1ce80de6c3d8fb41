"""Redis with Sentinel on three machines behind a real sshd, as fixtures."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
import redis

from chaosblink.waiting import until
from tests.support.servers.redis_servers import PASSWORD, Machines, until_steady
from tests.support.user_commands import written

MISSING = [name for name in ("sshd", "sudo", "nft", "ip", "redis-server") if not shutil.which(name)]
pytestmark = pytest.mark.skipif(bool(os.geteuid() or MISSING), reason=f"needs root and programs: {MISSING}")


@pytest.fixture(scope="module")
def machines():
    with tempfile.TemporaryDirectory() as folder, Machines(Path(folder)).running() as running:
        yield running


@pytest.fixture
def file(machines, tmp_path):
    until_steady(machines.sentinels)
    return written(tmp_path, machines.content)


@pytest.fixture
def writing(machines):
    """Let every server keep a log on its disk, and write to the master all the time."""
    until_steady(machines.sentinels)
    links = {
        address: redis.Redis(address, password=PASSWORD, socket_timeout=20) for address in machines.addresses.values()
    }
    for link in links.values():
        link.config_set("appendonly", "yes")
    until(lambda: not any(link.info()["aof_rewrite_in_progress"] for link in links.values()), 30, "the logs exist")
    [master] = [address for address, link in links.items() if link.info()["role"] == "master"]
    words = [shutil.which("redis-cli"), "-h", master, "-r", "-1", "-i", "0.1", "incr", "counter"]
    with subprocess.Popen(words, env={"REDISCLI_AUTH": PASSWORD}, stdout=subprocess.DEVNULL) as writer:
        yield links[master]
        writer.terminate()
    for link in links.values():
        link.config_set("appendonly", "no")


def hit(target, effect):
    return next(each for each in target.instances() if each.name == effect.victims[0].instance)
