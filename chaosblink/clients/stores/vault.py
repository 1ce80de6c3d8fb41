"""Vault or OpenBao on Raft as a store: ids are the names of secrets."""

from __future__ import annotations

import contextlib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import httpx

from chaosblink.clients.connections import Path
from chaosblink.clients.patient import DirectVault
from chaosblink.clients.spec import PathSpec, Spec, secret
from chaosblink.clients.stores.store import Settings, Store
from chaosblink.clients.sweeper import Sweeper
from chaosblink.clients.vault import VaultPath, folder
from chaosblink.components import https, vault
from chaosblink.history import DIRECT, kind_of
from chaosblink.instances import Instance, PlatformError
from chaosblink.waiting import Timeout, until

LIST_WITHIN_S = 20.0
"""Vault lists every secret of a round in one answer."""


class Vault(Store):
    """OpenBao's standbys answer from their own copy; HashiCorp's only report how much log they have applied."""

    server = vault.Vault
    scratch = "the secrets below chaos/{run}"

    def __init__(self, spec: Spec, store: str) -> None:
        super().__init__(spec, store)
        self._token = ""
        self.standby_reads = spec.vault is None or spec.vault.standby_reads
        self._index = 0
        self._folder = f"/v1/{spec.vault.mount if spec.vault else 'secret'}/metadata/{folder(spec.run)}"

    def writer(self, path: PathSpec, sweeper: Sweeper | None = None) -> Path:  # noqa: ARG002
        return (DirectVault if kind_of(path.path) == DIRECT else VaultPath)(self._spec, path)

    def position(self, leader: Instance) -> set[str]:
        """Log in, and return the ids that a standby must have."""
        self._token = self._log_in(leader)
        held = set(self.ids(leader))
        if not self.standby_reads:
            self._index = self._applied(leader)  # after the read, so that it covers every id
        return held

    def _log_in(self, leader: Instance) -> str:
        assert self._spec.vault is not None
        if self._spec.vault.token_file:
            return secret(self._spec.vault.token_file)
        login = {
            "role_id": secret(self._spec.vault.role_id_file),
            "secret_id": secret(self._spec.vault.secret_id_file),
        }
        with self._connect(leader) as link:
            answer = link.post("/v1/auth/approle/login", json=login).raise_for_status()
        return str(answer.json()["auth"]["client_token"])

    def wait(self, follower: Instance, position: set[str]) -> None:
        """Wait until it has these ids or time is up; its contents then count.

        One that cannot be read must have applied the leader's log; Timeout if it never does.
        """
        within = self._spec.final_read_deadline_s
        if not self.standby_reads:
            until(lambda: self._applied(follower) >= self._index, within, f"Raft index {self._index}", 0.2)
            return
        with contextlib.suppress(Timeout):
            until(lambda: position <= set(self.ids(follower)), within, "its copy", 0.2)

    def ids(self, instance: Instance) -> list[str]:
        """Return the names in the run's folder; an empty folder is 404."""
        headers = {"X-Vault-Token": self._token, "X-Vault-No-Request-Forwarding": "true"}
        with self._connect(instance) as link:
            answer = link.request("LIST", self._folder, headers=headers)
        if answer.status_code == 404 and not answer.json().get("errors"):
            return []
        return list(answer.raise_for_status().json()["data"]["keys"])

    def _applied(self, instance: Instance) -> int:
        with self._connect(instance) as link:
            return int(link.get("/v1/sys/leader").raise_for_status().json()["raft_applied_index"])

    def _connect(self, instance: Instance) -> httpx.Client:
        route = self._spec.vault
        assert route is not None
        if route.ca_file:
            return https.client(route, instance.address, instance.port, host=route.host, timeout=LIST_WITHIN_S)
        link = https.plain(instance.address, instance.port)
        link.timeout = httpx.Timeout(LIST_WITHIN_S)
        return link

    def version(self, instance: Instance) -> str:
        with self._connect(instance) as link:
            return str(link.get("/v1/sys/seal-status").json()["version"])

    def check(self, leader: Instance) -> None:
        """Write a secret through the Service, but only if the token may also list and delete it on the leader."""
        route = self._spec.vault
        assert route is not None
        self.position(leader)
        self._delete(leader, ["none"])
        with self._connect(replace(leader, address=route.address, port=route.port)) as link:
            link.headers["X-Vault-Token"] = self._token
            path = f"{route.mount}/{{}}/{folder(self._spec.run)}/check"
            link.post(f"/v1/{path.format('data')}", json={"data": {"chaos": "1"}}).raise_for_status()
            if not self.ids(leader):
                link.delete(f"/v1/{path.format('metadata')}")
                raise PlatformError(f"the service does not lead to {leader.name}: correct it or the selector")
        self.clean(leader)

    def settings(self, leader: Instance) -> Settings:
        with self._connect(leader) as link:
            seal = link.get("/v1/sys/seal-status").json()
            raft = link.get("/v1/sys/storage/raft/configuration", headers={"X-Vault-Token": self._token})
        voters = "not readable with this token"
        if raft.is_success:
            voters = str(sum(server["voter"] for server in raft.json()["data"]["config"]["servers"]))
        return {"storage": str(seal.get("storage_type", "unknown")), "seal": str(seal["type"]), "voters": voters}

    def clean(self, leader: Instance) -> None:
        self._delete(leader, list(self.position(leader)))
        if left := self.ids(leader):
            raise PlatformError(f"{len(left)} secrets are left")

    def _delete(self, leader: Instance, ids: list[str]) -> None:
        with self._connect(leader) as link, ThreadPoolExecutor(8) as pool:
            link.headers["X-Vault-Token"] = self._token
            list(pool.map(lambda name: link.delete(f"{self._folder}/{name}").raise_for_status(), ids))
