"""Applications get secrets as files: no environment, command line or log contains one, in any encoding."""

from __future__ import annotations

import hashlib
import tempfile
from pathlib import Path

import pytest

from blinkchamber.components.identity import runs_real_zitadel
from blinkchamber.conformance import secret_search
from blinkchamber.conformance.exposure import (
    component_parameters,
    does_not_apply,
    inspect_instance,
    instances_or_skip,
    needs_our_chart,
    run_in_instance,
)
from blinkchamber.conformance.vault_roles import vault_as
from chaosblink.platforms import Target

COMPONENTS = ("vault", "postgresql", "pgpool", "redis", "sentinel", "identity", "edge", "eventrelay")
FROM_VAULT = {
    "database-password": ("postgres/zitadel", "password"),
    "redis-password": ("redis/cache", "password"),
    "masterkey": ("zitadel/masterkey", "value"),
    "login-client-token": ("zitadel/login-client", "token"),
    "user-password": ("zitadel/users", "password"),
}
"""Identity's secret file -> path and key in Vault."""
NEEDS = {"vault": "seal-key", "redis": "redis-password", "sentinel": "redis-password", "edge": "redis-password"}
"""Component -> the only secret file that its servers need."""


def digest(secret: str) -> str:
    """Return a digest that may be shown when two secrets differ."""
    return hashlib.sha256(secret.encode()).hexdigest()[:12]


def test_the_search_itself_finds_every_writing(target: Target) -> None:
    """Our search for leaked secrets finds them in every encoding that it knows.

    A broken search would pass all tests below.
    """
    secrets = secret_search.secret_forms(target)
    assert len(set(secrets.values())) >= 8, sorted(set(secrets.values()))
    for text, name in secrets.items():
        assert name in secret_search.secrets_named_in(b"HOME=/root\0X=" + text + b"\0", secrets), name


@pytest.mark.parametrize("component", component_parameters(COMPONENTS))
def test_no_secret_is_in_the_environment_of(target: Target, component: str) -> None:
    """No environment variable contains a secret."""
    needs_our_chart(target, component)
    instances = target.instances(component)
    if not instances:
        does_not_apply(f"this platform deploys no {component}")
    secrets = secret_search.secret_forms(target)
    found = {}
    for instance in instances:
        for process, content in inspect_instance(target, instance).environments.items():
            if names := secret_search.secrets_named_in(content, secrets):
                found[f"{instance.name}, {process}"] = names
    assert found == {}


SHIM = """#!/bin/sh
cat /proc/self/environ >>"{seen}"
tr '\\0' '\\n' </proc/$$/cmdline >>"{seen}"
PATH="${{PATH#*:}}" exec "{name}" "$@"
"""


@pytest.mark.only_on("local", "the check needs a directory that suite and instance share")
@pytest.mark.parametrize("component", ["vault", "pgpool", "redis", "sentinel", "identity", "edge"])
def test_no_secret_is_in_the_environment_of_what_a_health_check_starts(
    target: Target, component: str, tmp_path: Path
) -> None:
    """Health checks put no secret in an environment variable.

    Kubelets run these checks every few seconds; here each started program first records its environment.
    """
    seen = tmp_path / "seen"
    with tempfile.TemporaryDirectory(dir=target.state) as shims:  # /tmp may be mounted noexec
        for name in ("redis-cli", "psql", "curl"):
            shim = Path(shims, name)
            shim.write_text(SHIM.format(seen=seen, name=name))
            shim.chmod(0o755)
        for instance in target.instances(component):
            run_in_instance(target, instance, ["sh", "-c", f'PATH="{shims}:$PATH" sh -c "$FILES/health.sh"'])
    content = seen.read_bytes()
    assert b"PATH=" in content, "no program was started, so nothing was checked"
    assert secret_search.secrets_named_in(content, secret_search.secret_forms(target)) == []


@pytest.mark.only_on("local", "every process of the platform is in this machine's process list")
def test_no_secret_is_in_the_process_list(target: Target) -> None:
    """No command line in the process list contains a secret."""
    assert secret_search.secrets_named_in(secret_search.all_command_lines(), secret_search.secret_forms(target)) == []


@pytest.mark.parametrize("component", COMPONENTS)
def test_no_secret_is_in_the_log_of(target: Target, component: str) -> None:
    """No log contains a secret."""
    instances = target.instances(component)
    if not instances:
        does_not_apply(f"this platform deploys no {component}")
    secrets = secret_search.secret_forms(target)
    logs = {instance.name: target.log(instance).encode() for instance in instances}
    assert all(logs.values()), "an instance's log is empty, so it was probably not read"
    assert {
        name: found for name, text in logs.items() if (found := secret_search.secrets_named_in(text, secrets))
    } == {}


def test_identitys_nodes_have_each_secret_in_a_private_file(target: Target) -> None:
    """Identity nodes keep each secret in a private file."""
    needs_our_chart(target, "identity")
    for instance in instances_or_skip(target, "identity"):
        listing = run_in_instance(
            target, instance, ["sh", "-c", 'stat -c "%n %a" "${VAULT_SECRETS_DIR:-$DATA/secrets}"/*']
        )
        modes = {line.rsplit("/", 1)[-1].split()[0]: line.split()[-1] for line in listing.splitlines()}
        assert set(FROM_VAULT) <= set(modes), instance.name
        assert all(mode in ("600", "400", "640", "440") for mode in modes.values()), f"{instance.name}: {modes}"


def test_identitys_files_hold_what_vault_holds(target: Target) -> None:
    """The identity nodes' secret files match what Vault stores.

    ZITADEL does not read the login client's token. It generates one, which reaches Vault after the nodes' start.
    """
    needs_our_chart(target, "identity")
    held, unread = {}, ["login-client-token"] if runs_real_zitadel(target.settings) else []
    files = [file for file in FROM_VAULT if file not in unread]
    with vault_as(target, "zitadel") as vault:
        for file in files:
            path, key = FROM_VAULT[file]
            answer = vault.ask("GET", f"secret/data/{path}").raise_for_status()
            held[file] = digest(answer.json()["data"]["data"][key])
    script = f'cd "${{VAULT_SECRETS_DIR:-$DATA/secrets}}"; for f in {" ".join(files)}; do cat "$f"; printf "\\0"; done'
    for instance in instances_or_skip(target, "identity"):
        found = run_in_instance(target, instance, ["sh", "-c", script]).split("\0")
        assert dict(zip(files, map(digest, found), strict=False)) == held, instance.name


@pytest.mark.only_on("local", "in a cluster Secrets are mounted by the kubelet")
def test_every_secret_file_of_an_instance_is_its_own_users_alone(target: Target) -> None:
    """Every password file can be read only by its owner."""
    for instance in target.instances():
        listing = run_in_instance(
            target, instance, ["sh", "-c", 'find "$SECRETS" "$DATA" -type f -perm /077 -name "*password*"']
        )
        assert listing.split() == [], instance.name


@pytest.mark.parametrize("component", component_parameters(NEEDS))
def test_each_server_holds_the_secret_it_needs_and_no_other(target: Target, component: str) -> None:
    """Each server is given only the secret that it needs.

    Least privilege among the platform's own servers, checked by the names of their secret files.
    """
    needs_our_chart(target, component)
    for instance in instances_or_skip(target, component):
        assert inspect_instance(target, instance).secret_files == {NEEDS[component]}, instance.name
