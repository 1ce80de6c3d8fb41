"""Says whether the etcd behind Patroni keeps its quorum when a database server's machine dies."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

import httpx

from chaosblink.components.rules import Found, NotChecked, Risk, Servers, Unexamined
from chaosblink.instances import Instance, Service
from chaosblink.platforms.place_keys import CLUSTER, CONTAINERS
from chaosblink.products.postgresql._failover.apis import Address, addresses, ask
from chaosblink.products.postgresql._failover.manager import dies_with, is_loopback
from chaosblink.products.postgresql._readings import Row
from chaosblink.products.postgresql.server import Postgresql

_PORT, _MEMBERS = 2379, "/v3/cluster/member/list"


@dataclass(frozen=True)
class _Voter:
    name: str
    host: str
    is_healthy: bool | None
    """None if this machine gets no answer at all, as behind a firewall."""


def quorum(servers: Servers) -> Found:
    """Yield each server without whose machine too few voters are left."""
    dies_alone = not servers.parts or servers.parts["postgresql"].place in (CLUSTER, CONTAINERS)
    if dies_alone and "etcd" not in servers.entry:
        yield Unexamined("whether Patroni's store, such as etcd, outlives the host of the primary")
        return
    voters = servers.read(_voters, servers.leader)
    needed = len(voters) // 2 + 1
    down = "".join(f", and {each.name} is down" for each in voters if each.is_healthy is False)
    for one in sorted(servers.answers, key=lambda one: one == servers.leader):
        left = [each for each in voters if each.is_healthy is not False and not dies_with(servers, one, each.host)]
        if len(left) < needed:
            why = f"etcd needs {needed} of {len(voters)} members{down}, but {len(left)} would outlive {one.name}"
            yield why if one == servers.leader else Risk(why)
        elif one == servers.leader and sum(bool(each.is_healthy) for each in left) < needed:
            silent = ", ".join(each.name for each in left if not each.is_healthy)
            raise NotChecked(f"etcd on {silent} does not answer", "run this on a machine that reaches every member")


def _voters(servers: Postgresql, _leader: Instance) -> list[_Voter]:
    """Ask the entry's `etcd`, or else the usual port on the database servers."""
    service, hosts = servers.service, {one.address for one in servers.instances() if one.address}
    usual = [Address(_PORT, host) for host in sorted(hosts)] if len(hosts) > 1 else []
    with ThreadPoolExecutor(9) as pool:
        for at, members in pool.map(partial(_members, service), addresses(service, "etcd") or usual):
            if members:
                return list(pool.map(partial(_voter, service, at), (x for x in members if not x.get("isLearner"))))
    where = "the entry's `etcd`" if service.has("etcd") else f"port {_PORT} of the servers"
    how = "name a member in the entry, as in `etcd: https://etcd1:2379`; with another store, turn this rule off"
    raise NotChecked(f"no etcd was found at {where}", how)


def _members(service: Service, at: Address) -> tuple[Address, list[Row]]:
    with suppress(httpx.HTTPError):
        return at, ask(service, "etcd", at, _MEMBERS, method="POST")[_MEMBERS].get("members", [])
    return at, []


def _voter(service: Service, asked: Address, member: Row) -> _Voter:
    """A lone member often calls itself localhost. One that was added and never started has no address for clients."""
    peer = Address.of(member["peerURLs"][0]).host
    host = asked.host if is_loopback(peer) else peer
    voter = partial(_Voter, member.get("name", host), host)
    if not member.get("clientURLs"):
        return voter(False)
    at = Address.of(member["clientURLs"][0])
    try:
        said = ask(service, "etcd", replace(at, host=host) if is_loopback(at.host) else at, "/health")
    except httpx.HTTPError as error:
        return voter(False if "refused" in str(error) and not is_loopback(at.host) else None)
    return voter(said["/health"].get("health") == "true")
