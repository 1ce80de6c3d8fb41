"""Vault's rules on real OpenBao servers."""

import json
import os
import re
from pathlib import Path

import pytest

from chaosblink.products.vault.server import Vault
from chaosblink.waiting import until
from tests.support.rule_checks import Rules
from tests.support.servers.declared_servers import VaultCluster, undisturbed
from tests.support.servers.vault_servers import BAO, NAMES, Vaults
from tests.support.user_commands import call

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
            said = rules.command(1)[0]
            audit("second")
        assert said.startswith("If v1 dies, it is not known whether a server takes over. That depends on whether")

        token = vaults.ask("v1", "auth/token/create", policies=["reader"]).json()["auth"]["client_token"]
        (tmp_path / "token").write_text(token)
        grants = [rules.until(name, "not checked").fix.split("`")[1] for name in ("vault-quorum", "vault-audit")]
        vaults.ask("v1", "sys/policies/acl/reader", policy="\n".join(grants)).raise_for_status()
        earlier = len((tmp_path / "first").read_text())
        assumed = "This assumes that the standbys can open the audit device first/ or second/"
        assert rules.command(0)[0].startswith(f"If v1 dies, v2 or v3 takes over and loses nothing. {assumed}. READY")
        logged = (tmp_path / "first").read_text()[earlier:].splitlines()
        assert {json.loads(line)["request"]["operation"] for line in logged} == {"read"}

        vaults.ask("v1", "sys/seal", now=True).raise_for_status()
        with rules.until_fixed("vault-in-service", "v1 is sealed"):
            vaults.until_whole()


def paste(servers, fix):
    """The shell's variables name another cluster."""
    commands = re.findall("`(.+?)`", fix.replace("FILE", f"{servers.folder}/spare"))
    assert commands, fix
    own = {"PATH": f"{Path(BAO).parent}:{os.defpath}", "HOME": str(servers.folder), "BAO_TOKEN": servers.token}
    own |= dict.fromkeys(("BAO_ADDR", "VAULT_ADDR", "VAULT_AGENT_ADDR"), servers.url("closed"))
    own |= {"BAO_CACERT": f"{servers.folder}/ca.crt"} if servers.tls else {}
    with undisturbed(servers):
        for command in commands:
            call("sh", "-c", command, env=own)


def test_pasted_fixes_cure_and_fail_no_write(tmp_path):
    steps = ["v4: kill", "v1: audit enable file file_path=$folder/audit"]
    with VaultCluster(tmp_path, servers=4, tls=True, then=steps).running() as servers:
        rules = Rules(tmp_path, servers.content())
        until(lambda: not servers.ask("v1", "sys/storage/raft/autopilot/state")["data"]["healthy"], 60, "v4 is missed")
        assert "`" not in rules.until("vault-quorum", "fail").fix + rules.until("vault-audit", "fail").fix
        servers.entries = {"vault": {"without": ["v4"], "unlisted": 1}}
        assert "`" not in Rules(tmp_path, servers.content()).until("vault-quorum", "fail").fix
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

    request, entries = Vault.request, {"vault": {"without": ["v3"], "service": "127.0.0.1:$closed"}}
    monkeypatch.setattr(Vault, "request", like_an_older_server)
    with VaultCluster(tmp_path, servers=4, non_voters=["v4"], then=["v3: kill"], entries=entries).running() as servers:
        rules = Rules(tmp_path, servers.content())
        found = rules.until("vault-quorum", "fail")
        assert "1 of 3 voters" in found.why
        assert "`" not in found.fix
        assert "does not answer" in rules.until("vault-service", "fail").why
        rules.until("vault-auto-unseal", "pass")


def test_what_is_not_understood_is_named_until_it_is_turned_off(tmp_path):
    tuned = {"ui": True, "default_lease_ttl": "1h", "log_level": "debug", "telemetry": {"disable_hostname": True}}
    with VaultCluster(tmp_path, settings={"vault": tuned}).running() as servers:
        rules = Rules(tmp_path, servers.content())
        rules.until("vault-quorum", "pass")
        assert "Not examined" not in rules.command(0)[0]

        cleanup = {"cleanup_dead_servers": True, "dead_server_last_contact_threshold": "1m", "min_quorum": 3}
        servers.ask("v1", "sys/storage/raft/autopilot/configuration", **cleanup)
        file = tmp_path / "v3.json"
        changed = json.loads(file.read_text()) | {"plugin_directory": str(tmp_path / "v3")}
        changed["cluster_addr"] = servers.filled("https://127.0.0.1:$closed")
        changed["storage"]["raft"]["max_entry_size"] = "2000000"
        file.write_text(json.dumps(changed))
        servers.do("v3: kill", "v3: start")
        names = ["cleanup_dead_servers", "cluster_addr", "plugin_directory", "storage.raft.max_entry_size"]

        def named():
            return sorted(each.split()[0] for each in rules.results()["vault-understood"].not_understood)

        until(lambda: named() == names, 60, "all are named", every=1)
        assert "INCONCLUSIVE" in rules.command(2)[0]
        rules.content["rules_off"] = {f"vault-understood/{name}": "A failover has proven it." for name in names}
        rules.command(0)
