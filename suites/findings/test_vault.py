"""Contradictions between the owner's document and Vault, shown on real servers: docs/findings.md 1 to 4, 8, 12, 16.

The owner runs the real platform, and docs/platform.md condenses the owner's architecture document.
"""

from __future__ import annotations

import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from blinkchamber.components.vault import HOST, Vault, is_upstream
from blinkchamber.conformance.exposure import does_not_apply, instances_or_skip, needs_our_chart, run_in_instance
from blinkchamber.conformance.scratch import UNUSED_ADDRESS, ScratchVault, ScratchVaultFactory, scratch_vaults
from blinkchamber.conformance.vault_roles import vault_as
from blinkchamber.conformance.wire import wire
from blinkchamber.local import preflight
from chaosblink.components import https
from chaosblink.platforms import PlatformError, Target
from chaosblink.system.state import write_private
from chaosblink.waiting import Timeout, until

scratch_lane = pytest.mark.lane("scratch-vault")
"""Tests that share the server `lone` must run in one process, and the slow ones must start early."""

pytestmark = pytest.mark.unaffected_by("events", "redis", "sentinel", "storage")

DOCUMENTS_POLICY = 'path "secret/data/postgres/*" {\n  capabilities = ["read"]\n}\n'


@pytest.fixture(scope="module")
def scratch() -> Iterator[ScratchVaultFactory]:
    """Yield scratch servers with one CA, and stop them after the module."""
    with scratch_vaults() as made:
        yield made


@pytest.fixture(scope="module")
def lone(scratch: ScratchVaultFactory) -> ScratchVault:
    """Return an initialised, unsealed server with a secret at the document's path."""
    server = scratch.make("lone").start()
    server.initialise()
    server.mount_secrets()
    server.ask("POST", "secret/data/postgres", {"data": {"password": "of-the-document"}}).raise_for_status()
    return server


def token_with(server: ScratchVault, policy: str) -> str:
    """Return a token with only this policy."""
    name = f"policy-{secrets.token_hex(4)}"
    server.ask("POST", f"sys/policies/acl/{name}", {"policy": policy}).raise_for_status()
    made = server.ask("POST", "auth/token/create", {"policies": [name], "no_default_policy": True}).raise_for_status()
    return str(made.json()["auth"]["client_token"])


INJECTORS_TEMPLATE = """{{{{ with secret "{path}" }}}}{{{{ range $k, $v := .Data }}}}{{{{ $k }}}}: {{{{ $v }}}}
{{{{ end }}}}{{{{ end }}}}"""
"""The default template of vault-k8s for an annotation's value (agent-inject/agent/config.go)."""


def render(agent_folder: Path, server: ScratchVault, template: str) -> tuple[int, str, str]:
    """Render a template once with a Vault agent; return its exit code, its output and the rendered text."""
    agent_folder.mkdir(mode=0o700)
    write_private(agent_folder / "token", server.token.encode())
    (agent_folder / "agent.hcl").write_text(
        f"""
exit_after_auth = true
vault {{
  address = "https://{server.address}:8200"
  ca_cert = "{server.ca_file}"
  retry {{ num_retries = -1 }}
}}
auto_auth {{
  method "token_file" {{ config = {{ token_file_path = "{agent_folder}/token" }} }}
}}
template_config {{ exit_on_retry_failure = true }}
template {{
  contents = <<EOT
{template}
EOT
  destination = "{agent_folder}/rendered"
  perms = "0600"
  error_on_missing_key = true
}}
"""
    )
    command = [str(preflight.openbao_path()), "agent", f"-config={agent_folder}/agent.hcl", "-log-level=warn"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=20)
    rendered = agent_folder / "rendered"
    return done.returncode, done.stdout + done.stderr, rendered.read_text().strip() if rendered.exists() else ""


@scratch_lane
@pytest.mark.confirms_defect(1)
def test_1_a_policy_on_a_glob_does_not_cover_the_path_itself(lone: ScratchVault) -> None:
    """Known defect of the design: the documented Vault policy does not cover the secret that is injected."""
    token = token_with(lone, DOCUMENTS_POLICY)
    lone.ask("POST", "secret/data/postgres/zitadel", {"data": {"password": "below"}}).raise_for_status()
    assert lone.ask("GET", "secret/data/postgres/zitadel", token=token).status_code == 200
    assert lone.ask("GET", "secret/data/postgres", token=token).status_code == 403


def test_1_the_platforms_policies_cover_both(target: Target) -> None:
    """The platform's Vault policies cover both a path and everything below it.

    An empty path returns 404 if the role may read it, otherwise 403.
    """
    with vault_as(target, "zitadel") as vault:
        for name in ("postgres", "redis", "zitadel"):
            assert vault.ask("GET", f"secret/data/{name}").status_code == 404, name
            assert vault.ask("GET", f"secret/data/{name}/conformance-none").status_code == 404, name
        assert vault.ask("GET", "secret/data/other").status_code == 403


@scratch_lane
@pytest.mark.confirms_defect(2)
def test_2_a_key_behind_a_hash_is_dropped_and_picks_nothing(lone: ScratchVault, tmp_path: Path) -> None:
    """Known defect of the design: the documented annotation injects the whole secret, not its password.

    The agent treats the text after # as a fragment, so the file contains the whole answer, not the password.
    """
    assert lone.ask("GET", "secret/data/postgres%23password").status_code == 404
    asked = INJECTORS_TEMPLATE.format(path="secret/data/postgres#password")
    code, said, rendered = render(tmp_path / "hash", lone, asked)
    assert code == 0, said[-300:]
    assert rendered != "of-the-document"
    assert "data: map[password:of-the-document]" in rendered


@scratch_lane
def test_2_a_template_picks_the_key(lone: ScratchVault, tmp_path: Path) -> None:
    """A Vault Agent template can pick one key from a secret."""
    picked = '{{ with secret "secret/data/postgres" }}{{ .Data.data.password }}{{ end }}'
    code, said, rendered = render(tmp_path / "template", lone, picked)
    assert (code, rendered) == (0, "of-the-document"), said[-300:]


def test_2_the_platform_picks_the_key_in_a_template(target: Target) -> None:
    """Identity nodes get their database password through a Vault Agent template."""
    for instance in instances_or_skip(target, "identity"):
        try:
            agent = run_in_instance(target, instance, ["sh", "-c", 'cat "$DATA/agent.hcl"'])
        except PlatformError as error:
            does_not_apply(f"the injector's own agent renders the files here: {error}")
        picked = '{{ with secret "secret/data/postgres/zitadel" }}{{ .Data.data.password }}{{ end }}'
        assert picked in agent.replace('\\"', '"'), f"{instance.name} has no template for the database's password"
        held = run_in_instance(target, instance, ["sh", "-c", 'test -s "$DATA/secrets/database-password" && echo held'])
        assert held.strip() == "held", instance.name


@pytest.mark.confirms_defect(3)
@scratch_lane
def test_3_a_new_node_that_knows_only_vault_0_cannot_join_while_that_is_gone(scratch: ScratchVaultFactory) -> None:
    """Known defect of the design: a new Vault server cannot join while vault-0 is down.

    The survivor leads all the time, so only the new node's configuration decides.
    """
    key = secrets.token_bytes(32)
    survivor, comer = scratch.make("vault-1", key), scratch.make("vault-2", key)
    survivor.start({"vault-0": UNUSED_ADDRESS, "vault-2": comer.address}).initialise()
    try:
        comer.start({"vault-0": UNUSED_ADDRESS})
        with pytest.raises(Timeout):
            until(lambda: joined(comer), 6, "the new node has joined", every=0.2)
        assert survivor.ask("GET", "sys/health").status_code == 200
        comer.stop()
        comer.start({"vault-0": UNUSED_ADDRESS, "vault-1": survivor.address})
        until(lambda: joined(comer), 30, "the new node has joined", every=0.2)
    finally:
        survivor.stop()
        comer.stop()


def joined(server: ScratchVault) -> bool:
    """Return whether a server has joined a cluster and unsealed itself."""
    state = server.ask("GET", "sys/seal-status").json()
    return bool(state["initialized"]) and not state["sealed"]


def test_3_every_node_of_the_platform_knows_every_other(target: Target) -> None:
    """Every Vault server is configured to join through any of the others."""
    needs_our_chart(target, "vault")
    for instance in instances_or_skip(target, "vault"):
        configuration = run_in_instance(target, instance, ["sh", "-c", 'cat "$DATA/instance.hcl"'])
        addresses = [line.split('"')[1] for line in configuration.splitlines() if "leader_api_addr" in line]
        assert len(addresses) == len(target.instances("vault")) - 1, f"{instance.name} knows {addresses}"
        assert len(set(addresses)) == len(addresses), f"{instance.name} knows {addresses}"


@pytest.mark.parametrize("written", ["vault-${POD_NAME}", "vault-vault-0"])
@pytest.mark.confirms_defect(4)
def test_4_the_documents_node_id_is_not_the_pods_name(scratch: ScratchVaultFactory, written: str) -> None:
    """Known defect of the design: Vault's documented node id is not the pod's name.

    Vault does not replace ${POD_NAME} in its configuration, so all nodes would have the same id. If a start script
    replaces it, the id contains `vault-` twice.
    """
    server = scratch.make(f"node-{secrets.token_hex(2)}")
    configuration = f"""
listener "tcp" {{
  address = "{server.address}:8200"
  cluster_address = "{server.address}:8201"
  tls_cert_file = "{server.folder}/tls/tls.crt"
  tls_key_file = "{server.folder}/tls/tls.key"
}}
api_addr = "https://{server.address}:8200"
cluster_addr = "https://{server.address}:8201"
seal "static" {{
  current_key_id = "1"
  current_key = "file://{server.folder}/secrets/seal-key"
}}
storage "raft" {{
  path = "{server.folder}/data"
  node_id = "{written}"
  performance_multiplier = 1  # of the platform: it leads after 2 s, not 7
}}
"""
    server.start_with(configuration, {"POD_NAME": "vault-0"})
    try:
        server.initialise()
        found = server.ask("GET", "sys/storage/raft/configuration").json()["data"]["config"]["servers"]
    finally:
        server.stop()
    assert [one["node_id"] for one in found] == [written]
    assert written != "vault-0"


def test_4_a_node_of_the_platform_is_called_what_its_instance_is_called(target: Target) -> None:
    """Every Vault server has its own name as its node id."""
    with vault_as(target, "chaos") as vault:
        servers = vault.ask("GET", "sys/storage/raft/configuration").json()["data"]["config"]["servers"]
    assert {one["node_id"] for one in servers} == {instance.name for instance in target.instances("vault")}


@pytest.mark.confirms_defect(8)
def test_8_kv_get_with_data_in_the_path_asks_for_data_twice(target: Target, tmp_path: Path) -> None:
    """Known defect of the design: the documented command to read a Vault secret uses a wrong path.

    Run the document's command unchanged on the live platform, with a role that may read the secret.
    """
    path = f"chaos/findings-{secrets.token_hex(4)}"
    with vault_as(target, "chaos") as vault:
        vault.ask("POST", f"secret/data/{path}", {"data": {"value": "found"}}).raise_for_status()
        try:
            written = kv_get(target, tmp_path / "written", vault.token, f"secret/data/{path}")
            corrected = kv_get(target, tmp_path / "corrected", vault.token, f"secret/{path}")
        finally:
            vault.ask("DELETE", f"secret/metadata/{path}")
    assert written.returncode != 0
    assert f"secret/data/data/{path}" in written.stderr, written.stderr[-300:]
    assert (corrected.returncode, corrected.stdout.strip()) == (0, "found"), corrected.stderr[-300:]


def kv_get(target: Target, home: Path, token: str, path: str) -> subprocess.CompletedProcess[str]:
    """Run `vault kv get -field=value PATH` with the token in the program's file in the home directory."""
    home.mkdir(mode=0o700)
    for name in (".vault-token", ".bao-token"):
        write_private(home / name, token.encode())
    leader = next(i for i in target.instances("vault") if Vault(target).role(i) == "leader")
    variables = {"HOME": str(home), "PATH": "/usr/bin:/bin"}
    for prefix in ("VAULT", "BAO"):
        variables |= {
            f"{prefix}_ADDR": f"https://{leader.address}:{leader.port}",
            f"{prefix}_CACERT": str(target.ca_file),
            f"{prefix}_TLS_SERVER_NAME": HOST,
        }
    command = [str(preflight.openbao_path()), "kv", "get", "-field=value", path]
    return subprocess.run(command, env=variables, capture_output=True, text=True, check=False, timeout=30)


@pytest.mark.confirms_defect(12)
def test_12_without_tls_on_the_listener_a_secret_crosses_the_network_in_clear(scratch: ScratchVaultFactory) -> None:
    """Known defect of the design: without TLS, Vault's secrets and tokens cross the network unencrypted.

    Record the traffic between a client and a server with the document's listener.
    """
    value, root = secrets.token_hex(16), secrets.token_hex(8)
    server = scratch.make(f"clear-{secrets.token_hex(2)}").start_without_tls(root)
    try:
        with (
            wire(server.address, 8200) as listened,
            httpx.Client(base_url=f"http://127.0.0.1:{listened.port}", headers={"X-Vault-Token": root}) as client,
        ):
            client.post("/v1/secret/data/app", json={"data": {"password": value}}).raise_for_status()
            assert client.get("/v1/secret/data/app").json()["data"]["data"]["password"] == value
            assert value.encode() in listened.heard
            assert root.encode() in listened.heard
    finally:
        server.stop()


def test_12_on_the_platform_a_listener_reads_neither_secret_nor_token(target: Target) -> None:
    """Vault's secrets and tokens cannot be read from the network traffic."""
    value, path = secrets.token_hex(16), f"chaos/wire-{secrets.token_hex(4)}"
    with vault_as(target, "chaos") as vault:
        token = vault.token
        leaders = [
            instance for instance in instances_or_skip(target, "vault") if Vault(target).role(instance) == "leader"
        ]
        assert leaders, "no Vault leads"
        for instance in leaders:
            with (
                wire(instance.address, instance.port) as listened,
                https.client(target, "127.0.0.1", listened.port, host=HOST) as client,
            ):
                client.headers["X-Vault-Token"] = token
                client.post(f"/v1/secret/data/{path}", json={"data": {"value": value}}).raise_for_status()
                assert client.get(f"/v1/secret/data/{path}").json()["data"]["data"]["value"] == value
                assert len(listened.heard) > 500, "no traffic was recorded"
                assert value.encode() not in listened.heard
                assert token.encode() not in listened.heard
        vault.ask("DELETE", f"secret/metadata/{path}")


@scratch_lane
@pytest.mark.confirms_defect(16)
def test_16_a_snapshot_needs_force_in_a_fresh_vault(scratch: ScratchVaultFactory, lone: ScratchVault) -> None:
    """Known defect of the design: a fresh Vault refuses a snapshot unless the restore is forced.

    A fresh Vault has its own seal key, so it accepts the snapshot only with force.
    """
    snapshot = lone.ask("GET", "sys/storage/raft/snapshot").raise_for_status().content
    fresh = scratch.make("fresh").start()
    try:
        fresh.initialise()
        assert restored(fresh, snapshot, "snapshot") != 204, "a foreign snapshot was accepted without force"
        assert restored(fresh, snapshot, "snapshot-force") == 204
    finally:
        fresh.stop()


@scratch_lane
def test_16_with_the_same_seal_key_the_secrets_are_back(scratch: ScratchVaultFactory, lone: ScratchVault) -> None:
    """A fresh Vault with the same seal key restores a secret from a snapshot.

    Test the whole procedure: save, start a fresh Vault with the same KMS (here: seal key), force restore, read.
    """
    snapshot = lone.ask("GET", "sys/storage/raft/snapshot").raise_for_status().content
    key = (lone.folder / "secrets" / "seal-key").read_bytes()
    fresh = scratch.make("restored", key).start()
    try:
        fresh.initialise()
        assert restored(fresh, snapshot, "snapshot-force") == 204
        path = "secret/data/postgres"
        until(lambda: fresh.ask("GET", path, token=lone.token).status_code == 200, 30, "the restored secret is there")
        found = fresh.ask("GET", path, token=lone.token).json()
        assert found["data"]["data"]["password"] == "of-the-document"
    finally:
        fresh.stop()


def restored(server: ScratchVault, snapshot: bytes, how: str) -> int:
    """Restore a snapshot and return the HTTP status."""
    with server.client() as client:
        return client.post(f"/v1/sys/storage/raft/{how}", content=snapshot, timeout=30).status_code


@pytest.mark.confirms_defect(16)
def test_16_operator_init_fails_on_a_vault_that_set_itself_up(target: Target) -> None:
    """Known defect of the design: the documented "operator init" fails on a Vault that set itself up.

    This is safe on the live platform, because Vault refuses before it changes anything.
    """
    with vault_as(target) as vault:
        shares = "secret" if is_upstream(target.settings) else "recovery"  # each seal refuses the other's
        answer = vault.ask("PUT", "sys/init", {f"{shares}_shares": 1, f"{shares}_threshold": 1})
    assert answer.status_code == 400
    assert "already initialized" in answer.text


@scratch_lane
def test_16_operator_init_works_where_set_up_is_switched_off(lone: ScratchVault) -> None:
    """A Vault without automatic setup can be initialised by hand, but only once.

    `lone` was initialised manually, as in the document; a second attempt is refused there too.
    """
    answer = lone.ask("PUT", "sys/init", {"recovery_shares": 1, "recovery_threshold": 1})
    assert (answer.status_code, "already initialized" in answer.text) == (400, True)
