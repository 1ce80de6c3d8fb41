"""Vault's rules on three real OpenBao servers."""

import json

import pytest

from tests.hosts.rule_checks import Rules
from tests.hosts.vault_servers import BAO, NAMES, Vaults

pytestmark = [pytest.mark.long, pytest.mark.skipif(not BAO, reason="needs OpenBao")]


def test_each_rule_objects_until_it_is_fixed(tmp_path):
    def audit(name):
        vaults.ask(
            "v1", f"sys/audit/{name}", type="file", options={"file_path": f"{tmp_path}/{name}"}
        ).raise_for_status()

    vaults = Vaults(tmp_path)
    for file in tmp_path.glob("v?.json"):
        settings = json.loads(file.read_text()) | {"unsafe_allow_api_audit_creation": True}
        settings["storage"]["raft"]["performance_multiplier"] = "3"  # no election on a busy machine
        file.write_text(json.dumps(settings))
    with vaults.running(voting=NAMES[:2]):
        rules = Rules(tmp_path, vaults.content())
        with rules.until_fixed("vault-quorum", "1 of 2 voters"):
            vaults.ask("v1", "sys/storage/raft/autopilot/configuration", server_stabilization_time="1s")
        with rules.until_fixed("vault-auto-unseal", "the seal is shamir"):
            rules.content["vault"]["after_start"] = vaults.after_start
        audit("first")
        with rules.until_fixed("vault-audit", "first/ is the only audit device"):
            audit("second")

        token = vaults.ask("v1", "auth/token/create", policies=["reader"]).json()["auth"]["client_token"]
        (tmp_path / "token").write_text(token)
        grants = [rules.until(name, "not checked").fix.split("`")[1] for name in ("vault-quorum", "vault-audit")]
        vaults.ask("v1", "sys/policies/acl/reader", policy="\n".join(grants)).raise_for_status()
        earlier = len((tmp_path / "first").read_text())
        assert rules.command(0)[0].startswith("READY 4 of 4")
        logged = (tmp_path / "first").read_text()[earlier:].splitlines()
        assert {json.loads(line)["request"]["operation"] for line in logged} == {"read"}

        vaults.ask("v1", "sys/seal", now=True).raise_for_status()
        with rules.until_fixed("vault-in-service", "v1 is sealed"):
            vaults.until_whole()
