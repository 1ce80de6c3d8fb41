"""`describe` asks real servers in containers. Their one image is empty, and borrows this machine's programs."""

import os
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest
import redis
import yaml

from chaosblink.platforms.hosts.accounts import value_of_option
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.user_commands import call, chaosblink

PASSWORD = "pw-of-the-describe-test"
MISSING = [name for name in ("podman", "runc", "haproxy", "redis-server") if not shutil.which(name)]
POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin"), default="")
ENGINE = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
runtime = "runc"
lock_type = "file"
tmp_dir = "{folder}/libpod"
"""
STORE = '[storage]\ndriver = "vfs"\ngraphroot = "{folder}/store"\nrunroot = "{folder}/run"\n'


def in_containers(test):
    return pytest.mark.long(pytest.mark.skipif(bool(os.geteuid() or MISSING), reason=f"needs root: {MISSING}")(test))


@pytest.mark.parametrize(
    "words",
    [
        ["redis-server", "--requirepass", "a b"],
        ["redis-server", "--requirepass a b"],
        ["sh", "-c", "exec redis-server --requirepass 'a b' --port 1"],
        ["sh", "-ec", 'redis-server --requirepass "${MINE}"'],
    ],
)
def test_a_password_is_found_in_a_command(words):
    container = {"Path": words[0], "Args": words[1:], "Config": {"Env": ["MINE=a b"]}}
    assert value_of_option(container, "--requirepass") == "a b"
    assert not value_of_option(container, "--masterauth")


@pytest.fixture
def start(tmp_path_factory, caller):
    """Yield a function that runs a script in a container of the project `shop`, in this machine's network."""
    folder = tmp_path_factory.mktemp("engine")
    for name, text in {"CONTAINERS_CONF": ENGINE, "CONTAINERS_STORAGE_CONF": STORE}.items():
        (folder / name).write_text(text.format(folder=folder))
        caller(name, folder / name)
    caller("KUBECONFIG", folder / "none")
    (root := folder / "root").mkdir()
    (root / "data").mkdir()
    (root / "data").chmod(0o777)
    for name in ("bin", "sbin", "lib", "lib64"):
        (root / name).symlink_to(f"usr/{name}")
    with tarfile.open(folder / "image.tar", "w") as image:
        image.add(root, ".")
        image.add("/etc/passwd", "etc/passwd")
    call("podman", "import", "--quiet", folder / "image.tar", "localhost/anything")

    names = []

    def started(name, script, *options, project="shop"):
        names.append(name)
        usual = [
            "--network=host",
            "--volume=/usr:/usr:ro",
            "--workdir=/data",
            f"--env=PATH={POSTGRES}:/usr/bin:/usr/sbin",
        ]
        label = f"--label=com.docker.compose.project={project}"
        call("podman", "run", "--detach", f"--name={name}", label, *usual, *options, "anything", "sh", "-ec", script)

    yield started
    subprocess.run(["podman", "rm", "--force", "--time=0", *names], check=False, capture_output=True)


def described(folder, *options):
    done = chaosblink("describe", "--engine", "podman", *options)
    assert done.returncode == 0, done.stderr
    assert PASSWORD not in done.stdout + done.stderr
    (folder / "servers.yaml").write_text(done.stdout)
    return done.stdout, yaml.safe_load(done.stdout)


def info(port):
    return redis.Redis("127.0.0.1", port, password=PASSWORD).info()


@in_containers
def test_redis_is_described_by_what_its_servers_say(start, tmp_path):
    ports = {name: free_port() for name in ("one", "two", "cache", "watcher")}
    server = f"exec redis-server --bind 127.0.0.1 --requirepass {PASSWORD} --masterauth {PASSWORD} --port"
    start("one", f"{server} {ports['one']} --repl-diskless-sync-delay 0")
    start("two", f"{server} {ports['two']} --replicaof 127.0.0.1 {ports['one']}")
    start("cache", f"{server} {ports['cache']}")
    start("idle", "exec sleep 600")
    until(lambda: info(ports["two"])["master_link_status"] == "up", 60, "the replica follows")
    lines = f"'monitor orders 127.0.0.1 {ports['one']} 1' 'auth-pass orders {PASSWORD}'"
    start(
        "watcher",
        f"printf 'sentinel %s\\n' {lines} >c; exec redis-server c --sentinel --bind 127.0.0.1 "
        f"--port {ports['watcher']}",
    )
    until(lambda: redis.Redis("127.0.0.1", ports["watcher"]).sentinel_slaves("orders"), 60, "the Sentinel knows both")
    text, content = described(tmp_path)
    assert content["redis"] == {
        "containers": ["one", "two"],
        "engine": "podman",
        "port": {"one": ports["one"], "two": ports["two"]},
        "account": {"password": "container:--requirepass"},
        "back_within": "60s",
    }
    assert content["sentinel"] == {
        "containers": ["watcher"],
        "engine": "podman",
        "port": ports["watcher"],
        "master": "orders",
    }
    assert "# cache is left out: it says that it is in another redis cluster" in text
    done = chaosblink("check", "--platform", tmp_path / "servers.yaml")
    assert done.returncode == 0, done.stdout + done.stderr


@in_containers
def test_cluster_mode_is_refused_and_several_projects_are_offered(start):
    for project in ("shop", "other"):
        port = free_port()
        options = f"--bind 127.0.0.1 --port {port} --cluster-enabled yes --cluster-port {free_port()}"
        start(project, f"exec /usr/bin/redis-server {options}", project=project)
        until(redis.Redis("127.0.0.1", port).ping, 60, "it answers")
    done = chaosblink("describe", "--engine", "podman")
    assert (done.returncode, "--compose shop" in done.stderr, "--compose other" in done.stderr) == (2, True, True)
    done = chaosblink("describe", "--engine", "podman", "--compose", "shop")
    assert (done.returncode, "(cluster mode) is not supported" in done.stderr) == (2, True)


@in_containers
def test_postgresql_gets_the_proxys_port_for_writes_and_a_missing_standby_is_refused(start, tmp_path):
    first, second, reads, writes = (free_port() for _ in range(4))
    serve = "exec postgres -D db -k '' -h 127.0.0.1 -c fsync=off -p"
    made = 'echo "$POSTGRES_PASSWORD" >pw; initdb -N -D db -U shop -A scram-sha-256 --pwfile pw'
    account = ["--env=POSTGRES_USER=shop", f"--env=POSTGRES_PASSWORD={PASSWORD}", "--user=postgres"]
    start("db1", f"""{made}; echo '{{"ttl": 45}}' >db/patroni.dynamic.json; {serve} {first}""", *account)
    copy = f"until pg_basebackup -RN -c fast -D db -d 'host=127.0.0.1 port={first} user=shop password={PASSWORD}'"
    start("db2", f"{copy}; do sleep 1; done; {serve} {second}", "--user=postgres")
    routes = "".join(
        f"listen p{port}\\n bind 127.0.0.1:{port}\\n server db 127.0.0.1:{to}\\n"
        for port, to in ((reads, second), (writes, first))
    )
    start("entrance", f"printf '{routes}' >cfg; exec haproxy -db -n 100 -f cfg")
    until(lambda: call(POSTGRES / "pg_isready", "-h", "127.0.0.1", "-p", second), 120, "the standby runs", every=0.5)
    _, content = described(tmp_path, "--compose", "shop")
    entry = content["postgresql"]
    assert (entry["containers"], entry["service"]) == (["db1", "db2"], f"127.0.0.1:{writes}")
    assert (entry["username"], entry["back_within"]) == ("shop", "90s")
    assert entry["account"] == {"password": "container:POSTGRES_PASSWORD"}
    _, content = described(tmp_path, "--container", "db1", "--container", "db2")
    assert content["postgresql"]["service"] == [f"127.0.0.1:{first}", f"127.0.0.1:{second}"]
    described(tmp_path, "--container", "db1")
    done = chaosblink("check", "--platform", tmp_path / "servers.yaml")
    assert (done.returncode, "members that the file does not name: a standby" in done.stderr) == (2, True), done.stderr
