"""Real PostgreSQL clusters under Patroni or repmgr. Each machine is a loopback address, and db1 leads."""

import json
import shlex
import shutil
import subprocess
import threading
from collections.abc import Callable
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

import psutil
import psycopg
import pytest

from chaosblink.waiting import until
from tests.support.claims import claimed, free_port
from tests.support.servers.outcome import Outcome, within
from tests.support.servers.patroni_servers import AS_POSTGRES, BIN, PATH
from tests.support.servers.postgresql_template import as_postgres, give_to_postgres, patroni_4, template

STARTS_S, FAILS_OVER_S, FOLLOWS_S = 180, 60, 60
HBA = ("host all all 127.0.0.0/8 trust", "host replication all 127.0.0.0/8 trust")
SETTINGS = {
    "unix_socket_directories": "",
    "shared_buffers": "8MB",
    "autovacuum": "off",
    "wal_log_hints": "on",
    "wal_keep_size": "64MB",
    "dynamic_shared_memory_type": "mmap",
    "wal_retrieve_retry_interval": "2s",
}
HARMLESS = {
    "wal_level": ("replica", "logical"),
    "hot_standby_feedback": ("on", "off"),
    "wal_compression": ("on", "off"),
    "synchronous_commit": ("on", "remote_write"),
    "max_connections": (100, 120),
}
_API_TLS = {"certfile": "patroni.crt", "keyfile": "patroni.key", "cafile": "patroni.crt", "verify_client": "required"}
_ETCD_TLS = "--cert-file etcd.crt --key-file etcd.key --trusted-ca-file etcd.crt --client-cert-auth"
_CURL_TLS = "--cacert etcd.crt --cert etcd.crt --key etcd.key"
_TO_ETCD = {"protocol": "https", "cacert": "etcd.crt", "cert": "etcd.crt", "key": "etcd.key"}
_preparing = threading.Lock()


def _merged(base, changes):
    deeper = {key: _merged(base.get(key, {}), value) for key, value in changes.items() if isinstance(value, dict)}
    return {key: value for key, value in (base | changes | deeper).items() if value is not None}


def _conf(settings):
    return "".join(f"{name} = '{value}'\n" for name, value in settings.items() if value is not None)


class Cluster:
    """The running servers. A case's `then` may call any public method."""

    def __init__(self, case, folder, chance):
        self.case, self.folder, self.port = case, folder, free_port()
        self.names = [f"db{n + 1}" for n in range(case.servers)]
        self._network, self._processes, self._gone = next(claimed(range(20000, 20250))), {}, set()
        self._settings = SETTINGS | {name: chance.choice(values) for name, values in HARMLESS.items()} | case.settings
        (folder / "password").write_text("not-asked-for")
        places = {name: f"{self.host(name)}:{self.port}" for name in self.names}
        self.entry = {"processes": places, "service": list(places.values()), "start": "false"}
        self.entry |= {"pid_file": f"{folder}/{{name}}/data/postmaster.pid", "username": "postgres"}
        self.entry |= {"dbname": "postgres", "account": {"password": f"file:{folder}/password"}}

    @property
    def content(self):
        return {"postgresql": _merged(self.entry, self.case.entry)}

    def host(self, machine):
        """Return the address of db1 to db9, or of another machine whose name ends in a digit."""
        return f"127.77.{self._network % 1000}.{int(machine[-1]) + (0 if machine.startswith('db') else 10)}"

    def conninfo(self, name):
        return f"host={self.host(name)} port={self.port} user=postgres dbname=postgres connect_timeout=10"

    def sql(self, name, *statements):
        """Run statements without waiting for a standby, and return the rows of the last."""
        with psycopg.connect(self.conninfo(name), autocommit=True) as link:
            last = [link.execute(each) for each in ("SET synchronous_commit = local", *statements)][-1]
            return last.fetchall() if last.description else []

    def holds(self, name, query):
        with suppress(psycopg.Error):
            return self.sql(name, query) == [(True,)]

    def wait_for(self, name, query):
        until(lambda: self.holds(name, query), STARTS_S, f"{name}: {query}", every=1)

    def set(self, name, setting, value):
        self.sql(name, f"ALTER SYSTEM SET {setting} = '{value}'", "SELECT pg_reload_conf()")

    def run(self, command, **options):
        return as_postgres(command, self.folder, **options)

    def spawn(self, name, command, **variables):
        """Start a process. It dies with the machine with which its name begins."""
        words, variables = shlex.split(f"{AS_POSTGRES} {command}"), {"PATH": PATH, "HOME": ".", **variables}
        with (self.folder / f"{name}.log").open("a") as log:
            self._processes[name] = psutil.Popen(words, cwd=self.folder, env=variables, stdout=log, stderr=log)

    def signal(self, process, number):
        self._processes[process].send_signal(number)

    def kill(self, name):
        """Kill a machine such as db2, or one process: db2-manager, other1-etcd."""
        self._gone.add(name.removesuffix("-manager"))
        for process in [self._processes.pop(each) for each in list(self._processes) if each.startswith(name)]:
            with suppress(psutil.NoSuchProcess):
                process.kill()
            process.wait()
        with suppress(FileNotFoundError, psutil.NoSuchProcess):
            lines = (self.folder / name / "data/postmaster.pid").read_text().splitlines()
            (server := psutil.Process(abs(int(lines[0])))).suspend()
            for process in (*server.children(), server):
                with suppress(psutil.NoSuchProcess):
                    process.kill()
            subprocess.run(["ipcrm", "-m", *"".join(lines[6:7]).split()[1:]], capture_output=True, check=False)
            (self.folder / name / "data/postmaster.pid").unlink()

    def lag(self, name, megabytes):
        """Keep that much WAL from a standby, as a slow link does."""
        self._stop_senders(name)
        self.sql("db1", f"SELECT pg_logical_emit_message(true, '', repeat('x', {megabytes} << 20))")

    def commits(self, name, number):
        """Return whether a server confirms a write in time."""
        if self.holds(name, "SELECT NOT pg_is_in_recovery()"):
            with suppress(ChildProcessError, subprocess.TimeoutExpired):
                return self.run(f"psql '{self.conninfo(name)}' -c 'INSERT INTO orders VALUES ({number})'", timeout=8)
        return False

    def kill_leader(self):
        """Kill db1's machine while it has WAL that no standby has, and start it again after the failover."""
        assert self.commits("db1", 1), "the cluster takes no writes before the kill"
        self._stop_senders("%")
        self.sql("db1", "INSERT INTO orders VALUES (0)")
        self.kill("db1")
        new = within(FAILS_OVER_S, lambda: next((name for name in self.names if self.commits(name, 2)), None))
        if not new:
            return Outcome()
        lost = not self.holds(new, "SELECT 1 IN (TABLE orders)")
        return Outcome(new, self._harm(new), lost)

    def _harm(self, new):
        [(written,)] = self.sql(new, "CHECKPOINT", "SELECT pg_current_wal_flush_lsn()")
        follows = f"SELECT flushed_lsn >= '{written}' FROM pg_stat_wal_receiver WHERE status = 'streaming'"
        standbys = set(self.names) - self._gone - {new}
        if not within(FOLLOWS_S, lambda: all(self.holds(name, follows) for name in standbys)):
            return "a standby did not follow"
        self._rejoin(new)
        is_back = "SELECT pg_is_in_recovery() AND 2 IN (TABLE orders)"
        return "" if within(FOLLOWS_S, lambda: self.holds("db1", is_back)) else "db1 did not rejoin"

    def _stop_senders(self, name):
        for (pid,) in self.sql("db1", f"SELECT pid FROM pg_stat_replication WHERE application_name LIKE '{name}'"):
            psutil.Process(pid).suspend()

    def _copy(self, name):
        self.run(f"sh -c 'mkdir {name} && cp -a {template().name}/data {name}'")
        (self.folder / name / "data/pg_hba.conf").write_text("\n".join([*self.case.hba.get(name, HBA), ""]))
        if name != "db1":
            self.run(f"touch {name}/data/standby.signal")

    def _until_streaming(self):
        for name in self.names[1:]:
            self.wait_for(name, "SELECT status = 'streaming' FROM pg_stat_wal_receiver")

    def _stop(self):
        for name in (*self._processes, *(data.parent.name for data in self.folder.glob("*/data"))):
            self.kill(name)


class PatroniCluster(Cluster):
    def patronictl(self, words, **options):
        return self.run(f"patronictl -c db1/patroni.yml {words}", **options)

    def settle(self):
        """Wait until the primary's Patroni has gone through three more cycles."""
        seen = set()
        query = "SELECT max(query_start) FROM pg_stat_activity WHERE application_name ~ '^Patroni'"
        until(lambda: seen.update(self.sql("db1", query)) or len(seen) > 3, STARTS_S, "Patroni runs", every=1)

    def _start(self):
        with _preparing:
            self._packages = patroni_4() if self.case.version == 4 else ""
        if self.case.etcd_tls:
            self._certify("etcd", self.case.etcd)
        if self.case.tls:
            self._certify("patroni", self.names)
        self._start_etcd()
        if self.case.api_port != 8008:
            self.entry["patroni_api"] = self.case.api_port
        secured = _API_TLS if self.case.tls else {}
        for name in self.names:
            self._copy(name)
            written = _merged(self._configuration(name, secured), self.case.local.get(name, {}))
            (self.folder / name / "patroni.yml").write_text(json.dumps(written))
            self._start_patroni(name)
            self.wait_for("db1", "SELECT NOT pg_is_in_recovery()")
        self._until_streaming()
        self.settle()

    def _start_patroni(self, name):
        self.spawn(f"{name}-manager", f"python3 -m patroni {name}/patroni.yml", PYTHONPATH=self._packages)

    def _rejoin(self, _new):
        self._start_patroni("db1")

    def _start_etcd(self):
        def is_healthy():
            with suppress(ChildProcessError):
                return self.run(f"curl --fail --max-time 5 {login} {urls[self.case.etcd[0]]}:2379/health")

        scheme, login, secured = ("https", _CURL_TLS, _ETCD_TLS) if self.case.etcd_tls else ("http", "", "")
        urls = {machine: f"{scheme}://{self.host(machine)}" for machine in self.case.etcd}
        peers = {machine: f"http://{self.host(machine)}:2380" for machine in urls}
        for machine, url in urls.items():
            options = f"--listen-client-urls {url}:2379 --advertise-client-urls {url}:2379 {secured}"
            options += f" --listen-peer-urls {peers[machine]} --initial-advertise-peer-urls {peers[machine]}"
            options += f" --initial-cluster {','.join(map('='.join, peers.items()))}"
            self.spawn(f"{machine}-etcd", f"etcd --name {machine} {options} --heartbeat-interval 200")
        until(is_healthy, STARTS_S, "etcd has a leader", every=0.5)
        if not urls.keys() & set(self.names):
            self.entry["etcd"] = ",".join(f"{url}:2379" for url in urls.values())

    def _certify(self, product, machines):
        """Make one certificate that serves as the CA's, the servers' and the client's."""
        names = ",".join(f"IP:{self.host(name)}" for name in machines)
        key = f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {product}.key"
        self.run(f"openssl req -x509 {key} -subj /O={product} -addext subjectAltName={names} -out {product}.crt")
        for name, ending in {"ca.crt": "crt", "cert": "crt", "key": "key"}.items():
            self.entry["account"][f"{product}_{name}"] = f"file:{self.folder}/{product}.{ending}"

    def _configuration(self, name, secured):
        api, address = f"{self.host(name)}:{self.case.api_port}", f"{self.host(name)}:{self.port}"
        dynamic = {"ttl": 20, "loop_wait": 2, "retry_timeout": 9, "synchronous_mode": True}
        dynamic["postgresql"] = {"use_pg_rewind": True, "parameters": self._settings}
        login = {"authentication": {"username": "admin", "password": "not-asked-for"}}
        return {
            "scope": "shop",
            "name": name,
            "restapi": {"listen": api, "connect_address": api} | login | secured,
            "ctl": {"cacert": "patroni.crt", "certfile": "patroni.crt", "keyfile": "patroni.key"} if secured else {},
            "etcd3": {"hosts": [f"{self.host(machine)}:2379" for machine in self.case.etcd]}
            | (_TO_ETCD if self.case.etcd_tls else {}),
            "bootstrap": {"dcs": _merged(dynamic, self.case.dynamic)},
            "watchdog": {"mode": "off", "device": f"{self.folder}/no-watchdog"},
            "postgresql": {
                "listen": address,
                "connect_address": address,
                "data_dir": f"{self.folder}/{name}/data",
                "pgpass": f"{self.folder}/{name}/pgpass",
                "basebackup": {"checkpoint": "fast"},
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "copier"}},
            },
        }


class RepmgrCluster(Cluster):
    def repmgr(self, name, words):
        return self.run(f"repmgr -f {name}/repmgr.conf {words}")

    def settle(self):
        """Wait until the standbys have repmgr's latest records."""
        caught_up = "SELECT bool_and(replay_lsn >= pg_current_wal_flush_lsn()) FROM pg_stat_replication"
        within(5, lambda: self.holds("db1", caught_up))

    def _start(self):
        for name in self.names:
            self._copy(name)
            self._start_server(name)
        self._until_streaming()
        self.repmgr("db1", "primary register")
        for name in self.names[1:]:
            self.wait_for(name, "SELECT count(*) > 0 FROM repmgr.nodes")
            self.repmgr(name, f"standby register --wait-sync=60 --upstream-node-id={self._upstream(name)[-1]}")
        if self.case.witness:
            self.run("initdb --no-sync --auth trust --username postgres --wal-segsize 1 witness9/data")
            self._start_server("witness9", synchronous_standby_names="")
            self.repmgr("witness9", f"witness register -d '{self.conninfo('db1')}' -h {self.host('db1')}")
        for name in (*self.names, *["witness9"] * self.case.witness):
            self.spawn(f"{name}-manager", f"repmgrd -f {name}/repmgr.conf --daemonize=false -p {name}/repmgrd.pid")
        for name in self.names[1:]:
            self.wait_for(name, "SELECT repmgr.get_upstream_last_seen() >= 0")

    def _upstream(self, name):
        return self.case.upstream.get(name, "db1")

    def _start_server(self, name, **more):
        own = {"listen_addresses": self.host(name), "port": self.port, "shared_preload_libraries": "repmgr"}
        own["primary_conninfo"] = f"{self.conninfo(self._upstream(name))} application_name={name}"
        (self.folder / name / "data/postgresql.conf").write_text(_conf(own | self._settings | more))
        file, data = self.folder / name / "repmgr.conf", self.folder / name / "data"
        start = f"pg_ctl start -D {data} -l {self.folder}/{name}.log -o --listen_addresses={self.host(name)}"
        usual = {"node_id": name[-1], "node_name": name, "conninfo": self.conninfo(name), "data_directory": data}
        usual |= {"failover": "automatic", "reconnect_attempts": 3, "reconnect_interval": 2, "pg_bindir": BIN}
        usual |= {"promote_command": f"{BIN}/repmgr standby promote -f {file}", "service_start_command": start}
        usual |= {"follow_command": f"{BIN}/repmgr standby follow -f {file} --upstream-node-id=%n"}
        file.write_text(_conf(usual | self.case.conf | self.case.local.get(name, {})).replace("{file}", str(file)))
        self.run(start)

    def _rejoin(self, new):
        """Do what repmgr's manual tells the operator to do."""
        self.wait_for(new, f"SELECT type = 'primary' FROM repmgr.nodes WHERE node_name = '{new}'")
        try:
            self.run("postgres --single -F -D db1/data postgres", input="")
            own = f"--config-archive-dir={self.folder}"  # by default, all clusters would share one
            self.repmgr("db1", f"node rejoin -d '{self.conninfo(new)}' --force-rewind --no-wait {own}")
        except ChildProcessError as error:
            (self.folder / "rejoin.log").write_text(str(error))


@dataclass
class _Case:
    name: str
    sound: bool = False
    servers: int = 2
    settings: dict = field(default_factory=dict)
    """PostgreSQL's settings on all servers."""
    local: dict = field(default_factory=dict)
    """By server, what is merged into its patroni.yml or repmgr.conf. None removes a key."""
    hba: dict = field(default_factory=dict)
    """By server, the lines of its pg_hba.conf. Every client comes from 127.0.0.1."""
    entry: dict = field(default_factory=dict)
    """What is merged into the platform file's entry."""
    then: Callable | None = None
    """What happens to the running `Cluster` before `conformance` is asked."""

    @contextmanager
    def running(self, folder, chance):
        if missing := [name for name in self.programs if not shutil.which(name, path=PATH)]:
            pytest.skip(f"needs {' and '.join(missing)}")
        with _preparing:
            template()
        give_to_postgres(folder)
        cluster = self.cluster(self, folder, chance)
        try:
            cluster._start()
            if self.then:
                self.then(cluster)
                cluster.settle()
            yield cluster
        finally:
            cluster._stop()


@dataclass
class Patroni(_Case):
    """By default, it has synchronous_mode and use_pg_rewind."""

    version: int = 3
    dynamic: dict = field(default_factory=dict)
    etcd: tuple = ("other1",)
    """The machines of etcd's members."""
    api_port: int = 8008
    tls: bool = False
    """Whether the API demands TLS and a client certificate."""
    etcd_tls: bool = False
    """Whether etcd does."""
    cluster, programs = PatroniCluster, ("postgres", "patroni", "etcd")

    @property
    def product(self):
        return f"Patroni {self.version}"


@dataclass
class Repmgr(_Case):
    """By default, it is asynchronous, and the platform file accepts that."""

    entry: dict = field(default_factory=lambda: {"may_lose": "5s"})
    conf: dict = field(default_factory=dict)
    """Lines of every repmgr.conf, in which `{file}` is its path."""
    upstream: dict = field(default_factory=dict)
    witness: bool = False
    """Whether there is a witness, on the machine witness9."""
    cluster, product, programs = RepmgrCluster, "repmgr", ("postgres", "repmgrd")
