"""Compares a platform file with what its servers report, before any fault: a wrong file would give wrong verdicts.

`preflight` calls each function for one `kind` of server, which is an entry of the file, and prints the lines that it
returns. The `service` of an entry is the address through which clients reach the current leader.
"""

from __future__ import annotations

import re
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress

from chaosblink import components
from chaosblink.components.signs import Members
from chaosblink.instances import Instance, authority, one_line
from chaosblink.platforms import in_cluster
from chaosblink.platforms.file.place_keys import UNLISTED
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.hosts import engine
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.waiting import Timeout, until

MISTAKES = "certificate|wrong version number|HTTPS server|not understood|no new writes|\\b([2-9]|\\d\\d) servers lead"
"""Matches troubles that waiting does not cure. Troubles for which a product names a remedy are treated the same."""
OF_A_START = r"Connection refused|Connect call failed|(?<![\w-])sealed(?![\w-])"
"""Matches troubles that are permanent too, except in a cluster, where the pods may still be starting."""
CONFIRMED_S = 2.0
"""The seconds after which we stop waiting if a trouble is permanent."""


def troubles(target: FileTarget, kind: str, within: float) -> list[str]:
    """Return what keeps the servers from being redundant. Wait only for troubles that may pass by themselves."""
    servers, began = components.of(target, kind), time.monotonic()
    lasting = "|".join([MISTAKES, *servers.advice().remedies, *(() if in_cluster(target) else (OF_A_START,))])
    current: list[str] | None = None

    def decided() -> bool:
        nonlocal current
        current = servers.troubles()
        permanent = [
            line
            for line in current
            if re.search(lasting, line, re.IGNORECASE) and not (in_cluster(target) and re.search(OF_A_START, line))
        ]
        return not current or (bool(permanent) and time.monotonic() - began >= CONFIRMED_S)

    with suppress(Timeout):
        until(decided, within, f"{kind} is steady", every=1.0)
        return current or []
    return servers.troubles()  # one slow answer decides nothing


def unsupported(target: FileTarget, kind: str) -> list[str]:
    """Return a line if the servers run in a mode that cannot be tested; other checks deal with silent servers."""
    servers = components.of(target, kind)
    with suppress(Exception):  # client libraries raise their own types
        if why := servers.signs().unsupported(servers):
            return [f"{kind}: {why}"]
    return []


def of_addresses(target: FileTarget, kind: str) -> Iterator[str]:
    """Yield a line for servers that the file does not tell apart, and for a service that dies with one server."""
    if not isinstance(target, HostsTarget) or target.parts.managed:
        return
    instances, part = target.instances(kind), target.parts[kind]
    by_address = defaultdict(list)
    for each in (one for one in instances if one.address and one.port):
        by_address[authority(each.address, each.port)].append(each.name)
    for address, (first, *others) in by_address.items():
        if others:
            remedy = (
                f"give each its own, as in `port: {{{first}: PORT, ...}}` or `{part.place}: {{{first}: HOST:PORT}}`"
            )
            yield f"{kind}: {', '.join([first, *others])} have the same address and port, {address}; {remedy}"
    if len(by_address) < 2 or not part.service:
        return
    owners = [{one.name for one in instances if _dies_with(target, one, *entrance)} for entrance in part.entrances]
    for owner in sorted(set.intersection(*owners)):
        every = ", ".join(f'"{address}"' for address in by_address)
        remedy = "name a proxy or an address that follows the leader"
        remedy += f", or list every server: `service: [{every}]`" if part.entry.has_data else ""
        yield f"{kind}: the service is {owner}'s own address, so it would die with that server; {remedy}"


def _dies_with(target: HostsTarget, instance: Instance, host: str, port: int) -> bool:
    """Return whether this address of the service dies with the server. Other addresses may move to the next leader."""
    host, server = "127.0.0.1" if host == "localhost" else host, target.server(instance)
    names = {instance.address, server.name.rpartition("@")[2]}
    if not isinstance(server, Container):  # a machine's other IP addresses may float, but its names do not
        names |= {name for name in instance.known_as.split(",") if not re.fullmatch(r"[\d.]*|.*:.*", name)}
        return port == instance.port and host in names
    inspection = server.inspected()
    inner = [int(name.partition("/")[0]) for name in inspection["NetworkSettings"].get("Ports") or {}]
    outer = {published[1] for each in inner if (published := engine.published(inspection, each))}
    is_same_host = host in names or {host, instance.address} <= {"127.0.0.1", "::1"}
    return host in engine.of_networks(inspection, *engine.ADDRESSES) or (
        is_same_host and port in {instance.port, *outer}
    )


def of_members(target: FileTarget, kind: str, within: float) -> tuple[list[str], list[str]]:
    """Return problems and warnings, if the servers know other members or voters than the file names."""
    servers, members = components.of(target, kind), Members()
    if target.parts.managed:
        return [], []

    def settled() -> bool:
        nonlocal members
        try:
            members = servers.signs().members(servers)
        except Exception as error:  # client libraries raise their own types
            members = Members(unknown=one_line(error))
        return not (members.problems and members.may_pass)

    with suppress(Timeout):
        until(settled, within, f"{kind} knows its members", every=1.0)
    problems = [f"{kind}: {line}" for line in members.problems]
    warnings = (
        [f"{kind}: it is not known whether the file names every member: {members.unknown}"] if members.unknown else []
    )
    if members.may_pass and in_cluster(target):  # pods come and go
        problems, warnings = [], warnings + problems
    if len(members.unlisted) > target.parts[kind].written.get(UNLISTED, 0):
        known = f"the servers know members that the file does not name: {', '.join(members.unlisted)}"
        remedy = f"add them, or write `{UNLISTED}: {len(members.unlisted)}` if they never take over"
        (warnings if in_cluster(target) else problems).append(f"{kind}: {known}; {remedy}")
    return problems, warnings
