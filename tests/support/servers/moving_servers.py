"""Real servers on addresses of loopback, with no proxy in front: clients find them by a name or a list."""

import ipaddress
import json
import os
import shutil
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace

import httpx
import psycopg
import redis
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from chaosblink.system import certificates
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.servers.managed_services import AS_OWNER, POSTGRESQL, _started
from tests.support.user_commands import call

NAME = "orders.db.test"
FIRST, SECOND, FLOATING = "127.0.0.11", "127.0.0.12", "127.0.0.100"
PASSWORD = "p@ss/w:rd?#%41 of the app"
AURORA_REFUSES = (
    *("pg_stat_get_wal_receiver", "pg_current_wal_lsn", "pg_current_wal_flush_lsn"),
    *("pg_last_wal_replay_lsn", "pg_last_wal_receive_lsn", "pg_get_replication_slots"),
)


def _issued(name, issuer=None, hosts=()):
    key, subject = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(f"CN={name}")
    signer, by = issuer or (key, None)
    made = certificates.unsigned_certificate(subject, by.subject if by else subject, key, timedelta(days=1))
    made = made.add_extension(x509.BasicConstraints(not issuer, None), critical=True)
    made = made.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    made = made.add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False)
    if hosts:
        names = [x509.IPAddress(ipaddress.ip_address(one)) if one[0] == "1" else x509.DNSName(one) for one in hosts]
        made = made.add_extension(x509.SubjectAlternativeName(names), critical=False)
    else:
        made = made.add_extension(x509.KeyUsage(*[False] * 5, True, *[False] * 3), critical=True)
    return key, made.sign(signer, hashes.SHA256())


def certify(folder, **hosts):
    """Write a key and a certificate for each server, each from another CA, and return a bundle of many CAs."""
    authorities = [_issued(f"ca{number}") for number in range(20)]
    for (server, names), issuer in zip(hosts.items(), authorities, strict=False):
        key, certificate = _issued(server, issuer, names)
        (folder / f"{server}.crt").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
        (file := folder / f"{server}.key").write_bytes(certificates.private_pem(key))
        file.chmod(0o600)
        os.chown(file, folder.stat().st_uid, -1)
    (folder / "cas.pem").write_bytes(b"".join(each.public_bytes(serialization.Encoding.PEM) for _, each in authorities))
    return folder / "cas.pem"


@contextmanager
def postgresql():
    """Yield a primary and a synchronous standby with TLS. They refuse the account `app` what Aurora refuses."""
    with ExitStack() as stack:
        folder, port = Path(stack.enter_context(tempfile.TemporaryDirectory())), free_port()
        if AS_OWNER:
            shutil.chown(folder, 65534)
        bundle = certify(folder, first=[NAME], second=[NAME])

        def run(program, *arguments):
            call(*AS_OWNER, POSTGRESQL / program, *arguments, cwd=folder)

        def ask(host, query):
            with psycopg.connect(host=host, port=port, user="root", dbname="postgres", autocommit=True) as link:
                cursor = link.execute(query)
                return cursor.fetchone() if cursor.description else None

        def start(name, hosts, *settings):
            tls = ("ssl=on", f"ssl_cert_file={folder}/{name}.crt", f"ssl_key_file={folder}/{name}.key")
            options = [
                f"--{each}" for each in (f"port={port}", f"listen_addresses={hosts}", "fsync=off", *tls, *settings)
            ]
            words = [*AS_OWNER, POSTGRESQL / "postgres", "-D", folder / name, "-k", "", *options]
            server = _started(stack, folder / f"{name}.log", *words)
            stack.callback(server.send_signal, 3)  # an immediate shutdown waits for no client
            until(lambda: ask(hosts.split(",")[0], "SELECT 1"), 60, f"{name} answers")
            return server

        run("initdb", "-D", "first", "-U", "root", "--auth=trust", "--no-sync", "--no-locale")
        rules = "host all,replication root all trust\nhostssl all app all password\n"
        (folder / "first/pg_hba.conf").write_text(rules)
        primary = start("first", f"{FIRST},{FLOATING}", "synchronous_standby_names=*")
        refusals = "".join(f"REVOKE EXECUTE ON FUNCTION {name} FROM PUBLIC;" for name in AURORA_REFUSES)
        account = f"CREATE ROLE app LOGIN PASSWORD '{PASSWORD}'; CREATE SCHEMA shop AUTHORIZATION app"
        ask(FIRST, f"SET synchronous_commit = local; {refusals} {account}")
        run("pg_basebackup", "-D", "second", "-h", FIRST, "-p", port, "-U", "root", "-RN", "-c", "fast")
        start("second", SECOND)
        until(lambda: ask(FIRST, "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'"), 60, "it confirms")
        promote = " ".join([*AS_OWNER, f"{POSTGRESQL}/pg_ctl promote -D {folder}/second"])
        script = f"kill -KILL {primary.pid} $(pgrep -P {primary.pid}); (cd /; {promote})"
        yield SimpleNamespace(folder=folder, port=port, bundle=bundle, primary=primary, ask=ask, failover=script)


@contextmanager
def redis_pair(folder):
    """Yield a master and a replica with TLS. The user `app` has neither ROLE nor CONFIG, as on Redis Cloud."""
    with ExitStack() as stack:
        port, plain, bundle = free_port(), free_port(), certify(folder, first=[NAME], second=[NAME])
        servers = []
        for name, host in (("first", FIRST), ("second", SECOND)):
            (folder / f"{name}.conf").write_text(
                f'bind {host}\nport {plain}\ntls-port {port}\ndir {folder}\nsave ""\ndbfilename {name}.rdb\n'
                f"tls-cert-file {folder}/{name}.crt\ntls-key-file {folder}/{name}.key\ntls-auth-clients no\n"
                "repl-diskless-sync-delay 0\nprotected-mode no\n"
                f'user app on ">{PASSWORD}" ~* +@all -role -config -wait\n'
                + (f"replicaof {FIRST} {plain}\n" if servers else "")
            )
            servers.append(_started(stack, folder / f"{name}.log", "redis-server", folder / f"{name}.conf"))
        first, second = (stack.enter_context(redis.Redis(host, plain)) for host in (FIRST, SECOND))
        until(lambda: second.info()["master_link_status"] == "up", 60, "the replica follows")
        yield SimpleNamespace(port=port, plain=plain, bundle=bundle, first=first, second=second, master=servers[0])


@contextmanager
def vault(folder, program):
    """Yield three servers on Raft. Each has its own address and port, and a certificate for only that and NAME."""
    with ExitStack() as stack:
        places = {f"v{n}": (f"127.0.0.1{n}", free_port()) for n in (1, 2, 3)}
        bundle = certify(folder, **{name: [host, NAME] for name, (host, _) in places.items()})
        urls = {name: f"https://{host}:{port}" for name, (host, port) in places.items()}
        root = stack.enter_context(httpx.Client(verify=False, timeout=60, trust_env=False))
        servers, made = {}, {}
        for name, (host, port) in places.items():
            (folder / name).mkdir()
            cluster, files = f"{host}:{free_port()}", {"tls_cert_file": ".crt", "tls_key_file": ".key"}
            listener = {"address": f"{host}:{port}", "cluster_address": cluster}
            settings = {
                "storage": {"raft": {"path": str(folder / name), "node_id": name, "performance_multiplier": "2"}},
                "listener": {"tcp": listener | {key: f"{folder / name}{end}" for key, end in files.items()}},
                "api_addr": urls[name],
                "cluster_addr": f"https://{cluster}",
                "disable_mlock": True,
            }
            (folder / f"{name}.json").write_text(json.dumps(settings))
            servers[name] = _started(stack, folder / f"{name}.log", program, "server", f"-config={folder / name}.json")
            stack.callback(servers[name].kill)
            (folder / f"{name}.pid").write_text(str(servers[name].pid))
            api = f"{urls[name]}/v1/sys"
            until(lambda api=api: root.get(f"{api}/seal-status"), 60, f"{name} answers")
            if made:
                joining = {"leader_api_addr": urls["v1"], "leader_ca_cert": bundle.read_text()}
                root.post(f"{api}/storage/raft/join", json=joining).raise_for_status()
            else:
                made = root.post(f"{api}/init", json={"secret_shares": 1, "secret_threshold": 1}).json()
                root.headers["X-Vault-Token"] = made["root_token"]
            root.post(f"{api}/unseal", json={"key": made["keys"][0]})
            until(lambda api=api: root.get(f"{api}/mounts", follow_redirects=True).is_success, 90, f"{name} serves")
        api = f"{urls['v1']}/v1"
        root.post(f"{api}/sys/mounts/secret", json={"type": "kv-v2"}).raise_for_status()
        state = f"{api}/sys/storage/raft/autopilot/state"
        until(lambda: len(root.get(state).json()["data"]["voters"]) == len(places), 120, "all vote", every=0.5)
        (folder / "token").write_text(made["root_token"])
        yield SimpleNamespace(places=places, bundle=bundle, servers=servers, key=made["keys"][0])


def with_own_names(folder, *words):
    """Run a command for which the file `hosts` in a folder is /etc/hosts."""
    own = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', folder / "hosts"]
    return subprocess.run([*own, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
