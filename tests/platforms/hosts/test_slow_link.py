"""A slow link with real netem: for a machine, a process, a container and a pod on an emulated machine."""

import shlex
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from chaosblink.faults.effect import FaultError, Victim
from chaosblink.faults.slow_link import Delay
from chaosblink.injection import driver
from chaosblink.injection.agent import node, partition, subjects
from chaosblink.platforms.hosts.target import disconnect_all
from chaosblink.waiting import until
from tests.support.hosts import over_ssh
from tests.support.servers import emulated_machine
from tests.support.servers.emulated_machine import EMULATED, MISSING, WithEmulated
from tests.support.servers.redis_servers import NAMES, SSH_PORT, until_steady
from tests.support.user_commands import in_use, inject, injected, one_round, written

pytestmark = [pytest.mark.long, over_ssh.pytestmark, pytest.mark.skipif(bool(MISSING), reason=f"needs {MISSING}")]
file = over_ssh.file
VICTIM, MS = f"redis/=redis-{EMULATED}", 300
STATE = "tc qdisc show; nft list ruleset | grep chaosblink || :; ls /tmp /sys/fs/cgroup | grep chaosblink || :"


@pytest.fixture(scope="module")
def machines(pytestconfig):
    unpacked = emulated_machine.kernel(pytestconfig.cache.mkdir("kernel"))
    with tempfile.TemporaryDirectory() as folder, WithEmulated(Path(folder), unpacked).running() as running:
        yield running


@pytest.fixture(autouse=True)
def usual_state(machines):
    yield (before := machines.run(STATE))
    assert machines.run(STATE) == before


def delays(address, port=6379):
    """Return how many times MS fits into the quickest of five handshakes."""

    def handshake():
        began = time.monotonic()
        socket.create_connection((address, port), 10).close()
        return time.monotonic() - began

    return int(1000 * min(handshake() for _ in range(5)) / MS)


@pytest.mark.parametrize(("tool", "cuts"), [("nft", "machine"), ("iptables", "machine"), ("nft", "processes")])
def test_the_victim_is_late_and_ssh_is_not(machines, file, tool, cuts, monkeypatch):
    address = machines.addresses[EMULATED]
    with in_use(file) as target:
        network = target.network
        monkeypatch.setattr(target, "network", lambda name: network(name) | {"tool": tool, "cuts": cuts})
        with injected(target, "delay", VICTIM, ttl=600, ms=MS) as effect:
            assert [delays(address, port) for port in (6379, 26379, SSH_PORT)] == [1, cuts == "machine", 0]
            assert any("qdisc of its slow link is still on eth0" in line for line in driver.residue(target))
    assert effect.proof["victims"][0]["delayed"]
    assert delays(address) == 0


@pytest.mark.parametrize("own", ["add dev eth0 root pfifo", "add dev eth0 root netem delay 1ms"])
def test_a_users_qdisc_is_left_alone(machines, file, own):
    before = machines.run(f"tc qdisc {own}; {STATE}")
    try:
        with (
            in_use(file) as target,
            pytest.raises(FaultError, match=f"on eth0, and never replaces the {own.split()[4]}"),
        ):
            inject(target, "delay", VICTIM)
        assert machines.run(STATE) == before
    finally:
        machines.run("tc qdisc replace dev eth0 root pfifo; tc qdisc delete dev eth0 root")


def test_the_timer_ends_it_after_the_connection_is_lost(machines, file, usual_state):
    with in_use(file) as target:
        inject(target, "delay", VICTIM, ttl=60, ms=MS)
        disconnect_all()
        assert delays(machines.addresses[EMULATED]) == 1
        until(lambda: machines.run(STATE) == usual_state, 150, "the timer has ended the fault", every=5)
        assert delays(machines.addresses[EMULATED]) == 0


def test_a_round_proves_it_and_sees_no_failover(machines, tmp_path):
    """Any server may be the master, so a run needs netem on all of them."""
    with tempfile.TemporaryDirectory() as folder, WithEmulated(Path(folder), machines.unpacked, NAMES).running() as own:
        until_steady(own.sentinels)
        done, _, verdicts = one_round(written(tmp_path, own.content), "redis-master-delay", "--var", "ms=50")
    assert "A delay adds a netem qdisc" in done.stdout
    assert {verdicts[each] for each in ("fault-bites", "fault-is-gone", "leader-does-not-flap")} == {"pass"}, (
        done.stdout
    )


@pytest.fixture(scope="module")
def container(machines):
    """Return the address of a Redis in a container on the emulated machine."""
    address = f"{machines.network}.50"
    machines.run(f"""mkdir /box; ln -s usr/lib usr/lib64 /box
        podman network create --driver macvlan --opt parent=eth0 --subnet {machines.network}.0/24 lan
        podman run -d --name box --network lan --ip {address} -v /usr:/usr:ro --rootfs /box /usr/bin/redis-server""")
    until(lambda: "Ready to accept" in machines.run("podman logs box"), 120, "Redis listens", every=2)
    return address


def test_a_container_is_late_and_its_host_is_not(machines, container, tmp_path):
    login = {"ssh": EMULATED, "ssh_config": str(machines.folder / "ssh_config"), "engine": "podman"}
    own = written(tmp_path, {"redis": {"containers": {"box": f"{container}:6379"}, **login}})
    with in_use(own) as target, injected(target, "delay", "redis/=box", ttl=600, ms=MS):
        assert (delays(container), delays(machines.addresses[EMULATED])) == (1, 0)
    assert delays(container) == 0


def test_a_pod_is_late_except_for_its_node(machines, container, tmp_path, monkeypatch):
    """The agent runs here, and its commands enter the container's network through ssh."""
    pid = machines.run("podman inspect --format '{{.State.Pid}}' box")

    def inside(_network, command, typed):
        words = [*machines.ssh, f"nsenter -n -t {pid} {shlex.join(command)}"]
        return subprocess.run(words, input=typed, capture_output=True, text=True, check=False)

    monkeypatch.setattr(partition, "_run_inside", inside)
    pods = node.Node("worker", tmp_path, SimpleNamespace(any_process=lambda _: 0), partition.Partition())
    pods.register(subjects.Pod(name="box", uid="", component="redis", namespace=""))
    fault, victims = Delay(pods, MS), [Victim("box", 0, 0, {})]
    pings = [*machines.inside("r2"), "redis-cli", "-h", container, "ping"]
    talks = f"for _ in $(seq 300); do {shlex.join(pings)}; sleep 1; done"
    with subprocess.Popen(["sh", "-c", talks], stdout=subprocess.DEVNULL) as peer:
        try:
            for of_node, expected in (([], 1), ([f"{machines.network}.1"], 0)):
                monkeypatch.setattr(node, "own_addresses", of_node.copy)
                effect = fault.inject(victims)
                assert (delays(container), len(fault.residue(victims))) == (expected, 2)
                fault.revert(effect)
                assert (delays(container), fault.residue(victims)) == (0, [])
        finally:
            peer.terminate()
