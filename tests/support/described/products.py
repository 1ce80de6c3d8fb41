"""Installs real products on the cluster of cluster.py. Each function may be called again, and keeps the passwords."""

from __future__ import annotations

import json
import secrets
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from blinkchamber.chart import chart_names
from chaosblink.waiting import until
from tests.support.described.cluster import NAME, apply, build, call, kubectl, put, secret

FILES = Path(__file__).with_name("installations")
BANK, VALKEY, ETCD = "bank", "valkey", "etcd"
"""The namespaces; Patroni and Keycloak share the first."""
KEYCLOAK_VERSION, VALKEY_VERSION = "26.5.6", "9.1"
USERS = [f"user-{number}" for number in range(4)]
READY_WITHIN_S = 300


def install_patroni() -> None:
    """Install the servers `ledger` and their PgBouncers; the application's account is the Secret `ledger-app`."""
    build(_recipe("patroni"), _recipe("pgbouncer"))
    _namespace(BANK)
    _put_once(BANK, "ledger", {f"{role}-password": secrets.token_hex(16) for role in ("superuser", "replication")})
    users = ""
    for name, user, database in (("ledger-app", "teller", "ledger"), ("keycloak-db", "keycloak", "keycloak")):
        _put_once(BANK, name, {"username": user, "dbname": database, "password": secrets.token_hex(16)})
        users += f'"{user}" "{secret(BANK, name, "password")}"\n'
    _put_once(BANK, "ledger-pooler", {"userlist.txt": users})
    apply(BANK, FILES / "patroni.yaml")
    _ready(BANK, "statefulset/ledger", "deployment/ledger-pooler")
    _until_replicating()


def members() -> list[dict[str, Any]]:
    """Return the name, role and state of each of Patroni's servers."""
    answer = kubectl(BANK, "get", "--raw", f"/api/v1/namespaces/{BANK}/pods/ledger-0:8008/proxy/cluster")
    return list(json.loads(answer)["members"])


def patronictl(*words: str) -> str:
    return kubectl(BANK, "exec", "ledger-0", "--", "patronictl", *words)


def set_synchronous(on: bool) -> None:
    """Switch `synchronous_mode`, and wait until the primary's commits wait for one standby, or for none."""
    patronictl("edit-config", "--force", "--set", f"synchronous_mode={json.dumps(on)}")
    wanted = ["async", "sync" if on else "async"]

    def switched() -> bool:
        roles = {each["role"]: each["name"] for each in members()}
        query = "SELECT sync_state FROM pg_stat_replication ORDER BY 1"
        states = kubectl(BANK, "exec", roles["leader"], "--", "psql", "-Atc", query).split()
        return states == wanted and ("sync_standby" in roles) == on

    until(switched, READY_WITHIN_S, f"the standbys are {' and '.join(wanted)}", every=2)


def _until_replicating() -> None:
    wanted = ["running", "streaming", "streaming"]
    until(lambda: sorted(each["state"] for each in members()) == wanted, READY_WITHIN_S, "two standbys stream", every=2)


def install_keycloak(replicas: int = 1) -> None:
    """Install Keycloak on Patroni's database, with the realm `bank` and the Secret `test-user`.

    Replicas share only the database, because each has a local cache.
    """
    build(_recipe("keycloak", KEYCLOAK_VERSION, _download_keycloak))
    _put_once(
        BANK, "test-user", {"username": "\n".join(USERS), "password": secrets.token_hex(16), "client_id": "teller"}
    )
    # Keycloak refuses the login of a user without these names, and reads the password from its environment.
    profile = {"enabled": True, "firstName": "Test", "lastName": "User"}
    password = {"credentials": [{"type": "password", "value": "${TEST_PASSWORD}"}]}
    users = [{"username": user, "email": f"{user}@bank.test"} | profile | password for user in USERS]
    apply(BANK, FILES / "keycloak.yaml", users=json.dumps(users))
    _ready(BANK, "deployment/keycloak")  # the first replica creates the tables and the realm alone
    kubectl(BANK, "scale", "deployment/keycloak", f"--replicas={replicas}")
    _ready(BANK, "deployment/keycloak")


def _download_keycloak(folder: Path) -> None:
    artifact = f"org.keycloak:keycloak-quarkus-dist:{KEYCLOAK_VERSION}:tar.gz"
    call("mvn", "--batch-mode", "dependency:copy", f"-Dartifact={artifact}", f"-DoutputDirectory={folder}")


def install_valkey() -> None:
    """Install the servers `sessions` with their Sentinels, which know the primary as `myprimary`."""
    build(_recipe("valkey", VALKEY_VERSION, _download_valkey))
    _namespace(VALKEY)
    _put_once(VALKEY, "sessions", {"valkey-password": secrets.token_hex(16)})
    apply(VALKEY, FILES / "valkey.yaml")
    _ready(VALKEY, "statefulset/sessions")

    def knows_all(pod: int) -> bool:
        ask = ("valkey-cli", "-p", "26379", "info", "sentinel")
        return "slaves=2,sentinels=3" in kubectl(VALKEY, "exec", f"sessions-{pod}", "-c", "sentinel", "--", *ask)

    until(lambda: all(map(knows_all, range(3))), READY_WITHIN_S, "each Sentinel knows all servers", every=2)


def _download_valkey(folder: Path) -> None:
    package = f"valkey-server={VALKEY_VERSION}"
    call("micromamba", "create", "--yes", "--prefix", folder / "valkey", "--channel", "conda-forge", package)


def install_etcd() -> None:
    """Install three etcd servers from the image of the cluster's own etcd."""
    image = kubectl("kube-system", "get", f"pod/etcd-{NAME}-control-plane", "-ojsonpath={.spec.containers[0].image}")
    _namespace(ETCD)
    apply(ETCD, FILES / "etcd.yaml", etcd=image)
    _ready(ETCD, "statefulset/etcd")


def _recipe(name: str, version: str = "", download: Callable[[Path], None] | None = None) -> Path:
    """Return an image's Containerfile in a cached folder of its own, which also has the download."""
    folder = chart_names.kind_cache() / "products" / f"{name}{version}"
    if not folder.exists():
        folder.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as unfinished:
            (context := Path(unfinished, name)).mkdir()
            if download:
                download(context)
            context.rename(folder)
    return Path(shutil.copy(FILES / f"{name}.Containerfile", folder))


def _namespace(name: str) -> None:
    if not kubectl(name, "get", "namespace", name, "--ignore-not-found"):
        kubectl(name, "create", "namespace", name)


def _put_once(namespace: str, name: str, content: dict[str, str]) -> None:
    if not kubectl(namespace, "get", "secret", name, "--ignore-not-found"):
        put(namespace, name, content)


def _ready(namespace: str, *workloads: str) -> None:
    for workload in workloads:
        kubectl(namespace, "rollout", "status", workload, f"--timeout={READY_WITHIN_S}s")
