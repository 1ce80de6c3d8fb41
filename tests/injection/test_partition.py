"""Isolates a pod in network namespaces created for this test; needs root."""

from __future__ import annotations

import errno
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator

import pytest

from chaosblink.injection.agent.partition import Partition, Uplink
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
    until(lambda: os.stat(f"/proc/{main.pid}/ns/net").st_ino == inode, 5, "it is inside", every=0.01)  # noqa: PTH116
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


def test_a_partition_counts_dropped_packets_and_is_removed(pod: int) -> None:
    partition = Partition(spared=list)
    assert partition.dropped(pod) is None
    assert _reaches(pod, THERE)
    partition.cut(pod, inbound=True, outbound=True)
    before = partition.dropped(pod)  # the kernel may already have sent IPv6 packets
    assert before is not None
    assert not _reaches(pod, THERE)
    assert _reaches(pod, HERE)  # itself
    assert (partition.dropped(pod) or 0) > before
    partition.mend(pod)
    assert partition.dropped(pod) is None
    assert _reaches(pod, THERE)
    partition.mend(pod)


def test_the_kubelet_can_still_probe_an_isolated_pod(pod: int) -> None:
    partition = Partition(spared=lambda: [THERE, "fe80::1"])
    partition.cut(pod, inbound=True, outbound=True)
    assert _reaches(pod, THERE)
    partition.mend(pod)


def test_a_partition_can_be_one_way(pod: int) -> None:
    partition = Partition(spared=list)
    partition.cut(pod, inbound=False, outbound=True)
    assert not _reaches(pod, THERE)
    assert (partition.dropped(pod) or 0) > 0
    partition.mend(pod)


def test_the_runs_own_clients_are_spared_when_they_are_named(pod: int) -> None:
    partition = Partition(spared=list)
    partition.cut(pod, inbound=True, outbound=True, also_spared=[THERE])
    assert _reaches(pod, THERE)
    partition.cut(pod, inbound=True, outbound=True)
    assert not _reaches(pod, THERE)


def test_a_pod_that_refuses_answers_at_once_although_a_server_listens(pod: int) -> None:
    inside = ["nsenter", f"--net=/proc/{pod}/ns/net"]
    server = subprocess.Popen(
        [
            *inside,
            "python3",
            "-uc",
            "import socket as s; l = s.create_server(('', 77)); print(); l.accept(); l.accept()",
        ],
        stdout=subprocess.PIPE,
    )
    assert server.stdout is not None
    server.stdout.readline()
    partition = Partition(spared=lambda: [THERE])  # not even the kubelet
    assert _answer_to_the_rest() == 0
    partition.refuse(pod)
    assert _answer_to_the_rest() == errno.ECONNREFUSED
    assert partition.dropped(pod)
    partition.mend(pod)
    assert _answer_to_the_rest() == 0
    server.wait(5)


def _answer_to_the_rest() -> int:
    """What a connection from outside the pod ends with: 0, or the error's number."""
    probe = "import socket,sys; s=socket.socket(); s.settimeout(2); sys.exit(s.connect_ex((sys.argv[1], 77)))"
    command = ["ip", "netns", "exec", f"cut-{os.getpid()}-rest", "python3", "-c", probe, HERE]
    return subprocess.run(command, check=False).returncode


@pytest.mark.parametrize("way", ["inbound", "outbound"])
def test_a_node_is_cut_off_at_its_uplink_and_its_own_addresses_are_not(pod: int, way: str) -> None:
    uplink = Uplink()
    assert uplink.dropped(pod) is None
    uplink.cut(pod, inbound=way == "inbound", outbound=way == "outbound")
    before = uplink.dropped(pod)
    assert before is not None  # the kernel itself may have sent something meanwhile
    assert not _reaches(pod, THERE)
    assert _reaches(pod, HERE)
    assert (uplink.dropped(pod) or 0) > before
    uplink.mend(pod)
    assert uplink.dropped(pod) is None
    assert _reaches(pod, THERE)
    uplink.mend(pod)


def test_a_pod_in_the_agents_own_network_is_never_cut_off(pod: int) -> None:
    cut = "import os; from chaosblink.injection.agent.partition import Partition; Partition().refuse(os.getpid())"
    done = subprocess.run(["nsenter", f"--net=/proc/{pod}/ns/net", sys.executable, "-c", cut], capture_output=True)
    assert b"the whole node would be cut off" in done.stderr
    assert Partition().dropped(pod) is None
