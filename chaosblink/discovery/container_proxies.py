"""Proposes the address through which clients reach a cluster of servers in containers, for `chaosblink describe`.

The address must follow a failover, so we look for a proxy among the other containers. We test one by logging in
through it: the server that answers gives a `report`, with the id of its `cluster` and whether it `leads`.
"""

from __future__ import annotations

from functools import partial
from typing import NamedTuple

from chaosblink import components
from chaosblink.discovery.container_survey import ContainerServer, RunningContainer
from chaosblink.instances import authority
from chaosblink.platforms.hosts import engine

_CONNECTIONS_PER_PROXY_TEST = 3
"""New connections that must all reach the leader, so that a port which takes turns among the servers is not chosen."""


class ProposedService(NamedTuple):
    """The `HOST:PORT` addresses that clients should use, and a comment for the user."""

    addresses: list[str]
    comment: str = ""


def propose_service(servers: list[ContainerServer], other_containers: list[RunningContainer]) -> ProposedService:
    """Return a proxy's port that is shown to lead to the leader, or else one that may, or else every server's own.

    1. A port is proven if several new connections through it all reach our cluster's leader.
    2. A port that leads to a follower or to another cluster is ruled out.
    3. A port that names no cluster is a guess, if it is usual for the product, or if we cannot test any port.
    """
    kind = servers[0].report.kind
    usual_ports = (servers[0].port, *components.SERVER_CLASSES[kind].signs().pooler_ports)
    with_account = next((server for server in servers if server.report.account), servers[0])
    our_cluster = with_account.report.cluster
    can_test_proxies = bool(our_cluster)  # a proxy's answer must be compared with this id
    first_guess = None
    for proxy, port in _proxy_ports(other_containers, usual_ports):
        address = proxy.reached_at(port)
        if not address:
            continue
        ask_through_proxy = partial(proxy.ask, port, kind, passwords_of=with_account.container)
        report = ask_through_proxy() if can_test_proxies else None
        if report and report.cluster == our_cluster:
            further_reports = (ask_through_proxy() for _ in range(_CONNECTIONS_PER_PROXY_TEST - 1))
            if report.leads and all(further and further.leads for further in further_reports):
                return ProposedService([authority(*address)], comment=proxy.name)
            continue
        leads_to_other_cluster = bool(report and report.cluster)
        is_plausible = not leads_to_other_cluster and (port in usual_ports or not can_test_proxies)
        if is_plausible and not first_guess:
            comment = f"a guess: port {port} of {proxy.name} must lead to the leader"
            first_guess = ProposedService([authority(*address)], comment)
    without_proxy = _own_addresses(servers)
    return first_guess or without_proxy


def _own_addresses(servers: list[ContainerServer]) -> ProposedService:
    """Return each server's own address. One that this machine cannot reach is named after its container."""
    addresses = [server.container.reached_at(server.port) or (server.container.name, server.port) for server in servers]
    comment = "no proxy was found; if your applications use one, name that" if len(addresses) > 1 else ""
    return ProposedService([authority(*address) for address in addresses], comment)


def _proxy_ports(
    containers: list[RunningContainer], usual_ports: tuple[int, ...]
) -> list[tuple[RunningContainer, int]]:
    """Return each port of each possible proxy: the product's usual ports first, and then the published ones."""

    def rank(candidate: tuple[RunningContainer, int]) -> tuple[bool, bool]:
        proxy, port = candidate
        return port not in usual_ports, not engine.published_address(proxy.inspected, port)

    candidates = [
        (proxy, port)
        for proxy in containers
        if proxy.may_forward_connections
        for port in proxy.inside.listening_ports or proxy.declared_ports
    ]
    return sorted(candidates, key=rank)
