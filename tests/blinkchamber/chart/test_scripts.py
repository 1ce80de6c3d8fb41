"""Start scripts with what only the chart gives them: host names, several sets in one environment, Secrets to keep."""

from __future__ import annotations

import base64
import http.server
import json
import os
import shutil
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.chart.certificates import CertificateAuthority
from blinkchamber.locations import CHART
from tests.support.chart.objects import Render, env, pod_templates
from tests.support.kubernetes.fake_api import STOPS_WITHIN_S

FILES = CHART / "files"


@pytest.fixture
def show(tmp_path: Path) -> Path:
    """Stands in for a server and prints the configuration it is given."""
    program = tmp_path / "show"
    program.write_text('#!/bin/sh\ncat "$1"\n')
    program.chmod(0o755)
    return program


def start(component: str, tmp_path: Path, variables: dict[str, str], **more: str) -> str:
    """Run a component's start script with the chart's variables and return its output."""
    secrets = tmp_path / "secrets"
    secrets.mkdir(exist_ok=True)
    (secrets / "redis-password").write_text("swordfish")
    for each in ("tls", component):  # as every platform copies them
        shutil.copytree(FILES / each, tmp_path / "files", dirs_exist_ok=True)
    (tmp_path / "files" / "on-renewal.sh").write_text("#!/bin/sh\n")  # would outlive a server this short
    own = {"DATA": str(tmp_path / "data"), "SECRETS": str(secrets), "FILES": str(tmp_path / "files")}
    own |= {"ADDRESS": "127.0.0.1", "PATH": os.environ["PATH"] + ":/usr/sbin"}
    done = subprocess.run(
        [str(tmp_path / "files" / "start.sh")],
        env=variables | own | more,
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.parametrize(
    ("instance", "leader"),
    [
        ("redis-master-1", None),
        ("redis-replica-1", "redis-master-1.redis-masters"),
        ("redis-replica-5", "redis-master-2.redis-masters"),
    ],
)
def test_a_redis_pod_finds_its_set_by_its_number(
    render: Render, tmp_path: Path, show: Path, instance: str, leader: str | None
) -> None:
    pods = pod_templates(render("redis.replica.replicaCount=6"))
    variables = env(pods[instance.rpartition("-")[0]]) | {"SENTINELS": ""}
    said = start("redis", tmp_path, variables, INSTANCE=instance, REDIS_SERVER=str(show))
    assert f"replica-announce-ip {instance}.redis-{instance.split('-')[1]}s.database.svc.cluster.local" in said
    replicaof = [line for line in said.splitlines() if line.startswith("replicaof")]
    assert replicaof == ([f"replicaof {leader}.database.svc.cluster.local 6379"] if leader else [])


SENTINEL_SAYS = """#!/bin/sh
case "$*" in
*"SENTINEL MASTER"*) printf '%s\\n' ip 127.0.0.9 config-epoch 1 down-after-milliseconds 2000 failover-timeout 3000 \\
  num-slaves 1 flags master ;;
*"SENTINEL REPLICAS"*) printf '%s\\n' name x ip 127.0.0.1 runid "" info-refresh 0 ;;
*) cat >/dev/null && printf 'OK\\n7\\n' ;;
esac
"""


def test_an_empty_replica_starts_although_no_sentinel_knows_it(tmp_path: Path, show: Path) -> None:
    """After a failover the Sentinels know only its address, and they would never forget it."""
    (tmp_path / "bin").mkdir()
    client = tmp_path / "bin" / "redis-cli"
    client.write_text(SENTINEL_SAYS)
    client.chmod(0o755)
    variables = {"PEERS": "redis-master-0=127.0.0.9 redis-replica-0=127.0.0.1", "SET": "1", "SENTINELS": "s=127.0.0.8"}
    given = {"INSTANCE": "redis-replica-0", "INITIAL_ROLE": "replica", "REDIS_SERVER": str(show)}
    said = start("redis", tmp_path, variables, **given, PATH=f"{tmp_path}/bin:{os.environ['PATH']}")
    assert "replicaof 127.0.0.9 6379" in said
    assert "replica-priority 0" in said


def test_a_sentinel_announces_its_current_address_and_keeps_its_id(render: Render, tmp_path: Path, show: Path) -> None:
    variables = env(pod_templates(render(""))["redis-sentinel"]) | {"MASTERS": "", "REDIS_SERVER": str(show)}

    def announced(instance: str, address: str) -> list[str]:
        said = start("sentinel", tmp_path, variables, INSTANCE=instance, ADDRESS=address)
        return [
            line.split()[2] for line in said.splitlines() if line.startswith(("sentinel myid", "sentinel announce-ip"))
        ]

    identity, address = announced("redis-sentinel-0", "127.0.0.2")
    assert (len(identity), address) == (40, "127.0.0.2")
    assert announced("redis-sentinel-0", "127.0.0.3") == [identity, "127.0.0.3"]
    shutil.rmtree(tmp_path / "data")
    assert announced("redis-sentinel-0", "127.0.0.4") == [identity, "127.0.0.4"]
    shutil.rmtree(tmp_path / "data")
    assert announced("redis-sentinel-1", "127.0.0.4")[0] != identity


@pytest.mark.parametrize(("ordinal", "waits"), [(0, 2000), (1, 2000), (2, 2500)])
def test_the_sentinel_beyond_the_quorum_waits_longer(
    render: Render, tmp_path: Path, show: Path, ordinal: int, waits: int
) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "sentinel.conf").write_text("sentinel myid abc\n")
    variables = env(pod_templates(render(""))["redis-sentinel"])
    said = start("sentinel", tmp_path, variables, INSTANCE=f"redis-sentinel-{ordinal}", REDIS_SERVER=str(show))
    assert f"sentinel down-after-milliseconds set-1 {waits}" in said.splitlines()


def test_a_sentinel_learns_of_new_sets_and_forgets_old_ones(render: Render, tmp_path: Path, show: Path) -> None:
    data = tmp_path / "data"
    data.mkdir()
    kept = "sentinel monitor set-1 redis-replica-0.redis-replicas.database.svc.cluster.local 6379 2"
    gone = "sentinel monitor set-9 old 6379 2\nsentinel auth-pass set-9 x\nsentinel known-replica set-9 old-1 6379"
    (data / "sentinel.conf").write_text(
        f"sentinel myid abc\n{kept}\nsentinel config-epoch set-1 7\n{gone}\nbind 1.2.3.4\n"
    )
    variables = env(pod_templates(render(""))["redis-sentinel"])
    said = start("sentinel", tmp_path, variables, INSTANCE="redis-sentinel-0", REDIS_SERVER=str(show)).splitlines()
    assert kept in said
    assert "sentinel config-epoch set-1 7" in said
    assert not [line for line in said if "set-9" in line]
    for number in (2, 3):
        host = f"redis-master-{number - 1}.redis-masters.database.svc.cluster.local"
        assert f"sentinel monitor set-{number} {host} 6379 2" in said
    assert [line for line in said if line.startswith("bind")] == ["bind 127.0.0.1 127.0.0.1"]


@pytest.mark.parametrize(("trusted", "told"), [("", []), ("/tls/ca.crt", ["port 0", "tls-port 26379"])])
def test_a_sentinel_follows_the_current_tls_setting(
    render: Render, tmp_path: Path, show: Path, trusted: str, told: list[str]
) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "sentinel.conf").write_text("port 0\ntls-port 1\nsentinel myid abc\n")
    variables = env(pod_templates(render(""))["redis-sentinel"]) | {"TRUSTED_CA": trusted}
    said = start("sentinel", tmp_path, variables, INSTANCE="redis-sentinel-0", REDIS_SERVER=str(show)).splitlines()
    assert [line for line in said if "port " in line and "sentinel" not in line] == told


@pytest.mark.parametrize(("auth", "told"), [("", []), ("true", ['requirepass "swordfish"'])])
def test_a_sentinel_follows_the_current_password_setting(
    render: Render, tmp_path: Path, show: Path, auth: str, told: list[str]
) -> None:
    """Sentinel stores its default user in the file, and that line would win."""
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "sentinel.conf").write_text('requirepass "old"\nuser default on nopass ~* &* +@all\n')
    variables = env(pod_templates(render(""))["redis-sentinel"]) | {"SENTINEL_AUTH": auth}
    said = start("sentinel", tmp_path, variables, INSTANCE="redis-sentinel-0", REDIS_SERVER=str(show)).splitlines()
    assert [line for line in said if line.startswith(("requirepass", "user"))] == told


def edge_with_names(render: Render, tmp_path: Path, **given: str) -> str:
    """What HAProxy is given in a cluster, once it has accepted it."""
    haproxy = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
    assert haproxy, "haproxy is not installed: scripts/install-packages.sh"
    check = tmp_path / "check"
    check.write_text(f'#!/bin/sh\nshift\ncat "$4"\nexec {haproxy} -c "$@"\n')
    check.chmod(0o755)
    tls = tmp_path / "tls"
    CertificateAuthority("test").issue(tls, [], ["edge"])
    variables = env(pod_templates(render(""))["edge"])
    return start("edge", tmp_path, variables | given, INSTANCE="edge-0", HAPROXY=str(check), TLS=str(tls))


def test_haproxy_accepts_names_that_do_not_resolve_yet(render: Render, tmp_path: Path) -> None:
    said = edge_with_names(render, tmp_path)
    assert said.count("verifyhost identity check resolvers dns resolve-prefer ipv4 init-addr none") == 10
    named = [line for line in said.splitlines() if line.startswith("  server ") and ".svc.cluster.local:" in line]
    assert [line for line in named if "resolvers dns" not in line] == []


def test_the_edges_check_starts_no_handshake_at_pgpool(render: Render, tmp_path: Path) -> None:
    """Each would end in a line of PgPool's log, four times a second."""
    assert "tcp-check send-binary 0000000804d21630\n" in edge_with_names(render, tmp_path)


def test_an_edge_begins_with_the_addresses_it_finds(render: Render, tmp_path: Path) -> None:
    """Without them it answers 503 until HAProxy has asked for the names itself."""
    said = edge_with_names(render, tmp_path, IDENTITY_NODES="localhost", TRUSTED_CA="")
    assert "server identity-1 localhost:8080 check resolvers dns resolve-prefer ipv4 init-addr 127.0.0.1,none" in said
    assert "server identity-2 localhost:8080 check resolvers dns resolve-prefer ipv4 init-addr none" in said
    assert "resolve-prefer ipv4 init-addr libc,none" in said


class Kubernetes(http.server.BaseHTTPRequestHandler):
    """Secrets as the API server serves them: GET, and PATCH with a merge patch."""

    kept: dict[str, dict[str, str]]

    def do_GET(self) -> None:
        self._answer({"data": self.kept[self.path]})

    def do_PATCH(self) -> None:
        assert self.headers["Content-Type"] == "application/merge-patch+json"
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.kept[self.path] |= body["data"]
        self._answer({})

    def _answer(self, body: dict[str, Any]) -> None:
        known = self.headers["Authorization"] == "Bearer the-token"
        self.send_response(200 if known else 401)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_: Any) -> None:
        """Do not log requests."""


@pytest.fixture
def kubernetes(tmp_path: Path) -> Iterator[tuple[dict[str, dict[str, str]], dict[str, str]]]:
    """The Secrets of an API server, and the environment in which the scripts of the Job find it."""
    kept: dict[str, dict[str, str]] = {
        "/api/v1/namespaces/blinkchamber/secrets/vault-init": {},
        "/api/v1/namespaces/chaosblink/secrets/blinkchamber-secrets": {"chaos-password": "a2VwdA=="},
    }
    server = http.server.HTTPServer(("127.0.0.1", 0), type("Bound", (Kubernetes,), {"kept": kept}))
    threading.Thread(target=server.serve_forever, args=(STOPS_WITHIN_S,), daemon=True).start()
    account = tmp_path / "account"
    account.mkdir()
    (account / "token").write_text("the-token")
    (account / "ca.crt").write_text("")
    variables = {
        "PATH": os.environ["PATH"],
        "K8S_HOST": f"http://127.0.0.1:{server.server_port}",
        "ACCOUNT": str(account),
        "SETUP_DIR": str(tmp_path / "setup"),
    }
    yield kept, variables
    server.shutdown()
    server.server_close()


def test_the_setup_keeps_its_state_in_secrets(
    kubernetes: tuple[dict[str, dict[str, str]], dict[str, str]], tmp_path: Path
) -> None:
    kept, variables = kubernetes
    (tmp_path / "setup").mkdir()
    (tmp_path / "setup" / "init.json").write_text('{"root_token": "x"}\n')
    (tmp_path / "setup" / "chaos-role-id").write_text("an-id")
    keep = [str(FILES / "vault" / "keep.sh"), "init.json", "chaos-role-id"]
    subprocess.run(keep, env=variables, check=True, timeout=30)
    init, suite = kept.values()
    assert base64.b64decode(init["init.json"]) == b'{"root_token": "x"}\n'
    assert suite == {"chaos-password": "a2VwdA==", "chaos-role-id": base64.b64encode(b"an-id").decode()}


@pytest.mark.parametrize("earlier", [{}, {"init.json": "e30="}, {"init.json": "e30=", "done": "eA=="}])
def test_a_second_pod_resumes_from_the_state_of_the_first(
    kubernetes: tuple[dict[str, dict[str, str]], dict[str, str]], tmp_path: Path, earlier: dict[str, str]
) -> None:
    kept, variables = kubernetes
    next(iter(kept.values())).update(earlier)
    files = tmp_path / "files"
    files.mkdir()
    shutil.copy(FILES / "vault" / "setup-kubernetes.sh", files)
    (files / "setup.sh").write_text('#!/bin/sh\necho "$SETUP_AUTH"; ls "$SETUP_DIR"\n')
    (files / "setup.sh").chmod(0o755)
    run = [str(files / "setup-kubernetes.sh")]
    done = subprocess.run(
        run, env=variables | {"FILES": str(files)}, check=True, timeout=30, capture_output=True, text=True
    )
    auth, *there = done.stdout.split()
    assert auth == "kubernetes"
    assert set(there) - {"api-header"} == set(earlier)


@pytest.mark.parametrize("address", ["198.18.0.60", "redis-master-0.redis-masters.database.svc.cluster.local"])
def test_backups_count_redis_sets_by_names_and_not_by_addresses(tmp_path: Path, address: str) -> None:
    settings = CHART / "files" / "backup" / "settings.sh"
    told = {"DATA": str(tmp_path), "ADDRESS": "127.0.0.1", "PATH": os.environ["PATH"], "INSTANCE": "backup-0"}
    servers = f"redis-master-0={address} redis-replica-0={address} redis-master-1={address}"
    done = subprocess.run(
        ["bash", "-euc", f"source {settings}; redis_sets"],
        env=told | {"REDIS_SERVERS": servers},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.strip() == "2"


def test_a_sentinel_forgets_only_the_replicas_that_were_removed(render: Render, tmp_path: Path, show: Path) -> None:
    variables = env(pod_templates(render(""))["redis-sentinel"]) | {"REDIS_SERVER": str(show)}
    pods = ("redis-master-0.redis-masters", "redis-replica-2.redis-replicas", "redis-replica-3.redis-replicas")
    known = [f"sentinel known-replica set-1 {pod}.database.svc.cluster.local 6379" for pod in pods]
    (tmp_path / "data").mkdir()
    (tmp_path / "data/sentinel.conf").write_text("\n".join([*known, ""]))
    said = start("sentinel", tmp_path, variables, INSTANCE="redis-sentinel-0")
    assert [line for line in said.splitlines() if "known-replica" in line] == known[:2]
