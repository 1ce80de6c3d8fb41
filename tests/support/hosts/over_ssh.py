"""Redis with Sentinel on three machines behind a real sshd, as fixtures."""

import os
import shutil
import tempfile
from pathlib import Path

import pytest

from tests.support.servers.redis_servers import Machines, until_steady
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


def hit(target, effect):
    return next(each for each in target.instances() if each.name == effect.victims[0].instance)
