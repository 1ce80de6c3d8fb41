"""Finds the members of a Vault or OpenBao cluster from one address, with the variables of their command lines."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import httpx

from chaosblink.components.entry import CA, TLS, Url
from chaosblink.discovery.members import (
    Cluster,
    Member,
    first_answer,
    is_a_member,
    located,
    machines,
    runs_here,
    seen_from_here,
    web_client,
)
from chaosblink.instances import Instance, PlatformError, authority
from chaosblink.platforms.file.urls import value_of
from chaosblink.products.vault.api import ADMIN_TOKEN, HA_STATUS, RAFT
from chaosblink.products.vault.description import VaultEntry
from chaosblink.products.vault.server import Vault
from chaosblink.system.environment import CALLERS

SCHEMES = VaultEntry.schemes
_PROGRAM = r"(vault|bao|openbao)\S* server"
_VAULT, _OPENBAO = ("VAULT",), ("BAO", "VAULT")
"""The prefixes of the variables that each product's own client reads. The first one counts even if it is empty."""
_TLS = ("CACERT", "CACERT_BYTES", "CAPATH", "TLS_SERVER_NAME")


def clusters(url: Url) -> list[Cluster]:
    """Return the cluster of a server, or the one behind a load balancer."""
    return [first_answer(url, "Vault", partial(_behind, url))]


def cluster_id(servers: Vault, instance: Instance) -> str:
    """Return the id that an unsealed server tells everybody."""
    return str(servers.request(instance, "sys/seal-status").get("cluster_id", ""))


def members(servers: Vault, answering: list[Instance]) -> list[Member]:
    """Return Raft's voters."""
    token = servers.service.value(ADMIN_TOKEN) or servers.service.value("token")
    known = servers.request(answering[0], RAFT, token)["data"]["config"]["servers"]
    return [Member(each["node_id"], _place(each["address"])[0]) for each in known if each["voter"]]


def _behind(url: Url, host: str, port: int) -> Cluster:
    asked = Member("", host, port)
    product = _product(url, asked)
    with _client(url, product) as client:
        return _cluster(client, url, asked, product)


def _product(url: Url, asked: Member) -> tuple[str, ...]:
    """Ask which product a server is, if that matters. Since before its version 2, Vault says if it is `enterprise`."""
    if not any(f"BAO_{name}" in CALLERS for name in ("TOKEN", *_TLS)):
        return _VAULT

    def told(trusting: tuple[str, ...]) -> tuple[str, ...]:
        with _client(url, trusting) as client:
            health = _get(client, url, asked, trusting, "sys/health")
        return _VAULT if "enterprise" in health or health["version"].startswith(("0.", "1.")) else _OPENBAO

    with suppress(httpx.ConnectError, PlatformError):  # only Vault's CA may fit
        return told(_OPENBAO)
    return told(_VAULT)


def _client(url: Url, product: tuple[str, ...]) -> httpx.Client:
    if url.scheme == "https" and not _setting(product, "CACERT"):
        for name in (_variable(product, each) for each in ("CACERT_BYTES", "CAPATH") if _setting(product, each)):
            raise PlatformError(f"{name} is not supported; name a file with the CAs in {product[0]}_CACERT")
    return web_client(url.scheme, _setting(product, "CACERT"))


def _get(client: httpx.Client, url: Url, asked: Member, product: tuple[str, ...], path: str, token: str = "") -> Any:
    headers, name = {"X-Vault-Token": token} if token else {}, _setting(product, "TLS_SERVER_NAME") or asked.host
    page = client.get(f"{url.scheme}://{asked}/v1/{path}", headers=headers, extensions={"sni_hostname": name})
    if token and page.is_redirect:
        raise ConnectionError("it cannot pass a request on to its leader")
    return page.json()


def _cluster(client: httpx.Client, url: Url, asked: Member, product: tuple[str, ...]) -> Cluster:
    get, name = partial(_get, client, url, asked, product), _setting(product, "TLS_SERVER_NAME")
    if (seal := get("sys/seal-status"))["sealed"]:  # no token is sent before this shows that it is Vault
        raise ConnectionError("it is sealed")
    (source, token), leader = _token(product), get("sys/leader")
    found = [asked]
    if leader.get("ha_enabled"):
        status = get(HA_STATUS, token)
        leader = leader if leader.get("leader_address") else _unredacted(status)
        if not leader["leader_address"].startswith(f"{url.scheme}:"):
            raise PlatformError(f"its servers do not use {url.scheme}; name one of them: {leader['leader_address']}")
        found = _members(leader, get(RAFT, token) if seal.get("storage_type") == "raft" else {}, status)
        is_here = runs_here(_PROGRAM, asked) or _is_local_proxy(client, url, found, seal, name or asked.host)
        is_alone = len(found) == 1 and not seen_from_here(found[0].host, asked.host, is_here)
        found = [asked._replace(name=found[0].name)] if is_alone else located(found, asked, is_here)
    service = _service(client, url, found, bool(name))
    entry: dict[str, Any] = {**machines(found), "service": service, "account": {"token": source}}
    if url.scheme == "https":
        entry |= {TLS: True} | ({"host": name} if name else {})
        entry["account"] |= {CA: f"file:{Path(file).absolute()}"} if (file := _setting(product, "CACERT")) else {}
    return Cluster(seal.get("cluster_name", ""), {"vault": entry})


def _is_local_proxy(client: httpx.Client, url: Url, found: list[Member], seal: dict[str, Any], name: str) -> bool:
    """Return whether a member that runs on this machine belongs to the cluster that was asked. It gets no token."""
    for member in (each for each in found if seal.get("cluster_id") and runs_here(_PROGRAM, each)):
        page = f"{url.scheme}://{authority(member.host, member.port)}/v1/sys/seal-status"
        for certified in dict.fromkeys([name, member.host]):
            with suppress(httpx.HTTPError, LookupError, ValueError):
                if client.get(page, extensions={"sni_hostname": certified}).json()["cluster_id"] == seal["cluster_id"]:
                    return True
    return False


def _unredacted(status: dict[str, Any]) -> dict[str, Any]:
    """Return the leader's addresses from its list, because `redact_addresses` hides them everywhere else."""
    for node in status.get("data", status).get("nodes") or ():
        if node["active_node"]:
            return {"leader_address": node["api_address"], "leader_cluster_address": node["cluster_address"]}
    if "permission denied" in str(status.get("errors")):
        grant = f'`path "{HA_STATUS}" {{ capabilities = ["read"] }}`'
        raise PlatformError(f"the token may not list the members; use a valid one with {grant}")
    raise ConnectionError("it has no leader")


def _members(leader: dict[str, Any], raft: dict[str, Any], status: dict[str, Any]) -> list[Member]:
    """Join both lists. If only Raft knows a member, take its two ports to be as far apart as the leader's."""
    nodes = status.get("data", status).get("nodes") or []
    live = {_place(each["cluster_address"]): _place(each["api_address"]) for each in nodes if each["api_address"]}
    if "data" not in raft:
        if not live:
            grant = f'`path "{RAFT if raft else HA_STATUS}" {{ capabilities = ["read"] }}`'
            raise PlatformError(f"the token may not list the members; use a valid one with {grant}")
        raft = {"data": {"config": {"servers": [{"node_id": "", "address": authority(*each)} for each in live]}}}
    apart = _place(leader["leader_address"])[1] - _place(leader["leader_cluster_address"])[1]
    if len(set(live.values())) < len(live):  # they all announce their load balancer
        live, apart = {}, -1
    places = [(each["node_id"], *_place(each["address"])) for each in raft["data"]["config"]["servers"]]
    return [Member(name, *live.get((host, port), (host, port + apart))) for name, host, port in places]


def _service(client: httpx.Client, url: Url, found: list[Member], has_name: bool) -> list[str]:
    """Return a load balancer's address if the servers' certificates have its name; otherwise every server's own."""
    every, (host, port) = [authority(each.host, each.port) for each in found], url.hosts[0]
    if is_a_member(host, port, found):
        return every
    for server in every if url.scheme == "https" and not has_name else ():
        try:
            client.get(f"https://{server}/v1/sys/seal-status", extensions={"sni_hostname": host})
            break
        except httpx.HTTPError as error:
            if "mismatch" in str(error):
                return every
    return [authority(*each) for each in url.hosts]


def _token(product: tuple[str, ...]) -> tuple[str, str]:
    """Return the token's source, and the token."""
    source = f"env:{_variable(product, 'TOKEN')}" if _setting(product, "TOKEN") else "file:~/.vault-token"
    with suppress(ValueError):
        if (token := "".join(value_of(source, "").split())).isascii() and token.isprintable():
            return source, token
    raise PlatformError(f"Vault lists its members only for a token; export {product[0]}_TOKEN, or run `vault login`")


def _variable(product: tuple[str, ...], name: str) -> str:
    return next((f"{prefix}_{name}" for prefix in product if f"{prefix}_{name}" in CALLERS), "")


def _setting(product: tuple[str, ...], name: str) -> str:
    return CALLERS.get(_variable(product, name), "")


def _place(address: str) -> tuple[str, int]:
    parts = urlsplit(address if "//" in address else f"//{address}")
    return parts.hostname or "", parts.port or SCHEMES.get(parts.scheme, 0)
