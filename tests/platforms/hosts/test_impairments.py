"""Lag, blips, lost packets, bad disks and a plug-in's fault, on Redis servers behind a real sshd."""

import shutil
import socket
import time
from contextlib import suppress

import pytest
import redis

from chaosblink import faults
from chaosblink.faults.effect import FaultError
from chaosblink.faults.sidecars.disk_tracer import tracer_of
from chaosblink.injection import driver, on_hosts, timed
from chaosblink.injection.stages import peers_of
from chaosblink.platforms.hosts import reach
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import load_script
from chaosblink.platforms.hosts.target import disconnect_all
from chaosblink.platforms.selectors import resolve
from chaosblink.waiting import until
from tests.support import user_commands
from tests.support.claims import free_port
from tests.support.hosts import over_ssh
from tests.support.servers.redis_servers import PASSWORD
from tests.support.user_commands import chaosblink, in_use, inject, injected, one_round, timer_of

machines, file, writing = over_ssh.machines, over_ssh.file, over_ssh.writing
pytestmark = [over_ssh.pytestmark, pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")]


def client(address):
    return redis.Redis(address, password=PASSWORD, socket_timeout=20)


def master_of(target):
    [master] = resolve(target, "redis/master")
    return master, {each.name: each.address for each in peers_of(target, master)}


def use(tool, monkeypatch):
    monkeypatch.setattr(HostedServer, "firewall_tool", lambda _: tool)


@pytest.mark.parametrize("tool", ["nft", "iptables"])
def test_lag_holds_back_only_the_replication(file, tool, monkeypatch):
    use(tool, monkeypatch)
    with in_use(file) as target:
        master, followers = master_of(target)
        link = client(master.address)
        with injected(target, "lag", "redis/master", followers=followers):
            link.set(tool, 1)
            assert link.wait(1, 2500) == 0
            for sentinel in target.instances("sentinel"):
                assert not redis.Redis(sentinel.address, sentinel.port).sentinel_master("mymaster")["is_sdown"]
        assert link.wait(2, 15_000) == 2


@pytest.mark.usefixtures("writing")  # nobody falls behind an idle master
def test_a_leader_is_not_killed_while_one_follower_keeps_up(file, monkeypatch):
    between = reach.connections_between
    monkeypatch.setattr(reach, "connections_between", lambda *given: between(*given)[:1])
    with in_use(file) as target:
        master, _ = master_of(target)
        life = target.lifetime(master)
        with pytest.raises(FaultError, match=r"was not killed.*: redis-r. did not fall behind"):
            timed.lag_then_kill(target, "redis/master", 60, 1)
        assert target.lifetime(master) == life
        assert not driver.residue(target)


@pytest.mark.parametrize("tool", ["nft", "iptables"])
def test_packet_loss_drops_some_packets_and_not_all(machines, file, tool, monkeypatch):
    use(tool, monkeypatch)
    with in_use(file) as target, injected(target, "packet-loss", "redis/replica", percent=20) as effect:
        victim, connected = over_ssh.hit(target, effect), 0
        for _ in range(50):
            with suppress(TimeoutError), socket.create_connection((victim.address, victim.port), 0.1):
                connected += 1
        assert 15 < connected < 47
        sends = f"for _ in {{1..50}}; do echo >/dev/udp/{machines.network}.1/{free_port()}; done"  # none may be refused
        user_commands.call(*machines.inside(effect.victims[0].place["server"]), "bash", "-ec", sends)


@pytest.mark.long
def test_check_names_what_a_disk_fault_lacks(file):
    done = chaosblink("check", "--platform", file)
    assert "warning: slow-disk of r1 needs a server that keeps a file open for writing" in done.stdout, done.stderr
    with in_use(file) as target, target.servers["redis-r1"][1].connect() as shell:
        assert shell.run(f"{load_script('disk')}\nPATH=/nowhere lacks_disk") == "strace on its host"


def test_a_slow_disk_delays_flushes(file, writing):
    with in_use(file) as target, injected(target, "slow-disk", "redis/master", ms=400):
        began = time.monotonic()
        writing.save()
        assert time.monotonic() - began > 0.4


def test_a_full_disk_fails_writes_until_it_is_undone(file, writing):
    with in_use(file) as target, injected(target, "full-disk", "redis/master") as effect:
        assert "ENOSPC" in effect.proof["victims"][0]["evidence"]
        with pytest.raises(redis.ResponseError, match="No space left"):
            writing.set("key", 1)
    until(lambda: writing.info()["aof_last_write_status"] == "ok", 10, "it writes again")


class Flag(on_hosts.HostedFault):
    name = "raised-flag"
    script = """
    inject_raised_flag() { echo raised >"$flag"; }
    proof_raised_flag() { cat "$flag" 2>/dev/null; }
    undo_raised_flag() { rm -f "$flag"; }
    left_raised_flag() { [ ! -e "$flag" ] || echo "its flag is raised"; }
    """

    def __init__(self, target, path):
        super().__init__(target)
        self.path = path

    def variables(self):
        return {"flag": self.path}


def test_a_plug_ins_script_gets_a_proof_and_a_timer(file, tmp_path, monkeypatch):
    monkeypatch.setattr(faults, "names", lambda: [Flag.name])
    monkeypatch.setattr(faults, "class_of", lambda _: Flag)
    flag = tmp_path / "it's $a flag"
    with in_use(file) as target:
        effect = inject(target, Flag.name, "redis/replica", ttl=3, path=str(flag))
        disconnect_all()
        assert effect.proof["victims"][0]["evidence"] == "raised"
        until(lambda: not timer_of(effect.victims[0]).exists(), 30, "the timer has ended")
        assert not flag.exists()
        assert "needs a platform file" in faults.Driver(target).refusal(Flag.name)


@pytest.mark.long
@pytest.mark.usefixtures("writing")
@pytest.mark.parametrize("fault", user_commands.IMPAIRMENTS)
def test_the_timer_undoes_the_fault_of_a_killed_run(machines, file, fault):
    def is_active(victim):
        return "chaosblink" in machines.rules(victim.place["server"]) or bool(tracer_of(victim.pid))

    user_commands.killed_in_a_fault(file, "redis/master", is_active, *user_commands.IMPAIRMENTS[fault])


@pytest.mark.long
def test_a_kill_after_lag_loses_writes(file):
    done, _, verdicts = one_round(file, "redis-master-lag-kill")
    assert user_commands.is_proven(verdicts), done.stdout
    assert verdicts["nothing-acknowledged-is-lost"] == "fail"


@pytest.mark.long
@pytest.mark.parametrize(("seconds", "verdict"), [(0.3, "pass"), (6, "fail")])
def test_only_a_blip_that_outlasts_the_timeout_causes_a_failover(machines, file, seconds, verdict):
    user_commands.written(
        file.parent, machines.content | {"experiments": {"*-blip": {"configuration": {"seconds": seconds}}}}
    )
    done, _, verdicts = one_round(file, "redis-master-blip")
    assert verdicts["no-needless-failover"] == verdict, done.stdout
    assert "The leader stood still for" in done.stdout


@pytest.mark.long
def test_a_staged_fault_ends_at_the_promotion(file):
    done, _, verdicts = one_round(file, "redis-leader-thaws")
    assert verdicts["stage-is-hit"] == verdicts["fault-bites"] == verdicts["fault-is-gone"] == "pass", done.stdout


@pytest.mark.long
def test_a_storm_hits_and_leaves_nothing(machines, file):
    done, _, verdicts = one_round(file, "--storm=60")
    assert verdicts["fault-bites"] == verdicts["fault-is-gone"] == "pass", done.stdout
    assert verdicts["storm-loses-nothing"] in ("pass", "fail"), done.stdout
    assert verdicts["storm-redundant-after-every-wave"] == "pass", done.stdout
    assert verdicts["redis-writes-within-after-storm-each"] == "pass", done.stdout
    assert not any("chaosblink" in machines.rules(name) for name in machines.addresses)
