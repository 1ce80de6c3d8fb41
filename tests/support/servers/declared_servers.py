"""Builds a Sentinel set or a Vault cluster on loopback from a few declared lines.

`settings` maps a server's name, or its kind, to more configuration. `then` lists steps such as `r2 r3: kill`, which run
once the servers have met. Texts may use `$r1` for a server's port, `$closed` for an unused one, `$name` and `$folder`.
"""

import json
import os
import shlex
import signal
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from string import Template

import httpx
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from chaosblink.components.tls import context_trusting
from chaosblink.waiting import Timeout, repeating_in_background, until
from tests.support.claims import free_port
from tests.support.servers.vault_servers import BAO
from tests.support.user_commands import call

HOST = "127.0.0.1"
KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


class _Declared:
    def __init__(self, folder, kinds, settings=None, then=(), entries=None, tls=False):
        self.folder, self.kinds, self.tls, self.processes = folder, kinds, tls, {}
        self.settings, self.then, self.entries = settings or {}, then, entries or {}
        self.harmless = {}
        """Settings that the declared ones override."""
        self.names = [name for names in kinds.values() for name in names]
        self.ports = {name: free_port() for name in (*self.names, "closed")}

    def named(self, words):
        return [name for word in words.split() for name in self.kinds.get(word, [word])]

    def filled(self, text, name=""):
        return Template(text).safe_substitute(self.ports, folder=self.folder, name=name)

    def settings_of(self, name):
        return [more for words, more in (*self.harmless.items(), *self.settings.items()) if name in self.named(words)]

    def entry(self, kind, **more):
        own = json.loads(self.filled(json.dumps(self.entries.get(kind, {}))))
        left_out = own.pop("without", ())
        servers = {name: f"{HOST}:{self.ports[name]}" for name in self.kinds[kind] if name not in left_out}
        return {"processes": servers, "pid_file": f"{self.folder}/{{name}}.pid", "start": "false"} | more | own

    @contextmanager
    def running(self):
        with ExitStack() as self.stack:
            if self.tls:
                options = "-days 3650 -subj /CN=ca -addext keyUsage=keyCertSign -keyout ca.key -out ca.crt"
                call(*f"openssl req -x509 {KEY} {options}".split(), cwd=self.folder)
            for name in self.names:
                (self.folder / name).mkdir()
            for name in (*self.names, "client") if self.tls else ():
                self.certify(name, 365)
            self.set_up()
            self.do(*self.then)
            yield self

    def do(self, *steps):
        for step in steps:
            words, _, command = step.partition(": ")
            for name in self.named(words):
                verb, *arguments = shlex.split(self.filled(command, name))
                if verb in ("kill", "start", "freeze", "hup", "certify", "sh"):
                    getattr(self, verb)(name, *arguments)
                else:
                    self.send(name, verb, *arguments)

    def start(self, name):
        with (self.folder / f"{name}.log").open("a") as log:
            process = subprocess.Popen(self.command(name), cwd=self.folder / name, stdout=log, stderr=log)
        self.processes[name] = self.stack.enter_context(process)
        self.stack.callback(process.kill)
        (self.folder / f"{name}.pid").write_text(str(process.pid))
        until(lambda: process.poll() is not None or self.answers(name), 90, f"{name} answers")
        assert process.poll() is None, (self.folder / f"{name}.log").read_text()

    def kill(self, name):
        self.processes[name].kill()
        self.processes[name].wait()

    def freeze(self, name):
        self.processes[name].send_signal(signal.SIGSTOP)

    def hup(self, name):
        self.processes[name].send_signal(signal.SIGHUP)

    def sh(self, name, script):
        call("sh", "-ec", script, cwd=self.folder / name)

    def certify(self, name, days):
        options = f"-subj /CN={name} -addext subjectAltName=DNS:localhost,IP:{HOST} -keyout {name}.key -out request"
        call(*f"openssl req -new {KEY} {options}".split(), cwd=self.folder)
        options = f"-CA ca.crt -CAkey ca.key -copy_extensions copy -days {days} -out {name}.crt"
        call(*f"openssl x509 -req -in request {options}".split(), cwd=self.folder)


class SentinelSet(_Declared):
    """The servers r1, r2, ... and the Sentinels s1, s2, ...; `logins` has a kind's user and password."""

    def __init__(self, folder, servers=3, sentinels=3, quorum=2, logins=None, watch=f"{HOST} $r1", **declared):
        kinds = {"redis": _numbered("r", servers), "sentinel": _numbered("s", sentinels)}
        super().__init__(folder, kinds, **declared)
        self._links = {}
        self.logins, self.monitor = logins or {}, f"sentinel monitor mymaster {watch} {quorum}"
        if self.tls:  # an account with certificates needs a password too
            self.logins = {"redis": ("default", "not-asked-for")} | self.logins

    def command(self, name):
        return ["redis-server", self.folder / f"{name}.conf", *(["--sentinel"] if name[0] == "s" else [])]

    def send(self, name, *words):
        if name not in self._links:
            self._links[name] = self.stack.enter_context(self._client(name))
        return self._links[name].execute_command(*words)

    def _client(self, name):
        user, password = self.logins.get("sentinel" if name[0] == "s" else "redis", (None, None))
        files = {"ssl_ca_certs": "ca.crt", "ssl_certfile": "client.crt", "ssl_keyfile": "client.key"}
        options = {key: str(self.folder / file) for key, file in files.items()} | {"ssl": self.tls, "protocol": 2}
        options |= {"socket_timeout": 5, "retry": Retry(NoBackoff(), 0), "decode_responses": True}
        return redis.Redis(HOST, self.ports[name], username=user, password=password, **options)

    def answers(self, name):
        return self.send(name, "INFO")

    def set_up(self):
        """Wait until the servers have met, but go on without that, which may be the declared mistake."""
        for name in self.names:
            (self.folder / f"{name}.conf").write_text(self.filled("\n".join(self._lines(name)), name) + "\n")
        servers, sentinels = self.kinds.values()
        for names, has_met in ((servers, self._is_linked), (sentinels, self._knows_all)):
            for name in names:
                self.start(name)
            with suppress(Timeout):
                until(lambda: all(map(has_met, names)), 12, "they have met", every=0.3)  # noqa: B023

    def _is_linked(self, name):
        info = self.send(name, "INFO")
        return info.get("master_link_status", "up") == "up" and not info["aof_rewrite_in_progress"]

    def _knows_all(self, name):
        return self.send(name, "INFO")["master0"]["sentinels"] >= len(self.kinds["sentinel"])

    def _lines(self, name):
        yield f"bind {HOST}\nport {0 if self.tls else self.ports[name]}"
        if self.tls:
            yield f"tls-port {self.ports[name]}\ntls-replication yes\ntls-ca-cert-file $folder/ca.crt"
            yield "tls-cert-file $folder/$name.crt\ntls-key-file $folder/$name.key"
        if name[0] == "s":
            yield self.monitor
            yield "sentinel down-after-milliseconds mymaster 3000\nsentinel failover-timeout mymaster 4000"
        else:
            yield "repl-diskless-sync-delay 0\nappendonly yes\nmin-replicas-to-write 1"
            yield "" if name == "r1" else f"replicaof {HOST} $r1"
        yield from (line for lines in self.settings_of(name) for line in lines)

    def content(self):
        content = {kind: self.entry(kind) for kind, names in self.kinds.items() if names}
        for kind, (user, password) in self.logins.items():
            (self.folder / f"{kind}-password").write_text(password)
            content[kind] |= {"username": user, "account": {"password": f"file:{self.folder}/{kind}-password"}}
        if self.tls:
            files = {"ca.crt": "ca.crt", "tls.crt": "client.crt", "tls.key": "client.key"}
            content["redis"]["account"].update({k: f"file:{self.folder}/{v}" for k, v in files.items()})
        return content

    def write(self, key="order"):
        """Write to the master that a Sentinel names, and return that server; empty if none takes the write."""
        for sentinel in self.kinds["sentinel"]:
            with suppress(redis.RedisError, TypeError, StopIteration):
                _, port = self.send(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
                name = next(name for name in self.kinds["redis"] if self.ports[name] == int(port))
                self.send(name, "SET", key, 1)
                return name
        return ""


class VaultCluster(_Declared):
    """The OpenBao servers v1, v2, ...; a step's command is one of `bao`, and settings are merged into the JSON file."""

    def __init__(self, folder, servers=3, non_voters=(), seal="static", **declared):
        super().__init__(folder, {"vault": _numbered("v", servers)}, **declared)
        self.non_voters, self.seal, self.token, self.key = non_voters, seal, "", ""
        self.ports |= {f"{name}_raft": free_port() for name in self.names}

    def url(self, name):
        return f"http{'s' * self.tls}://{HOST}:{self.ports[name]}"

    def command(self, name):
        return [BAO, "server", "-config", self.folder / f"{name}.json"]

    def send(self, name, *words):
        own = {"BAO_ADDR": self.url(name), "BAO_TOKEN": self.token, "HOME": str(self.folder)}
        return call(BAO, *words, env=own | ({"BAO_CACERT": f"{self.folder}/ca.crt"} if self.tls else {}))

    def ask(self, name, path, within=60, **body):
        options = {"json": body or None, "headers": {"X-Vault-Token": self.token}, "timeout": within}
        answer = self.client.request("POST" if body else "GET", f"{self.url(name)}/v1/{path}", **options)
        return answer.raise_for_status().json() if answer.status_code != 204 else True

    def answers(self, name):
        return self.ask(name, "sys/seal-status")

    def set_up(self):
        ca = self.folder / "ca.crt"
        options = {"trust_env": False, "limits": httpx.Limits(max_keepalive_connections=0)}
        self.client = self.stack.enter_context(
            httpx.Client(verify=context_trusting(ca) if self.tls else True, **options)
        )
        (self.folder / "seal.key").write_bytes(os.urandom(32))
        for name in self.names:
            (self.folder / f"{name}.json").write_text(self.filled(json.dumps(self._configuration(name)), name))
            self.start(name)
        shares = "secret" if self.seal == "shamir" else "recovery"
        made = self.ask("v1", "sys/init", **{f"{shares}_shares": 1, f"{shares}_threshold": 1})
        self.token, self.key = made["root_token"], next(iter(made["keys"] or ()), "")
        (self.folder / "token").write_text(self.token)
        self.unseal("v1")
        until(lambda: self.ask("v1", "sys/mounts/secret", type="kv"), 60, "v1 leads", every=0.5)
        self.ask("v1", "sys/storage/raft/autopilot/configuration", server_stabilization_time="1s")
        leader = {"leader_api_addr": self.url("v1")} | ({"leader_ca_cert": ca.read_text()} if self.tls else {})
        for name in self.names[1:]:
            self.ask(name, "sys/storage/raft/join", non_voter=name in self.non_voters, **leader)
            self.unseal(name)
        with suppress(Timeout):  # that may be the declared mistake
            until(self._have_met, 45, "the servers vote", every=0.5)

    def unseal(self, name):
        if self.key:
            self.ask(name, "sys/unseal", key=self.key)

    def _have_met(self):
        members = self.ask("v1", "sys/storage/raft/configuration")["data"]["config"]["servers"]
        all_vote = sum(each["voter"] for each in members) == len(self.names) - len(self.non_voters)
        return all_vote and all(self.ask(name, "sys/leader")["leader_address"] for name in self.names)

    def _configuration(self, name):
        files = {"tls_cert_file": "$folder/$name.crt", "tls_key_file": "$folder/$name.key"}
        listener = {"address": f"{HOST}:${name}", "cluster_address": f"{HOST}:${name}_raft"}
        raft = {"path": ".", "node_id": name, "performance_multiplier": "3", "autopilot_reconcile_interval": "3s"}
        found = {
            "listener": {"tcp": listener | (files if self.tls else {"tls_disable": True})},
            "storage": {"raft": raft},
            "api_addr": self.url(name),
            "cluster_addr": f"https://{listener['cluster_address']}",
            "unsafe_allow_api_audit_creation": True,
        }
        if self.seal == "static":
            found["seal"] = {"static": {"current_key_id": "one", "current_key": "file://$folder/seal.key"}}
        for more in self.settings_of(name):
            found = _merged(found, more)
        return found

    def content(self):
        account = {name: f"file:{self.folder}/{name}" for name in ("token", "ca.crt")[: 1 + self.tls]}
        entry = self.entry("vault", account=account)
        return {"vault": {"service": [*entry["processes"].values()]} | entry}

    def write(self, key="order"):
        """Write to the server that says it leads, and return it; empty if none takes the write."""
        for name in self.names:
            with suppress(httpx.HTTPError):
                if self.ask(name, "sys/leader", 2).get("is_self") and self.ask(name, f"secret/{key}", 5, value=1):
                    return name
        return ""


def _numbered(letter, count):
    return [f"{letter}{number}" for number in range(1, count + 1)]


def _merged(old, new):
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    return old | {key: _merged(old.get(key), value) for key, value in new.items()}


@contextmanager
def undisturbed(servers):
    """Demand that one leader takes every write of a client before, during and after the block."""
    taken = []

    def until_more():
        wanted = len(taken) + 15  # longer than the second after which Redis counts its replicas again
        until(lambda: len(taken) >= wanted, 60, "the client writes")

    with repeating_in_background(lambda: taken.append(servers.write()), 0.1, ends_within=20):
        until(lambda: taken, 60, "the client writes")
        yield
        until_more()
    assert set(taken) == {taken[0]} != {""}
