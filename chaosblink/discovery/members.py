"""Helpers with which each product finds the members of a cluster by asking one of its servers.

There are two callers. `--from URL` finds a whole cluster from one address. The conformance rules check that the user's
platform file, the YAML that lists their servers, names every member. Each product does the asking in a module that fits
`ProductDiscovery`, and registers that under the entry point `chaosblink.discovery`.

Servers name each other by the addresses that they use themselves. If one announces `127.0.0.1`, and we have reached it
through a tunnel, that address is another machine's, and must not get the password. `with_reachable_hosts` sorts this
out.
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
from chaosblink.components import dns_cache, own_machine
from chaosblink.components.entry import Url
from chaosblink.components.server import REPLY_TIMEOUT_S, Server
from chaosblink.components.tls import system_certificates
from chaosblink.instances import Instance, PlatformError, authority, one_line
from chaosblink.system import plugins
from chaosblink.system.environment import CALLERS_ENVIRONMENT

if TYPE_CHECKING:
    import httpx

T = TypeVar("T")
_INVALID_IN_NAME = re.compile(r"(?a)^\W|[^\w.-]")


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
        port_fits = self.port in (0, instance.port, instance.own_port)
        has_its_address = self.host and instance.is_at(self.host) and port_fits
        has_its_name = self.name and instance.is_at(self.name)
        return bool(has_its_address or has_its_name)


@dataclass(frozen=True)
class Cluster:
    """A cluster that was found behind an address."""

    name: str
    content: dict[str, dict[str, Any]]
    """Its entries for a platform file, by kind of server."""
    variables: dict[str, str] = field(default_factory=dict, repr=False)
    """The secrets that the entries expect in variables. They may have come from elsewhere."""
    error: str = ""
    """Why it has no entries. The other clusters behind the same address are read anyway."""
    lone_server: str = ""
    """The host and port that were asked, if they are one member's own."""


class ProductDiscovery(Protocol):
    """What a module under the entry point `chaosblink.discovery` must have."""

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
    store = components.store_served_by(kind)
    return plugins.load("discovery", store) if store in plugins.installed("discovery") else None


class MemberMismatch(NamedTuple):
    """Where a cluster's own list of members differs from the platform file. Behind NAT, a server may be in both."""

    unlisted: list[Member]
    """The members that match no server of the file."""
    unmatched: list[Instance]
    """The servers of the file that match no member."""


def compare_members(servers: Server, answering: list[Instance]) -> MemberMismatch:
    """Ask the `answering` servers for their members, and compare with the file. Without a list, report no mismatch."""
    with suppress(Exception):  # client libraries raise their own types; other checks report such failures
        discovery = discovery_of(servers.name)
        if discovery and (members := discovery.members(servers, answering)):
            return _pair_off(members, servers.instances(), answering)
    return MemberMismatch(unlisted=[], unmatched=[])


def _pair_off(members: list[Member], listed: list[Instance], answering: list[Instance]) -> MemberMismatch:
    """Pair each member with one listed server, and return the rest. Prefer equal names, then answering servers."""
    unlisted = []
    unmatched = list(listed)
    listed_names = {server.name for server in listed}
    listed_names_first = sorted(members, key=lambda member: member.name not in listed_names)
    for member in listed_names_first:
        if fitting := [server for server in unmatched if member.is_listed_as(server)]:
            best = min(fitting, key=lambda server: (server.name != member.name, server not in answering))
            unmatched.remove(best)
        else:
            unlisted.append(member)
    return MemberMismatch(unlisted, unmatched)


def cluster_id(servers: Server, instance: Instance) -> str:
    """Return the id of a server's cluster; empty if it does not tell."""
    with suppress(Exception):  # client libraries raise their own types; other checks report such failures
        if servers.leading and len(servers.instances()) > 1 and (product := discovery_of(servers.name)):
            return product.cluster_id(servers, instance)
    return ""


def ask_hosts_in_turn(url: Url, title: str, ask: Callable[[str, int], T]) -> T:
    """Ask a URL's hosts in turn, and return the first answer; otherwise ConnectionError with each reason.

    A PlatformError, as for a refused password, ends the search. A reply that cannot be parsed means that another
    program answers there.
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


def reachable_host(announced: str, asked: str, is_here: bool = False) -> str:
    """Translate a host that the server at `asked` has announced into one that this machine can use.

    Only a loopback address needs that, and it means the server's own machine. The result is empty if we cannot reach
    that machine, because `asked` is a tunnel. `is_here` says that the server itself runs on this machine.
    """
    if not _is_loopback(announced):
        return announced
    if _is_loopback(asked):
        return announced if is_here else ""
    is_tunnel = not is_here and _is_this_machine(asked)
    return "" if is_tunnel else asked


def program_answers_locally(program: str, asked: Member) -> bool:
    """Return whether the product's own `program` answers at an address of this machine, and no tunnel or proxy."""
    addresses = _addresses(asked.host)
    is_local = _is_loopback(asked.host) or _is_this_machine(asked.host)
    return is_local and own_machine.program_listens_at(program, addresses, asked.port)


def with_reachable_hosts(announced: Iterable[Member], asked: Member, is_here: bool) -> list[Member]:
    """Return the members that a server has named, at their addresses from here; PlatformError if one has none."""
    translated = {
        member: member._replace(host=reachable_host(member.host, asked.host, is_here)) for member in announced
    }
    if unreachable := [member for member, here in translated.items() if not here.host]:
        why = f"{asked} is a tunnel or a proxy, so {unreachable[0]} may be on another machine, and got no password"
        raise PlatformError(f"{why}; run this on that machine with a server's own port, or write a platform file")
    return list(translated.values())


def _is_loopback(host: str) -> bool:
    """Return whether a host is the loopback, or an address that a client takes for it, such as 0.0.0.0."""
    for text in _addresses(host):
        address = ipaddress.ip_address(text or "::")
        address = getattr(address, "ipv4_mapped", None) or address  # ::ffff:127.0.0.1 means 127.0.0.1
        if address.is_loopback or address.is_unspecified:
            return True
    return False


def _is_this_machine(host: str) -> bool:
    """Return whether a host resolves to an address of one of this machine's interfaces."""
    return any(own_machine.has_address(address) for address in _addresses(host))


def _addresses(host: str) -> set[str]:
    return set(dns_cache.addresses_without_refresh(host))


def is_a_members_own_address(host: str, port: int, members: Iterable[Member]) -> bool:
    """Return whether an address is a member's own, rather than a proxy's.

    A DNS name counts only if it is the member's own name, because any other may move to the next leader.
    """

    def is_host_of(member: Member) -> bool:
        is_fixed_name = host == "localhost" or member.name in (host, host.partition(".")[0])
        asked = _addresses(host) if is_fixed_name else {host}
        return bool(asked & {member.host, *_addresses(member.host)})

    return any(port == member.port and is_host_of(member) for member in members)


def is_own_address(server: Instance, host: str, port: int) -> bool:
    """Return whether an address always leads to this one server."""
    its_names = (server.name, *server.known_as.split(","))
    return is_a_members_own_address(host, port, [Member(name, server.address, server.port) for name in its_names])


def clients_are_pinned_to(server: Instance, entrances: Sequence[tuple[str, int]]) -> bool:
    """Return whether all of the clients' addresses are this server's own, so that none would follow a failover."""
    return bool(entrances) and all(is_own_address(server, *each) for each in entrances)


def server_list_for_file(members: Iterable[Member]) -> dict[str, dict[str, str]]:
    """Return the key of a platform file that lists these members, as in `{"machines": {"db-1": "10.0.0.1:5432"}}`.

    The key is `processes` if all are on this machine. Each member gets a valid and unique name.
    """
    distinct = list(dict.fromkeys(members))
    name_counts = Counter(member.name or member.host for member in distinct)
    addresses: dict[str, str] = {}
    for member in distinct:
        name = member.name or member.host
        if name_counts[name] > 1:
            name = f"{member.host}-{member.port}"
        name = _INVALID_IN_NAME.sub("_", name)
        if name in addresses:
            name = f"{name}-{len(addresses)}"
        addresses[name] = authority(member.host, member.port)
    key = "processes" if all(_is_loopback(member.host) for member in distinct) else "machines"
    return {key: dict(sorted(addresses.items()))}


def first_set_variable(*usual: str) -> str:
    """Return the first of these names that is set in the user's environment; empty if there is none."""
    return next((name for name in usual if CALLERS_ENVIRONMENT.get(name)), "")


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
    return httpx.Client(verify=context, timeout=REPLY_TIMEOUT_S, trust_env=False)
