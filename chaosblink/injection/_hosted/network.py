"""Drops the packets of a server on a host: partitions, packet loss and lag."""

from __future__ import annotations

import os
import socket
from collections.abc import Collection
from dataclasses import replace

from chaosblink.faults.effect import Effect, FaultError, Victim, whole_number
from chaosblink.faults.isolate import first_drop
from chaosblink.faults.links import NOT_CONNECTED
from chaosblink.injection._hosted.fault import (
    PROOF_S,
    Hit,
    HostedFault,
    reworded,
    server_behind,
    timed,
)
from chaosblink.injection.partition_proof import PartitionProof
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.holding import HOLDER
from chaosblink.platforms.hosts import lifelines, reach, rules
from chaosblink.platforms.hosts.client_side import ClientSide
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.process import own_network_id
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import Failed, Shell, assigned, script
from chaosblink.platforms.hosts.target import HostsTarget

TRIAL_S = 10
"""Seconds after which a machine ends its partition by itself, unless the run has shown that ssh still works."""


class _FirewallFault(HostedFault):
    """A fault made of firewall rules. Its victim's `place` has the way into the `network`."""

    def _definitions(self, victim: Victim) -> str:
        variables = super()._definitions(victim) + assigned(**self._variables_of(victim))
        return variables + assigned(firewall=variables + script("firewall")) + script("partition")

    def _variables_of(self, victim: Victim) -> dict[str, str]:
        return dict(victim.place["network"])

    def _load(self, victim: Victim, shell: Shell, variables: dict[str, str]) -> None:
        """Bring the shell into the victim's network, where `cut_off` then applies the rules."""
        if isinstance(server_behind(victim), Container):
            shell.enter("in_network")
        shell.run(f'{self._definitions(victim)}{assigned(**variables)}eval "$firewall"')

    def _apply(self, victim: Victim, shell: Shell) -> int:
        """Apply the rules, and return when that was asked."""
        is_machine = victim.place["network"].get("cuts") == "machine"
        return _cut_on_trial(shell) if is_machine else timed(shell, "cut_off")[0]

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        sent = self._apply(victim, shell)
        proof = first_drop(victim.instance, lambda: int(shell.run("dropped")), sent, PROOF_S, every=0.01)
        return Hit(proof["first_drop_after"], proof["first_drop_before"], proof)


class Isolate(_FirewallFault):
    """A partition, proven by the connections that it ends. It lasts only while the run still reaches the machine."""

    name = builds_on = "isolate"

    def __init__(self, target: HostsTarget, inbound: bool = True, outbound: bool = True, clients: bool = True) -> None:
        """`clients=False`: the run's clients, and the file's proxies and applications, still reach the victim."""
        if not (inbound or outbound):
            raise FaultError("isolate: inbound and outbound cannot both be false")
        super().__init__(target)
        self._cut = {"inbound": inbound, "outbound": outbound, "clients": clients}
        self._directions = [way for way, cut in ((rules.INBOUND, inbound), (rules.OUTBOUND, outbound)) if cut]
        self._proofs: dict[str, PartitionProof] = {}

    def victim(self, instance: Instance) -> Victim:
        found = super().victim(instance)
        return replace(found, place=found.place | {"network": self._target.network(instance.name)})

    def inject(self, victims: list[Victim]) -> Effect:
        effect = super().inject(victims)
        return replace(effect, proof=effect.proof | self._cut | {"cut": effect.t0})

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        cuts = victim.place["network"].get("cuts")
        has_clients = not self._cut["clients"] and any(
            one.is_client is not False for one in self._target.parts.values()
        )
        side = ClientSide(self._target, self._instance(victim)) if has_clients else None
        cut = self._process_cut(victim, shell, side) if cuts == "processes" else self._network_cut(victim, shell, side)
        spared = cut.openings if isinstance(cut, rules.NetworkCut) else ()
        group = f"{cut.server.mount}/{cut.server.path}" if isinstance(cut, rules.ProcessCut) else ""
        proof = PartitionProof(self._target, victim.instance, self._cut["clients"], spared, group, side)
        self._proofs[victim.instance] = proof
        self._load(victim, shell, cut.variables())

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        hit = super()._hit(victim, shell)
        return hit._replace(proof=hit.proof | self._proofs[victim.instance].shown())

    def _network_cut(self, victim: Victim, shell: Shell, side: ClientSide | None) -> rules.NetworkCut:
        instance, network = self._instance(victim), victim.place["network"]
        beside = [each for each in self._target.instances() if each.node == instance.node]
        cut = rules.NetworkCut(
            victim.place["token"],
            self._directions,
            self._clients(victim, shell),
            sorted({port for each in beside for port in (each.own_port, each.port) if each.port}),
            outer=reach.silenced_devices(server_behind(victim), network),
        )
        if side and side.addresses:
            ports = sorted({*cut.ports, *side.victim.listening()})
            cut = replace(
                cut, for_proxies=[rules.Opening("tcp", one, port) for one in side.addresses for port in ports]
            )
        if network.get("cuts") != "machine":
            return replace(cut, announced=sorted(reach.station(instance, server_behind(victim), network).addresses))
        needed = lifelines.find(shell)
        served = {each.address for each in beside} if cut.clients else set()
        return replace(
            cut,
            ssh_port=int(shell.run('echo "$connection"').split()[3]),
            openings=needed.openings,
            inner=needed.inner,
            outer=[device for device in cut.outer if device not in needed.inner],
            announced=sorted({*needed.addresses, *filter(lifelines.is_address, served)}),
        )

    def _process_cut(self, victim: Victim, shell: Shell, side: ClientSide | None) -> rules.ProcessCut:
        """Put the server's processes into a control group, and likewise those of each client on its machine."""
        is_here = victim.place["network"]["id"] == own_network_id()
        run = int(os.environ.get(HOLDER, str(os.getpid())).split()[0])
        roots = {"run": str(run)} if is_here and not self._cut["clients"] else {}
        for number, client in enumerate(side.beside if side else ()):
            if pids := [word for word in client.server.shell.run("roots || :").split() if word.isdecimal()]:
                roots[f"client{number}"] = " ".join(pids)
        paths = [shell.run(f"aim && gather {name} {pids}") for name, pids in (roots | {"server": "$(roots)"}).items()]
        members = [{*map(int, shell.run(f'{assigned(group=path)}members "$group"').split())} for path in paths]
        mount, sockets = shell.run("cgroups"), rules.sockets(shell.run("ss -Htanp 2>/dev/null"))
        *friends, server = (
            rules.Group(path, mount, [each for each in sockets if each.pids & pids])
            for path, pids in zip(paths, members, strict=True)
        )
        clients = ([] if is_here else self._clients(victim, shell)) + (side.addresses if side else [])
        datagrams = [each for each in rules.sockets(shell.run("ss -Huanp 2>/dev/null")) if each.pids & members[-1]]
        return rules.ProcessCut(victim.place["token"], self._directions, server, friends, clients, datagrams)

    def _clients(self, victim: Victim, shell: Shell) -> list[str]:
        """Return the addresses from which the victim may see the run's clients; none if they are cut off too."""
        if self._cut["clients"]:
            return []
        by_ssh = shell.run('echo "$connection"').split()[:1]
        by_ssh = [one for one in by_ssh if not any(each.is_at(one) for each in self._target.instances())]  # a jump host
        addresses = [_source_towards(self._instance(victim)), *by_ssh, *server_behind(victim).gateways()]
        return sorted({address.partition("%")[0] for address in addresses})

    def _instance(self, victim: Victim) -> Instance:
        return next(each for each in self._target.instances() if each.name == victim.instance)


class PacketLoss(Isolate):
    """The rules of a partition, for a random share of the packets."""

    name = "packet-loss"

    def __init__(self, target: HostsTarget, percent: int = 10) -> None:
        super().__init__(target)
        self._percent = whole_number("packet-loss: percent", percent, 1, 99)

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        cut: rules.ProcessCut | rules.NetworkCut
        if victim.place["network"].get("cuts") == "processes":
            cut = replace(self._process_cut(victim, shell, None), percent=self._percent)
        else:  # the server keeps its floating address
            cut = replace(self._network_cut(victim, shell, None), percent=self._percent, outer=())
        self._load(victim, shell, cut.variables())

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        return _FirewallFault._hit(self, victim, shell)


class Lag(_FirewallFault):
    """Nothing that a leader sends on its open connections to its followers arrives. All other traffic goes on."""

    name = "lag"

    def __init__(self, target: HostsTarget, followers: Collection[str]) -> None:
        super().__init__(target)
        self._followers = followers

    @classmethod
    def refusal(cls, server: HostedServer) -> str:
        try:
            if not (why := server.cannot("isolate")) and server.lifetime():
                server.network()
        except PlatformError as error:
            why = str(error)
        if not why and not isinstance(server, Container) and not server.shell.succeeds("has ss"):
            why = f"lag needs ss on {server.host}"
        return reworded(why, "isolate", cls.name)

    def victim(self, instance: Instance) -> Victim:
        found = super().victim(instance)
        return replace(found, place=found.place | {"network": self._target.server(instance).network()})

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        followers = [self._target.servers[name][1] for name in self._followers]
        if not (held := reach.connections_between(server_behind(victim), victim.place["network"], followers)):
            raise FaultError(f"{victim.instance} {NOT_CONNECTED}")
        self._load(victim, shell, rules.ConnectionCut(victim.place["token"], held).variables())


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
