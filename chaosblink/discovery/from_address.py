"""Implements `--from URL`: finds a whole cluster from one address, and describes it as a platform file would.

The URL's scheme selects the products that may answer there. Each product's discovery asks the server for the members of
its cluster. The URL may hold a password, so no message quotes more than its hosts.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace

import yaml

from chaosblink import components
from chaosblink.components.entry import Entry, Url
from chaosblink.discovery.members import Cluster, Member, ProductDiscovery, discovery_of, is_a_member
from chaosblink.instances import PlatformError, authority, entrances
from chaosblink.platforms.file import platform_file, urls
from chaosblink.report.readiness import printable
from chaosblink.system import plugins
from chaosblink.system.environment import CALLERS

_FOR_FAULTS = """\
# `chaosblink conformance` can read these servers as they are. For faults, a machine's name must work with ssh,
# and each entry needs its systemd `unit`, or a `pid_file` and a `start` command (docs/guides/your-servers.md).
"""
"""The comment above a printed file."""


def shown(address: str) -> str:
    """Return an address without its account and its options."""
    if urls.SOURCE.fullmatch(address) and "://" not in address:
        return address
    with suppress(PlatformError):
        url = _candidates(address)[0][1]
        return f"{url.scheme}://{','.join(authority(*each) for each in url.hosts)}/{url.path}".rstrip("/")
    return "--from"


def clusters(address: str) -> list[Cluster]:
    """Return the clusters behind an address. Products that share its scheme are asked at the same time."""
    readings = _candidates(address)
    if readings[0][1].password and not urls.SOURCE.fullmatch(address):
        raise PlatformError("other users can see a password in an argument; leave it out, or write --from env:VARIABLE")
    with ThreadPoolExecutor() as pool:
        answers = [pool.submit(_behind_each_host, product, url) for product, url in readings]
    for answer in answers:
        if not isinstance(answer.exception(), ConnectionError):
            return [
                replace(cluster, lone_server=_lone_server(readings[0][1].hosts, cluster)) for cluster in answer.result()
            ]
    reasons = ", and ".join(str(answer.exception()) for answer in answers)
    step = "name its CA (docs/guides/conformance.md)" if "verify failed" in reasons else "check the address"
    step = "use the name that is in its certificate" if "mismatch" in reasons else step
    raise PlatformError(f"{printable(reasons)}; {step}")


def _behind_each_host(product: ProductDiscovery, url: Url) -> list[Cluster]:
    """Return the clusters that a search from each host of a URL finds. After a split, the hosts disagree.

    The later hosts wait for the first answer, because each refusal of a stale password may help to lock the account.
    """
    distinct = product.clusters(url)
    later = [] if all(cluster.error for cluster in distinct) else range(1, len(url.hosts))
    with ThreadPoolExecutor() as pool:
        others = [pool.submit(product.clusters, replace(url, hosts=[*url.hosts[n:], *url.hosts[:n]])) for n in later]
    for cluster in (cluster for answer in others if not answer.exception() for cluster in answer.result()):
        if not any(_is_the_same(each, cluster) for each in distinct):
            distinct.append(cluster)
    return distinct


def _is_the_same(cluster: Cluster, other: Cluster) -> bool:
    """Return whether two searches have found one cluster: it has the same name, and shares a server."""
    return cluster.name == other.name and bool(cluster.error or other.error or _addresses(cluster) & _addresses(other))


def _addresses(cluster: Cluster) -> set[str]:
    store = next(iter(cluster.content.values()))
    return set((store.get("machines") or store.get("processes", {})).values())


def _lone_server(hosts: list[tuple[str, int]], cluster: Cluster) -> str:
    """Return the address if it is one member's own, and so would not follow a failover; otherwise nothing."""
    listed = (entry.get("machines") or entry.get("processes", {}) for entry in cluster.content.values())
    members = [Member(name, *entrances(place)[0]) for each in listed for name, place in each.items()]
    return authority(*hosts[0]) if len(hosts) == 1 and is_a_member(*hosts[0], members) else ""


def parts_of(cluster: Cluster) -> platform_file.Parts:
    """Return a cluster's entries, checked like a file's, because servers may announce anything."""
    if cluster.error:
        raise PlatformError(cluster.error)
    return platform_file.checked_parts(cluster.content, {}, "the members that were found", only_read=True)


def described(address: str) -> str:
    """Return the platform file of the only cluster behind an address."""
    cluster, *others = clusters(address)
    if others:
        names = printable(", ".join(each.name for each in (cluster, *others)))
        raise PlatformError(f"a file describes one cluster, so name one host, or add /NAME: there are {names}")
    parts = parts_of(cluster)
    notes = [f"Export {name} first." for name, value in cluster.variables.items() if CALLERS.get(name) != value]
    notes += [
        f"Add {kind}'s `service`: the HOST:PORT that applications use."
        for kind, part in parts.items()
        if components.entry_of(kind).has_service and not part.service
    ]
    entries = yaml.safe_dump(cluster.content, sort_keys=False)
    return _FOR_FAULTS + "".join(f"# {note}\n" for note in notes) + entries.rstrip()


def _candidates(address: str) -> list[tuple[ProductDiscovery, Url]]:
    """Parse an address, and return it with the discovery of each product that knows its scheme."""
    products = [product for kind in plugins.installed("stores") if (product := discovery_of(kind))]

    def read(schemes: dict[str, int]) -> Url:
        return urls.read_url(type("Address", (Entry,), {"schemes": schemes}), address, ".")

    try:
        url = read({scheme: port for discovery in products for scheme, port in discovery.SCHEMES.items()})
    except ValueError as error:
        raise PlatformError(str(error)) from None
    return [(discovery, url) for discovery in products if url.scheme in discovery.SCHEMES]
