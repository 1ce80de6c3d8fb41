"""Real servers on loopback that a fake API lists as pods, and the check before the first fault."""

import os
import shutil
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path

import psycopg
import pytest
import redis
import yaml
from click.testing import CliRunner

from chaosblink.cli import main
from chaosblink.components import tls
from chaosblink.platforms.kubernetes import lease, names
from chaosblink.platforms.kubernetes.api import api_for_context
from chaosblink.runs import preflight as tried
from chaosblink.system.environment import PLATFORM_FILE_VARIABLE
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.described.shop import box
from tests.support.kubernetes.fake_api import CONTEXT
from tests.support.servers.loopback import as_postgres

LEADER, FOLLOWER, SERVICE = "127.0.0.11", "127.0.0.12", "127.0.0.13"
ACL = "user app on >theirs ~chaos:* +role +info +rpush +lrange +del"


def start(stack, command):
    process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    stack.callback(process.terminate)


@pytest.fixture
def check(shop, monkeypatch, tmp_path):
    """Return a function that runs the command on some entries as the suite's pod would."""
    for variable in (tls.TRUSTED_CA_VARIABLE, tls.BY_ADDRESS_VARIABLE, tls.CLIENT_CERT_VARIABLE):
        monkeypatch.setenv(variable, "")
    monkeypatch.setattr("chaosblink.platforms.kubernetes.target.connect", lambda _: api_for_context(CONTEXT))
    monkeypatch.setattr("chaosblink.platforms.kubernetes.target._last_opened", {})
    monkeypatch.setattr(names, "VOLUME_PATH", tmp_path)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setenv(PLATFORM_FILE_VARIABLE, str(shop.file))
    shop.file.with_name("granted").touch()
    monkeypatch.setattr(names, "in_pod", lambda: True)
    monkeypatch.setattr(lease, "hold_lease", lambda *_: ExitStack())
    monkeypatch.setattr(tried, "STEADY_WITHIN_S", 0.01)
    monkeypatch.setattr("chaosblink.runs.rule_verdicts.SETTLES_WITHIN_S", 0.01)
    status = {"hostIP": "127.0.0.1", "conditions": [{"type": "Ready", "status": "True"}]}
    shop.api.objects["/api/v1/namespaces/chaosblink/pods"] = {
        "items": [{"spec": {"nodeName": "worker"}, "status": status}]
    }

    def checked(code, command="check", **entries):
        shutil.rmtree(tmp_path / "accounts", ignore_errors=True)
        shop.file.write_text(yaml.safe_dump({kind: {"namespace": "shop"} | entry for kind, entry in entries.items()}))
        result = CliRunner().invoke(main, [*command.split(), "--context", CONTEXT, "--platform", str(shop.file)])
        assert result.exit_code == code, result.output
        return result.output

    return checked


@pytest.fixture(scope="module")
def postgresql():
    """A primary and a standby on one port; yields a function that runs SQL on the primary, and the port."""
    folder, port = Path(tempfile.mkdtemp()), free_port()
    if os.getuid() == 0:
        shutil.chown(folder, "postgres")

    def sql(statement, host=LEADER):
        with psycopg.connect(host=host, port=port, user="clerk", dbname="postgres", autocommit=True) as link:
            cursor = link.execute(statement)
            return cursor.fetchall() if cursor.description else None

    def serve(name, address):
        settings = [f"--port={port}", f"--listen_addresses={address}", "--unix_socket_directories=", "--fsync=off"]
        settings.append("--wal_level=logical")
        start(stack, as_postgres(["postgres", "-D", folder / name, *settings]))
        until(lambda: sql("SELECT 1", address), 60, "PostgreSQL answers")

    with ExitStack() as stack:
        stack.callback(shutil.rmtree, folder)
        subprocess.run(
            as_postgres(["initdb", "-D", folder / "a", "-U", "clerk", "-A", "trust", "-N"]), check=True, cwd=folder
        )
        rules = "host all guest 127.0.0.0/8 scram-sha-256\nhost all,replication all 127.0.0.0/8 trust\n"
        (folder / "a/pg_hba.conf").write_text(rules)
        serve("a", LEADER)
        copy = ["pg_basebackup", "-D", folder / "b", "-h", LEADER, "-p", str(port), "-U", "clerk", "-RN", "-c", "fast"]
        subprocess.run(as_postgres(copy), check=True)
        serve("b", FOLLOWER)
        until(lambda: sql("SELECT 1 FROM pg_stat_wal_receiver", FOLLOWER), 60, "the standby follows")
        yield sql, port


@pytest.fixture
def orders(shop, postgresql):
    sql, port = postgresql
    for name, address in (("rw", LEADER), ("ro", FOLLOWER)):
        shop.pod(f"orders-{name}", "StatefulSet orders", {"orders": ""}, box("db"), address=address)
        shop.service(name, None, {port: port}, address)
    shop.secret("app", "password", user="clerk")
    entry = {"selector": "orders", "port": port, "service": f"rw:{port}", "secret": "app", "dbname": "postgres"}
    yield entry | {"keys": {"username": "user"}}
    assert sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'") == []


@pytest.fixture(scope="module")
def redis_ha(tmp_path_factory):
    """A master and a Sentinel that demand client certificates. The Sentinel names the master by a second address."""
    folder, ports = tmp_path_factory.mktemp("redis"), (free_port(), free_port())
    crt, key = folder / "tls.crt", folder / "tls.key"
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=cache"
    subprocess.run([*request.split(), "-keyout", key, "-out", crt], check=True, capture_output=True)
    both = f"port 0\ndir {folder}\ntls-cert-file {crt}\ntls-key-file {key}\ntls-ca-cert-file {crt}\ntls-replication yes"
    server = f'bind {LEADER} {SERVICE}\nsave ""\nrequirepass own\n{ACL}\n{ACL.replace("app", "keeper")} -del'
    watcher = f"bind {LEADER}\nsentinel monitor mymaster {SERVICE} {ports[0]} 1\nsentinel auth-pass mymaster own"
    watcher += "\nsentinel down-after-milliseconds mymaster 60000\nuser default off\nuser asker on >theirs +@all"
    secured = {
        "ssl": True,
        "ssl_cert_reqs": "none",
        "ssl_check_hostname": False,
        "ssl_certfile": crt,
        "ssl_keyfile": key,
    }
    master = redis.Redis(LEADER, ports[0], password="own", **secured)
    with ExitStack() as stack:
        for port, text, more in zip(ports, (server, watcher), ([], ["--sentinel"]), strict=True):
            (folder / f"{port}.conf").write_text(f"{both}\ntls-port {port}\n{text}\n")
            start(stack, ["redis-server", folder / f"{port}.conf", *more])
        for link in (master, redis.Redis(LEADER, ports[1], username="asker", password="theirs", **secured)):
            until(link.ping, 60, "it answers")
        yield master, ports, {"crt": crt.read_text(), "key": key.read_text()}


@pytest.fixture
def cache(shop, redis_ha):
    master, ports, files = redis_ha
    master.flushall()
    shop.pod("cache-0", "StatefulSet cache", {"cache": ""}, box("redis"), address=LEADER)
    shop.secret("cache", password="theirs")
    shop.secret("tls", **files)
    keys = {"ca.crt": "tls/crt", "tls.crt": "tls/crt", "tls.key": "tls/key"}
    own = {"selector": "cache", "secret": "cache"}
    return {
        "redis": own | {"port": ports[0], "username": "app", "keys": keys},
        "sentinel": own | {"port": ports[1], "username": "asker"},
    }
