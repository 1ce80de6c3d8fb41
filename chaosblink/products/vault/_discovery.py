"""Finds the members of a Vault or OpenBao cluster from one address, with the variables of their command lines."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import httpx

from chaosblink.components._discovery import (
    Cluster,
    Member,
    first_answer,
    is_a_member,
    machines,
    seen_from_here,
    variable,
    web_client,
)
from chaosblink.components.entry import CA, TLS, Url
from chaosblink.environment import CALLERS
from chaosblink.instances import Instance, PlatformError, authority
from chaosblink.platforms.urls import value_of
from chaosblink.products.vault.description import ADMIN_TOKEN, VaultEntry
from chaosblink.products.vault.server import Vault
from chaosblink.products.vault.survey import RAFT

SCHEMES = VaultEntry.schemes
_HA_STATUS = "sys/ha-status"
"""It has each live member's address for clients. Raft also knows the dead ones, but only by their cluster port."""


def clusters(url: Url) -> list[Cluster]:
    """Return the cluster of a server, or the one behind a load balancer."""
    with web_client(url.scheme, _setting("CACERT")) as client:
        return [first_answer(url, "Vault", partial(_cluster, client, url))]


def members(servers: Vault, answering: list[Instance]) -> list[Member]:
    """Return Raft's voters."""
    token = servers.service.value(ADMIN_TOKEN) or servers.service.value("token")
    known = servers._request(answering[0], RAFT, token)["data"]["config"]["servers"]
    return [Member(each["node_id"], _place(each["address"])[0]) for each in known if each["voter"]]


def _cluster(client: httpx.Client, url: Url, host: str, port: int) -> Cluster:
    def get(path: str, token: str = "") -> Any:
        headers, name = {"X-Vault-Token": token} if token else {}, _setting("TLS_SERVER_NAME") or host
        address = f"{url.scheme}://{authority(host, port)}/v1/{path}"
        return client.get(address, headers=headers, extensions={"sni_hostname": name}).json()

    if (seal := get("sys/seal-status"))["sealed"]:  # no token is sent before this shows that it is Vault
        raise ConnectionError("it is sealed")
    (source, token), leader = _token(), get("sys/leader")
    found = [Member("", host, port)]
    if leader.get("ha_enabled"):
        if not leader.get("leader_address"):
            raise ConnectionError("it has no leader")
        if not leader["leader_address"].startswith(f"{url.scheme}:"):
            raise PlatformError(f"its servers do not use {url.scheme}; name one of them: {leader['leader_address']}")
        raft = get(RAFT, token) if seal.get("storage_type") == "raft" else {}
        found = _members(leader, raft, get(_HA_STATUS, token))
        found = [each._replace(host=seen_from_here(each.host, host)) for each in found]
    entry: dict[str, Any] = {**machines(found), "service": _service(client, url, found), "account": {"token": source}}
    if url.scheme == "https":
        entry |= {TLS: True} | ({"host": name} if (name := _setting("TLS_SERVER_NAME")) else {})
        entry["account"] |= {CA: f"file:{Path(file).absolute()}"} if (file := _setting("CACERT")) else {}
    return Cluster(seal.get("cluster_name", ""), {"vault": entry})


def _members(leader: dict[str, Any], raft: dict[str, Any], status: dict[str, Any]) -> list[Member]:
    """Join both lists. If only Raft knows a member, take its two ports to be as far apart as the leader's."""
    nodes = status.get("data", status).get("nodes") or []
    live = {_place(each["cluster_address"]): _place(each["api_address"]) for each in nodes if each["api_address"]}
    if "data" not in raft:
        if not live:
            grant = f'`path "{RAFT if raft else _HA_STATUS}" {{ capabilities = ["read"] }}`'
            raise PlatformError(f"the token may not list the members; use a valid one with {grant}")
        raft = {"data": {"config": {"servers": [{"node_id": "", "address": authority(*each)} for each in live]}}}
    apart = _place(leader["leader_address"])[1] - _place(leader["leader_cluster_address"])[1]
    if len(set(live.values())) < len(live):  # they all announce their load balancer
        live, apart = {}, -1
    places = [(each["node_id"], *_place(each["address"])) for each in raft["data"]["config"]["servers"]]
    return [Member(name, *live.get((host, port), (host, port + apart))) for name, host, port in places]


def _service(client: httpx.Client, url: Url, found: list[Member]) -> list[str]:
    """Return a load balancer's address if the servers' certificates have its name; otherwise every server's own."""
    every, (host, port) = [authority(each.host, each.port) for each in found], url.hosts[0]
    if is_a_member(host, port, found):
        return every
    for server in every if url.scheme == "https" and not _setting("TLS_SERVER_NAME") else ():
        try:
            client.get(f"https://{server}/v1/sys/seal-status", extensions={"sni_hostname": host})
            break
        except httpx.HTTPError as error:
            if "mismatch" in str(error):
                return every
    return [authority(*each) for each in url.hosts]


def _token() -> tuple[str, str]:
    """Return the token's source, and the token."""
    source = f"env:{name}" if (name := variable("VAULT_TOKEN", "BAO_TOKEN")) else "file:~/.vault-token"
    with suppress(ValueError):
        if (token := "".join(value_of(source, "").split())).isascii() and token.isprintable():
            return source, token
    raise PlatformError("Vault lists its members only for a token; export VAULT_TOKEN, or run `vault login`")


def _setting(name: str) -> str:
    return CALLERS.get(variable(f"VAULT_{name}", f"BAO_{name}"), "")


def _place(address: str) -> tuple[str, int]:
    parts = urlsplit(address if "//" in address else f"//{address}")
    return parts.hostname or "", parts.port or SCHEMES.get(parts.scheme, 0)
