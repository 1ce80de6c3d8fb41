"""Faults of containers, machines and processes. A timer on the victim's own host is armed first, and undoes each.

A fault is dated by this machine's clock alone: it happens between the sending of its command and the answer.
"""

from __future__ import annotations

import math
import os
import secrets
import socket
import time
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, nullcontext
from dataclasses import replace
from typing import Any, NamedTuple, TypeVar

from chaosblink import faults
from chaosblink.faults import disks
from chaosblink.faults.effect import Effect, Fault, FaultError, Needs, Victim, bracket, whole_number
from chaosblink.faults.isolate import first_drop
from chaosblink.faults.links import NOT_CONNECTED
from chaosblink.faults.switchover import ByCommand
from chaosblink.injection import after_start, journal
from chaosblink.injection.at_endpoint import Failover
from chaosblink.injection.partition_proof import PartitionProof
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.holding import HOLDER
from chaosblink.platforms.hosts import lifelines, other_servers, reach, rules
from chaosblink.platforms.hosts.client_side import ClientSide
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.process import own_network_id
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import Failed, Shell, assigned, script
from chaosblink.platforms.hosts.target import HostsTarget, server_of
from chaosblink.platforms.place_keys import FAILOVER
from chaosblink.platforms.selectors import resolve
from chaosblink.waiting import Timeout, until

EFFECT_S = 15.0
"""Seconds for a signal to act."""
_PROOF_S = 30.0
"""Seconds for an effect that needs traffic, such as a lost packet or a failed write."""
SHUTDOWN_S = 120.0
"""More than systemd's default of 90 s for an orderly shutdown."""
UNDOING_S = 150.0
"""The script waits for a minute, perhaps after the timer has done the same."""
TRIAL_S = 10
"""Seconds after which a machine ends its partition by itself, unless the run has shown that ssh still works."""
FAILED = "chaosblink-failed"
T = TypeVar("T")


class Hit(NamedTuple):
    """The earliest and latest moment (ns) of the first effect on one victim, and the evidence."""

    earliest: int
    latest: int
    proof: dict[str, Any]


class HostedFault:
    """A fault of containers, machines and processes. A plug-in's subclass needs only a `name` and a `script`.

    A victim's `place` holds everything that undoing needs, even without the file.
    """

    needs = Needs.HOSTS
    name: str
    script = ""
    """Shell text for the victim's host. It defines functions whose names end in the fault's, with `_` for `-`.

    `inject_NAME` starts the fault, and `undo_NAME` ends it. `proof_NAME` prints evidence once there is an effect, and
    `left_NAME` prints a line for each trace. `lacks_NAME` is optional, and prints what the host lacks for the fault.
    """
    builds_on = ""
    """`kill`, `stop`, `pause` or `isolate`, if the servers must allow that for this fault."""
    _suffix = ""
    """Another ending of the functions' names, for faults that share a script."""

    def __init__(self, target: HostsTarget) -> None:
        self._target, self.ttl = target, 1.0

    @classmethod
    def refusal(cls, server: HostedServer) -> str:
        """Return what a server or its host lacks for this fault; empty if nothing."""
        lacks = f"lacks_{cls._ending()}"
        what = cls.script and server.shell.run(f"{cls.script}\nif has {lacks}; then {lacks} || :; fi")
        return what and f"{cls.name} of {server.name} needs {what}"

    @classmethod
    def _ending(cls) -> str:
        return cls._suffix or cls.name.replace("-", "_")

    def variables(self) -> dict[str, object]:
        """Return the variables that the script needs, such as the fault's arguments."""
        return {}

    def victims(self, selector: str, seed: int | None = None) -> list[Victim]:
        """Return the selected instances' current lives, in order of name; PlatformError if one is down."""
        return [self.victim(instance) for instance in resolve(self._target, selector, seed)]

    def victim(self, instance: Instance) -> Victim:
        """Return an instance's current life; FaultError if it is down."""
        server = self._target.server(instance)
        if (life := server.lifetime()) is None:
            raise FaultError(f"{instance.name} is already down, or the file does not find it: {server.described()}")
        if why := other_servers.refusal(self._target, instance.name, self.builds_on or self.name) or self.refusal(
            server
        ):
            raise FaultError(why)
        place = {"component": instance.component, "server": server.name, "entry": server.entry}
        return Victim(instance.name, life.pid, life.started, {}, place | {"token": secrets.token_hex(4)})

    def inject(self, victims: list[Victim]) -> Effect:
        """Arm every timer, then hit all victims at the same time."""
        with ExitStack() as connections:
            shells = _each(victims, lambda victim: self._armed(victim, connections))
            ready = dict(zip((victim.instance for victim in victims), shells, strict=True))
            asked = time.monotonic_ns()
            hits = _each(victims, lambda victim: self._hit(victim, ready[victim.instance]))
        t0 = min(hit.earliest for hit in hits)
        proof = {
            "asked": asked,
            "signalled": t0,
            "victims": [victim.life | hit.proof for victim, hit in zip(victims, hits, strict=True)],
            "bracket": bracket(t0, max(hit.latest for hit in hits)),
            "agents": sorted({str(_server(victim).host) for victim in victims}),
        }
        return Effect(self.name, victims, t0, proof)

    def revert(self, effect: Effect) -> None:
        """Do what the timer would do, and end it."""
        _each(effect.victims, self._undo)

    def residue(self, victims: list[Victim]) -> list[str]:
        said = _each(victims, lambda victim: self._run(victim, "left"))
        return [
            f"{one.instance}: {line}" for one, text in zip(victims, said, strict=True) for line in text.splitlines()
        ]

    def _prepare(self, victim: Victim, shell: Shell) -> None:  # noqa: ARG002
        """Do what takes time before the fault."""
        shell.run("aim")

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        sent, _ = _timed(shell, f"inject_{self._ending()}")
        shown = f"it has an effect on {victim.instance}"
        evidence = until(lambda: shell.run(f"proof_{self._ending()} || :"), _PROOF_S, shown, every=0.1)
        return Hit(sent, time.monotonic_ns(), {"evidence": after_start.discreet(evidence, self._target)})

    def _armed(self, victim: Victim, connections: ExitStack) -> Shell:
        server, own = _server(victim), self._definitions(victim)
        shell = connections.enter_context(server.connect())
        shell.run(f'{own}{assigned(everything=server.functions() + own)}arm {math.ceil(self.ttl)} "$everything"')
        self._prepare(victim, shell)
        return shell

    def _undo(self, victim: Victim) -> None:
        self._run(victim, "undo", UNDOING_S)

    def _run(self, victim: Victim, command: str, within: float = 60.0) -> str:
        """Run a command of the undo. Its answer may quote a server's output, and so a secret."""
        shell = _server(victim).shell
        said = shell.run(f"{self._definitions(victim)}{command} || echo {FAILED}", within)
        lines = [after_start.discreet(line, self._target) for line in said.removesuffix(FAILED).splitlines()]
        if said.endswith(FAILED):
            raise Failed(f"{shell.host}: {'; '.join(lines[-3:]) or f'{command} has failed'}")
        return "\n".join(lines)

    def _definitions(self, victim: Victim) -> str:
        own = {"token": victim.place["token"], "fault": self._ending()}
        return f"{assigned(**self.variables() | own)}{self.script}\n"


class Kill(HostedFault):
    """SIGKILL for every process of the server."""

    name = builds_on = "kill"

    def __init__(self, target: HostsTarget, stays_down: bool = False) -> None:
        """Without `stays_down`, the server is started again as soon as its death is proven."""
        super().__init__(target)
        self._stays_down = stays_down

    def victim(self, instance: Instance) -> Victim:
        entries = [journal.load(place) for place in journal.open_faults(self._target)]
        cut_off = {victim.instance for entry in entries if entry.fault == "isolate" for victim in entry.victims}
        if instance.name in cut_off and (why := self._target.cannot_restart_in_partition()):
            raise FaultError(f"{instance.name} is cut off, and {why}")
        return super().victim(instance)

    def inject(self, victims: list[Victim]) -> Effect:
        effect = super().inject(victims)
        if not self._stays_down:
            _each(victims, self._undo)
        return effect

    def revert(self, effect: Effect) -> None:
        """Start the victims; FaultError also if one ran while it was held down."""
        held = effect.victims if self._stays_down and effect.t0 else []
        escaped = [each.instance for each in held if self._run(each, "if has_escaped; then echo yes; fi")]
        super().revert(effect)
        if escaped:
            remedy = "if a supervisor restarts it, give the entry a `stop` command that prevents that"
            raise FaultError(f"kill: {', '.join(escaped)} restarted although it should stay down; {remedy}")

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        shell.run("note_dependants")
        if self._stays_down:
            shell.run("hold")
        super()._prepare(victim, shell)

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        earliest, latest = _timed(shell, "kill_all")
        if self._stays_down:
            shell.run("keep_down", SHUTDOWN_S)
        _prove(shell, "is_down" if self._stays_down else "has_died", f"{victim.instance} is gone")
        return Hit(earliest, latest, {"gone_at": earliest, "held_down": self._stays_down})

    def _undo(self, victim: Victim) -> None:
        with after_start.helped(self._target, victim):
            super()._undo(victim)
            self._target.relocate(victim.instance)


class Stop(Kill):
    """An orderly shutdown. It takes effect at some moment between the request and the server's end."""

    name = builds_on = "stop"

    def __init__(self, target: HostsTarget) -> None:
        super().__init__(target, stays_down=True)

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        earliest, _ = _timed(shell, "stop", SHUTDOWN_S)
        _prove(shell, "is_down", f"{victim.instance} has stopped", SHUTDOWN_S)
        return Hit(earliest, latest := time.monotonic_ns(), {"gone_at": latest})


class Pause(HostedFault):
    """A container is paused, and other servers' processes get SIGSTOP."""

    name = builds_on = "pause"

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        earliest, latest = _timed(shell, "freeze")
        _prove(shell, "is_frozen", f"{victim.instance} is frozen")
        return Hit(earliest, latest, {"frozen_at": earliest})


class _FirewallFault(HostedFault):
    """A fault made of firewall rules. Its victim's `place` has the way into the `network`."""

    def _definitions(self, victim: Victim) -> str:
        variables = super()._definitions(victim) + assigned(**victim.place["network"])
        return variables + assigned(firewall=variables + script("firewall")) + script("partition")

    def _load(self, victim: Victim, shell: Shell, variables: dict[str, str]) -> None:
        """Bring the shell into the victim's network, where `cut_off` then applies the rules."""
        if isinstance(_server(victim), Container):
            shell.enter("in_network")
        shell.run(f'{self._definitions(victim)}{assigned(**variables)}eval "$firewall"')

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        is_machine = victim.place["network"].get("cuts") == "machine"
        sent = _cut_on_trial(shell) if is_machine else _timed(shell, "cut_off")[0]
        proof = first_drop(victim.instance, lambda: int(shell.run("dropped")), sent, _PROOF_S, every=0.01)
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
            outer=reach.silenced_devices(_server(victim), network),
        )
        if side and side.addresses:
            ports = sorted({*cut.ports, *side.victim.listening()})
            cut = replace(
                cut, for_proxies=[rules.Opening("tcp", one, port) for one in side.addresses for port in ports]
            )
        if network.get("cuts") != "machine":
            return replace(cut, announced=sorted(reach.station(instance, _server(victim), network).addresses))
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
        addresses = [_source_towards(self._instance(victim)), *by_ssh, *_server(victim).gateways()]
        return sorted({address.partition("%")[0] for address in addresses})

    def _instance(self, victim: Victim) -> Instance:
        return next(each for each in self._target.instances() if each.name == victim.instance)


class _PacketLoss(Isolate):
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


class _Lag(_FirewallFault):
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


class _DiskFault(HostedFault):
    """strace changes the server's system calls. The undo starts a server that has ended because of that."""

    builds_on, script, _suffix = "kill", script("disk"), "disk"
    _files = ":"
    """The command that prints the files whose calls are hit; without any, all are."""

    def _prepare(self, victim: Victim, shell: Shell) -> None:  # noqa: ARG002
        shell.run(f'aim && note_dependants && {self._files} >"$(folder)/files"')

    def _undo(self, victim: Victim) -> None:
        life = _server(victim).lifetime()
        with nullcontext() if life and life.pid == victim.pid else after_start.helped(self._target, victim):
            super()._undo(victim)
            self._target.relocate(victim.instance)


class _FullDisk(_DiskFault):
    name, _files = "full-disk", "data_files"

    def variables(self) -> dict[str, object]:
        return {"calls": disks.WRITES, "injection": "error=ENOSPC"}

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        super()._prepare(victim, shell)
        if not shell.succeeds('[ -s "$(folder)/files" ]'):  # its sockets would fail too
            raise FaultError(f"{victim.instance} {disks.NO_FILES}")


class _SlowDisk(_DiskFault):
    name = "slow-disk"

    def __init__(self, target: HostsTarget, ms: int = 100) -> None:
        super().__init__(target)
        self._ms = whole_number("slow-disk: ms", ms, 1, 5000)

    def variables(self) -> dict[str, object]:
        return {"calls": disks.FLUSHES, "injection": f"delay_enter={1000 * self._ms}"}


class Switchover(ByCommand, HostedFault):
    """The entry's `hand_over` command. It needs no timer, because nothing needs undoing."""

    name = "switchover"


FAULTS: dict[str, type[HostedFault]] = {
    each.name: each for each in (Kill, Stop, Pause, Isolate, _PacketLoss, _Lag, _FullDisk, _SlowDisk, Switchover)
}
"""The engine's own. A plug-in names its subclass in the entry point `chaosblink.faults`."""


class HostsDriver(faults.Driver):
    """Makes the faults of servers outside a cluster."""

    def refusal(self, name: str) -> str:
        if self.target.parts.managed or (kind := _class_of(name)) is None:
            return str(self.target.cannot(name))
        return kind.builds_on and _reworded(self.target.cannot(kind.builds_on), kind.builds_on, name)

    def refusal_for(self, name: str, component: str) -> str:
        if (why := self.refusal(name)) or (kind := _class_of(name)) is None:
            return why
        servers = [server for of, server in self.target.servers.values() if of == component]
        return next(filter(None, map(kind.refusal, servers)), "")

    def warnings(self) -> list[str]:
        """Return why any fault of this place is impossible for the stores."""
        stores = [kind for kind, part in self.target.parts.items() if part.entry.has_data] or [""]
        names = filter(_class_of, dict.fromkeys([*FAULTS, *faults.names()]))
        return list(dict.fromkeys(why for name in names for store in stores if (why := self.refusal_for(name, store))))

    def fault(self, name: str, arguments: dict[str, Any], ttl: float) -> Fault:
        if name == FAILOVER and self.target.parts.managed:
            return faults.made(name, Failover, self.target, arguments)
        if (kind := _class_of(name)) is None:
            raise FaultError(self.target.cannot(name))
        fault = faults.made(name, kind, self.target, arguments)
        assert isinstance(fault, HostedFault)
        fault.ttl = ttl
        return fault


def _class_of(name: str) -> type[HostedFault] | None:
    return FAULTS.get(name) or (faults.class_of(name) if faults.needs(name) is Needs.HOSTS else None)


def _reworded(why: str, basic: str, name: str) -> str:
    """Return the refusal of a basic fault as that of a fault that builds on it."""
    return name + why.removeprefix(basic) if why.startswith(basic) else why


def _server(victim: Victim) -> HostedServer:
    return server_of(victim.place["server"], victim.place["entry"])


def _each(victims: list[Victim], act: Callable[[Victim], T]) -> list[T]:
    try:
        with ThreadPoolExecutor(len(victims) or 1) as pool:
            return list(pool.map(act, victims))
    except (PlatformError, Timeout) as error:
        raise FaultError(str(error)) from None


def _timed(shell: Shell, command: str, within: float = 60.0) -> tuple[int, int]:
    sent = time.monotonic_ns()
    shell.run(command, within)
    return sent, time.monotonic_ns()


def _prove(shell: Shell, condition: str, what: str, within: float = EFFECT_S) -> None:
    until(lambda: shell.succeeds(condition), within, what, every=0.05)


def _source_towards(instance: Instance) -> str:
    """Return this machine's address on the route to an instance. No packet is sent."""
    with socket.socket(socket.AF_INET6 if ":" in instance.address else socket.AF_INET, socket.SOCK_DGRAM) as unsent:
        unsent.connect((instance.address, instance.port))
        return str(unsent.getsockname()[0])


def _cut_on_trial(shell: Shell) -> int:
    """Cut off a machine, and return when that was asked. Its timer soon ends a partition that also cuts ssh."""
    shell.run(f"on_trial {TRIAL_S}")
    try:
        sent, _ = _timed(shell, "cut_off", TRIAL_S)
        shell.run(f"echo {'x' * 2**14}", TRIAL_S)  # small packets may pass where large ones do not
        shell.run("confirm", TRIAL_S)
    except Failed:
        raise
    except PlatformError:
        why = "so it takes a way that the suite does not know; connect without a tunnel"
        raise FaultError(f"the partition of {shell.host} also cut its ssh connection, {why}") from None
    return sent
