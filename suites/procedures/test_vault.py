"""Manual Vault procedures: read a secret, back up, restore into a fresh Vault, initialise and unseal."""

from __future__ import annotations

import hashlib
import json
import secrets
from collections.abc import Iterator
from functools import partial

import pytest

from blinkchamber.conformance import cluster
from blinkchamber.conformance.fresh_vault import fresh_vault, initialise
from blinkchamber.conformance.kubectl import Kubectl, PodAddress, exec_arguments, with_variable_from_stdin
from chaosblink.platforms import Target
from chaosblink.waiting import until

pytestmark = pytest.mark.only_on("kubernetes", "the owner's commands are kubectl's and Helm's")

LIVE: PodAddress = ("blinkchamber", "vault-0")
SNAPSHOT = "backup.snap"


def digest(text: str) -> str:
    """Return a digest that may be shown when two secrets differ."""
    return hashlib.sha256(text.strip().encode()).hexdigest()[:12]


def as_application(kubectl: Kubectl) -> str:
    """Log in to Vault like identity, with its service account's token, and return Vault's token."""
    shown = kubectl("create", "token", "zitadel", "-n", "identity", "--duration=10m").strip()
    stdin = json.dumps({"role": "app-role", "jwt": shown})
    return kubectl.run_in_pod(LIVE, "vault", "write", "-field=token", "auth/kubernetes/login", "-", stdin=stdin + "\n")


def log_in(kubectl: Kubectl, target: Target, role: str, where: PodAddress = LIVE) -> str:
    """Log in with an AppRole and return the token; the setup stored the suite's credentials apart from all others."""
    kept = target.secret if role == "chaos" else partial(of_the_owner, target)
    stdin = json.dumps({f"{half}_id": kept(f"{role}-{half}-id") for half in ("role", "secret")})
    return kubectl.run_in_pod(where, "vault", "write", "-field=token", "auth/approle/login", "-", stdin=stdin + "\n")


def of_the_owner(target: Target, name: str) -> str:
    """Return a value that Vault's setup stored where only the platform's owner may read it."""
    return cluster.as_release(target).api.secret("blinkchamber", "vault-init")[name].decode().strip()


def as_holder(kubectl: Kubectl, where: PodAddress, token: str, *command: str) -> str:
    """Run a `vault` command with a token."""
    return kubectl.run_in_pod(
        where, *with_variable_from_stdin("VAULT_TOKEN", "vault", *command), stdin=token.strip() + "\n"
    )


def test_kv_get_reads_a_secret_by_its_corrected_path(target: Target, kubectl: Kubectl) -> None:
    """The command "vault kv get" reads a secret once the documented path is corrected.

    Finding 8: with the document's path, the request contains `data` twice.
    """
    token = as_application(kubectl)
    command = with_variable_from_stdin("VAULT_TOKEN", "vault", "kv", "get", "secret/data/postgres")
    written = kubectl.run_unchecked(*exec_arguments(LIVE, command, stdin=True), stdin=token.strip() + "\n")
    assert written.code != 0
    assert "secret/data/data/postgres" in written.stderr + written.stdout
    found = as_holder(kubectl, LIVE, token, "kv", "get", "-field=password", "secret/postgres/zitadel")
    assert digest(found) == digest(target.secret("zitadel-password"))


@pytest.mark.confirms_defect(16)
def test_operator_init_is_refused_by_a_vault_that_set_itself_up(kubectl: Kubectl) -> None:
    """Known defect of the design: "vault operator init" is refused in a pod whose Vault set itself up."""
    done = kubectl.run_unchecked("exec", "-n", *LIVE, "--", "vault", "operator", "init")
    assert done.code != 0
    assert "already initialized" in done.stderr


@pytest.fixture
def marked(target: Target, kubectl: Kubectl) -> Iterator[tuple[str, str]]:
    """Write a secret and yield its path and value."""
    path, value = f"secret/chaos/procedure-{secrets.token_hex(4)}", secrets.token_hex(12)
    token = log_in(kubectl, target, "chaos")
    as_holder(kubectl, LIVE, token, "kv", "put", path, f"value={value}")
    kubectl.history.clear()
    yield path, value
    as_holder(kubectl, LIVE, token, "kv", "metadata", "delete", path)


def test_a_snapshot_restores_every_secret_in_a_fresh_vault(
    target: Target, kubectl: Kubectl, marked: tuple[str, str]
) -> None:
    """A snapshot of the running Vault can be restored into a fresh one.

    Finding 16: with `-force`, and with the platform's seal key.
    """
    path, value = marked
    as_holder(kubectl, LIVE, log_in(kubectl, target, "operator"), "operator", "raft", "snapshot", "save", SNAPSHOT)
    try:
        held = kubectl.run_in_pod(LIVE, "base64", SNAPSHOT)
    finally:
        kubectl.run_in_pod(LIVE, "rm", "-f", SNAPSHOT)
    with fresh_vault(cluster.as_release(target).api, kubectl, target.settings, unseals_itself=True) as where:
        root = initialise(kubectl, where)["root_token"]
        kubectl.run_in_pod(where, "sh", "-c", f"head -c {len(held)} | base64 -d >{SNAPSHOT}", stdin=held)
        until(lambda: mode(kubectl, where) == "active", 60, "the fresh Vault leads", every=0.5)
        as_holder(kubectl, where, root, "operator", "raft", "snapshot", "restore", "-force", SNAPSHOT)
        until(lambda: mode(kubectl, where) == "active", 60, "the restored Vault leads", every=0.5)
        token = log_in(kubectl, target, "chaos", where)
        assert digest(as_holder(kubectl, where, token, "kv", "get", "-field=value", path)) == digest(value)


def mode(kubectl: Kubectl, where: PodAddress) -> str:
    """Return the server's mode: active, standby, or empty while it is sealed."""
    done = kubectl.run_unchecked("exec", "-n", *where, "--", "vault", "status", "-format=json")
    if not done.stdout:
        return ""
    answer = json.loads(done.stdout)
    return "" if answer["sealed"] else ("active" if answer.get("is_self", True) and leads(answer) else "standby")


def leads(answer: dict[str, str]) -> bool:
    """Return whether a status names its own node as leader."""
    return bool(answer.get("leader_cluster_address"))


def test_a_vault_that_does_not_set_itself_up_is_initialised_and_unsealed_by_hand(
    target: Target, kubectl: Kubectl
) -> None:
    """A Vault without automatic setup can be initialised and unsealed by hand.

    Run the document's two commands on a Vault without automatic setup and auto-unseal.
    """
    with fresh_vault(cluster.as_release(target).api, kubectl, target.settings, unseals_itself=False) as where:
        answer = initialise(kubectl, where)
        assert (len(answer["unseal_keys_b64"]), answer["unseal_threshold"]) == (5, 3)
        assert status(kubectl, where)["sealed"] is True
        for share in answer["unseal_keys_b64"][:3]:
            assert status(kubectl, where)["sealed"] is True, "it was unsealed before three shares were given"
            kubectl.run_with_prompt(
                "exec", "-it", "-n", *where, "--", "vault", "operator", "unseal", prompt="hidden", answer=share
            )
        assert status(kubectl, where)["sealed"] is False


def status(kubectl: Kubectl, where: PodAddress) -> dict[str, object]:
    """Run `vault status`, whose exit code is 2 while the server is sealed."""
    answer: dict[str, object] = json.loads(
        kubectl.run_unchecked("exec", "-n", *where, "--", "vault", "status", "-format=json").stdout
    )
    return answer
