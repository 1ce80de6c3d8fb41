"""Finds a cluster from one of its addresses, and the members that a platform file lacks.

A product takes part with a module `discovery` in its folder, which fits `ProductDiscovery`.
"""

from __future__ import annotations

import ipaddress
import re
import ssl
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeVar

from chaosblink import components
from chaosblink.components import names, own_machine
from chaosblink.components.entry import Url
from chaosblink.components.server import PATIENCE_S, Server
from chaosblink.components.tls import system_certificates
from chaosblink.instances import Instance, PlatformError, authority, one_line
from chaosblink.system import plugins
from chaosblink.system.environment import CALLERS

if TYPE_CHECKING:
    import httpx

T = TypeVar("T")


class Member(NamedTuple):
    """A server as its cluster knows it. Whatever the cluster does not tell is empty."""

    name: str
    host: str = ""
    port: int = 0

    def __str__(self) -> str:
        place = authority(self.host, self.port) if self.port else self.host
        return f"{self.name} ({place})" if self.name and place else self.name or place

    def is_listed_as(self, instance: Instance) -> bool:
        """Return whether its name or its address shows that it is this server of the platform file."""
        is_there = self.host and instance.is_at(self.host) and self.port in (0, instance.port, instance.own_port)
        return bool(is_there or (self.name and instance.is_at(self.name)))


@dataclass(frozen=True)
class Cluster:
    """A store's entries for a platform file."""

    name: str
    content: dict[str, dict[str, Any]]
    variables: dict[str, str] = field(default_factory=dict, repr=False)
    """The secrets that the entries expect in variables. They may have come from elsewhere."""
    error: str = ""
    """Why it has no entries. The other clusters behind the same address are read anyway."""
    lone_server: str = ""
    """The host and port that were asked, if they are one member's own."""


class ProductDiscovery(Protocol):
    """What a product's module `discovery` has."""

    SCHEMES: Mapping[str, int]
    """The schemes of its addresses, each with its usual port."""

    def clusters(self, url: Url) -> list[Cluster]:
        """Return what is behind an address. ConnectionError if this product does not answer, else PlatformError."""

    def members(self, servers: Any, answering: list[Instance]) -> list[Member]:
        """Return the members of a component that may take over or vote, as the answering servers know them."""

    def cluster_id(self, servers: Any, instance: Instance) -> str:
        """Return what all members of a server's cluster have in common, and no other server; empty if nothing is."""


def discovery_of(kind: str) -> ProductDiscovery | None:
    """Import and return the discovery for a kind of server; None if its store has registered none."""
    store = components.store_for(kind)
    return plugins.load("discovery", store) if store in plugins.installed("discovery") else None


class Mismatch(NamedTuple):
    """Where a cluster's own list of members differs from the platform file. Behind NAT, a server may be in both."""

    unlisted: list[Member]
    """The members that match no server of the file."""
    unmatched: list[Instance]
    """The servers of the file that match no member."""


def compare_members(servers: Server, answering: list[Instance]) -> Mismatch:
    """Ask the `answering` servers for their members, and compare with the file. If they do not tell, all is equal."""
    with suppress(Exception):  # client libraries raise their own types; other checks name silence and refusals
        if (discovery := discovery_of(servers.name)) and (members := discovery.members(servers, answering)):
            return _pair_off(members, servers.instances(), answering)
    return Mismatch([], [])


def _pair_off(members: list[Member], listed: list[Instance], answering: list[Instance]) -> Mismatch:
    """Pair each member with one listed server, and return the rest. Prefer equal names, then answering servers."""
    unlisted, unmatched = [], list(listed)
    listed_names = {server.name for server in listed}
    for member in sorted(members, key=lambda each: each.name not in listed_names):
        if fitting := [server for server in unmatched if member.is_listed_as(server)]:
            unmatched.remove(min(fitting, key=lambda server: (server.name != member.name, server not in answering)))
        else:
            unlisted.append(member)
    return Mismatch(unlisted, unmatched)


def cluster_id(servers: Server, instance: Instance) -> str:
    """Return the id of a server's cluster; empty if it does not tell."""
    with suppress(Exception):  # client libraries raise their own types; other checks name silence and refusals
        if servers.leading and len(servers.instances()) > 1 and (product := discovery_of(servers.name)):
            return product.cluster_id(servers, instance)
    return ""


def first_answer(url: Url, title: str, ask: Callable[[str, int], T]) -> T:
    """Return the answer of the first of a URL's hosts that gives one; otherwise ConnectionError with each reason.

    A PlatformError, as for a refused password, ends the search.
    """
    reasons = []
    for host, port in url.hosts:
        try:
            return ask(host, port)
        except PlatformError:
            raise
        except (LookupError, TypeError, ValueError):
            reasons.append("another program does")
        except Exception as error:  # client libraries raise their own types
            reasons.append(one_line(error))
    raise ConnectionError(f"no {title} answers ({'; '.join(dict.fromkeys(reasons))})")


def seen_from_here(announced: str, asked: str, is_here: bool = False) -> str:
    """Return the host that a server at `asked` means; empty if that is out of reach.

    Its loopback is ours only if the server `is_here`. Otherwise, an address of this machine is a tunnel to it.
    """
    if not _is_loopback(announced):
        return announced
    if _is_loopback(asked):
        return announced if is_here else ""
    return "" if not is_here and any(map(own_machine.has_address, _addresses(asked))) else asked


def runs_here(program: str, asked: Member) -> bool:
    """Return whether a product's own process on this machine answers at an address, and no tunnel or proxy."""
    there = _addresses(asked.host)
    is_ours = _is_loopback(asked.host) or any(map(own_machine.has_address, there))
    return is_ours and own_machine.serves(program, there, asked.port)


def located(announced: Iterable[Member], asked: Member, is_here: bool) -> list[Member]:
    """Return the members that a server has named, at their addresses from here; PlatformError if one has none."""
    found = {each: each._replace(host=seen_from_here(each.host, asked.host, is_here)) for each in announced}
    if lost := [each for each, here in found.items() if not here.host]:
        why = f"{asked} is a tunnel or a proxy, so {lost[0]} may be on another machine, and got no password"
        raise PlatformError(f"{why}; run this on that machine with a server's own port, or write a platform file")
    return list(found.values())


def _is_loopback(host: str) -> bool:
    """Also count the addresses that a client takes for the loopback, such as 0.0.0.0."""
    found = (ipaddress.ip_address(each or "::") for each in _addresses(host))
    return any(x.is_loopback or x.is_unspecified for x in (getattr(x, "ipv4_mapped", None) or x for x in found))


def _addresses(host: str) -> set[str]:
    names.prepare(host)
    return set(names._answers.get(host, [host]))


def is_a_member(host: str, port: int, members: Iterable[Member]) -> bool:
    """Return whether an address is a member's own, and so no proxy's. Another name for it may follow the leader."""

    def is_its(member: Member) -> bool:
        is_named = host == "localhost" or member.name in (host, host.partition(".")[0])
        return bool((_addresses(host) if is_named else {host}) & {member.host, *_addresses(member.host)})

    return any(port == each.port and is_its(each) for each in members)


def is_own_address(server: Instance, host: str, port: int) -> bool:
    """Return whether an address always leads to this one server."""
    called = (server.name, *server.known_as.split(","))
    return is_a_member(host, port, [Member(name, server.address, server.port) for name in called])


def is_tied_to(server: Instance, entrances: Sequence[tuple[str, int]]) -> bool:
    """Return whether a service has no other address than this server's own."""
    return bool(entrances) and all(is_own_address(server, *each) for each in entrances)


def machines(members: Iterable[Member]) -> dict[str, dict[str, str]]:
    """Return the key of an entry that lists these members, under names that are unique and fit for a file."""
    found = list(dict.fromkeys(members))
    uses, listed = Counter(each.name or each.host for each in found), dict[str, str]()
    for name, host, port in found:
        unique = (name or host) if uses[name or host] == 1 else f"{host}-{port}"
        plain = re.sub(r"(?a)^\W|[^\w.-]", "_", unique)
        listed[f"{plain}-{len(listed)}" if plain in listed else plain] = authority(host, port)
    return {"processes" if all(_is_loopback(each.host) for each in found) else "machines": dict(sorted(listed.items()))}


def variable(*usual: str) -> str:
    """Return the name of the first of these variables that the caller has set; empty if there is none."""
    return next((name for name in usual if CALLERS.get(name)), "")


def web_client(scheme: str, ca_file: str = "", certificate: str = "", key: str = "") -> httpx.Client:
    """Return an HTTP client that trusts the CAs of a file, or else the system's. It follows no redirect."""
    import httpx  # a report needs no client library

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        if scheme == "https":
            context.load_verify_locations(ca_file or None, cadata=None if ca_file else system_certificates())
            if certificate:
                context.load_cert_chain(certificate, key or None, password="")
    except OSError as error:
        raise ConnectionError(f"{' or '.join(filter(None, (ca_file, certificate)))} is unusable: {error}") from None
    return httpx.Client(verify=context, timeout=PATIENCE_S, trust_env=False)
