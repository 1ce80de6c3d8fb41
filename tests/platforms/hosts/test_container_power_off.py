"""The power-off of a real Podman container, which borrows this machine's programs and so needs no image."""

import os
import shutil
import socket
import subprocess
import tempfile
from contextlib import closing
from pathlib import Path

import pytest

from chaosblink.injection import driver
from chaosblink.platforms.hosts.target import disconnect_all
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.hosts.podman import CONTAINERS_CONF, STORAGE_CONF
from tests.support.user_commands import call, in_use, inject, is_silent, timer_of, written

MISSING = [name for name in ("podman", "runc", "nft", "redis-server") if not shutil.which(name)]
pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(bool(os.geteuid() or MISSING), reason=f"needs root and programs: {MISSING}"),
]


@pytest.fixture
def published(caller):
    """Yield the address on loopback at which the container `box` serves."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as name:
        folder, port = Path(name), free_port()
        for variable, text in {"CONTAINERS_CONF": CONTAINERS_CONF, "CONTAINERS_STORAGE_CONF": STORAGE_CONF}.items():
            (folder / variable).write_text(text.format(folder=folder).replace("overlay", "vfs"))
            caller(variable, folder / variable)
        call("sh", "-ec", "mkdir root; ln -s usr/lib usr/lib64 root", cwd=folder)
        call("podman", "network", "create", "--disable-dns", "--subnet=198.19.250.0/24", "boxes")
        options = f"--name=box --network=boxes --restart=always -p 127.0.0.1:{port}:6379 -v /usr:/usr:ro --rootfs"
        try:
            call("podman", "run", "-d", *options.split(), folder / "root", "redis-server", "--protected-mode", "no")
            until(lambda: "Ready to accept" in call("podman", "logs", "box"), 60, "Redis listens", every=0.5)
            yield "127.0.0.1", port
        finally:
            subprocess.run(["podman", "rm", "--force", "--time=0", "box"], check=False)
            call("podman", "network", "rm", "boxes")


@pytest.mark.parametrize("ended_by", ["the run", "the timer"])
def test_its_published_port_is_silent_and_it_returns_from_a_crash(published, tmp_path, ended_by):
    file = written(tmp_path, {"redis": {"containers": ["box"], "engine": "podman"}})
    with in_use(file) as target, closing(socket.create_connection(published)) as link:
        assert not is_silent(link, 30)
        [victim] = inject(target, "power-off", "redis/=box", ttl=30 if ended_by == "the timer" else 300).victims
        assert is_silent(link, 3)
        with pytest.raises(TimeoutError):
            socket.create_connection(published, 1)
        if ended_by == "the timer":
            disconnect_all()
            until(lambda: not timer_of(victim).exists(), 120, "the timer has ended", every=0.5)
        else:
            driver.undo_all(target)
        until(lambda: call("redis-cli", "-p", published[1], "ping") == "PONG", 30, "it answers again", every=0.5)
        assert target.lifetime(*target.instances()).started > victim.started
        assert "shutdown" not in call("podman", "logs", "box")
        driver.undo_all(target)
        assert not driver.residue(target)
