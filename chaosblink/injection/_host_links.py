"""Bad links of containers, machines and processes: lost packets, and followers that lag behind."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from chaosblink.faults.effect import FaultError, Victim, whole_number
from chaosblink.faults.links import NOT_CONNECTED
from chaosblink.injection.on_hosts import Hit, Isolate, _FirewallFault, _reworded, _server
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.hosts import reach, rules
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import Shell
from chaosblink.platforms.hosts.target import HostsTarget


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
        return _reworded(why, "isolate", cls.name)

    def victim(self, instance: Instance) -> Victim:
        found = super().victim(instance)
        return replace(found, place=found.place | {"network": self._target.server(instance).network()})

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        followers = [self._target.servers[name][1] for name in self._followers]
        if not (held := reach.connections_between(_server(victim), victim.place["network"], followers)):
            raise FaultError(f"{victim.instance} {NOT_CONNECTED}")
        self._load(victim, shell, rules.ConnectionCut(victim.place["token"], held).variables())
