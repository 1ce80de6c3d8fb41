"""Vault, healthy: quorum, seal, tested permissions, audit, TLS."""

from __future__ import annotations

import json
import secrets
import ssl

import httpx
import pytest

from blinkchamber.components.vault import HOST, Vault, is_hashicorp, is_upstream
from blinkchamber.conformance.exposure import does_not_apply, instances_or_skip, run_in_instance
from blinkchamber.conformance.secret_search import secret_contents
from blinkchamber.conformance.tls_versions import can_speak, negotiated_version
from blinkchamber.conformance.vault_roles import vault_as
from chaosblink.components import https
from chaosblink.platforms import Instance, Target
from chaosblink.waiting import until

DENIED_TO_CHAOS = [
    ("GET", "secret/data/postgres/zitadel"),
    ("GET", "secret/data/redis/cache"),
    ("GET", "secret/data/zitadel/masterkey"),
    ("GET", "secret/data/zitadel/users"),
    ("LIST", "secret/metadata"),
    ("LIST", "secret/metadata/zitadel"),
    ("POST", "secret/data/zitadel/conformance"),
    ("POST", "secret/data/conformance"),
    ("GET", "sys/policies/acl/zitadel"),
    ("LIST", "sys/policies/acl"),
    ("GET", "sys/auth"),
    ("GET", "sys/mounts"),
    ("GET", "sys/audit"),
    ("LIST", "auth/token/accessors"),
    ("LIST", "auth/approle/role"),
    ("POST", "auth/approle/role/zitadel/secret-id"),
    ("GET", "sys/storage/raft/snapshot"),
    ("POST", "sys/storage/raft/remove-peer"),
]
DENIED_TO_ZITADEL = [
    ("GET", "secret/data/chaos/anything"),
    ("POST", "secret/data/zitadel/conformance"),
    ("POST", "secret/data/postgres/conformance"),
    ("DELETE", "secret/data/redis/conformance"),
    ("LIST", "secret/metadata/zitadel"),
    ("GET", "sys/policies/acl/zitadel"),
    ("GET", "sys/mounts"),
    ("GET", "sys/storage/raft/configuration"),
    ("POST", "auth/approle/role/chaos/secret-id"),
]

DENIED_TO_OPERATOR = [
    ("GET", "secret/data/postgres/zitadel"),
    ("GET", "secret/data/zitadel/masterkey"),
    ("LIST", "secret/metadata"),
    ("POST", "secret/data/zitadel/conformance"),
    ("POST", "auth/token/create-orphan"),
    ("GET", "sys/policies/acl/operator"),
    ("POST", "sys/storage/raft/remove-peer"),
]

pytestmark = pytest.mark.unaffected_by("events", "redis", "sentinel", "storage")


def leader_of(target: Target) -> Instance:
    """Return the only server that reports to lead."""
    vault = Vault(target)
    return next(instance for instance in vault.instances() if vault.role(instance) == "leader")


def asked(target: Target, instance: Instance, path: str) -> httpx.Response:
    """Query one server directly, without a token."""
    with https.client(target, instance.address, instance.port, host=HOST) as client:
        return client.get(f"/v1/{path}")


def test_one_node_leads_and_every_other_stands_by(target: Target) -> None:
    """One Vault server leads, and the others stand by."""
    vault = Vault(target)
    roles = {instance.name: vault.role(instance) for instance in vault.instances()}
    assert sorted(roles.values()) == ["leader"] + ["standby"] * (len(roles) - 1), roles


def test_there_are_at_least_three_nodes(target: Target) -> None:
    """There are at least three Vault servers."""
    assert len(target.instances("vault")) >= 3


def test_every_node_is_initialised_and_unsealed(target: Target) -> None:
    """Every Vault server is initialised and unsealed."""
    for instance in instances_or_skip(target, "vault"):
        state = asked(target, instance, "sys/seal-status").json()
        assert (state["initialized"], state["sealed"]) == (True, False), instance.name


def test_every_node_names_the_same_leader(target: Target) -> None:
    """All Vault servers name the same leader."""
    named = {i.name: asked(target, i, "sys/leader").json()["leader_address"] for i in target.instances("vault")}
    assert len(set(named.values())) == 1, named
    assert all(named.values()), named


def test_every_node_has_joined_and_votes(target: Target) -> None:
    """Every Vault server has joined the cluster and can vote."""
    with vault_as(target, "chaos") as vault:
        servers = vault.ask("GET", "sys/storage/raft/configuration").json()["data"]["config"]["servers"]
    voters = {server["node_id"] for server in servers if server["voter"]}
    assert voters == {instance.name for instance in target.instances("vault")}


def test_the_quorum_outlives_one_node(target: Target) -> None:
    """Vault can lose one server and keep its quorum."""
    with vault_as(target, "chaos") as vault:
        state = vault.ask("GET", "sys/storage/raft/autopilot/state").json()["data"]
    assert state["healthy"], state["servers"]
    assert state["failure_tolerance"] >= 1


def test_every_standby_applies_the_log_of_the_leader(target: Target) -> None:
    """Every Vault standby keeps up with the leader."""

    def applied(instance: Instance) -> int:
        return int(asked(target, instance, "sys/leader").json()["raft_applied_index"])

    index = applied(leader_of(target))
    until(lambda: min(map(applied, target.instances("vault"))) >= index, 10, f"every node has applied entry {index}")


def test_what_the_leader_acknowledged_is_on_every_standby(target: Target) -> None:
    """A secret that Vault has acknowledged can be read on every standby."""
    if is_hashicorp(target.settings):
        does_not_apply("the standbys of HashiCorp Vault cannot be read: the leader answers for them")
    path, value = f"secret/data/chaos/conformance-{secrets.token_hex(4)}", secrets.token_hex(8)
    vault = Vault(target)
    with vault_as(target, "chaos") as writer:
        assert writer.ask("POST", path, {"data": {"value": value}}).status_code == 200
        for instance in vault.instances():
            until(lambda: _read(target, instance, path) == value, 5, f"{instance.name} answers the new value", 0.1)  # noqa: B023
        assert writer.ask("DELETE", path.replace("/data/", "/metadata/", 1)).status_code == 204


def _read(target: Target, instance: Instance, path: str) -> str:
    with https.client(target, instance.address, instance.port, host=HOST) as client, vault_as(target, "chaos") as role:
        answer = client.get(f"/v1/{path}", headers={"X-Vault-Token": role.token})
    return str(answer.json()["data"]["data"]["value"])


@pytest.mark.parametrize(("method", "path"), DENIED_TO_CHAOS, ids=lambda part: part)
def test_the_policy_chaos_denies(target: Target, method: str, path: str) -> None:
    """Vault denies our test role the request {method} {path}."""
    body = {"server_id": "nobody"} if path.endswith("remove-peer") else {"data": {"value": "x"}}
    with vault_as(target, "chaos") as vault:
        answer = vault.ask(method, path, body if method == "POST" else None)
    assert answer.status_code == 403, f"answered {answer.status_code}"


@pytest.mark.parametrize(("method", "path"), DENIED_TO_ZITADEL, ids=lambda part: part)
def test_the_policies_of_zitadel_deny(target: Target, method: str, path: str) -> None:
    """Vault denies ZITADEL the request {method} {path}."""
    with vault_as(target, "zitadel") as vault:
        answer = vault.ask(method, path, {"data": {"value": "x"}} if method == "POST" else None)
    assert answer.status_code == 403, f"answered {answer.status_code}"


@pytest.mark.parametrize("path", ["sys/step-down", "sys/seal", "auth/token/create-orphan", "sys/raw/core"])
def test_no_role_may_what_would_harm_to_try(target: Target, path: str) -> None:
    """Neither ZITADEL nor our test role may use Vault's dangerous endpoint {path}.

    Query Vault for the token's capabilities on the path, because trying it would do harm.
    """
    for role in ("chaos", "zitadel"):
        with vault_as(target, role) as vault:
            answer = vault.ask("POST", "sys/capabilities-self", {"paths": [path]}).json()["data"]
        assert answer[path] == ["deny"], f"{role} may {answer[path]}"


@pytest.mark.parametrize("path", ["secret/data/zitadel/masterkey", "secret/data/chaos/x", "sys/mounts"])
def test_nobody_reads_without_a_token(target: Target, path: str) -> None:
    """Vault refuses to show {path} without a token."""
    with vault_as(target) as vault:
        assert vault.ask("GET", path).status_code == 403


@pytest.mark.parametrize("path", ["zitadel/masterkey", "zitadel/login-client", "postgres/zitadel", "redis/cache"])
def test_zitadel_reads_its_own_secrets(target: Target, path: str) -> None:
    """ZITADEL can read its secret {path} in Vault."""
    with vault_as(target, "zitadel") as vault:
        answer = vault.ask("GET", f"secret/data/{path}")
    assert answer.status_code == 200
    assert all(answer.json()["data"]["data"].values()), "an empty value"


@pytest.mark.parametrize(("method", "path"), DENIED_TO_OPERATOR, ids=lambda part: part)
def test_the_policy_operator_denies(target: Target, method: str, path: str) -> None:
    """Vault denies the operator the request {method} {path}."""
    body = {"server_id": "nobody"} if path.endswith("remove-peer") else {"data": {"value": "x"}}
    with vault_as(target, "operator") as vault:
        answer = vault.ask(method, path, body if method == "POST" else None)
    assert answer.status_code == 403, f"answered {answer.status_code}"


def test_the_operator_may_back_up(target: Target) -> None:
    """The operator can take a snapshot of Vault."""
    with vault_as(target, "operator") as vault:
        answer = vault.ask("GET", "sys/storage/raft/snapshot")
    assert answer.status_code == 200, f"answered {answer.status_code}"
    assert answer.content[:2] == b"\x1f\x8b", "a snapshot is a gzip file"


def test_the_operator_may_have_the_leader_step_down(target: Target) -> None:
    """The operator may ask Vault's leader to step down.

    Only query the permission, because a real step-down would change the leader.
    """
    with vault_as(target, "operator") as vault:
        answer = vault.ask("POST", "sys/capabilities-self", {"paths": ["sys/step-down"]})
    assert sorted(answer.raise_for_status().json()["data"]["sys/step-down"]) == ["sudo", "update"]


def test_a_root_token_needs_the_operator_and_the_shares(target: Target) -> None:
    """A new Vault root token needs an operator's token and three key shares.

    Generating one is refused without a token; the operator may see that no generation is in progress.
    """
    attempt = "sys/generate-root/attempt" if is_hashicorp(target.settings) else "sys/generate-root-token/attempt"
    with vault_as(target) as nobody:
        assert nobody.ask("GET", attempt).status_code == 403
        assert nobody.ask("PUT", "sys/generate-root/attempt", {}).status_code in (403, 404, 405)
    with vault_as(target, "operator") as vault:
        answer = vault.ask("GET", attempt).raise_for_status().json()
    found = answer.get("data", answer)
    assert (found["started"], found["required"]) == (False, 3)


def test_a_wrong_secret_id_is_refused(target: Target) -> None:
    """Vault refuses an AppRole login with a wrong secret id."""
    given = {"role_id": target.secret("chaos-role-id"), "secret_id": "00000000-0000-0000-0000-000000000000"}
    with vault_as(target) as vault:
        answer = vault.ask("POST", "auth/approle/login", given)
    assert answer.status_code in (400, 403), f"answered {answer.status_code}"


def test_the_root_token_is_gone(target: Target) -> None:
    """Vault's root token is not kept after the setup.

    At its end, the setup revokes the root token and removes it from the stored output of `operator init`.
    """
    kept = secret_contents(target)
    assert "root_token" not in json.loads(kept["init.json"])
    assert "token-header" not in kept


def audit_logs(target: Target) -> list[str]:
    return str(target.settings["vault"]["env"].get("AUDIT_LOGS", "$DATA/audit.log $DATA/audit-spare.log")).split()


def test_every_request_is_in_the_audit_log_and_no_value_is(target: Target) -> None:
    """Vault's audit log records requests, but no secret values."""
    path, value = f"secret/data/chaos/audited-{secrets.token_hex(4)}", secrets.token_hex(12)
    with vault_as(target, "chaos") as vault:
        assert vault.ask("POST", path, {"data": {"value": value}}).status_code == 200
        assert vault.ask("DELETE", path.replace("/data/", "/metadata/", 1)).status_code == 204
    for file in audit_logs(target):
        search = f'grep -hF "{path.rsplit("/")[-1]}" "$(realpath "{file}")"*'  # it may just have been rotated
        log = run_in_instance(target, leader_of(target), ["sh", "-c", search])
        kinds = {json.loads(line)["type"] for line in log.splitlines() if f'"path":"{path}"' in line}
        assert kinds >= {"request", "response"}, (file, kinds)
        assert value not in log, f"{file} contains the value in plain text"


def test_the_audit_log_is_private(target: Target) -> None:
    """Vault's audit logs can be read only by their owner."""
    files = " ".join(f'"{file}"' for file in audit_logs(target))
    # In its makers' chart, only a server that has led has the files.
    for instance in [leader_of(target)] if is_upstream(target.settings) else instances_or_skip(target, "vault"):
        modes = run_in_instance(target, instance, ["sh", "-c", f"stat -Lc %a {files}"])
        assert modes.split() == ["600", "600"], instance.name


def test_every_node_shows_a_certificate_of_the_platforms_ca(target: Target) -> None:
    """Every Vault server has a certificate from the platform's CA."""
    for instance in instances_or_skip(target, "vault"):
        assert asked(target, instance, "sys/health?standbyok=true").status_code == 200, instance.name


def test_plain_http_is_refused_by_every_node(target: Target) -> None:
    """Every Vault server refuses plain HTTP."""
    for instance in instances_or_skip(target, "vault"):
        with https.plain(instance.address, instance.port) as client:
            answer = client.get("/v1/sys/health")
        assert answer.status_code == 400, f"{instance.name} answered {answer.status_code}"


def test_old_tls_is_refused_by_every_node(target: Target) -> None:
    """Every Vault server refuses TLS 1.1, and accepts TLS 1.2."""
    assert can_speak(ssl.TLSVersion.TLSv1_1), "this client does not support TLS 1.1, so its failure would prove nothing"
    for instance in instances_or_skip(target, "vault"):
        assert negotiated_version(instance.address, instance.port, ssl.TLSVersion.TLSv1_1) == "", instance.name
        assert negotiated_version(instance.address, instance.port, ssl.TLSVersion.TLSv1_2) == "TLSv1.2", instance.name
