"""Debian's units of Redis and Sentinel under a real systemd. The machines are containers that are reached with ssh."""

import pytest

from chaosblink.faults import FaultError
from chaosblink.injection import driver
from chaosblink.instances import PlatformError
from chaosblink.platforms.hosts.target import disconnect_all
from chaosblink.waiting import until
from tests.support import user_commands
from tests.support.servers import docker_daemon
from tests.support.servers.docker_daemon import IMAGE, PREFIX
from tests.support.servers.redis_servers import until_steady
from tests.support.user_commands import call, chaosblink, in_use, inject, injected, one_round, written

pytestmark = docker_daemon.MARKS
ADDRESSES = {f"m{n}": f"{PREFIX}.1{n}" for n in (1, 2, 3)}
BOOT = f"""set -e
useradd --create-home --password '*' tester
install -D --owner tester /shared/key.pub /home/tester/.ssh/authorized_keys
printf '%s\\n' 'Defaults !fqdn' 'tester ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/tester
echo KillUserProcesses=yes >>/etc/systemd/logind.conf
systemctl mask getty.target console-getty systemd-sysctl systemd-binfmt systemd-modules-load systemd-pstore \
  proc-sys-fs-binfmt_misc.automount timers.target
cp /shared/units/* /etc/systemd/system && systemctl enable pooler exporter group
for unit in redis-server redis-sentinel; do
  mkdir /etc/systemd/system/$unit.service.d
  printf '[Service]\\nPrivateUsers=no\\n' >/etc/systemd/system/$unit.service.d/container.conf
done
printf '%s\\n' 'bind *' 'protected-mode no' 'repl-diskless-sync-delay 0' >>/etc/redis/redis.conf
[ "$(uname -n)" = m1 ] || echo 'replicaof {PREFIX}.11 6379' >>/etc/redis/redis.conf
printf 'sentinel %s\\n' 'monitor mymaster {PREFIX}.11 6379 2' 'down-after-milliseconds mymaster 3000' \
  'failover-timeout mymaster 6000' >/etc/redis/sentinel.conf
umount -R /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup
test -e /sys/fs/cgroup/cgroup.type # the container's own group, not the machine's root
exec /lib/systemd/systemd
"""
SLEEPS = "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n"
UNITS = {
    "pooler": f"[Unit]\nBindsTo=redis-server.service\nAfter=redis-server.service\n{SLEEPS}",
    "exporter": f"[Unit]\nRequires=pooler.service\n{SLEEPS}",
    "unused": f"[Unit]\nPartOf=redis-server.service\n{SLEEPS}",
    "group": "[Unit]\nWants=redis-server.service\n[Service]\nType=oneshot\nExecStart=true\nRemainAfterExit=on\n"
    "[Install]\nWantedBy=multi-user.target\n",
}


@pytest.fixture(scope="module")
def login(docker):
    """Boot the machines, and return the keys of an entry that lead there."""
    shared = docker.folder / "shared"
    call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", shared / "key")
    (shared / "units").mkdir()
    for name, text in UNITS.items():
        (shared / "units" / f"{name}.service").write_text(text)
    aliases = "".join(f"Host {name}\nHostName {address}\n" for name, address in ADDRESSES.items())
    (shared / "config").write_text(
        f"{aliases}Host *\nUser tester\nIdentityFile {shared}/key\nUserKnownHostsFile {shared}/known\n"
        "StrictHostKeyChecking accept-new\n"
    )
    rights = [
        "--cap-add=SYS_ADMIN",
        "--cap-add=NET_ADMIN",
        "--cap-add=SYS_PTRACE",
        "--security-opt=apparmor=unconfined",
    ]
    options = ["--tty", "--cgroupns=private", "--tmpfs=/run", "--tmpfs=/run/lock", "--env=container=docker", *rights]
    for number, name in enumerate(ADDRESSES, 11):
        docker.start(name, number, *options, IMAGE, "sh", "-c", BOOT)
    return {"machines": list(ADDRESSES), "ssh_config": str(shared / "config"), "sudo": True}


@pytest.fixture
def file(login, tmp_path):
    until_steady([(address, 26379) for address in ADDRESSES.values()])
    return written(
        tmp_path, {"redis": login | {"unit": "redis-server"}, "sentinel": login | {"unit": "redis-sentinel"}}
    )


def on(docker, machine, command):
    return docker("exec", machine, "sh", "-c", command)


def states(docker, machine):
    return on(docker, machine, "systemctl is-active redis-server pooler exporter unused || :").split()


def logged_out(docker, machine):
    disconnect_all()
    until(lambda: "session-" not in on(docker, machine, "systemctl list-units --type=scope"), 30, "the login ends")


@pytest.mark.parametrize("fault", ["kill", "freeze", "isolate"])
def test_a_round_breaks_the_master_and_reports(file, fault):
    done, _, verdicts = one_round(file, f"redis-master-{fault}")
    assert user_commands.is_proven(verdicts), done.stdout


@pytest.mark.parametrize("fault", ["kill", "stop"])
def test_the_timer_outlives_the_login_and_starts_the_unit_with_its_dependants(docker, file, fault):
    with in_use(file) as target:
        arguments = {"stays_down": True} if fault == "kill" else {}
        [victim] = inject(target, fault, "redis/replica", ttl=20, **arguments).victims
        machine = victim.place["server"]
        logged_out(docker, machine)
        assert "active" not in states(docker, machine), "although the unit has Restart=always"
        until(lambda: states(docker, machine) == ["active"] * 3 + ["inactive"], 60, "all that ran runs again")
        assert driver.undo_all(target)
        assert not on(docker, machine, "find /run/systemd/system /tmp -name '*chaosblink*'")


@pytest.mark.parametrize(
    ("unit", "said"),
    [("redis-server", "it is down: .*no disk"), ("pooler", "pooler.service, which depends on it, is down")],
)
def test_a_unit_that_does_not_start_again_is_reported(docker, file, unit, said):
    with in_use(file) as target:
        [victim] = inject(target, "stop", "redis/replica").victims
        machine, folder = victim.place["server"], f"/run/systemd/system/{unit}.service.d"
        text = r"[Service]\nRestart=no\nNoExecPaths=\nExecPaths=\nExecStartPre=sh -c 'echo no disk; sleep 1; false'\n"
        on(docker, machine, f'mkdir -p {folder} && printf "{text}" >{folder}/z.conf && systemctl daemon-reload')
        try:
            with pytest.raises(FaultError, match=said):
                driver.undo_all(target)
        finally:
            on(docker, machine, f"rm -r {folder} && systemctl daemon-reload")
            driver.undo_all(target)


@pytest.mark.parametrize(
    ("unit", "said"), [("group", "no process of its own, so write redis-server in `unit`"), ("typo", "no such unit")]
)
@pytest.mark.usefixtures("file")
def test_a_unit_that_is_no_server_gets_advice(login, tmp_path, unit, said):
    content = {"redis": login | {"unit": unit}, "sentinel": login | {"unit": "redis-sentinel"}}
    done = chaosblink("check", "--platform", written(tmp_path, content))
    assert done.returncode == 2
    assert said in done.stderr


@pytest.mark.parametrize("sudo", [True, False])
@pytest.mark.usefixtures("file")
def test_a_restarted_process_outlives_the_login(docker, login, tmp_path, sudo):
    pid_file = f"/tmp/own-{sudo}.pid"
    start = f"sh -c 'echo $$ >{pid_file}; exec sleep 600'"
    entry = login | {"machines": ["m1"], "sudo": sudo, "pid_file": pid_file, "start": start}
    file = written(tmp_path, {"sentinel": entry})
    docker("exec", "--detach", "--user", "root" if sudo else "tester", "m1", "sh", "-c", start)
    if not sudo:
        with in_use(file) as target, pytest.raises(PlatformError, match="KillUserProcesses"):
            target.check_found()
        on(docker, "m1", "loginctl enable-linger tester")
    with in_use(file) as target:
        target.check_found()
        with injected(target, "kill", "sentinel/any", stays_down=True):
            pass
        restarted = target.lifetime(target.instances()[0])
        logged_out(docker, "m1")
        assert target.lifetime(target.instances()[0]) == restarted
