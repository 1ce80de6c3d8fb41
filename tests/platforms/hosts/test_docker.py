"""Redis with Sentinel in containers of Docker's own daemon, with ports that are published on loopback."""

import os
import shutil
import subprocess
from contextlib import contextmanager

import pytest

from chaosblink.faults import FaultError
from chaosblink.injection import driver
from chaosblink.platforms.hosts.engine import Container
from chaosblink.waiting import until
from tests.support import user_commands
from tests.support.servers import docker_daemon
from tests.support.servers.docker_daemon import IMAGE, PREFIX
from tests.support.servers.redis_servers import PASSWORD, until_steady
from tests.support.user_commands import call, chaosblink, in_use, inject, injected, one_round, timer_of, written

pytestmark = docker_daemon.MARKS
NUMBERS, GATEWAY = (1, 2, 3), f"{PREFIX}.1"
CONTENT = {
    "redis": {"containers": ["r1", "r2", "r3"], "account": {"password": "container:PASSWORD_FILE"}},
    "sentinel": {"containers": ["s1", "s2", "s3"]},
}
REDIS = """[ ! -e /shared/broken-$(uname -n) ] || {{ echo "bad line: requirepass $(cat $PASSWORD_FILE)"; exit 1; }}
[ -e /redis.conf ] || printf '%s\\n' 'repl-diskless-sync-delay 0' '{follows}' \
  "requirepass $(cat $PASSWORD_FILE)" "masterauth $(cat $PASSWORD_FILE)" 'protected-mode no' >/redis.conf
exec redis-server /redis.conf"""
SENTINEL = f"""[ -e /sentinel.conf ] || printf 'sentinel %s\\n' 'monitor mymaster {PREFIX}.11 6379 2' \
  "auth-pass mymaster $(cat /shared/password)" 'down-after-milliseconds mymaster 3000' \
  'failover-timeout mymaster 6000' >/sentinel.conf
exec redis-server /sentinel.conf --sentinel"""


@pytest.fixture(scope="module")
def servers(docker):
    (docker.folder / "shared" / "password").write_text(PASSWORD)
    for n in NUMBERS:
        script = REDIS.format(follows=f"replicaof {PREFIX}.11 6379" if n > 1 else "")
        options = ["--env=PASSWORD_FILE=/shared/password", f"--publish=700{n}:6379", "--restart=on-failure:1"]
        docker.start(f"r{n}", 10 + n, *options, IMAGE, "sh", "-c", script)
    for n in NUMBERS:
        docker.start(f"s{n}", 20 + n, f"--publish=127.0.0.1:2700{n}:26379", IMAGE, "sh", "-c", SENTINEL)


@pytest.fixture
def file(docker, servers, caller, tmp_path):  # noqa: ARG001
    caller("DOCKER_HOST", docker.host)
    until_steady([("127.0.0.1", 27000 + n) for n in NUMBERS])
    return written(tmp_path, {kind: entry | {"engine": "docker"} for kind, entry in CONTENT.items()})


def status(docker, name):
    return docker("inspect", "--format={{.State.Status}}", name)


@contextmanager
def beside(docker, name, number, *words):
    docker.start(name, number, "--stop-signal=KILL", *words)
    try:
        yield
    finally:
        docker("rm", "--force", name)


def in_front(folder, caller, program, text):
    """Put a script in front of a program."""
    (folder / program).write_text(f'#!/bin/sh\n{text.format(real=shutil.which(program))} "$@"\n')
    (folder / program).chmod(0o755)
    caller("PATH", f"{folder}:{os.environ['PATH']}")


@pytest.mark.parametrize("fault", ["kill", "isolate"])
def test_a_round_breaks_the_master_and_reports(file, fault):
    done, folder, verdicts = one_round(file, f"redis-master-{fault}")
    assert user_commands.is_proven(verdicts), done.stdout
    assert not user_commands.holds(folder, PASSWORD)


@pytest.mark.parametrize("fault", ["kill", "stop", "pause"])
def test_the_timer_undoes_a_fault_and_a_sidecar_has_its_network_afterwards(docker, file, fault):
    with in_use(file) as target:
        [victim] = driver.create_fault(target, "pause", {}).victims("redis/replica")
        with beside(docker, "sidecar", 0, f"--network=container:{victim.instance}", IMAGE, "sleep", "600"):
            arguments = {"stays_down": True} if fault == "kill" else {}
            [victim] = inject(target, fault, f"redis/={victim.instance}", ttl=10, **arguments).victims
            assert status(docker, victim.instance) in ("paused", "exited")
            until(lambda: not timer_of(victim).exists(), 90, "the timer has ended")
            assert status(docker, victim.instance) == "running"
            assert "NOAUTH" in docker("exec", "sidecar", "redis-cli", "-h", f"{PREFIX}.11", "ping")
            assert driver.undo_all(target)


def test_a_failed_start_shows_its_output_without_the_password(docker, file):
    with in_use(file) as target:
        [victim] = inject(target, "kill", "redis/replica", stays_down=True).victims
        (broken := docker.folder / "shared" / f"broken-{victim.instance}").touch()
        try:
            with pytest.raises(FaultError, match=r"it is down: .*bad line: requirepass \[left out\]"):
                driver.undo_all(target)
        finally:
            broken.unlink()
            driver.undo_all(target)


@pytest.mark.parametrize("way", ["image", "host"])
def test_a_helper_container_makes_and_proves_the_partition(docker, file, monkeypatch, way):
    with in_use(file) as target:
        monkeypatch.setattr(target, "network", lambda _: {"way": way, "image": IMAGE, "tool": "nft"})
        with injected(target, "isolate", "redis/replica", clients=False) as effect:
            assert any(line.startswith("s1 to ") for line in effect.proof["victims"][0]["unreachable"])
    until(lambda: not docker("ps", "--all", "--quiet", "--filter=label=chaosblink"), 20, "the helpers are gone")


def test_a_forwarder_does_not_pass_for_the_server(file, monkeypatch):
    monkeypatch.setattr(Container, "gateways", lambda _: [])
    with in_use(file) as target, pytest.raises(FaultError, match="off from the run's clients"):
        inject(target, "isolate", "redis/replica", clients=False)


def test_a_peer_that_uses_the_published_port_spoils_the_proof(docker, file):
    with in_use(file) as target:
        [victim] = driver.create_fault(target, "pause", {}).victims("redis/replica")
        port = 7000 + int(victim.instance[1])
        docker(
            "exec",
            "--detach",
            "s1",
            "timeout",
            "60",
            "redis-cli",
            "-h",
            GATEWAY,
            "-p",
            port,
            "-r",
            "-1",
            "-i",
            1,
            "ping",
        )
        until(lambda: f"{GATEWAY}:{port}" in docker("exec", "s1", "ss", "-tn"), 20, "the peer is connected")
        with pytest.raises(FaultError, match=f"s1 reaches {victim.instance} at {GATEWAY} port {port}"):
            inject(target, "isolate", f"redis/={victim.instance}", clients=False)


def test_an_engines_notice_is_no_part_of_a_password(file, tmp_path, caller):
    in_front(tmp_path, caller, "docker", "echo Emulate Docker CLI using something else. >&2\nexec {real}")
    with in_use(file) as target:
        assert target.services()["redis"].value("password") == PASSWORD


def test_six_containers_behind_ssh_are_reached_at_the_chosen_socket_with_one_login(docker, file, tmp_path, caller):
    call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "key")
    (tmp_path / "config").write_text(
        f"IdentityFile {tmp_path}/key\nUserKnownHostsFile {tmp_path}/known\nStrictHostKeyChecking accept-new\n"
    )
    options = [f"HostKey {tmp_path}/key", f"AuthorizedKeysFile {tmp_path}/key.pub", "StrictModes no", "PidFile none"]
    (tmp_path / "sshd_config").write_text("\n".join([*options, f"ListenAddress {GATEWAY}:2222"]))
    os.makedirs("/run/sshd", exist_ok=True)  # noqa: PTH103
    in_front(tmp_path, caller, "ssh", f"exec {{real}} -F {tmp_path}/config")
    caller("DOCKER_HOST", f"ssh://root@{GATEWAY}:2222{docker.host.removeprefix('unix://')}")
    addresses = {f"s{n}": f"127.0.0.1:2700{n}" for n in NUMBERS}
    content = CONTENT | {"sentinel": {"containers": addresses}}
    file = written(tmp_path, {kind: entry | {"engine": "docker"} for kind, entry in content.items()})
    words = [shutil.which("sshd"), "-D", "-E", tmp_path / "log", "-f", tmp_path / "sshd_config"]
    with subprocess.Popen(words) as sshd:
        try:
            until(lambda: ":2222" in call("ss", "-ltn"), 10, "sshd listens")
            done = chaosblink("check", "--platform", file)
        finally:
            sshd.terminate()
    assert done.returncode == 0, done.stdout + done.stderr
    assert "warning: isolate" not in done.stdout
    assert (tmp_path / "log").read_text().count("Accepted publickey") == 1
