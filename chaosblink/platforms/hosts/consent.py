"""Lists the servers that a run may break and the requests that may write to an application, and asks first.

The answer is stored as the lines that the user has seen, so a later run asks again only if it would do more. The basic
faults (kill, stop, freeze, partition) are always included; any other needs its own consent.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

import click

from chaosblink import components
from chaosblink.components.other_servers import is_other
from chaosblink.history import READ_BACK
from chaosblink.instances import PlatformError
from chaosblink.platforms.file.place_keys import AFTER_START, CONTAINERS, FAILOVER, MACHINES
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.file.server_keys import READY
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.recording import traits as recording_traits
from chaosblink.system.redaction import redacted
from chaosblink.system.state import write_private

BY_PLACE = {
    CONTAINERS: "To cut off a container, a helper may join its network with NET_ADMIN and borrow the host's nft.",
    MACHINES: "To cut off a machine, all its programs lose the network, except for this ssh login and network disks.",
}
"""What a partition does besides cutting off the server, by the key under which an entry names its servers."""
DEPENDANTS = "Units that depend on a server, and containers that share its network, are started again after it."
_REQUESTS = "allowed-requests.json"


def obtain(target: HostsTarget, yes: bool, ttl_s: float = 0, kinds: Collection[str] = ()) -> None:
    """Raise PlatformError unless the user agrees now, or has agreed to the same servers, commands and faults before.

    `ttl_s` is the longest time to live of the run's faults, and `kinds` are their names.
    """
    servers, file = _servers_and_commands(target), target.state / "allowed.json"
    beyond_basic = {fault for fault in kinds if not recording_traits.of(fault).basic} - {FAILOVER}
    needed = set() if target.parts.managed else beyond_basic
    stored = _stored(file)
    if {*servers, *_fault_lines(needed)} <= stored:
        to_requests(target.parts, target.state, yes)
        return
    places = {part.place for part in target.parts.values()}
    action = (
        "test a failover of these services" if target.parts.managed else "kill, freeze, stop and cut off these servers"
    )
    click.echo(f"Runs with this file {action}, which can lose data:")
    click.echo("\n".join([*(f"  {line}" for line in servers), *(BY_PLACE[one] for one in BY_PLACE if one in places)]))
    usual = {} if target.parts.managed else recording_traits.of_engine()
    listed = {fault for fault, traits in usual.items() if traits.consent and not traits.on_request}
    _explain_faults(listed)
    if others := sorted(needed - listed):
        click.echo(f"This run may also inject: {', '.join(others)}.")
        _explain_faults(others)
    if CONTAINERS in places or any("unit" in part.written for part in target.parts.values()):
        click.echo(DEPENDANTS)
    if ttl_s and not target.parts.managed:
        click.echo(f"If this run dies or loses its connection, a timer ends each fault after at most {ttl_s:g} s.")
    _tell_of_requests(requests := _requests(target.parts))
    _ask(yes)
    _store(target.state / _REQUESTS, requests)
    earlier = stored if {*servers} <= stored else set()  # consent to one fault does not withdraw that to another
    _store(file, {*earlier, *servers, *_fault_lines(listed | needed)})


def to_requests(parts: Parts, state: Path, yes: bool, cluster: str = "") -> None:
    """Raise PlatformError unless the user agrees to the requests that may write, or has agreed to them before."""
    requests = [f"{line}, in cluster {cluster}" if cluster else line for line in _requests(parts)]
    if {*requests} <= (stored := _stored(state / _REQUESTS)):
        return
    _tell_of_requests(requests)
    _ask(yes)
    with suppress(OSError):  # a check in a cluster needs no state folder; without one, it asks again
        state.mkdir(mode=0o700, parents=True, exist_ok=True)
        _store(state / _REQUESTS, {*stored, *requests})


def _requests(parts: Parts) -> list[str]:
    """Return a line for each path that may write, and for the locustfile. A URL's login and query may be secret."""
    lines = []
    for name, path in parts.paths.items():
        method = path.get("method", "POST" if "body" in path else "GET")
        if method.upper() not in ("GET", "HEAD") or READ_BACK in path:
            lines.append(f"paths.{name}: {method} {re.sub(r'(?<=//).*@|[?#].*', '', path['url'])}")
    return lines + ([f"locustfile: every request of {parts.locustfile}"] if parts.locustfile else [])


def _tell_of_requests(requests: list[str]) -> None:
    if requests:
        click.echo("These requests may write to your application, and what they write is not removed:")
        click.echo("\n".join(f"  {line}" for line in requests))


def _ask(yes: bool) -> None:
    if not yes and not (sys.stdin.isatty() and click.confirm("Allow this?")):
        raise PlatformError("nothing was changed; --yes allows it")


def _stored(file: Path) -> set[str]:
    try:
        return set(json.loads(file.read_text(encoding="utf-8")))
    except OSError:
        return set()


def _store(file: Path, lines: Collection[str]) -> None:
    write_private(file, json.dumps(sorted(lines)).encode())


def _explain_faults(faults: Collection[str]) -> None:
    for text in sorted({recording_traits.of(fault).consent for fault in faults} - {""}):
        click.echo(text)


def _servers_and_commands(target: HostsTarget) -> list[str]:
    lines = [f"{component}: {server.described()}" for component, server in target.servers.values()]
    lines += [] if target.parts.managed else _hazards(target)
    purposes = {
        "hand_over": "to hand over",
        AFTER_START: "after a start, on this machine",
        READY: "to see that it is ready",
    }
    for key, purpose in purposes.items():
        commands = {component: part.written[key] for component, part in target.parts.items() if key in part.written}
        lines += [f"{component}: {purpose}: {redacted(command)}" for component, command in commands.items()]
    return lines


def _hazards(target: HostsTarget) -> Iterator[str]:
    """Yield a line for each server whose faults can harm more than itself."""
    for name, (component, server) in target.servers.items():
        if not is_other(component) and (hazard := components.KNOWN[component].advice().hazard(server.output_of)):
            yield f"{component}: {name} {hazard}"


def _fault_lines(faults: set[str]) -> list[str]:
    return [f"fault: {fault}" for fault in sorted(faults)]
