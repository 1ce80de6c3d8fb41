"""Plans and applies the firewall rules that cut off, or slow down, one server on a host.

This implements `faults.verbs.Network`, whose docstrings explain the methods. What is cut depends on the server:

- A container: its whole network namespace.
- A server with a machine of its own (`cuts` is "machine"): that machine, except for our ssh login and its network
  disks. The rules are on trial at first: the host removes them unless the run confirms that ssh still works.
- A server that shares its machine (`cuts` is "processes"): only its own sockets, matched by a control group.

Commands such as `cut_off` and `gather` are shell functions from platforms/hosts/scripts.
"""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Mapping
from dataclasses import replace
from functools import cached_property
from typing import Any

from chaosblink.faults.effect import FaultError, Victim
from chaosblink.faults.verbs import NOT_CONNECTED, Span, first_drop
from chaosblink.injection.hosted.fault import PROOF_S, server_of_victim, timed
from chaosblink.injection.partition_proof import PartitionProof
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.hosts import lifelines, reach, rules
from chaosblink.platforms.hosts.client_side import ClientSide
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.process import own_network_id
from chaosblink.platforms.hosts.shell import Failed, Shell, assigned
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.system.holder import HOLDER

TRIAL_S = 10
"""Seconds after which a machine ends its partition by itself, unless the run has shown that ssh still works."""


class HostedNetwork:
    """The network of one victim. Its `place` has the shell variables with which that network is entered."""

    def __init__(self, target: HostsTarget, victim: Victim, shell: Shell, definitions: str) -> None:
        """`definitions` is the fault's shell text, which a shell in another network needs again."""
        self._target, self._shell, self._definitions = target, shell, definitions
        self.victim = victim
        self.evidence: dict[str, Any] = {}
        self._server = server_of_victim(victim)
        self._token = victim.place["token"]
        self._network = victim.place.get("network", {})
        self._directions: list[rules.Direction] = []
        self._cuts_clients = True
        self._needs_trial = self._network.get("cuts") == "machine"
        self._proof: PartitionProof | None = None

    @cached_property
    def instance(self) -> Instance:
        return next(each for each in self._target.instances() if each.name == self.victim.instance)

    def plan_partition(self, inbound: bool, outbound: bool, clients: bool) -> None:
        self._directions, self._cuts_clients = rules.directions(inbound, outbound), clients
        has_clients = not clients and any(one.is_client is not False for one in self._target.parts.values())
        side = ClientSide(self._target, self.instance) if has_clients else None
        cut = self._cut(side)
        spared = cut.openings if isinstance(cut, rules.NetworkCut) else ()
        group = f"{cut.server.mount}/{cut.server.path}" if isinstance(cut, rules.ProcessCut) else ""
        self._proof = PartitionProof(self._target, self.victim.instance, clients, spared, group, side)
        self._load(cut.variables())

    def plan_share(self, directions: list[rules.Direction], percent: int = 100, queue: str = "") -> None:
        self._directions, self._needs_trial = directions, self._needs_trial and not queue
        cut, spared = replace(self._cut(None), percent=percent, queue=queue), []
        if isinstance(cut, rules.NetworkCut):  # the server keeps its floating address
            cut, spared = replace(cut, outer=()), ["lo", *cut.inner]
        self._load(cut.variables() | {"spared_devices": " ".join(spared)})

    def plan_connections(self, followers: Mapping[str, str]) -> None:
        peers = [self._target.servers[name][1] for name in followers]
        if not (connections := reach.connections_between(self._server, self._network, peers)):
            raise FaultError(f"{self.victim.instance} {NOT_CONNECTED}")
        self._load(rules.ConnectionCut(self._token, connections).variables())

    def apply(self) -> Span:
        if self._needs_trial:
            return Span(_cut_on_trial(self._shell), time.monotonic_ns())
        return timed(self._shell, "cut_off")

    def prove_drop(self, after: int, within: float) -> Span:
        """Ask for no drop if connections have proven the partition: another victim's rules may drop all packets."""
        if "unreachable" in self.evidence and (self.instance.port or self.evidence["unreachable"]):
            return Span(after, time.monotonic_ns())
        within = max(within, PROOF_S)
        self.evidence |= first_drop(self.victim.instance, lambda: int(self.run("dropped")), after, within, every=0.01)
        return Span(self.evidence["first_drop_after"], self.evidence["first_drop_before"])

    def prove_partition(self) -> None:
        """Prove it only once, because a server that has been killed since answers nothing."""
        if self._proof:
            self.evidence |= self._proof.evidence()
        self._proof = None

    def run(self, commands: str) -> str:
        return self._shell.run(commands)

    def _load(self, variables: dict[str, str]) -> None:
        """Bring the shell into the victim's network, where `cut_off` then applies the rules."""
        if isinstance(self._server, Container):
            self._shell.enter("in_network")
        self._shell.run(f'{self._definitions}{assigned(**variables)}eval "$firewall"')

    def _cut(self, side: ClientSide | None) -> rules.NetworkCut | rules.ProcessCut:
        return self._process_cut(side) if self._network.get("cuts") == "processes" else self._network_cut(side)

    def _network_cut(self, side: ClientSide | None) -> rules.NetworkCut:
        """Return the rules for a whole container or machine. `side` has the proxies that may still connect."""
        instance, network, shell = self.instance, self._network, self._shell
        on_same_node = [each for each in self._target.instances() if each.node == instance.node]
        cut = rules.NetworkCut(
            self._token,
            self._directions,
            self._clients(),
            sorted({port for each in on_same_node for port in (each.own_port, each.port) if each.port}),
            outer=reach.silenced_devices(self._server, network),
        )
        if side and side.addresses:
            ports = sorted({*cut.ports, *side.victim.listening()})
            cut = replace(
                cut, for_proxies=[rules.Opening("tcp", one, port) for one in side.addresses for port in ports]
            )
        if network.get("cuts") != "machine":
            return replace(cut, announced=sorted(reach.view_of(instance, self._server, network).addresses))
        needed = lifelines.find(shell)
        served = {each.address for each in on_same_node} if cut.clients else set()
        return replace(
            cut,
            ssh_port=int(shell.run('echo "$connection"').split()[3]),  # the last word of SSH_CONNECTION
            openings=needed.openings,
            inner=needed.inner,
            outer=[device for device in cut.outer if device not in needed.inner],
            announced=sorted({*needed.addresses, *filter(lifelines.is_address, served)}),
        )

    def _process_cut(self, side: ClientSide | None) -> rules.ProcessCut:
        """Put the server's processes into a control group, and likewise those of each client on its machine."""
        shell = self._shell
        is_here = self._network["id"] == own_network_id()
        roots = self._client_processes(side, is_here) | {"server": "$(roots)"}
        paths = [shell.run(f"aim && gather {name} {pids}") for name, pids in roots.items()]
        members = [{*map(int, shell.run(f'{assigned(group=path)}members "$group"').split())} for path in paths]
        mount = shell.run("cgroups")
        sockets = rules.sockets(shell.run("ss -Htanp 2>/dev/null"))
        *friends, server = (
            rules.Group(path, mount, [each for each in sockets if each.pids & pids])
            for path, pids in zip(paths, members, strict=True)
        )
        clients = ([] if is_here else self._clients()) + (side.addresses if side else [])
        server_pids = members[-1]
        datagrams = [each for each in rules.sockets(shell.run("ss -Huanp 2>/dev/null")) if each.pids & server_pids]
        return rules.ProcessCut(self._token, self._directions, server, friends, clients, datagrams)

    def _client_processes(self, side: ClientSide | None, run_is_here: bool) -> dict[str, str]:
        """Return the root pids of each client on the victim's machine that is spared, by group name."""
        run_pid = int(os.environ.get(HOLDER, str(os.getpid())).split()[0])
        roots = {"run": str(run_pid)} if run_is_here and not self._cuts_clients else {}
        for number, client in enumerate(side.beside if side else ()):
            if pids := [word for word in client.server.shell.run("roots || :").split() if word.isdecimal()]:
                roots[f"client{number}"] = " ".join(pids)
        return roots

    def _clients(self) -> list[str]:
        """Return the addresses from which the victim may see the run's clients; none if they are cut off too."""
        if self._cuts_clients:
            return []
        by_ssh = self._shell.run('echo "$connection"').split()[:1]
        by_ssh = [one for one in by_ssh if not any(each.is_at(one) for each in self._target.instances())]  # a jump host
        addresses = [_source_towards(self.instance), *by_ssh, *self._server.gateways()]
        return sorted({address.partition("%")[0] for address in addresses})


def _source_towards(instance: Instance) -> str:
    """Return this machine's address on the route to an instance. No packet is sent."""
    with socket.socket(socket.AF_INET6 if ":" in instance.address else socket.AF_INET, socket.SOCK_DGRAM) as unsent:
        unsent.connect((instance.address, instance.port))
        return str(unsent.getsockname()[0])


def _cut_on_trial(shell: Shell) -> int:
    """Cut off a machine, and return when that was asked. Its timer soon ends a partition that also cuts ssh."""
    shell.run(f"on_trial {TRIAL_S}")
    try:
        sent, _ = timed(shell, "cut_off", TRIAL_S)
        shell.run(f"echo {'x' * 2**14}", TRIAL_S)  # small packets may pass where large ones do not
        shell.run("confirm", TRIAL_S)
    except Failed:
        raise
    except PlatformError:
        why = "so it takes a way that the suite does not know; connect without a tunnel"
        raise FaultError(f"the partition of {shell.host} also cut its ssh connection, {why}") from None
    return sent
