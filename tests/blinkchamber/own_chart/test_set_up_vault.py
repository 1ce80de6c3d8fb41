"""A chart's Vault is opened and gets an account: real OpenBao servers as the pods of a fake API."""

import json
import os
import secrets
import subprocess
from contextlib import contextmanager

import httpx
import pytest

from blinkchamber.chart.certificates import CertificateAuthority
from blinkchamber.conformance.scratch import ScratchProcess, random_loopback_address
from blinkchamber.local import preflight
from blinkchamber.own_chart import tokens
from blinkchamber.own_chart.set_up import ServerSetUp, as_yaml
from chaosblink.components import tls
from chaosblink.injection import after_start
from chaosblink.instances import PlatformError
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.kubernetes.described import DescribedTarget
from chaosblink.waiting import until
from tests.support.kubernetes import local_pods

pytestmark = pytest.mark.long
LABELS = {"app.kubernetes.io/name": "vault", "app.kubernetes.io/instance": "mine", "component": "server"}
HOST = "vault.example.test"
"""The only name in the certificates."""


class Servers:
    def __init__(self, shop, folder, count, secured=False, retry_join=False, auto_unseal=False):
        self.shop, self.folder, self.processes, self.said = shop, folder, {}, []
        self.addresses = {f"vault-{number}": random_loopback_address() for number in range(count)}
        CertificateAuthority("test").issue(folder / "tls", [], [HOST])
        self.scheme, files = "https" if secured else "http", folder / "tls"
        self._trust = tls.context_trusting(files / "ca.crt", HOST)
        shop.secret("other", {"ca.crt": CertificateAuthority("other").certificate().decode()})
        shop.secret("tls", {"vault.ca": (files / "ca.crt").read_text(), "vault.key": (files / "tls.key").read_text()})
        shop.service("vault-active", LABELS, 8200)
        key = secrets.token_hex(32)
        for name, place in self.addresses.items():
            (folder / name).mkdir()
            raft = {"path": str(folder / name), "node_id": name}
            if retry_join:
                raft["retry_join"] = [{"leader_api_addr": f"http://{each}:8200"} for each in self.addresses.values()]
            keys = {"tls_cert_file": f"{files}/tls.crt", "tls_key_file": f"{files}/tls.key"}
            listener = {"address": f"{place}:8200", **(keys if secured else {"tls_disable": True})}
            settings = {"storage": {"raft": raft}, "listener": {"tcp": listener}}
            settings |= {"api_addr": f"{self.scheme}://{place}:8200", "cluster_addr": f"https://{place}:8201"}
            settings |= {"seal": {"static": {"current_key_id": "1", "current_key": key}}} if auto_unseal else {}
            (folder / f"{name}.json").write_text(json.dumps(settings))
            shop.add("configmaps", name, data={"server.json": json.dumps(settings)})
            volumes = [{"name": each, "secret": {"secretName": each}} for each in ("other", "tls")]
            volumes.append({"name": "config", "configMap": {"name": name}})
            shop.pod(name, place, LABELS, {"name": "vault", "ports": [{"containerPort": 8200}]}, volumes)

    def start(self, name):
        command = [str(preflight.openbao_path()), "server", f"-config={self.folder}/{name}.json"]
        self.processes[name] = ScratchProcess(command, self.folder / f"{name}.log", {"HOME": "/", "PATH": os.defpath})
        until(lambda: self.seal(name), 60, f"{name} answers")

    def ask(self, name, path, token="", **body):
        url = f"{self.scheme}://{self.addresses[name]}:8200/v1/{path}"
        with httpx.Client(verify=self._trust, trust_env=False, follow_redirects=True, timeout=30) as client:
            return client.request("POST" if body else "GET", url, json=body or None, headers={"x-vault-token": token})

    def seal(self, name):
        return self.ask(name, "sys/seal-status").json()

    def set_up(self, own_cluster=True):
        return ServerSetUp(self.shop.api, "shop", {}, self.said.append, own_cluster=own_cluster)


@contextmanager
def running(folder, count, **options):
    with local_pods.serving({"PATH": f"{preflight.openbao_path().parent}:{os.defpath}", "HOME": str(folder)}) as shop:
        servers = Servers(shop, folder, count, **options)
        try:
            for name in servers.addresses:
                servers.start(name)
            yield servers
        finally:
            for process in servers.processes.values():
                process.stop()


@pytest.mark.parametrize("auto_unseal", [False, True], ids=["shamir", "auto-unseal"])
@pytest.mark.parametrize("way", ["secured", "retry_join"])
def test_every_server_is_opened_and_the_token_writes_only_below_chaos(tmp_path, way, auto_unseal):
    with running(tmp_path, 3, auto_unseal=auto_unseal, **{way: True}) as servers:
        content = servers.set_up().create_accounts_and_describe()
        entry = content["vault"]
        assert ("vault-auto-unseal" in content.get("rules_off", {})) != auto_unseal
        assert not any(servers.seal(name)["sealed"] for name in servers.addresses)
        token = servers.shop.held(entry["secret"])["token"]
        members = servers.ask("vault-0", "sys/storage/raft/configuration", token).json()["data"]["config"]["servers"]
        assert [each["voter"] for each in members] == [True] * 3
        assert servers.ask("vault-0", f"{entry['mount']}/data/chaos/1", token, data={"a": "b"}).status_code == 200
        assert servers.ask("vault-0", f"{entry['mount']}/data/theirs", token, data={"a": "b"}).status_code == 403
        assert ("after_start" in entry) != auto_unseal
        assert entry.get("host") == (HOST if way == "secured" else None)
        assert sum("has no retry_join" in line for line in servers.said) == (2 if way == "secured" else 0)


def test_a_restarted_server_is_unsealed_and_no_key_is_shown(tmp_path):
    with running(tmp_path, 1, secured=True) as servers:
        set_up, file, timeline = servers.set_up(), tmp_path / "platform.yaml", tmp_path / "timeline.jsonl"
        file.write_text(as_yaml(set_up.create_accounts_and_describe()))
        with set_up.vault_variables() as variables:
            subprocess.run(
                [preflight.openbao_path(), "secrets", "list"], env=variables, check=True, capture_output=True
            )
        target = DescribedTarget(servers.shop.api, "mine", platform_file.read(file), tmp_path)
        with after_start.running_for_new_containers(target, timeline):
            servers.processes["vault-0"].stop()
            servers.shop.started("vault-0", "second")
            servers.start("vault-0")
            until(timeline.exists, 60, "the suite helps")
        assert not servers.seal("vault-0")["sealed"]
        assert "the suite has helped vault-0 with after_start" in timeline.read_text()
        shown = json.dumps([servers.shop.commands, servers.said, file.read_text(), timeline.read_text()])
        for secret in ("chaosblink-vault-unseal", "chaosblink-vault-root"):
            assert not any(value in shown for value in servers.shop.held(secret).values())


def test_a_vault_in_another_cluster_is_neither_initialised_nor_unsealed(tmp_path):
    with running(tmp_path, 1) as servers:
        guest = servers.set_up(own_cluster=False)
        guest.advance()
        with pytest.raises(PlatformError, match="the suite has not initialised this Vault"):
            guest.create_accounts_and_describe()
        assert (servers.seal("vault-0")["initialized"], servers.shop.written) == (False, [])

        made = servers.ask("vault-0", "sys/init", secret_shares=3, secret_threshold=2).json()
        servers.shop.secret("chaosblink-vault-root", {"token": made["root_token"]})
        servers.shop.secret("chaosblink-vault-unseal", {"keys": "\n".join(made["keys"][:2])})
        with pytest.raises(PlatformError, match="vault-0 is sealed; initialise and unseal it yourself"):
            guest.create_accounts_and_describe()

        for key in made["keys"][:2]:
            servers.ask("vault-0", "sys/unseal", key=key)
        until(lambda: guest.advance() or guest.vault_is_open, 60, "Vault leads")
        assert guest.create_accounts_and_describe()["vault"]["keys"] == {
            "after_start_input": "chaosblink-vault-unseal/keys"
        }
        assert servers.shop.written == ["chaosblink-vault"]


def test_every_token_is_revoked_without_the_administrator(tmp_path):
    with running(tmp_path, 1, secured=True) as servers:
        made = []
        for _ in range(2):
            made.append(servers.shop.held(servers.set_up().create_accounts_and_describe()["vault"]["secret"])["token"])

        def statuses():
            return [servers.ask("vault-0", "auth/token/lookup-self", token).status_code for token in made]

        assert statuses() == [403, 200]
        del servers.shop.objects["secrets"]["chaosblink-vault-root"]
        tokens.revoke(servers.shop.api, servers.said.append)
        assert (statuses(), [*servers.shop.held("chaosblink-vault")]) == ([403, 403], ["ca.crt"])


def test_an_unknown_ca_is_named_before_anything_is_sent(tmp_path):
    with running(tmp_path, 1, secured=True) as servers:
        del servers.shop.objects["secrets"]["tls"]
        with pytest.raises(PlatformError, match=r"vault-0 speaks TLS, but no known CA fits .*ca\.crt: SECRET/KEY"):
            servers.set_up().advance()
        assert not servers.seal("vault-0")["initialized"]
