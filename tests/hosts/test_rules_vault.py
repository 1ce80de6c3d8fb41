"""Vault's rules on real OpenBao servers."""

import json
import re

import pytest

from chaosblink.products.vault.server import Vault
from chaosblink.waiting import until
from tests.hosts.declared_servers import VaultCluster, undisturbed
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
        assert rules.command(0)[0].startswith("If v1 dies, v2 or v3 takes over and loses nothing. READY")
        logged = (tmp_path / "first").read_text()[earlier:].splitlines()
        assert {json.loads(line)["request"]["operation"] for line in logged} == {"read"}

        vaults.ask("v1", "sys/seal", now=True).raise_for_status()
        with rules.until_fixed("vault-in-service", "v1 is sealed"):
            vaults.until_whole()


def paste(servers, fix):
    commands = re.findall("`vault (.+?)`", fix.replace("FILE", "$folder/spare"))
    assert commands, fix
    with undisturbed(servers):
        servers.do(*(f"v1: {each}" for each in commands))


def test_pasted_fixes_cure_and_fail_no_write(tmp_path):
    steps = ["v4: kill", "v1: audit enable file file_path=$folder/audit"]
    with VaultCluster(tmp_path, servers=4, then=steps).running() as servers:
        rules = Rules(tmp_path, servers.content())
        until(lambda: not servers.ask("v1", "sys/storage/raft/autopilot/state")["data"]["healthy"], 60, "v4 is missed")
        assert "`" not in rules.until("vault-quorum", "fail").fix + rules.until("vault-audit", "fail").fix
        servers.entries = {"vault": {"without": ["v4"]}}
        rules = Rules(tmp_path, servers.content())
        for name in ("vault-quorum", "vault-audit"):
            paste(servers, rules.until(name, "fail").fix)
            rules.until(name, "pass")
        servers.do("v1: kill")
        until(servers.write, 60, "a standby takes over", every=0.5)


def test_expired_certificates_are_named_and_cost_no_voter(tmp_path):
    with VaultCluster(tmp_path, tls=True, then=["v2 v3: certify 1", "v2 v3: hup"]).running() as servers:
        rules = Rules(tmp_path, servers.content())
        assert "expires on" in rules.until("vault-certificate", "fail").why
        servers.do("v2 v3: certify 0", "v2 v3: hup")
        rules.until("vault-in-service", "fail")
        said = rules.command(1)[0]
        assert "the certificate of v2 expired" in said
        assert "remove" not in said
        with undisturbed(servers):  # a short life is no finding if every server has it
            servers.do("vault: certify 1", "vault: hup")
        rules.command(0)


def test_a_non_voter_does_not_stand_in_for_a_dead_voter(tmp_path, monkeypatch):
    def like_an_older_server(vault, server, path, *more):
        return request(vault, server, path, *more) | ({"type": "shamir"} if path == "sys/seal-status" else {})

    request, entries = Vault._request, {"vault": {"without": ["v3"], "service": "127.0.0.1:$closed"}}
    monkeypatch.setattr(Vault, "_request", like_an_older_server)
    with VaultCluster(tmp_path, servers=4, non_voters=["v4"], then=["v3: kill"], entries=entries).running() as servers:
        rules = Rules(tmp_path, servers.content())
        found = rules.until("vault-quorum", "fail")
        assert "1 of 3 voters" in found.why
        assert "`" not in found.fix
        assert "does not answer" in rules.until("vault-service", "fail").why
        rules.until("vault-auto-unseal", "pass")
