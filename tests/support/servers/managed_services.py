"""Real servers behind HAProxy on loopback, as a provider offers them: the suite learns only the proxy's address."""

import os
import shutil
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

import psycopg
import redis

from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.servers.redis_servers import PASSWORD
from tests.support.user_commands import call

POSTGRESQL = max(Path("/usr/lib/postgresql").glob("*/bin"), default=None)
AS_OWNER = [] if os.geteuid() else ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
"""PostgreSQL refuses to run as root."""
PROXY = """
defaults
  timeout connect 5s
  timeout client 10m
  timeout server 10m
listen service
  bind 127.0.0.1:{endpoint}
  default-server check inter 200ms fall 1 rise 1
  server first 127.0.0.1:{first}
  server second 127.0.0.1:{second} {second_is}
"""


def _started(stack, log, *words):
    process = subprocess.Popen([*map(str, words)], stdout=stack.enter_context(log.open("w")), stderr=subprocess.STDOUT)
    stack.callback(process.wait)
    stack.callback(process.terminate)
    return process


def _proxy(stack, folder, first, second, second_is="backup"):
    endpoint = free_port()
    (folder / "haproxy.cfg").write_text(
        PROXY.format(endpoint=endpoint, first=first, second=second, second_is=second_is)
    )
    _started(stack, folder / "haproxy.log", "haproxy", "-n", 200, "-db", "-f", folder / "haproxy.cfg")
    return endpoint


def _ask(port, query):
    with psycopg.connect(host="127.0.0.1", port=port, user="app", password=PASSWORD, dbname="postgres") as link:
        return link.execute(query).fetchone()


@contextmanager
def postgresql():
    """Yield the entry of a primary with a synchronous standby, and a script that kills it and promotes the standby."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (folder / "password").write_text(PASSWORD)
        if AS_OWNER:
            shutil.chown(folder, 65534)
        first, second = free_port(), free_port()

        def run(program, *arguments):
            call(*AS_OWNER, POSTGRESQL / program, *arguments, cwd=folder, env={"PGPASSWORD": PASSWORD, **os.environ})

        def start(name, port, *settings):
            options = [f"--{each}" for each in (f"port={port}", "listen_addresses=127.0.0.1", "fsync=off", *settings)]
            words = [*AS_OWNER, POSTGRESQL / "postgres", "-D", folder / name, "-k", "", *options]
            server = _started(stack, folder / f"{name}.log", *words)
            stack.callback(server.send_signal, 3)  # an immediate shutdown waits for no client
            until(lambda: _ask(port, "SELECT 1"), 60, f"{name} answers")
            return server

        run("initdb", "-D", "first", "-U", "app", "--pwfile=password", "--auth=password", "--no-sync", "--no-locale")
        primary = start("first", first, "synchronous_standby_names=*")
        run("pg_basebackup", "-D", "second", "-h", "127.0.0.1", "-p", first, "-U", "app", "-RN", "-c", "fast")
        start("second", second, "synchronous_standby_names=*")
        run("pg_basebackup", "-D", "third", "-h", "127.0.0.1", "-p", second, "-U", "app", "-RN", "-c", "fast")
        start("third", free_port())  # keeps commits synchronous after the failover
        endpoint = _proxy(stack, folder, first, second)
        streams = "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'"
        until(lambda: _ask(endpoint, streams) is not None, 60, "the standby confirms commits")
        promote = " ".join([*AS_OWNER, f"{POSTGRESQL}/pg_ctl promote -D {folder}/second"])
        script = f"kill -KILL {primary.pid} $(pgrep -P {primary.pid}); cd /; {promote}\n"
        account = {"password": f"file:{folder}/password"}
        yield {"endpoint": f"localhost:{endpoint}", "username": "app", "dbname": "postgres", "account": account}, script


@contextmanager
def redis_pair(folder, replicated=True):
    """Yield the entry of two servers, the first one's process, and a client of the second.

    If they are not `replicated`, both lead and the proxy uses them in turn.
    """
    with ExitStack() as stack:
        ports = free_port(), free_port()
        both = ["--bind", "127.0.0.1", "--save", "", "--dir", folder, "--repl-diskless-sync-delay", 0]
        first, _ = (_started(stack, folder / f"{port}.log", "redis-server", "--port", port, *both) for port in ports)
        second = stack.enter_context(redis.Redis("127.0.0.1", ports[1]))
        until(lambda: all(redis.Redis("127.0.0.1", port).ping() for port in ports), 60, "both answer")
        if replicated:
            second.replicaof("127.0.0.1", ports[0])
            until(lambda: second.info()["master_link_status"] == "up", 60, "the replica follows")
        endpoint = _proxy(stack, folder, *ports, second_is="backup" if replicated else "")
        until(redis.Redis("127.0.0.1", endpoint).ping, 60, "the proxy answers")
        yield {"endpoint": f"127.0.0.1:{endpoint}"}, first, second
