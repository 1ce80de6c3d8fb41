"""A store in which every server takes writes: real etcd members, described without their leader."""

import os
import shutil
import signal
import subprocess
from contextlib import suppress
from pathlib import Path

import httpx
import pytest

from chaosblink.system.locations import ROOT
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.user_commands import chaosblink, written

STORE = """
import chaosblink_etcd as etcd
from chaosblink.components.server import Answer

class Member(etcd.Member):
    name, leading, working, all_write = "peers", "", ("active",), True

    @classmethod
    def read(cls, *arguments):
        return Answer("active", attached=super().read(*arguments).attached)

class Peers(etcd.Etcd):
    server = Member
"""


@pytest.mark.long
@pytest.mark.skipif(not (shutil.which("etcd") and shutil.which("haproxy")), reason="needs etcd and HAProxy")
def test_any_server_is_killed_and_every_copy_is_read(tmp_path, caller):
    (about := tmp_path / "peers-1.dist-info").mkdir()
    (about / "METADATA").write_text("Name: peers\n")
    (about / "entry_points.txt").write_text("[chaosblink.stores]\npeers = peers:Peers\n")
    (tmp_path / "peers.py").write_text(STORE)
    caller(
        "PYTHONPATH", os.pathsep.join([str(tmp_path), str(ROOT / "examples/etcd"), os.environ.get("PYTHONPATH", "")])
    )
    caller("SECRET", "unused")
    clients, peers = ({name: f"127.0.0.1:{free_port()}" for name in "abc"} for _ in range(2))
    cluster, service = ",".join(f"{name}=http://{at}" for name, at in peers.items()), f"127.0.0.1:{free_port()}"
    for name in clients:
        urls = f"--listen-client-urls http://{clients[name]} --advertise-client-urls http://{clients[name]}"
        urls += f" --listen-peer-urls http://{peers[name]} --initial-advertise-peer-urls http://{peers[name]}"
        (tmp_path / name).write_text(f"echo $$ >{name}.pid; exec etcd --name {name} {urls} --initial-cluster {cluster}")
    servers = "".join(f" server {name} {at} check inter 200 fall 1 rise 5\n" for name, at in clients.items())
    (tmp_path / "cfg").write_text(f"listen all\n bind {service}\n option redispatch\n{servers}")
    (tmp_path / "proxy").write_text("echo $$ >proxy.pid; exec haproxy -db -n 500 -f cfg")
    entry = {"processes": clients, "pid_file": f"{tmp_path}/{{name}}.pid", "start": "sh {name}", "service": service}
    try:
        for name in (*clients, "proxy"):
            subprocess.run(["setsid", "-f", "sh", name], cwd=tmp_path, stderr=subprocess.DEVNULL, check=True)
        until(lambda: httpx.get(f"http://{service}/health", trust_env=False).is_success, 60, "it serves")
        file = written(tmp_path, {"peers": entry | {"account": {"password": "env:SECRET"}}})
        done = chaosblink("run", "--platform", file, "--yes", "--rounds", "1", "--slow-machine")
    finally:
        for pid_file in tmp_path.glob("*.pid"):
            with suppress(ProcessLookupError):
                os.kill(int(pid_file.read_text()), signal.SIGKILL)
    assert done.returncode == 0, done.stdout + done.stderr
    page = Path(done.stdout.rpartition("report: ")[2].splitlines()[0])
    text = page.with_name("verdicts.json").read_text()
    assert "<strong>Your etcd</strong>" in page.read_text()
    assert "found on each of 3 servers" in text
    assert "peers-writes-within" in text
