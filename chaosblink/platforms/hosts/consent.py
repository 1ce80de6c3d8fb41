"""Lists the servers that a run may break, and asks before the first fault."""

from __future__ import annotations

import json
import sys
from collections.abc import Collection

import click

from chaosblink import _traits
from chaosblink.instances import PlatformError
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.platforms.place_keys import AFTER_START, CONTAINERS, FAILOVER, MACHINES
from chaosblink.platforms.server_keys import READY
from chaosblink.state import write_private

BY_PLACE = {
    CONTAINERS: "To cut off a container, a helper may join its network with NET_ADMIN and borrow the host's nft.",
    MACHINES: "To cut off a machine, all its programs lose the network, except for this ssh login and network disks.",
}
DEPENDANTS = "Units that depend on a server, and containers that share its network, are started again after it."


def obtain(target: HostsTarget, yes: bool, ttl_s: float = 0, kinds: Collection[str] = ()) -> None:
    """Raise PlatformError unless the user agrees now, or has agreed to the same servers, commands and faults before.

    `ttl_s` is the longest time to live of the run's faults, and `kinds` are their names.
    """
    servers, file = _servers_and_commands(target), target.state / "allowed.json"
    needed = set() if target.parts.managed else {kind for kind in kinds if not _traits.of(kind).basic} - {FAILOVER}
    stored = set(json.loads(file.read_text(encoding="utf-8"))) if file.exists() else set()
    if {*servers, *_lines(needed)} <= stored:
        return
    places = {part.place for part in target.parts.values()}
    faults = (
        "test a failover of these services" if target.parts.managed else "kill, freeze, stop and cut off these servers"
    )
    click.echo(f"Runs with this file {faults}, which can lose data:")
    click.echo("\n".join([*(f"  {line}" for line in servers), *(BY_PLACE[one] for one in BY_PLACE if one in places)]))
    usual = {} if target.parts.managed else _traits.of_engine()
    listed = {kind for kind, traits in usual.items() if traits.consent and not traits.on_request}
    _tell_of(listed)
    if others := sorted(needed - listed):
        click.echo(f"This run may also inject: {', '.join(others)}.")
        _tell_of(others)
    if CONTAINERS in places or any("unit" in part.written for part in target.parts.values()):
        click.echo(DEPENDANTS)
    if ttl_s and not target.parts.managed:
        click.echo(f"If this run dies or loses its connection, a timer ends each fault after at most {ttl_s:g} s.")
    if not yes and not (sys.stdin.isatty() and click.confirm("Allow this?")):
        raise PlatformError("nothing was changed; --yes allows it")
    earlier = stored if {*servers} <= stored else set()  # consent to one fault does not withdraw that to another
    write_private(file, json.dumps(sorted({*earlier, *servers, *_lines(listed | needed)})).encode())


def _tell_of(kinds: Collection[str]) -> None:
    for text in sorted({_traits.of(kind).consent for kind in kinds} - {""}):
        click.echo(text)


def _servers_and_commands(target: HostsTarget) -> list[str]:
    lines = [f"{kind}: {server.described()}" for kind, server in target.servers.values()]
    lines += [f"{kind}: to hand over: {part.hand_over}" for kind, part in target.parts.items() if part.hand_over]
    helps = {kind: part.written[AFTER_START] for kind, part in target.parts.items() if AFTER_START in part.written}
    lines += [f"{kind}: after a start, on this machine: {command}" for kind, command in helps.items()]
    checks = {kind: part.written[READY] for kind, part in target.parts.items() if READY in part.written}
    return lines + [f"{kind}: to see that it is ready: {command}" for kind, command in checks.items()]


def _lines(kinds: set[str]) -> list[str]:
    return [f"fault: {kind}" for kind in sorted(kinds)]
