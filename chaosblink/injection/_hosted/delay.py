"""Gives a server on a host a slow link: netem holds back the outgoing packets that a partition would drop."""

from __future__ import annotations

from dataclasses import replace

from chaosblink.faults.effect import Effect, FaultError, Victim, whole_number
from chaosblink.faults.slow_link import LONGEST_MS, check_late, first_delay
from chaosblink.injection._hosted.fault import Hit, HostedFault, reworded, timed
from chaosblink.injection._hosted.network import Isolate
from chaosblink.instances import PlatformError
from chaosblink.platforms.hosts import rules
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import Shell, assigned, script
from chaosblink.platforms.hosts.target import HostsTarget


class Delay(Isolate):
    """A slow link, proven by netem's counter and by the time that an answer takes."""

    name = "delay"
    script = script("netem")

    def __init__(self, target: HostsTarget, ms: int = 100) -> None:
        super().__init__(target, inbound=False)
        self._ms = whole_number("delay: ms", ms, 1, LONGEST_MS)

    @classmethod
    def refusal(cls, server: HostedServer) -> str:
        try:
            lacking = server.in_network(server.network(), f"spared_devices=lo\n{cls.script}lacks_netem")
        except PlatformError as error:
            return reworded(str(error), "isolate", cls.name)
        return lacking and f"{cls.name} of {server.name} needs {lacking}"

    def victims(self, selector: str, seed: int | None = None) -> list[Victim]:
        found = super().victims(selector, seed)
        if len({each.place["network"].get("id", each.instance) for each in found}) < len(found):
            raise FaultError(f"only one server of a machine can have a slow link at a time, and {selector} has several")
        return found

    def inject(self, victims: list[Victim]) -> Effect:
        effect = HostedFault.inject(self, victims)
        return replace(effect, proof=effect.proof | {"ms": self._ms})

    def _variables_of(self, victim: Victim) -> dict[str, str]:
        return super()._variables_of(victim) | {"handle": _handle(victim), "ms": str(self._ms)}

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        cut: rules.ProcessCut | rules.NetworkCut
        queue = f"{_handle(victim)}:2"
        if victim.place["network"].get("cuts") == "processes":
            cut, spared = replace(self._process_cut(victim, shell, None), queue=queue), []
        else:  # the server keeps its floating address
            cut = replace(self._network_cut(victim, shell, None), queue=queue, outer=())
            spared = ["lo", *cut.inner]
        self._load(victim, shell, cut.variables())
        if lacking := shell.run(f"{assigned(spared_devices=' '.join(spared))}lacks_netem"):
            raise FaultError(f"{victim.instance} needs {lacking}")
        shell.run("add_queues")

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        earliest, latest = timed(shell, "cut_off")
        check_late(self._target, self._instance(victim), self._ms)
        return Hit(earliest, latest, first_delay(victim.instance, shell.run))


def _handle(victim: Victim) -> str:
    """Return the number of this fault's qdisc, so that its undo removes no other. The kernel counts from 8001."""
    return f"7{victim.place['token'][:3]}"
