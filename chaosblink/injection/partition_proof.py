"""Proves a partition outside a cluster: connections that worked before it fail, and the clients are on their side."""

from __future__ import annotations

import socket
from collections.abc import Callable, Collection, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from typing import Any, TypeVar

from chaosblink import components
from chaosblink.faults.effect import FaultError
from chaosblink.faults.isolate import check_answers
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.hosts import reach
from chaosblink.platforms.hosts.client_side import ClientSide
from chaosblink.platforms.hosts.reach import Station, Way
from chaosblink.platforms.hosts.rules import Opening
from chaosblink.platforms.hosts.target import HostsTarget

TRIES = 3
"""How often the ways are tried before the partition if none works, because a busy machine may miss one second."""
T = TypeVar("T")
R = TypeVar("R")


class PartitionProof:
    """The ways between a victim and the other servers of the file that work before its partition."""

    def __init__(
        self,
        target: HostsTarget,
        name: str,
        clients: bool,
        spared: Collection[Opening],
        group: str,
        side: ClientSide | None = None,
    ) -> None:
        """`clients` are cut off too, or not. `group` is the victim's control group, if the rules know it by that."""
        self._target, self._clients, self._spared = target, clients, spared
        self._client_side = {"spared": side.spared if side else [], "clients_cut_off": side.cut_off if side else []}
        self._stations: dict[str, Station] = {}
        for each in target.instances():
            with suppress(PlatformError):  # a server that is no store need not let the suite into its network
                self._stations[each.name] = reach.station(each, target.server(each), target.network(each.name))
        self._victim = self._stations[name] = replace(self._stations[name], group=group)
        peers = [each for each in self._stations.values() if self._is_apart(each)]
        possible = self._possible(peers)
        self._ways = next(filter(None, (self._working(possible) for _ in range(TRIES))), [])
        kind = self._victim.instance.component
        if not self._ways and components.KNOWN[kind].leading and any(one.instance.component == kind for one in peers):
            why = "so nothing could show that a partition separates them"
            raise FaultError(f"no connection between {name} and its peers works before the partition, {why}")

    def shown(self) -> dict[str, Any]:
        """Return the evidence that the partition is what it says; FaultError with the cause if it is not."""
        instance = self._victim.instance
        with ThreadPoolExecutor(1) as beside:
            clients = beside.submit(self._check_clients, instance)
            if still := self._working(self._ways, must_try=True):
                why = "" if self._clients else "; a peer must not come from the same address as this run's clients"
                raise FaultError(f"{instance.name} is not cut off: {still[0]}{why}")
            clients.result()
        failing = [f"{way.source} to {way.to} at {way.end.address} port {way.end.port}" for way in self._ways]
        return {"unreachable": failing, "serves_clients": not self._clients, **self._client_side}

    def _is_apart(self, other: Station) -> bool:
        """Return whether the partition separates a server from the victim; a machine keeps what runs on it."""
        victim = self._victim
        if victim.network.get("cuts") != "machine":
            return other is not victim
        return not other.shares_network(victim) and other.server.host.destination != victim.server.host.destination

    def _possible(self, peers: list[Station]) -> list[Way]:
        victim, found = self._victim, []
        own, *theirs = _at_once(Station.connected_to, [victim, *peers])
        others = [each.instance for each in peers]
        for peer, connected in zip(peers, theirs, strict=True):
            found += [*reach.ways(victim, peer, own), *reach.ways(peer, victim, connected)]
            if not self._clients:  # otherwise the port's forwarder accepts, although nothing gets through
                found += reach.published_ways(peer, victim, connected, others)
        return [way for way in found if not self._is_spared(way) and not self._floats(way)]

    def _is_spared(self, way: Way) -> bool:
        """Return whether it is a proxy's way, that of ssh through a peer, or that to a disk that a peer serves."""
        if way.source in self._client_side["spared"]:
            return True
        if way.source == self._victim.instance.name:
            return any((each.address, each.far) == way.end for each in self._spared)
        addresses = self._stations[way.source].addresses
        return any(each.address in addresses and each.near == way.end.port for each in self._spared)

    def _floats(self, way: Way) -> bool:
        """Return whether it leads to the applications' address, which another server may take over."""
        services = {host for service in self._target.services().values() for host, _ in service.entrances}
        return way.end.address in services - {each.instance.address for each in self._stations.values()}

    def _working(self, ways: list[Way], must_try: bool = False) -> list[Way]:
        """Return the ways that work now. A server that is down has none."""

        def from_one(source: str) -> list[Way]:
            station, own = self._stations[source], [way for way in ways if way.source == source]
            try:
                reached = station.reaches({way.end for way in own})
            except PlatformError:
                if must_try and station.server.lifetime():
                    raise
                return []
            return [way for way in own if way.end in reached]

        return [way for found in _at_once(from_one, sorted({way.source for way in ways})) for way in found]

    def _check_clients(self, instance: Instance) -> None:
        if instance.port:  # no client connects to a server that is no store
            (self._check_cut_off if self._clients else self._check_served)(instance)

    def _check_served(self, instance: Instance) -> None:
        electors = {components.KNOWN[kind].elected_by for kind in self._target.parts}
        if components.KNOWN[instance.component].leading or instance.component in electors:
            check_answers(self._target, instance)
        elif not _accepts(instance, 5):  # it may have no answer without the servers behind it
            raise FaultError(f"the partition also cuts {instance.name} off from the run's clients")

    def _check_cut_off(self, instance: Instance) -> None:
        if _accepts(instance, 1) and components.of(self._target, instance.component).role(instance):
            why = "they seem to come from its own machine, as through a tunnel that ends there"
            raise FaultError(f"{instance.name} still answers the run's clients: {why}")


def _accepts(instance: Instance, within: float) -> bool:
    with suppress(OSError), socket.create_connection((instance.address, instance.port), timeout=within):
        return True
    return False


def _at_once(ask: Callable[[T], R], each: Iterable[T]) -> list[R]:
    with ThreadPoolExecutor(16) as pool:
        return list(pool.map(ask, each))
