"""Decides which of the servers that were found in containers go into the file that `chaosblink describe` prints.

That file has room for one cluster of each kind of server (product), so the largest is kept. Each server has a `report`
about itself. The fields of it that matter here are:

- `cluster`: the id that all members of its cluster share; empty if we could not log in;
- `account`: where the password of a successful login came from, and `lacks`: what the user must supply instead;
- `unsupported` and `outsider`: two kinds of reason to leave it out; empty if there is none.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

from chaosblink import components
from chaosblink.discovery.container_survey import ContainerServer

ServersByKind = dict[str, list[ContainerServer]]
"""The servers that go into the file, by kind."""


def choose_clusters(servers: list[ContainerServer]) -> tuple[ServersByKind, list[ContainerServer]]:
    """Return the largest cluster of each kind, and the servers that are left out, whose reports say why."""
    by_kind: ServersByKind = {}
    left_out = []
    kinds = {server.report.kind for server in servers}
    # Databases come first, because the report of a pooler or a monitor is completed from its database's.
    databases_first = sorted(kinds, key=lambda kind: (components.store_served_by(kind) != kind, kind))
    for kind in databases_first:
        of_kind = _with_complete_reports(kind, servers, by_kind)
        cluster_sizes = Counter(server.report.cluster for server in of_kind if server.report.cluster)
        largest_cluster = max(cluster_sizes, key=lambda cluster: cluster_sizes[cluster], default="")
        for server in of_kind:
            if server.report.cluster and server.report.cluster != largest_cluster:
                why = f"it says that it is in another {kind} cluster; describe that one with --container"
                left_out.append(_as_outsider(server, why))
            elif server.report.unsupported or server.report.outsider:
                left_out.append(server)
            else:
                by_kind.setdefault(kind, []).append(server)
    return by_kind, left_out


def _with_complete_reports(kind: str, servers: list[ContainerServer], in_file: ServersByKind) -> list[ContainerServer]:
    """Return the servers of one kind, with what their peers and the servers already `in_file` add to their reports."""
    signs = components.SERVER_CLASSES[kind].signs()
    reports_in_file = {other_kind: [server.report for server in in_file[other_kind]] for other_kind in in_file}
    peers = [server for server in servers if server.report.kind == kind]
    completed = []
    for server in peers:
        report = _with_a_peers_account(server, peers).report
        report = signs.among(report, reports_in_file)  # the product adds what it can conclude from the other kinds
        completed.append(server._replace(report=report))
    return completed


def _with_a_peers_account(server: ContainerServer, peers: list[ContainerServer]) -> ContainerServer:
    """Ask a server again with its peers' passwords if its own container shows none that works.

    A follower often gets its accounts with its leader's data.
    """
    # Reversed, so that the first such peer of each cluster wins.
    first_with_account_by_cluster = {
        peer.report.cluster: peer.container for peer in reversed(peers) if peer.report.account and peer.report.cluster
    }
    refused_us = not server.report.cluster and "password" in server.report.lacks
    if not refused_us or not first_with_account_by_cluster:
        return server
    for peer in first_with_account_by_cluster.values():
        report = server.container.ask(server.port, server.report.kind, passwords_of=peer)
        if report and report.account:
            why = f"it is {report.account['password']} of {peer.name}, which {server.container.name} lacks"
            return server._replace(report=replace(report, account={}, lacks={"password": why}))
    return _as_outsider(server, "it accepts the password of no other server")


def _as_outsider(server: ContainerServer, why: str) -> ContainerServer:
    return server._replace(report=replace(server.report, outsider=why))
