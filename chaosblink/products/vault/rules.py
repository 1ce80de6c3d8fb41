"""The conformance rules of Vault and OpenBao (docs/reference/rules.md)."""

from __future__ import annotations

from typing import Any

from chaosblink.components.rules import SILENT, TAKEOVER, Found, NotApplicable, NotChecked, Present, Servers, rule
from chaosblink.instances import Instance
from chaosblink.platforms.place_keys import AFTER_START
from chaosblink.products.vault.description import _TO_UNSEAL_ITSELF, ADMIN_TOKEN
from chaosblink.products.vault.server import Vault
from chaosblink.products.vault.survey import RAFT

_KILL = "vault-leader-kill"


@rule(
    "vault-quorum",
    TAKEOVER,
    "The other servers can elect a new leader",
    effect="no server will take over",
    fix="run three or five voters, and remove dead ones with `vault operator raft remove-peer`",
    experiment=_KILL,
)
def quorum(servers: Servers) -> Found:
    others = sum(not servers.answers[one].trouble for one in servers.followers) + servers.unlisted
    if not others:
        yield f"{servers.leader.name} has no working standby"
    elif servers.read(_seal, servers.leader).get("storage_type") == "raft":
        if others == 1:  # this needs no token
            yield "one standby alone is no quorum"
            return
        voters = sum(each["voter"] for each in servers.read(_raft, servers.leader)["config"]["servers"])
        if (left := min(others, voters - 1)) <= voters // 2:
            yield f"the leader's failure would leave {left} of {voters} voters, which is no quorum"


@rule(
    "vault-auto-unseal",
    TAKEOVER,
    "A server that restarts is unsealed again",
    effect="a killed server stays sealed until you unseal it",
    fix=_TO_UNSEAL_ITSELF,
    experiment=_KILL,
)
def auto_unseal(servers: Servers) -> Found:
    if any(seal["type"] == "shamir" for seal in servers.each(_seal).values()) and AFTER_START not in servers.entry:
        yield "the seal is shamir"


@rule(
    "vault-audit",
    SILENT,
    "Auditing does not depend on one device",
    effect="requests are refused if the only device fails, and go unrecorded without one",
    fix="keep two audit devices, on different disks",
    experiment="vault-leader-full-disk",
)
def audit(servers: Servers) -> Found:
    if not (devices := list(servers.read(_audit_devices, servers.leader))):
        raise NotApplicable
    yield Present("auditing")
    if len(devices) == 1:
        yield f"{devices[0]} is the only audit device"


def _seal(vault: Vault, server: Instance) -> Any:
    return vault._request(server, "sys/seal-status")


def _raft(vault: Vault, leader: Instance) -> Any:
    return _with_token(vault, leader, RAFT, '"read"')


def _audit_devices(vault: Vault, leader: Instance) -> Any:
    return _with_token(vault, leader, "sys/audit", '"read", "sudo"')


def _with_token(vault: Vault, leader: Instance, path: str, capabilities: str) -> Any:
    has_own = vault.service.has(ADMIN_TOKEN) or vault.service.has("role_id")
    token = vault._admin_token(leader) if has_own else vault.service.value("token")
    try:
        return vault._request(leader, path, token)["data"]
    except ValueError as error:
        if str(error) != "status:403":
            raise
        grant = f'use a valid token or {ADMIN_TOKEN} with `path "{path}" {{ capabilities = [{capabilities}] }}`'
        raise NotChecked(f"the token may not read {path}", grant) from None
