"""Finds the members of a PostgreSQL cluster by following the replication connections from server to server.

`discovery.py` falls back on this if neither Patroni nor repmgr lists the members. `ask_server` gets one server's report
of itself and its neighbours, and `members_from_replication` asks each neighbour in turn. A `Member` is a name, a host
and a port, and a `LibpqLogin` logs in as the user's `psql` would.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

import psycopg

from chaosblink.components import own_machine
from chaosblink.components.entry import Url
from chaosblink.discovery.member_addresses import program_answers_locally, reachable_host
from chaosblink.discovery.members import Member
from chaosblink.instances import PlatformError, one_line
from chaosblink.products.postgresql import libpq
from chaosblink.products.postgresql.description import PATRONI
from chaosblink.products.postgresql.libpq_login import LibpqLogin
from chaosblink.products.postgresql.server import SERVER_IDENTITY_SQL
from chaosblink.products.postgresql.survey import STANDBYS_QUERY

_ABOUT_ITSELF = f"""
SELECT {SERVER_IDENTITY_SQL}, pg_is_in_recovery(), current_setting('cluster_name'), host(inet_server_addr()),
    host(inet_client_addr()), inet_client_port(), current_setting('port')::int, quote_ident(current_user),
    EXISTS (SELECT FROM pg_stat_activity WHERE application_name ~ '^{PATRONI}'),
    (SELECT min(datname::text) FROM pg_stat_activity WHERE application_name = 'repmgr')
"""
"""The fields of `ServerReport` from `identity` on."""
STREAMING_STANDBYS = STANDBYS_QUERY.replace("r.application_name FROM", "r.application_name, host(r.client_addr) FROM")
"""The names and addresses of the standbys that stream from a server."""
_UPSTREAM = "SELECT sender_host, sender_port FROM pg_stat_wal_receiver WHERE sender_host !~ '^/'"


@dataclass(frozen=True)
class ServerReport:
    """What one server says about itself and its neighbours. Only a member of pg_monitor sees their addresses."""

    asked: Member
    """The address at which we reached it."""
    standbys: list[Member]
    """The standbys that stream from it."""
    upstream: list[Member]
    """The server from which it streams, if any."""
    system_identifier: str
    """The system identifier, which all servers of a cluster share; empty if the account may not read it."""
    identity: str
    """Its start time, which tells servers apart under any address."""
    is_standby: bool
    cluster_name: str
    host: str | None
    """Its address, as it sees that; None over a Unix socket."""
    client: str | None
    """Our own address, as it sees that."""
    client_port: int | None
    port: int
    user: str
    has_patroni: bool
    repmgr_database: str | None
    """The database of repmgrd's session; None without one."""
    is_here: bool = False
    """Whether it runs on this machine, so that its loopback is ours."""

    def as_member(self, announced: str | None, port: int, name: str = "") -> Member:
        """Return a server that this one has named, at its address from here; the host is empty if there is none.

        A loopback address means this server's own machine, which we cannot reach if we came through a tunnel.
        """
        return Member(name, reachable_host(announced, self.asked.host, self.is_here) if announced else "", port)

    @property
    def own_address(self) -> Member:
        """Its address behind any proxy."""
        return self.as_member(self.host or self.asked.host, self.port)


def ask_server(login: LibpqLogin, member: Member) -> ServerReport:
    """Ask one server about itself and its neighbours."""
    with login.read_only_transaction(member.host, member.port) as connection:
        report = ServerReport(
            member, [], [], read_system_identifier(connection), *connection.execute(_ABOUT_ITSELF).fetchall()[0]
        )
        server_end = (report.host or "", report.port)
        client_end = (report.client or "", report.client_port or 0)
        has_its_socket_here = own_machine.has_connection(server_end, client_end)
        is_here = has_its_socket_here or program_answers_locally("postgres|postmaster", member)
        report = replace(report, is_here=is_here)
        with suppress(*libpq.QUERY_REFUSALS):
            report.standbys.extend(
                report.as_member(host, report.port, name)
                for name, host in connection.execute(STREAMING_STANDBYS).fetchall()
            )
            report.upstream.extend(
                report.as_member(host, port) for host, port in connection.execute(_UPSTREAM).fetchall()
            )
    return report


def read_system_identifier(connection: psycopg.Connection[Any]) -> str:
    """Return the system identifier, or nothing. The right is tested first, because a refusal would be logged."""
    try:
        if connection.execute("SELECT WHERE has_function_privilege('pg_control_system()', 'execute')").rowcount:
            return str(connection.execute("SELECT system_identifier FROM pg_control_system()").fetchall()[0][0])
    except libpq.QUERY_REFUSALS:
        connection.execute("ROLLBACK TO reading")
    return ""


def members_from_replication(login: LibpqLogin, first: ServerReport, url: Url) -> list[Member]:
    """Return the members that the replication leads to; PlatformError if some cannot be located.

    No server knows the port on which its standby listens, so we try the server's own.
    """
    in_url = [Member("", *each) for each in url.hosts]
    reports, errors = _crawl(login, first, in_url)
    cluster_members = [report.asked for report in reports]
    # A server in the URL counts even if it is down. `_crawl` marks one of another cluster with ConnectionError.
    cluster_members += [
        member for member, error in errors.items() if member in in_url and not isinstance(error, ConnectionError)
    ]
    streaming = [standby for report in reports for standby in report.standbys]
    has_primary = not all(report.is_standby for report in reports)
    # With the primary, we expect it and the streaming standbys. Without it, we expect one more: only the primary could
    # have listed the standby that streams directly from it, so `streaming` lacks that one.
    expected = len(streaming) + (1 if has_primary else 2)
    if len(cluster_members) < expected:  # take addresses that timed out for the missing members
        timed_out = [member for member, error in errors.items() if isinstance(error, psycopg.errors.ConnectionTimeout)]
        own_addresses = [report.own_address for report in reports]
        cluster_members += [
            member for member in timed_out if member not in cluster_members and member not in own_addresses
        ]
    if len(cluster_members) < expected:
        lacking = f"some standbys ({', '.join(member.name for member in streaming)})" if has_primary else "the primary"
        raise PlatformError(f"{lacking} could not be located{_why_not_located(first, streaming, errors)}")
    return cluster_members


def _why_not_located(first: ServerReport, streaming: list[Member], errors: dict[Member, BaseException]) -> str:
    """Return the end of the message about missing members: the cause, and what the user can do."""
    list_them = "list every server in the URL, as in db1,db2:5433"
    is_behind_tunnel = not first.own_address.host
    if is_behind_tunnel:
        return f" behind the tunnel at {first.asked}; {list_them}"
    cause = f" ({one_line(next(iter(errors.values())))})" if errors else ""
    steps = ["name Patroni's API instead", list_them] if first.has_patroni else [list_them]
    sees_addresses = first.upstream or any(member.host for member in streaming)
    if not sees_addresses:
        steps.append(f"run `GRANT pg_read_all_stats TO {first.user}`")
    return f"{cause}; {', or '.join(steps)}"


def _crawl(
    login: LibpqLogin, first: ServerReport, in_url: list[Member]
) -> tuple[list[ServerReport], dict[Member, BaseException]]:
    """Ask every address that a report names, until no new one appears.

    Return one report for each server, if possible from its own address, and the error at each address that failed.
    """
    reports_by_identity = {first.identity: first}
    errors: dict[Member, BaseException] = {}
    asked = {first.asked}
    while True:
        named = [
            member._replace(name="")
            for report in reports_by_identity.values()
            for member in (report.own_address, *report.upstream, *report.standbys)
        ]
        to_ask = [member for member in dict.fromkeys([*in_url, *named]) if member.host and member not in asked]
        if not to_ask:
            return list(reports_by_identity.values()), errors
        asked.update(to_ask)
        with ThreadPoolExecutor(len(to_ask)) as pool:
            futures = {member: pool.submit(ask_server, login, member) for member in to_ask}
        for member, future in futures.items():
            if error := future.exception():
                errors[member] = error
                continue
            report = future.result()
            if _is_of_another_cluster(report, first):
                errors[member] = ConnectionError(f"{member} belongs to another cluster")
            elif report.identity not in reports_by_identity or member == report.own_address:
                reports_by_identity[report.identity] = report


def _is_of_another_cluster(report: ServerReport, first: ServerReport) -> bool:
    """Return whether two servers' system identifiers are both known, and differ."""
    both_are_known = bool(report.system_identifier and first.system_identifier)
    return both_are_known and report.system_identifier != first.system_identifier
