"""Redis with Sentinel on three machines behind a real sshd, as a user who needs sudo."""

import re
import socket
import subprocess

import pytest
import redis

from chaosblink.injection import driver
from chaosblink.platforms.hosts import process, shell
from chaosblink.platforms.hosts.target import disconnect_all
from chaosblink.waiting import until
from tests.support import user_commands
from tests.support.hosts.over_ssh import file as file
from tests.support.hosts.over_ssh import hit
from tests.support.hosts.over_ssh import machines as machines
from tests.support.hosts.over_ssh import pytestmark as pytestmark
from tests.support.servers.redis_servers import PASSWORD, until_steady
from tests.support.user_commands import chaosblink, in_use, inject, injected, one_round, timer_of, written


def answers(instance, prefix=()):
    """Return whether a server answers this machine, or the one that the prefix enters."""
    words = [*prefix, "timeout", "1", "redis-cli", "-h", instance.address, "-p", str(instance.port), "ping"]
    return b"NOAUTH" in subprocess.run(words, capture_output=True, check=False).stdout


def test_the_first_run_lists_the_servers_and_changes_nothing_unasked(file):
    done = chaosblink("run", "--platform", file)
    assert (done.returncode, done.stderr) == (2, "chaosblink: nothing was changed; --yes allows it\n")
    assert "r2/redis.pid on r2, as root; start: redis-server" in done.stdout
    assert "a timer ends each fault after at most 990 s" in done.stdout


@pytest.mark.parametrize("fault", ["kill", "stop", "pause", "isolate"])
def test_the_timer_undoes_a_fault_after_the_connection_is_lost(file, fault, tmp_path, monkeypatch):
    """The machine's clock gains the time to live as soon as the file `later` exists."""
    later, read = tmp_path / "later", "read -r since_boot _ </proc/uptime"
    gaining = f"{read}; [ ! -e {later} ] || since_boot=$((${{since_boot%.*}} + 120))"
    monkeypatch.setattr(process, "load_script", lambda name: shell.load_script(name).replace(read, gaining))
    with in_use(file) as target:
        effect = inject(target, fault, "redis/replica", ttl=120, **({"stays_down": True} if fault == "kill" else {}))
        disconnect_all()
        assert not answers(hit(target, effect))
        assert effect.t0 == effect.proof["bracket"]["earliest"] < effect.proof["bracket"]["latest"]
        later.touch()
        until(lambda: not timer_of(effect.victims[0]).exists(), 30, "the timer has ended")
        until(lambda: answers(hit(target, effect)), 30, "the server answers again")
        assert driver.undo_all(target)
        assert not driver.residue(target)


@pytest.mark.parametrize("tool", ["nft", "iptables"])
def test_a_partition_spares_ssh_and_on_request_the_clients(machines, file, tool, monkeypatch):
    with in_use(file) as target:
        network = target.network
        monkeypatch.setattr(target, "network", lambda name: network(name) | {"tool": tool})
        with injected(target, "isolate", "redis/replica", clients=False) as effect:
            victim = hit(target, effect)
            peer = next(name for name in machines.addresses if name != victim.node)
            until(lambda: answers(victim), 30, "the clients get through")
            assert not answers(victim, machines.inside(peer))
            disconnect_all()
            assert target.lifetime(victim), "a new connection gets through"
        until(lambda: answers(victim, machines.inside(peer)), 30, "the peer gets through again")
        assert "chaosblink" not in machines.rules(victim.node)


def test_without_sudo_the_list_says_what_is_impossible(machines, tmp_path):
    file = written(tmp_path, {kind: entry | {"sudo": False} for kind, entry in machines.content.items()})
    rows = dict(
        line.split(maxsplit=1) for line in chaosblink("run", "--list", "--all", "--platform", file).stdout.splitlines()
    )
    assert rows["redis-master-isolate"] == "isolate needs root on r1: add `sudo: true`"
    assert rows["redis-master-pod-delete"] == "pod-delete is not possible outside a cluster"
    assert rows["redis-master-lag-kill"] == "lag needs root on r1: add `sudo: true`"
    assert "vault-leader-kill" not in rows
    assert re.match("more are for components that the platform file lacks: .*vault", [*rows.values()][-1])


def test_an_unknown_host_key_is_not_accepted(machines, tmp_path):
    config = tmp_path / "config"
    config.write_text((machines.folder / "ssh_config").read_text().replace("HostKeyAlias machine", "HostKeyAlias new"))
    file = written(tmp_path, {kind: entry | {"ssh_config": "config"} for kind, entry in machines.content.items()})
    done = chaosblink("check", "--platform", file)
    assert done.returncode == 2
    assert "Host key verification failed" in done.stderr
    assert done.stderr.count("\n") == 1


@pytest.mark.parametrize(
    "fault", ["kill", *(pytest.param(each, marks=pytest.mark.long) for each in ("freeze", "isolate", "stop"))]
)
def test_a_round_breaks_the_master_and_reports(machines, file, tmp_path, fault):
    done, folder, verdicts = one_round(file, f"redis-master-{fault}")
    assert user_commands.is_proven(verdicts), done.stdout
    assert not user_commands.holds(folder, PASSWORD) + user_commands.holds(tmp_path, PASSWORD)
    assert not any("chaosblink" in machines.rules(name) for name in machines.addresses)


@pytest.mark.long
def test_a_switchover_runs_the_files_command_and_sees_what_it_loses(machines, tmp_path):
    """After a forced failover, the old master takes writes until a Sentinel tells it to follow."""
    until_steady(machines.sentinels)
    host, port = machines.sentinels[0]
    entry = machines.content["redis"] | {"hand_over": f"redis-cli -h {host} -p {port} sentinel failover mymaster"}
    with redis.Redis(host, port) as sentinel:
        before = sentinel.sentinel_master("mymaster")["ip"]
        done, _, verdicts = one_round(written(tmp_path, machines.content | {"redis": entry}), "redis-switchover")
        assert sentinel.sentinel_master("mymaster")["ip"] != before
    assert {verdicts[each] for each in ("fault-bites", "one-failover", "fault-is-gone")} == {"pass"}, done.stdout
    assert verdicts["nothing-acknowledged-is-lost"] == "fail"


@pytest.mark.long
def test_a_run_that_is_killed_in_a_partition_leaves_nothing(machines, file):
    victim = user_commands.killed_in_a_partition(
        file, "redis/master", lambda victim: "chaosblink" in machines.rules(victim.place["server"])
    )
    socket.create_connection((machines.addresses[victim.place["server"]], 6379), timeout=5).close()
