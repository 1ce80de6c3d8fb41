"""What the partition of a machine cuts and spares, and when its proof objects."""

import shutil
import socket
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from chaosblink.faults import FaultError
from chaosblink.injection import driver
from chaosblink.instances import PlatformError
from chaosblink.platforms.hosts import lifelines, reach, rules, server, shell
from chaosblink.platforms.hosts.target import disconnect_all
from chaosblink.waiting import until
from tests.support.hosts import over_ssh
from tests.support.servers.redis_servers import SSH_PORT, until_steady
from tests.support.user_commands import call, in_use, inject, injected, written

pytestmark, machines = over_ssh.pytestmark, over_ssh.machines
RELAY = [sys.executable, "-IS", Path(__file__).with_name("relay.py")]
VICTIM, PEER, SELECTOR = "r3", "r2", "redis/=redis-r3"


class Lab:
    """The machines, and what one test adds to them."""

    def __init__(self, machines, folder, stack):
        self.machines, self.folder, self.stack = machines, folder, stack
        self.here, self.victim = f"{machines.network}.1", machines.addresses[VICTIM]

    def on(self, name):
        return self.machines.inside(name) if name else []

    def start(self, prefix, *words):
        process = self.stack.enter_context(subprocess.Popen([*prefix, *map(str, words)], stderr=subprocess.DEVNULL))
        self.stack.callback(process.terminate)
        return process

    def change(self, name, commands, back):
        call(*self.on(name), "sh", "-ec", commands)
        self.stack.callback(call, *self.on(name), "sh", "-ec", back)

    def answering(self, name, *places):
        return set(call(*self.on(name), *RELAY, "ask", *places).split())

    def file(self, ssh_to_victim=""):
        """Write the platform file, perhaps with other lines of ssh's configuration for the victim."""
        config, usual = self.folder / "config", (self.machines.folder / "ssh_config").read_text()
        config.write_text(f"Host {VICTIM}\n{ssh_to_victim}\n{usual}")
        content = {}
        for kind, port in (("redis", 6379), ("sentinel", 26379)):
            places = {name: f"{address}:{port}" for name, address in self.machines.addresses.items()}
            content[kind] = self.machines.content[kind] | {"ssh_config": str(config), "machines": places}
        return written(self.folder, content)


@pytest.fixture
def lab(machines, tmp_path):
    until_steady(machines.sentinels)
    with ExitStack() as stack:
        yield Lab(machines, tmp_path, stack)
    assert "chaosblink" not in machines.rules(VICTIM)


@pytest.fixture
def patient_proof(monkeypatch):
    """Give each connection of a partition's proof 5 s, because a busy machine may miss one second."""
    monkeypatch.setattr(
        server, "load_script", lambda name: shell.load_script(name).replace("timeout 1 bash", "timeout 5 bash")
    )


def with_container(lab):
    """Give the victim a bridged container that answers at the published port 7001."""
    container = lab.start(lab.on(VICTIM), "unshare", "--net", *RELAY, "echo", 7000)
    command = Path(f"/proc/{container.pid}/cmdline")  # empty for a moment in each exec
    until(lambda: command.read_text().startswith(sys.executable), 30, "it has its network")
    lab.change(
        VICTIM,
        f"""ip link add inner up type bridge; ip address add 198.19.251.1/24 dev inner
        ip link add port up master inner type veth peer eth0 netns {container.pid}
        nsenter -n -t {container.pid} sh -ec 'ip link set eth0 up; ip address add 198.19.251.2/24 dev eth0
          ip route add default via 198.19.251.1'
        echo 1 >/proc/sys/net/ipv4/ip_forward
        nft 'table ip engine {{ chain in {{ type nat hook prerouting priority -100
          tcp dport 7001 dnat to 198.19.251.2:7000; }}; }}'""",
        "ip link delete inner; ip link delete port; nft delete table ip engine",
    )


@pytest.mark.parametrize("tool", ["nft", pytest.param("iptables", marks=pytest.mark.long)])
@pytest.mark.usefixtures("patient_proof")
@pytest.mark.long
def test_a_machine_loses_all_but_its_ssh_login_and_its_disk(lab, tool, monkeypatch):
    for name, address in ((VICTIM, "fd00:7::3/64"), (PEER, "fd00:7::2/64")):
        lab.change(name, f"ip address add {address} dev eth0 nodad", f"ip address delete {address} dev eth0")
    with_container(lab)
    lab.start(lab.on(VICTIM), *RELAY, "echo", 7000)
    lab.start(lab.on("r1"), *RELAY, "echo", 3260)
    disk, container = f"tcp/{lab.machines.addresses['r1']}/3260", "tcp/198.19.251.2/7000"
    ways = {f"{protocol}/{address}/7000" for protocol in ("tcp", "udp") for address in (lab.victim, "fd00:7::3")}
    ways |= {f"tcp/{lab.victim}/7001", f"tcp/{lab.victim}/{SSH_PORT}"}
    until(lambda: lab.answering(PEER, disk, *ways) == {disk, *ways}, 20, "every way works")
    lab.start(lab.on(VICTIM), *RELAY, "hold", *disk.split("/")[1:])
    until(lambda: ":3260" in call(*lab.on(VICTIM), "ss", "-Htn", "state", "established"), 30, "the disk is connected")
    with in_use(lab.file()) as target:
        network = target.network
        monkeypatch.setattr(target, "network", lambda name: network(name) | {"tool": tool})
        with injected(target, "isolate", SELECTOR) as effect:
            assert not lab.answering(PEER, *ways)
            until(lambda: lab.answering(VICTIM, disk, container) == {disk, container}, 20, "both still answer")
    assert f"redis-{PEER} to redis-{VICTIM} at {lab.victim} port 6379" in effect.proof["victims"][0]["unreachable"]


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("keepalived"), reason="needs keepalived")
@pytest.mark.parametrize("priority", [50, 150])
def test_a_floating_address_ends_up_on_the_side_of_the_peers(lab, priority):
    """A machine that is cut off keeps the address or takes it, but must not be heard."""
    floating = f"{lab.machines.network}.100"
    for name, own in ((VICTIM, priority), (PEER, 100)):
        (lab.folder / name).write_text(
            f"vrrp_instance a {{\ninterface eth0\nvirtual_router_id 7\npriority {own}\n"
            f"virtual_ipaddress {{\n{floating}/24\n}}\n}}\n"
        )
        pids = ["-p", lab.folder / f"{name}.pid", "-r", lab.folder / f"{name}-vrrp.pid"]
        lab.start(lab.on(name), "keepalived", "-nP", "-f", lab.folder / name, *pids)
        lab.start(lab.on(name), *RELAY, "echo", 7000)

    def has_it(name):
        return floating in call(*lab.on(name), "ip", "address")

    until(lambda: has_it(VICTIM if priority > 100 else PEER), 20, "the address has an owner")
    until(lambda: lab.answering("r1", f"tcp/{floating}/7000"), 10, "r1 knows the owner, and so heeds an announcement")
    lab.stack.enter_context(socket.create_connection((floating, 7000)))  # a client beside the ssh login
    with in_use(lab.file()) as target, injected(target, "isolate", SELECTOR):
        assert floating not in lab.machines.rules(VICTIM), "the victim may not announce it"
        until(lambda: has_it(VICTIM) and has_it(PEER), 20, "both sides have the address")
        own = call(*lab.on(PEER), "cat", "/sys/class/net/eth0/address")
        until(lambda: own in call(*lab.on("r1"), "ip", "neighbour", "show", floating), 2, "the peer is the owner")
        with pytest.raises(PlatformError, match="would claim its floating address"):
            reach.check_partition_possible(target.servers[f"redis-{PEER}"][1], {"tool": "iptables", "cuts": "machine"})


def through_an_agent(lab):
    lab.start(lab.on("r1"), *RELAY, "relay", relay := lab.machines.addresses["r1"], 7443, 7022)
    until(lambda: ":7022" in call(*lab.on("r1"), "ss", "-ltn"), 10, "the relay listens")
    lab.start(lab.on(VICTIM), *RELAY, "agent", relay, 7443, SSH_PORT)
    return f"HostName {relay}\nPort 7022"


def through_a_vxlan(lab):
    device = f"{lab.machines.bridge}x"
    for name, far, own in (("", lab.victim, 1), (VICTIM, lab.here, 2)):
        commands = f"ip link add {device} up type vxlan id 7 remote {far} dstport 4789"
        lab.change(name, f"{commands}; ip address add 198.19.252.{own}/30 dev {device}", f"ip link delete {device}")
    return "HostName 198.19.252.2"


def through_a_vpn(lab):
    device = f"{lab.machines.bridge}t"
    for name, ends, own in (("", (lab.here, lab.victim), 5), (VICTIM, (lab.victim, lab.here), 6)):
        commands = f"ip tuntap add {device} mode tun; ip address add 198.19.252.{own}/30 dev {device}"
        lab.change(name, f"{commands}; ip link set {device} up", f"ip link delete {device}")
        lab.start(lab.on(name), *RELAY, "vpn", device, *ends, 1194)
    until(lambda: lab.answering("", f"tcp/198.19.252.6/{SSH_PORT}"), 20, "the VPN works")
    return "HostName 198.19.252.6"


def through_a_peer(_lab):
    return f"ProxyJump {PEER}"


@pytest.mark.long
@pytest.mark.parametrize("way", [through_an_agent, through_a_vxlan, through_a_vpn, through_a_peer])
def test_a_new_login_gets_through_a_tunnel_to_undo_the_partition(lab, way):
    with in_use(lab.file(way(lab))) as target, injected(target, "isolate", SELECTOR, clients=False):
        assert not lab.answering(PEER, f"tcp/{lab.victim}/6379")
        disconnect_all()


@pytest.mark.long
def test_a_partition_that_cuts_ssh_ends_by_itself_long_before_its_time(lab, monkeypatch):
    wrong = lifelines.Lifelines([rules.Opening("tcp", near=1)], [lab.victim], [])
    monkeypatch.setattr(lifelines, "find_lifelines", lambda _: wrong)
    with in_use(lab.file()) as target:
        with pytest.raises(FaultError, match=r"also cut its ssh connection.*undone, nothing is left"):
            inject(target, "isolate", SELECTOR, ttl=600)
        assert not driver.residue(target)


@pytest.mark.usefixtures("patient_proof")
@pytest.mark.long
def test_a_peer_that_still_gets_through_is_named(lab, monkeypatch):
    monkeypatch.setattr("chaosblink.injection.hosted.network._source_towards", lambda _: lab.machines.addresses[PEER])
    said = f"is not cut off: redis-{PEER} reaches redis-{VICTIM} at {lab.victim}"
    with in_use(lab.file()) as target, pytest.raises(FaultError, match=said):
        inject(target, "isolate", SELECTOR, clients=False)


@pytest.mark.long
def test_silence_before_the_partition_proves_nothing(lab):
    peers = ", ".join(lab.machines.addresses[name] for name in ("r1", PEER))
    chain = f"chain in {{ type filter hook input priority 0; ip saddr {{ {peers} }} drop; }}"
    lab.change(VICTIM, f"nft 'table ip own {{ {chain}; }}'", "nft delete table ip own")
    with in_use(lab.file()) as target, pytest.raises(FaultError, match="works before the partition"):
        inject(target, "isolate", SELECTOR)


@pytest.mark.parametrize(
    ("mount", "expected"),
    [
        ("nfs4 rw,addr=198.19.253.9", rules.Opening("tcp", "198.19.253.9", far=2049)),
        ("nfs rw,vers=3,addr=198.19.253.9", rules.Opening("udp", "198.19.253.9")),
        ("ceph rw", "cannot tell which connections the ceph mount /data needs"),
    ],
)
def test_a_mounts_server_is_spared_or_the_partition_is_refused(machines, tmp_path, monkeypatch, mount, expected):
    ask = lifelines._Machine._run
    listed = {"cat /proc/mounts": f"echo server:/ /data {mount}"}
    monkeypatch.setattr(lifelines._Machine, "_run", lambda own, command: ask(own, listed.get(command, command)))
    with in_use(written(tmp_path, machines.content)) as target:
        if isinstance(expected, str):
            assert expected in target.cannot("isolate")
        else:
            with target.servers["redis-r1"][1].connect() as connection:
                assert expected in lifelines.find_lifelines(connection).openings
