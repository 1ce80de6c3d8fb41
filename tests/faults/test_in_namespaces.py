"""Bad links, disks and clocks hit one real Redis server, spare its neighbour, and are gone afterwards."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
import time
from contextlib import contextmanager
from types import SimpleNamespace

import psutil
import pytest
import redis

from blinkchamber.cluster.target import ReleaseTarget
from blinkchamber.faults import vdso
from blinkchamber.faults.clock_jump import _patch
from blinkchamber.faults.delay import round_trip_ms
from blinkchamber.local import network
from chaosblink import faults
from chaosblink.faults import FaultError, sidecar
from chaosblink.faults.effect import snapshot_victim
from chaosblink.injection import driver, journal, round_timeline
from chaosblink.injection.agent.node import Node
from chaosblink.injection.agent.partition import Partition
from chaosblink.injection.agent.subjects import Pod
from chaosblink.injection.guardian import Guardian
from chaosblink.injection.injection import inject, inject_planned
from chaosblink.products.redis.server import connect
from chaosblink.waiting import until
from tests.support.injection import two_servers
from tests.support.injection.two_servers import PASSWORD, ask
from tests.support.user_commands import is_silent, repeated

pair, load = two_servers.pair, two_servers.load


@contextmanager
def active(pair, fault, **arguments):
    """Yield the proof of a fault, then undo it from its journal alone."""
    if why := faults.refusal(fault, pair):
        pytest.skip(why)
    entry = journal.plan(pair, fault, arguments, "", [snapshot_victim(pair, pair.victim)], 60)
    (proof,) = inject_planned(pair, entry, lambda _: None).proof["victims"]
    assert driver.create_fault(pair, fault, arguments).residue(entry.victims)
    yield proof
    driver.undo_all(pair)
    assert driver.residue(pair) == []
    until(lambda: len(pair.processes(pair.victim)) == 1, 10, "only the server is left")


def test_a_power_off_leaves_a_dead_server_that_refuses_no_connection(pair):
    with socket.create_connection((pair.victim.address, pair.victim.port)) as link, active(pair, "power-off"):
        assert not pair.lifetime(pair.victim)
        assert is_silent(link)
    until(lambda: ask(pair.victim, "PING"), 30, "it answers again")


def test_a_delay_slows_one_link_and_damages_nothing(pair):
    with active(pair, "delay", ms=100) as proof:
        assert proof["round_trip_before_ms"] < 100 <= proof["round_trip_ms"]
        assert round_trip_ms(pair.neighbour) < 100
        text = os.urandom(10_000).hex()
        assert ask(pair.victim, "ECHO", text) == text
    assert round_trip_ms(pair.victim) < 100


@contextmanager
def in_a_pod(pair, fault, **arguments):
    """Let an agent's code inject a fault, and its guardian undo it because the run is silent."""
    pid = pair.lifetime(pair.victim).pid
    cgroups = SimpleNamespace(
        containers_by_pid=lambda _: {pid: "box"}, any_process=lambda _: pid, is_main=lambda _: True
    )
    node = Node("worker", pair.state, cgroups, Partition(), pins=pair.state / "no-pins")
    pod = node.register(Pod(name=f"pod-{pid}", uid="uid", component="redis", namespace="shop"))
    entry = journal.plan(node, fault, arguments, "", [snapshot_victim(node, pod)], 60)
    try:
        inject_planned(node, entry, lambda _: None)
        assert driver.residue_of(node, entry)
        yield
    finally:
        Guardian(node.state, lambda: node).undo_due()
    assert driver.residue(node) == []


@pytest.mark.usefixtures("load")
@pytest.mark.parametrize("injected", [active, in_a_pod])
def test_lag_holds_writes_back_until_it_is_undone(pair, injected):
    ask(pair.victim, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
    ask(pair.neighbour, "CONFIG", "SET", "masterauth", PASSWORD)
    ask(pair.neighbour, "REPLICAOF", pair.victim.address, pair.victim.port)
    until(lambda: ask(pair.neighbour, "GET", "load"), 30, "the replica follows")
    followers = {pair.neighbour.name: pair.neighbour.address}
    with injected(pair, "lag", followers=followers), connect(pair.victim.address, 6379, PASSWORD) as master:
        master.set("late", 1)
        assert master.wait(1, 500) == 0
    until(lambda: ask(pair.neighbour, "GET", "late"), 30, "the replica catches up")


@pytest.mark.usefixtures("load")
def test_a_pod_loses_packets_and_its_disk_fills(pair):
    with in_a_pod(pair, "packet-loss", percent=30):
        until(lambda: 300 < arrived(pair, pair.victim, 500) < 400, 30, "about 70 % arrive")
    with in_a_pod(pair, "full-disk"), pytest.raises(redis.ResponseError, match="No space left"):
        ask(pair.victim, "SET", "key", 1)


def arrived(pair, instance, count):
    """Send datagrams to a closed port and return how many the instance's kernel has counted."""

    def counted():
        with open(f"/proc/{pair.lifetime(instance).pid}/net/snmp") as lines:  # noqa: PTH123
            return int([line for line in lines if line.startswith("Udp:")][1].split()[2])

    before = counted()
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        for _ in range(count):
            sender.sendto(b"x", (instance.address, 9))
    return counted() - before


@pytest.mark.usefixtures("load")
def test_packet_loss_drops_its_share(pair):
    with active(pair, "packet-loss", percent=30):
        until(lambda: 300 < arrived(pair, pair.victim, 500) < 400, 30, "about 70 % arrive")
        until(lambda: arrived(pair, pair.neighbour, 500) == 500, 30, "all arrive")
        assert pair.dropped(pair.victim) is None  # it is no partition
    until(lambda: arrived(pair, pair.victim, 500) == 500, 30, "all arrive")


@pytest.mark.usefixtures("load")
def test_a_one_way_partition_lets_packets_out_but_not_in(pair):
    with active(pair, "isolate", outbound=False), socket.socket(type=socket.SOCK_DGRAM) as receiver:
        assert arrived(pair, pair.victim, 50) == 0
        receiver.bind((network.host_address(pair.layout), 0))
        receiver.settimeout(10)
        script = "echo out >/dev/udp/{}/{}".format(*receiver.getsockname())
        subprocess.run([*network.nsenter_prefix(pair.victim.node), "bash", "-c", script], check=True)
        assert receiver.recv(10) == b"out\n"
    assert ask(pair.victim, "PING")


@pytest.mark.usefixtures("load")
def test_a_slow_disk_delays_every_flush(pair):
    def write_s():
        began = time.monotonic()
        ask(pair.victim, "SET", "key", "value")
        return time.monotonic() - began

    ask(pair.victim, "CONFIG", "SET", "appendfsync", "always")
    with active(pair, "slow-disk", ms=200) as proof:
        assert proof["call"] == "fdatasync"
        assert write_s() >= 0.2
    until(lambda: write_s() < 0.2, 30, "writes are fast")


@pytest.mark.usefixtures("load")
def test_a_full_disk_fails_writes_also_after_a_restart(pair):
    def refused():
        try:
            ask(pair.victim, "SET", "key", "value")
        except redis.ResponseError as error:
            return "No space left on device" in str(error)

    with active(pair, "full-disk"):
        until(refused, 20, "writes are refused")
        assert ask(pair.neighbour, "SET", "key", "value")
        (server := psutil.Process(pair.lifetime(pair.victim).pid)).kill()
        server.wait(30)  # it leaves its namespace before it is dead
        until(lambda: not pair.processes(pair.victim)[1:], 20, "only the sidecar is left", every=0.02)
        pair.start(pair.victim)
        until(refused, 20, "writes are refused again")
    until(lambda: ask(pair.victim, "SET", "key", "value"), 20, "writes succeed")


@pytest.mark.long
def test_an_undo_without_an_account_restarts_a_stuck_server_and_says_so(pair, monkeypatch, tmp_path):
    monkeypatch.setenv(round_timeline.ROUND_VARIABLE, str(tmp_path))

    def save_until_it_fails():
        if not failed:
            try:
                ask(pair.victim, "SAVE")
            except redis.ResponseError:
                failed.append(time.time())

    ask(pair.victim, "CONFIG", "SET", "appendonly", "no")
    before, failed = pair.lifetime(pair.victim), []
    with repeated(save_until_it_fails), active(pair, "full-disk"):
        until(lambda: failed and time.time() > failed[0] + 2, 10, "the last attempt is in the past")
    assert pair.lifetime(pair.victim) != before
    assert '"notes":["redis-0 was stuck' in (tmp_path / "timeline.jsonl").read_text()


def test_a_disk_fault_without_effect_is_an_error_and_is_undone(pair, monkeypatch):
    monkeypatch.setattr(sidecar, "READY_S", 1.0)
    with pytest.raises(FaultError, match=r"no effect on redis-0.*nothing is left"), active(pair, "full-disk"):
        pass


@pytest.mark.parametrize("seconds", [3600, -3600])
def test_a_clock_jumps_on_one_server_and_back(pair, seconds):
    def ahead(instance):
        return pytest.approx(ask(instance, "TIME")[0] - time.time(), abs=10)

    with active(pair, "clock-jump", seconds=seconds):
        assert (ahead(pair.victim), ahead(pair.neighbour)) == (seconds, 0)
    assert ahead(pair.victim) == 0


def test_every_wall_clock_is_shifted_and_the_monotonic_one_is_not():
    if why := vdso.lacks():
        pytest.skip(why)
    clocks = "time.time(), time.clock_gettime(5), ctypes.CDLL(None).time(None), time.monotonic()"
    command = [sys.executable, "-uc", f"import ctypes, time; print(); input(); print({clocks})"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        _patch(child.pid, lambda pid: vdso.shift(pid, 3600))
        told = list(map(float, child.communicate(b"\n")[0].split()))
    assert told == pytest.approx([*[time.time() + 3600] * 3, time.monotonic()], abs=30)


@pytest.mark.parametrize("fault", ["clock-jump", "delay", "full-disk", "packet-loss", "slow-disk"])
def test_a_target_without_the_capability_refuses_before_anything_is_journaled(target, fault):
    with pytest.raises(FaultError, match="needs namespaces"):
        inject(target, fault, "identity/any")
    assert not journal.folder(target).exists()
    in_cluster = "" if fault in ("delay", "full-disk", "packet-loss") else f"{fault} needs a local platform"
    assert faults.refusal(fault, object.__new__(ReleaseTarget)) == in_cluster


def test_a_machine_without_strace_says_so(monkeypatch):
    monkeypatch.setattr(network, "error_in_scratch_namespace", lambda _: "strace: not found")
    assert "make packages" in faults.refusal("slow-disk", SimpleNamespace(kind="local", cannot=lambda _: ""))


@pytest.mark.parametrize("value", [0, 10**9, 1.5, True, None, "5; flush ruleset"])
def test_an_argument_out_of_range_is_refused(value):
    for fault, name in {"delay": "ms", "slow-disk": "ms", "packet-loss": "percent", "clock-jump": "seconds"}.items():
        with pytest.raises(FaultError, match=f"^{fault}: "):
            faults.create(fault, None, **{name: value})
