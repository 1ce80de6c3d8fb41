"""Finds all members of a Vault or OpenBao cluster from one address, for the commands' option `--from URL`.

The result is an *entry*, the section for Vault that the user would otherwise write into a platform file. The token and
the CA come from the user's environment (`CALLERS_ENVIRONMENT`), as for their own `vault` or `bao` command. `prefixes`
says which variables count: `VAULT_...`, or first `BAO_...`. `asked` is the address that the user has given us.

The engine calls `clusters`, `members` and `cluster_id` (`ProductDiscovery` in discovery/members.py).
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import httpx

from chaosblink.components.entry import CA_CERT_KEY, TLS_KEY, Url
from chaosblink.discovery.members import (
    Cluster,
    Member,
    ask_hosts_in_turn,
    is_a_members_own_address,
    program_answers_locally,
    reachable_host,
    server_list_for_file,
    web_client,
    with_reachable_hosts,
)
from chaosblink.instances import Instance, PlatformError, authority
from chaosblink.platforms.file.urls import read_source
from chaosblink.products.vault.api import ADMIN_TOKEN, HA_STATUS_PATH, RAFT_PATH
from chaosblink.products.vault.description import VaultEntry
from chaosblink.products.vault.server import Vault
from chaosblink.system.environment import CALLERS_ENVIRONMENT

SCHEMES = VaultEntry.schemes
_PROCESS_PATTERN = r"(vault|bao|openbao)\S* server"
_VAULT_PREFIXES, _OPENBAO_PREFIXES = ("VAULT",), ("BAO", "VAULT")
"""The prefixes of the variables that each product's own client reads. The first one counts even if it is empty."""
_TLS_VARIABLES = ("CACERT", "CACERT_BYTES", "CAPATH", "TLS_SERVER_NAME")


def clusters(url: Url) -> list[Cluster]:
    """Return the cluster of a server, or the one behind a load balancer."""
    return [ask_hosts_in_turn(url, "Vault", partial(_cluster_behind, url))]


def cluster_id(servers: Vault, instance: Instance) -> str:
    """Return the id that an unsealed server tells everybody."""
    return str(servers.request(instance, "sys/seal-status").get("cluster_id", ""))


def members(servers: Vault, answering: list[Instance]) -> list[Member]:
    """Return Raft's voters."""
    token = servers.service.value(ADMIN_TOKEN) or servers.service.value("token")
    known = servers.request(answering[0], RAFT_PATH, token)["data"]["config"]["servers"]
    return [Member(each["node_id"], _host_and_port(each["address"])[0]) for each in known if each["voter"]]


def _cluster_behind(url: Url, host: str, port: int) -> Cluster:
    asked = Member("", host, port)
    prefixes = _variable_prefixes(url, asked)
    with _client(url, prefixes) as client:
        return _ask_for_cluster(client, url, asked, prefixes)


def _variable_prefixes(url: Url, asked: Member) -> tuple[str, ...]:
    """Return the prefixes for a server. It is asked which product it is only if the user has set `BAO_` variables.

    OpenBao began with version 2, and by then Vault's health page always said whether it is `enterprise`.
    """
    if not any(f"BAO_{name}" in CALLERS_ENVIRONMENT for name in ("TOKEN", *_TLS_VARIABLES)):
        return _VAULT_PREFIXES

    def ask_product(trusting: tuple[str, ...]) -> tuple[str, ...]:
        with _client(url, trusting) as client:
            health = _get(client, url, asked, trusting, "sys/health")
        return (
            _VAULT_PREFIXES
            if "enterprise" in health or health["version"].startswith(("0.", "1."))
            else _OPENBAO_PREFIXES
        )

    with suppress(httpx.ConnectError, PlatformError):  # only Vault's CA may fit
        return ask_product(_OPENBAO_PREFIXES)
    return ask_product(_VAULT_PREFIXES)


def _client(url: Url, prefixes: tuple[str, ...]) -> httpx.Client:
    if url.scheme == "https" and not _setting(prefixes, "CACERT"):
        for unsupported in ("CACERT_BYTES", "CAPATH"):
            if _setting(prefixes, unsupported):
                name = _variable(prefixes, unsupported)
                raise PlatformError(f"{name} is not supported; name a file with the CAs in {prefixes[0]}_CACERT")
    return web_client(url.scheme, _setting(prefixes, "CACERT"))


def _get(client: httpx.Client, url: Url, asked: Member, prefixes: tuple[str, ...], path: str, token: str = "") -> Any:
    headers = {"X-Vault-Token": token} if token else {}
    name = _setting(prefixes, "TLS_SERVER_NAME") or asked.host
    page = client.get(f"{url.scheme}://{asked}/v1/{path}", headers=headers, extensions={"sni_hostname": name})
    if token and page.is_redirect:
        raise ConnectionError("it cannot pass a request on to its leader")
    return page.json()


def _ask_for_cluster(client: httpx.Client, url: Url, asked: Member, prefixes: tuple[str, ...]) -> Cluster:
    """Ask a server for its cluster, and return that as a platform file's entry."""
    get = partial(_get, client, url, asked, prefixes)
    name = _setting(prefixes, "TLS_SERVER_NAME")
    seal = get("sys/seal-status")  # no token is sent before this shows that the server is Vault
    if seal["sealed"]:
        raise ConnectionError("it is sealed")
    source, token = _token(prefixes)
    leader = get("sys/leader")
    found = [asked]
    if leader.get("ha_enabled"):
        status = get(HA_STATUS_PATH, token)
        leader = leader if leader.get("leader_address") else _leader_from_ha_status(status)
        if not leader["leader_address"].startswith(f"{url.scheme}:"):
            raise PlatformError(f"its servers do not use {url.scheme}; name one of them: {leader['leader_address']}")
        raft = get(RAFT_PATH, token) if seal.get("storage_type") == "raft" else {}
        found = _members(leader, raft, status)
        is_here = program_answers_locally(_PROCESS_PATTERN, asked) or _is_local_proxy(
            client, url, found, seal, name or asked.host
        )
        # A single server may announce an address that we cannot reach, such as its loopback. It is the one we asked.
        is_alone = len(found) == 1 and not reachable_host(found[0].host, asked.host, is_here)
        found = [asked._replace(name=found[0].name)] if is_alone else with_reachable_hosts(found, asked, is_here)
    service = _clients_addresses(client, url, found, bool(name))
    entry: dict[str, Any] = {**server_list_for_file(found), "service": service, "account": {"token": source}}
    if url.scheme == "https":
        entry[TLS_KEY] = True
        if name:
            entry["host"] = name
        if ca_file := _setting(prefixes, "CACERT"):
            entry["account"][CA_CERT_KEY] = f"file:{Path(ca_file).absolute()}"
    return Cluster(seal.get("cluster_name", ""), {"vault": entry})


def _is_local_proxy(client: httpx.Client, url: Url, found: list[Member], seal: dict[str, Any], name: str) -> bool:
    """Return whether a member that runs on this machine belongs to the cluster that was asked. It gets no token."""
    for member in (
        member for member in found if seal.get("cluster_id") and program_answers_locally(_PROCESS_PATTERN, member)
    ):
        page = f"{url.scheme}://{authority(member.host, member.port)}/v1/sys/seal-status"
        for certified in dict.fromkeys([name, member.host]):
            with suppress(httpx.HTTPError, LookupError, ValueError):
                if client.get(page, extensions={"sni_hostname": certified}).json()["cluster_id"] == seal["cluster_id"]:
                    return True
    return False


def _leader_from_ha_status(status: dict[str, Any]) -> dict[str, Any]:
    """Return the leader's addresses from its list, because `redact_addresses` hides them everywhere else."""
    for node in status.get("data", status).get("nodes") or ():
        if node["active_node"]:
            return {"leader_address": node["api_address"], "leader_cluster_address": node["cluster_address"]}
    if "permission denied" in str(status.get("errors")):
        grant = f'`path "{HA_STATUS_PATH}" {{ capabilities = ["read"] }}`'
        raise PlatformError(f"the token may not list the members; use a valid one with {grant}")
    raise ConnectionError("it has no leader")


def _members(leader: dict[str, Any], raft: dict[str, Any], status: dict[str, Any]) -> list[Member]:
    """Return the members with their addresses for clients, from Raft's list and that of `sys/ha-status`.

    Raft has only cluster ports. For a member that only Raft knows, we take its two ports to be as far apart as the
    leader's.
    """
    nodes = status.get("data", status).get("nodes") or []
    live = {  # each live member's address for clients, by its cluster address
        _host_and_port(each["cluster_address"]): _host_and_port(each["api_address"])
        for each in nodes
        if each["api_address"]
    }
    if "data" in raft:
        members = raft["data"]["config"]["servers"]
    elif live:
        members = [{"node_id": "", "address": authority(*address)} for address in live]
    else:
        grant = f'`path "{RAFT_PATH if raft else HA_STATUS_PATH}" {{ capabilities = ["read"] }}`'
        raise PlatformError(f"the token may not list the members; use a valid one with {grant}")
    port_offset = _host_and_port(leader["leader_address"])[1] - _host_and_port(leader["leader_cluster_address"])[1]
    announce_a_load_balancer = len(set(live.values())) < len(live)
    if announce_a_load_balancer:
        live = {}
        port_offset = -1  # by default, the port for clients is one below the cluster port
    places = [(each["node_id"], *_host_and_port(each["address"])) for each in members]
    return [Member(name, *live.get((host, port), (host, port + port_offset))) for name, host, port in places]


def _clients_addresses(client: httpx.Client, url: Url, found: list[Member], has_name: bool) -> list[str]:
    """Return a load balancer's address if the servers' certificates have its name; otherwise every server's own."""
    every = [authority(member.host, member.port) for member in found]
    host, port = url.hosts[0]
    if is_a_members_own_address(host, port, found):
        return every
    must_try_the_name = url.scheme == "https" and not has_name
    for server in every if must_try_the_name else ():
        try:
            client.get(f"https://{server}/v1/sys/seal-status", extensions={"sni_hostname": host})
            break
        except httpx.HTTPError as error:
            if "mismatch" in str(error):
                return every
    return [authority(*each) for each in url.hosts]


def _token(prefixes: tuple[str, ...]) -> tuple[str, str]:
    """Return the token's source, and the token."""
    source = f"env:{_variable(prefixes, 'TOKEN')}" if _setting(prefixes, "TOKEN") else "file:~/.vault-token"
    with suppress(ValueError):
        token = "".join(read_source(source, "").split())
        if token.isascii() and token.isprintable():
            return source, token
    raise PlatformError(f"Vault lists its members only for a token; export {prefixes[0]}_TOKEN, or run `vault login`")


def _variable(prefixes: tuple[str, ...], name: str) -> str:
    """Return the name of the first variable with one of these prefixes that is set; empty if none is."""
    return next((f"{prefix}_{name}" for prefix in prefixes if f"{prefix}_{name}" in CALLERS_ENVIRONMENT), "")


def _setting(prefixes: tuple[str, ...], name: str) -> str:
    """Return that variable's value."""
    return CALLERS_ENVIRONMENT.get(_variable(prefixes, name), "")


def _host_and_port(address: str) -> tuple[str, int]:
    parts = urlsplit(address if "//" in address else f"//{address}")
    return parts.hostname or "", parts.port or SCHEMES.get(parts.scheme, 0)
