"""Real PostgreSQL servers with streaming replication and no failover manager, as processes on loopback."""

import shlex
import shutil
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

import psycopg

from tests.support.claims import free_port
from tests.support.servers.patroni_servers import AS_POSTGRES, BIN
from tests.support.user_commands import call

SETTINGS = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_buffers = 16MB
wal_log_hints = on
autovacuum = off
wal_level = logical
archive_mode = on
log_statement = all
log_line_prefix = '[%a] '
"""


def sql(port, *statements):
    """Run statements as the superuser, and return the rows of the last."""
    with psycopg.connect(host="127.0.0.1", port=port, user="postgres", autocommit=True) as link:
        last = [link.execute(each) for each in ("SET synchronous_commit = local", *statements)][-1]
        return last.fetchall() if last.description else []


class Servers:
    def __init__(self, folder, count):
        self.folder, self.ports = folder, {f"db{n + 1}": free_port() for n in range(count)}
        (folder / "password").write_text("not-asked-for")
        self.account = {
            "username": "postgres",
            "dbname": "postgres",
            "account": {"password": f"file:{folder}/password"},
        }
        self.entry = self.account | {
            "processes": {name: f"127.0.0.1:{port}" for name, port in self.ports.items()},
            "pid_file": f"{folder}/{{name}}/postmaster.pid",
            "start": "false",
            "service": f"127.0.0.1:{self.ports['db1']}",
        }

    def run(self, command):
        return call(*shlex.split(f"{AS_POSTGRES} {BIN}/{command}"), cwd=self.folder)

    def control(self, name, verb):
        self.run(f"pg_ctl {verb} -D {name} -l {name}.log -o '-p {self.ports[name]}'")

    def sql(self, name, *statements):
        return sql(self.ports[name], *statements)

    def set(self, name, setting, value="DEFAULT"):
        self.sql(name, f"ALTER SYSTEM SET {setting} = {value}", "SELECT pg_reload_conf()")


@contextmanager
def on_loopback(count=2, settings=""):
    with tempfile.TemporaryDirectory() as folder:
        if AS_POSTGRES:
            shutil.chown(folder, "postgres")
        servers = Servers(Path(folder), count)
        try:
            servers.run("initdb --no-sync --auth trust --username postgres --wal-segsize 1 db1")
            (servers.folder / "db1/postgresql.conf").write_text(SETTINGS + settings)
            servers.control("db1", "start")
            for name in list(servers.ports)[1:]:
                source = f"host=127.0.0.1 port={servers.ports['db1']} user=postgres application_name={name}"
                servers.run(f"pg_basebackup --no-sync --checkpoint fast -R -D {name} -d '{source}'")
                servers.control(name, "start")
            yield servers
        finally:
            for name in servers.ports:
                stop = shlex.split(f"{AS_POSTGRES} {BIN}/pg_ctl stop -m immediate -D {name}")
                subprocess.run(stop, cwd=folder, capture_output=True, check=False)
