"""Vault's set-up on three real servers whose leader changes meanwhile, as it does on a busy machine."""

from __future__ import annotations

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from blinkchamber.chart import secret_files
from blinkchamber.conformance.scratch import ScratchVault, scratch_vaults
from blinkchamber.locations import CHART
from chaosblink.system.environment import server_environment
from chaosblink.waiting import until

FILES = CHART / "files" / "vault"
KNOWN_ROLES = ("backup", "certificates", "clients")
CURL = """#!/bin/sh
# Before the first request for {path}, the leader steps down and goes on as a standby.
for url; do :; done
own() {{
  what=$1 && shift
  {curl} -sf --cacert "$TLS/ca.crt" -H "@$SETUP_DIR/token-header" "$@" "${{url%%/v1/*}}/v1/$what"
}}
if [ "${{url#*/v1/}}" = {path} ] && mkdir "$SETUP_DIR/stepped-down" 2>/dev/null; then
  until own sys/storage/raft/autopilot/state | jq -ne 'input | .data.voters | length == 3'; do
    [ -d "$TLS" ] || exit
    sleep 0.1
  done
  until own sys/leader | jq -ne 'input | (.is_self | not) and .leader_address > ""' && own sys/mounts; do
    own sys/leader | jq -ne 'input | .is_self' && own sys/step-down -X POST # again if it was elected again
    [ -d "$TLS" ] || exit # the test has ended
    sleep 0.1
  done
fi >/dev/null </dev/null
exec {curl} "$@"
"""


def logs_in(server: ScratchVault, role_id: str, secret_id: str) -> bool:
    return server.ask("POST", "auth/approle/login", {"role_id": role_id, "secret_id": secret_id}).status_code == 200


@pytest.mark.long
@pytest.mark.parametrize("path", ["sys/mounts/secret", "auth/approle/role/zitadel", "auth/token/revoke-self"])
def test_every_role_can_log_in_although_the_leader_changed(tmp_path: Path, path: str) -> None:
    secrets, programs = tmp_path / "secrets", tmp_path / "bin"
    programs.mkdir()
    (programs / "curl").write_text(CURL.format(curl=shutil.which("curl"), path=path))
    (programs / "curl").chmod(0o755)
    secrets.mkdir()
    passwords = ["zitadel-password", "redis-password", "masterkey", "login-client-token", "user-password"]
    for name in [*passwords, *(f"vault-{role}-password" for role in KNOWN_ROLES)]:
        secret_files.write_private(secrets / name, f"the {name}".encode())
    with scratch_vaults() as made:
        key = b"k" * 32
        servers = [made.make(f"vault-{number}", seal_key=key) for number in range(3)]
        peers = {server.name: server.address for server in servers}
        for server in servers:
            server.start(peers)
        variables = server_environment(
            PEERS=" ".join(f"{name}={address}" for name, address in peers.items()),
            SECRETS=str(secrets),
            SETUP_DIR=str(secrets),
            FILES=str(FILES),
            TLS=str(servers[0].ca_file.parent),
        )
        variables["PATH"] = f"{programs}:{variables['PATH']}"
        done = subprocess.run([FILES / "setup.sh"], env=variables, capture_output=True, text=True, timeout=240)
        assert done.returncode == 0, done.stderr
        assert (secrets / "stepped-down").exists()
        logins = [(role, f"the vault-{role}-password") for role in KNOWN_ROLES]
        for role in ("zitadel", "chaos", "operator"):
            logins.append(tuple((secrets / f"{role}-{half}").read_text() for half in ("role-id", "secret-id")))
        until(lambda: all(logs_in(servers[0], *login) for login in logins), 20, "every role logs in")
    assert "root_token" not in json.loads((secrets / "init.json").read_text())
