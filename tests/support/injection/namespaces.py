"""A pod in network namespaces that are created for one test; needs root."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator

import pytest

from chaosblink.waiting import until

HERE, THERE = "198.19.77.1", "198.19.77.2"
pytestmark = pytest.mark.skipif(
    os.geteuid() != 0 or not shutil.which("nft"), reason="a network namespace needs root, a cut needs nft"
)


def _ip(*words: str) -> None:
    subprocess.run(["ip", *words], check=True, capture_output=True)


@pytest.fixture
def pod() -> Iterator[int]:
    """A process in a network namespace, with a link to a second one that plays the rest of the cluster."""
    names = [f"cut-{os.getpid()}-{side}" for side in ("pod", "rest")]
    for name in names:
        _ip("netns", "add", name)
    _ip("link", "add", "eth0", "netns", names[0], "type", "veth", "peer", "name", "eth0", "netns", names[1])
    for name, address in zip(names, (HERE, THERE), strict=True):
        _ip("-n", name, "address", "add", f"{address}/24", "dev", "eth0")
        for link in ("lo", "eth0"):
            _ip("-n", name, "link", "set", link, "up")
    main = subprocess.Popen(["ip", "netns", "exec", names[0], "sleep", "60"])
    inode = os.stat(f"/run/netns/{names[0]}").st_ino  # noqa: PTH116
    until(lambda: os.stat(f"/proc/{main.pid}/ns/net").st_ino == inode, 30, "it is inside", every=0.01)  # noqa: PTH116
    until(lambda: _reaches(main.pid, THERE), 30, "the link carries packets")
    yield main.pid
    main.kill()
    main.wait()
    for name in names:
        _ip("netns", "delete", name)


def _reaches(pid: int, address: str) -> bool:
    """Whether a packet comes back: a closed port refuses at once, a cut lets it time out."""
    probe = "import socket,sys; s=socket.socket(); s.settimeout(1); sys.exit(s.connect_ex((sys.argv[1], 9)) != 111)"
    command = ["nsenter", f"--net=/proc/{pid}/ns/net", "python3", "-c", probe, address]
    return subprocess.run(command, check=False).returncode == 0
