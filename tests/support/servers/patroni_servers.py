"""Two real PostgreSQL servers under Patroni, with etcd and PgPool, as processes on loopback or on test machines."""

import json
import os
import shlex
import shutil
import signal
import subprocess
import tempfile
import venv
from contextlib import contextmanager, suppress
from pathlib import Path

import httpx
import psutil
import psycopg

from chaosblink.waiting import until
from tests.support.claims import free_port

NAMES = ("db1", "db2")
BIN = max(Path("/usr/lib/postgresql").glob("*/bin"), default="/usr/bin")
PATH = f"{BIN}:/usr/sbin:/usr/bin:/bin"
MISSING = [name for name in ("postgres", "patroni", "etcd", "pgpool") if not shutil.which(name, path=PATH)]
AS_POSTGRES = "" if os.geteuid() else "setpriv --reuid postgres --regid postgres --init-groups"
START = f"""cd "$(dirname "$0")"; echo $$ >"$1.pid"; log=$1.log; shift
HOME=. PYTHONPATH=$PWD/packages PATH={PATH} exec {AS_POSTGRES} "$@" >>"$log" 2>&1
"""


class Servers:
    def __init__(self, folder, programs=BIN):
        self.folder, self.service = folder, free_port()
        self.ports, self.apis = ({name: free_port() for name in NAMES} for _ in range(2))
        self.hosts, self.inside = dict.fromkeys(("etcd", *NAMES), "127.0.0.1"), {}
        (folder / "start.sh").write_text(START.replace(str(BIN), str(programs), 1))
        (folder / "password").write_text("not-asked-for")

    @property
    def entry(self):
        """The entry of a platform file."""
        return {
            "processes": {name: f"127.0.0.1:{port}" for name, port in self.ports.items()},
            "pid_file": [f"{self.folder}/{{name}}.pid", f"{self.folder}/{{name}}/postmaster.pid"],
            "start": f"sh {self.folder}/start.sh {{name}} python3 -m patroni {{name}}.yaml",
            "service": f"127.0.0.1:{self.service}",
            "username": "postgres",
            "dbname": "postgres",
            "account": {"password": f"file:{self.folder}/password"},
            "back_within": "90s",
            "may_lose": "5s",
            "log": f"{self.folder}/{{name}}.log",
        }

    def start(self, version="", **dynamic):
        """A `version` of Patroni comes from PyPI, and uses the libraries of the installed one."""
        if version:
            into = ["--quiet", "--no-deps", "--target", str(self.folder / "packages")]
            venv.create(self.folder / "pip", with_pip=True)  # tox's environments have none
            subprocess.run([self.folder / "pip/bin/pip", "install", *into, f"patroni=={version}"], check=True)
        etcd, peers = (f"http://{self.hosts['etcd']}:{free_port()}" for _ in range(2))
        urls = f"--listen-client-urls={etcd} --advertise-client-urls={etcd} --listen-peer-urls={peers}"
        self._start("etcd", f"etcd {urls} --initial-advertise-peer-urls={peers} --initial-cluster=default={peers}")
        for name in NAMES:
            api, address = f"127.0.0.1:{self.apis[name]}", f"{self.hosts[name]}:{self.ports[name]}"
            servers = {"use_pg_rewind": True, "parameters": {"unix_socket_directories": "", "max_connections": 150}}
            settings = {
                "scope": "test",
                "name": name,
                "restapi": {"listen": api, "connect_address": api},
                "etcd3": {"hosts": etcd.removeprefix("http://")},
                "bootstrap": {
                    "dcs": {"loop_wait": 2, "retry_timeout": 8, "postgresql": servers, **dynamic},
                    "initdb": ["data-checksums", "no-sync"],
                    "pg_hba": ["host all,replication all samenet trust"] if self.inside else [],
                },
                "postgresql": {
                    "listen": address,
                    "connect_address": address,
                    "data_dir": str(self.folder / name),
                    "pgpass": str(self.folder / f"{name}.pgpass"),
                    "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "copy"}},
                },
            }
            (self.folder / f"{name}.yaml").write_text(json.dumps(settings))
            self._start(name, f"python3 -m patroni {name}.yaml")

    def until_synchronous(self):
        def is_synchronous():
            with suppress(httpx.HTTPError):
                return "sync_standby" in httpx.get(f"http://127.0.0.1:{self.apis['db1']}/cluster", trust_env=False).text

        until(is_synchronous, 180, "a standby is synchronous", every=1)

    def configure(self, ttl, retries):
        """Set Patroni's `ttl`, and start a PgPool that gives up on a server after so many seconds."""
        until(lambda: sorted(map(self._is_standby, self.ports.values())) == [0, 1], 180, "one leads", every=1)
        httpx.patch(f"http://127.0.0.1:{self.apis['db1']}/config", json={"ttl": ttl}, trust_env=False, timeout=30)
        saved = [self.folder / name / "patroni.dynamic.json" for name in NAMES]
        until(lambda: all(json.loads(each.read_text()).get("ttl") == ttl for each in saved), 60, "both know the ttl")
        self.end("pgpool", signal.SIGINT)
        lines = [
            f"backend_hostname{n}='127.0.0.1'\nbackend_port{n}={port}" for n, port in enumerate(self.ports.values())
        ]
        lines += [
            f"{name}='{self.folder}'" for name in ("socket_dir", "unix_socket_directories", "pcp_socket_dir", "logdir")
        ]
        lines += [f"{name}_user='postgres'" for name in ("sr_check", "health_check")]
        lines += [
            f"{name}=off" for name in ("failover_on_backend_error", "load_balance_mode", "enable_shared_relcache")
        ]
        lines += ["backend_clustering_mode='streaming_replication'", "listen_addresses='127.0.0.1'", "pool_passwd=''"]
        lines += [f"port={self.service}", f"pcp_port={free_port()}", f"pid_file_name='{self.folder}/own.lock'"]
        lines += ["num_init_children=50", "max_pool=1", "health_check_period=1", f"health_check_max_retries={retries}"]
        (self.folder / "pgpool.conf").write_text("\n".join([*lines, ""]))
        (self.folder / "pcp.conf").touch()
        self._start("pgpool", f"pgpool -n -D -f {self.folder}/pgpool.conf -F {self.folder}/pcp.conf")
        until(lambda: self._is_standby(self.service) == 0, 60, "PgPool leads to the primary", every=1)

    def _is_standby(self, port):
        """Return 1 for a standby that streams, 0 for a primary, and otherwise -1."""
        role = (
            "SELECT CASE WHEN pg_is_in_recovery() THEN (SELECT 2 * count(*) - 1 FROM pg_stat_wal_receiver) ELSE 0 END"
        )
        with (
            suppress(psycopg.Error),
            psycopg.connect(f"host=127.0.0.1 port={port} user=postgres connect_timeout=5") as link,
        ):
            return link.execute(role).fetchone()[0]
        return -1

    def _start(self, name, command):
        words = ["setsid", "-f", "sh", self.folder / "start.sh", name, *shlex.split(command)]
        subprocess.run([*self.inside.get(name, ()), *words], check=True)

    def end(self, name, how):
        """End a server. PgPool and PostgreSQL must remove their shared memory themselves."""
        with suppress(FileNotFoundError, psutil.NoSuchProcess):
            process = psutil.Process(int((self.folder / f"{name}.pid").read_text().split()[0]))
            process.send_signal(how)
            process.wait(60)


@contextmanager
def on_loopback(version="", programs=BIN, **dynamic):
    with _servers(programs) as servers:
        servers.start(version, **dynamic)
        yield servers


@contextmanager
def on_machines(machines):
    """Yield the entry of two servers whose APIs can be reached only from their own machines."""
    places = {"db1": "r1", "db2": "r2", "etcd": "r3"}
    with _servers(BIN) as servers:
        servers.hosts = {name: machines.addresses[place] for name, place in places.items()}
        servers.inside = {name: machines.inside(place) for name, place in places.items()}
        servers.ports, servers.apis = dict.fromkeys(NAMES, 5432), dict.fromkeys(NAMES, 8008)
        servers.start()
        yield {key: value for key, value in servers.entry.items() if key != "processes"} | {
            "machines": ["r1", "r2"],
            "ssh_config": str(machines.folder / "ssh_config"),
            "service": f"{servers.hosts['db1']}:5432",
        }


@contextmanager
def _servers(programs):
    with tempfile.TemporaryDirectory() as folder:
        if AS_POSTGRES:
            shutil.chown(folder, "postgres")
        servers = Servers(Path(folder), programs)
        try:
            yield servers
        finally:
            for name in NAMES:
                servers.end(name, signal.SIGKILL)
                servers.end(f"{name}/postmaster", signal.SIGQUIT)
            servers.end("pgpool", signal.SIGINT)
            servers.end("etcd", signal.SIGKILL)
