"""Presents the pods on an agent's node as a platform, so that the faults for local processes work on them.

An agent is our privileged pod on each Kubernetes node, which injects faults when a run asks for them over HTTPS. It
finds a pod's processes by their cgroups.

A subject is a pod (or a whole node) that the agent has verified and may break, and faults see it as an `Instance`. A
pod's server is its main container, as opposed to its sidecars. A pin is the file with which the container runtime keeps
a pod's network namespace alive. To hold a server is to keep the kubelet from restarting it.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, fields, replace
from pathlib import Path
from typing import Any, Generic, Self, TypeVar

import psutil

from chaosblink.injection import journal
from chaosblink.injection.agent.hold import POD_LOGS, Hold
from chaosblink.injection.agent.partition import Network, Partition, Places, is_own_network, own_addresses
from chaosblink.observer.processes import Process, ProcessTable
from chaosblink.platforms import Instance, Lifetime, PlatformError

UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
CONTAINER = re.compile(r"[0-9a-f]{64}")
IN_POD = re.compile(r"pod([0-9a-f_-]{36}).*?([0-9a-f]{64})")
"""Finds the pod's UID and the container's id in the path of a cgroup."""
MONITORS = ("conmon", "conmonrs")
"""The names of CRI-O's container monitors. Their cgroups are below the pod's, but they belong to the node."""
OF_MONITORS = "crio-conmon-"
"""The prefix of the names of those cgroups."""
PINS = Path("/proc/1/root/run/netns")
"""Where a node's runtime keeps the network namespace of each pod, also while the pod has no process."""


class Cgroups:
    """The processes of the machine by pod; `proc` is another directory in tests only."""

    def __init__(self, proc: Path = Path("/proc")) -> None:
        self._proc = proc
        self._owners: dict[tuple[int, int], tuple[str, str]] = {}
        """A cache from a process's pid and start time to its pod's UID and its container's id."""

    def of(self, uid: str) -> dict[int, str]:
        """Return pid to container id of a pod's processes, without its sandbox's pause process."""
        return self.by_pod([uid])[uid]

    def by_pod(self, uids: list[str]) -> dict[str, dict[int, str]]:
        """Return, by pod UID, the container id of each pid. This takes one pass over the machine's processes."""
        by_uid: dict[str, dict[int, str]] = {uid: {} for uid in uids}
        for uid, pid, text in self._members(uids):
            if containers := CONTAINER.findall(text):
                by_uid[uid][pid] = containers[-1]
        return {uid: self._without_sandbox(members) for uid, members in by_uid.items()}

    def owners(self, processes: Iterable[Process]) -> list[tuple[Process, str, str]]:
        """Return each process that belongs to a pod, with the pod's UID and the container's id (empty for `pause`).

        A process stays in its container, so its cgroups are read only once: a sample must not slow down the servers.
        """
        cached = self._owners
        self._owners = {}  # start afresh, so that processes that have ended are forgotten
        in_pods = []
        for process in processes:
            identity = (process.pid, process.started)
            if owner := cached.get(identity) or self._read_owner(process.pid):
                self._owners[identity] = owner
                in_pods.append((process, *owner))
        return in_pods

    def _read_owner(self, pid: int) -> tuple[str, str] | None:
        """Return the pod's UID and the container's id of a process; None if it belongs to no pod."""
        text = self._read(pid, "cgroup")
        if not (matches := IN_POD.findall(text)) or self._is_monitor(pid, text):
            return None
        uid, container = matches[-1]  # the node itself may run in a pod
        return uid.replace("_", "-"), "" if self._is_pause(pid) else container

    def any_process(self, uid: str) -> int | None:
        """Return a process in the pod's network namespace, possibly its pause process; None if there is none."""
        return next((pid for _, pid, _ in self._members([uid])), None)

    def is_main(self, pid: int) -> bool:
        """Return whether a process is number 1 of its own pid namespace, as a container's main process is."""
        lines = self._read(pid, "status").splitlines()
        return any(line.startswith("NSpid:") and line.split()[-1] == "1" for line in lines)

    def _members(self, uids: list[str]) -> Iterator[tuple[str, int, str]]:
        """Return UID, pid and cgroups of every process of the pods.

        ValueError for an invalid UID, because an empty one would match every process of the machine.
        """
        for uid in uids:
            if not UID.fullmatch(uid):
                raise ValueError(f"{uid!r} is not a pod UID")
        # systemd's cgroup driver writes underscores
        spelled = {spelling: uid for uid in uids for spelling in (uid, uid.replace("-", "_"))}
        for pid in self._pids():
            text = self._read(pid, "cgroup")
            match = next((uid for spelling, uid in spelled.items() if spelling in text), None)
            if match and not self._is_monitor(pid, text):
                yield match, pid, text

    def _pids(self) -> list[int]:
        return sorted(int(folder.name) for folder in self._proc.iterdir() if folder.name.isdigit())

    def _without_sandbox(self, members: dict[int, str]) -> dict[int, str]:
        sandboxes = {container for pid, container in members.items() if self._is_pause(pid)}
        return {pid: container for pid, container in members.items() if container not in sandboxes}

    def _is_pause(self, pid: int) -> bool:
        return self._read(pid, "comm").strip() == "pause"

    def _is_monitor(self, pid: int, cgroups: str) -> bool:
        return OF_MONITORS in cgroups or self._read(pid, "comm").strip() in MONITORS

    def _read(self, pid: int, name: str) -> str:
        try:
            return (self._proc / str(pid) / name).read_text()
        except OSError:  # it ended in the meantime
            return ""


@dataclass(frozen=True, kw_only=True)
class Subject:
    """A pod or node that may be a victim. The journal of faults stores it as JSON, in the victim's `place`."""

    name: str
    uid: str
    component: str

    @classmethod
    def read(cls, place: dict[str, Any]) -> Self:
        """Return it from its JSON and ignore unknown keys; TypeError names a missing key."""
        known = {each.name for each in fields(cls)}
        return cls(**{key: value for key, value in place.items() if key in known})


@dataclass(frozen=True, kw_only=True)
class Pod(Subject):
    """A pod. `sidecars` are the ids of its containers other than the server, which no fault touches."""

    namespace: str
    sidecars: list[str] = field(default_factory=list)
    server: str = ""
    """The name of the server's container; empty in the journals of earlier releases."""
    restarts: int = 0
    """How often the kubelet has restarted that container."""
    pin: str = ""
    """The name of the file that keeps its network namespace; empty if there is none."""


S = TypeVar("S", bound=Subject)


class Subjects(Generic[S]):
    """The instances of an agent: the subjects that were registered with it."""

    def __init__(self, name: str, state: Path, subject_class: type[S]) -> None:
        """Register the victims of all open faults in the journal, so that a restarted agent can undo those."""
        self.name = name
        self.state = state
        self.run_addresses: list[str] = []
        """The addresses of the current run's clients."""
        self.peers: Places = {}
        """The servers that the current fault's victims work with."""
        self._known: dict[str, S] = {}
        for entry_file in journal.open_faults(self):
            for victim in journal.load(entry_file).victims:
                if victim.place:  # the victim of an upgrade is a Helm release, which has no place
                    self.know(subject_class.read(victim.place))

    def know(self, subject: S) -> Instance:
        """Register a subject; it replaces an earlier one with the same name."""
        self._known[subject.name] = subject
        return self._instance(subject)

    def subject(self, instance: Instance) -> S:
        """Return the pod or node of an instance; PlatformError if it is not registered."""
        if instance.name not in self._known:
            raise PlatformError(f"the agent of {self.name} does not know {instance.name}")
        return self._known[instance.name]

    def instances(self, component: str | None = None) -> list[Instance]:
        """Return the registered subjects, in order of name."""
        return [self._instance(one) for _, one in sorted(self._known.items()) if component in (None, one.component)]

    def hears_clients(self, _instance: Instance, _within: float) -> None:
        """Return None: only the run can tell whether a server answers its clients."""

    def _instance(self, subject: S) -> Instance:
        return Instance(subject.name, subject.component, ordinal=0, address="", port=0, node=self.name)


class Node(Subjects[Pod]):
    """The registered pods of this node; a kubelet restarts what ends."""

    kind = "node"

    def __init__(
        self,
        name: str,
        state: Path,
        cgroups: Cgroups,
        partition: Partition,
        api: Places | None = None,
        logs: Path = POD_LOGS,
        pins: Path = PINS,
    ) -> None:
        """`api` is the cluster's API as pods reach it."""
        self._cgroups = cgroups
        self._partition = partition
        self._api = api or {}
        self._logs = logs
        self._pins = pins
        self._table = ProcessTable()
        self._sampling = threading.Lock()
        super().__init__(name, state, Pod)

    def know(self, subject: Pod) -> Instance:
        """Register a pod with the pin of its network: with CRI-O, a pod has no process between two containers."""
        earlier = self._known.get(subject.name)
        pin = subject.pin
        if not pin and earlier and earlier.uid == subject.uid:
            pin = earlier.pin
        if not self._is_pinned(pin):
            pin = self._pin_of(subject)
        return super().know(replace(subject, pin=pin))

    def lifetime(self, instance: Instance) -> Lifetime | None:
        """Return the server container's first process."""
        containers = self._server_processes(instance)
        for pid in self._main_first(containers):
            try:
                started = psutil.Process(pid).create_time()
            except psutil.NoSuchProcess:
                continue
            return Lifetime(pid, started, f"{self.subject(instance).uid}/{containers[pid]}")
        return None

    def processes(self, instance: Instance) -> list[int]:
        """Return the pids (of this node) of the server container's processes, main process first."""
        return self._main_first(self._server_processes(instance))

    def isolate(self, instance: Instance, inbound: bool = True, outbound: bool = True, clients: bool = True) -> None:
        """Drop the pod's packets, except those to and from its node and, unless `clients`, the run's clients."""
        if not clients and not self.run_addresses:
            raise PlatformError("the run did not say where its clients are: they would be cut off too")
        spared_clients = [] if clients else self.run_addresses
        self._partition.cut(self._existing_network(instance), inbound, outbound, spared_clients)

    def rejoin(self, instance: Instance) -> None:
        """Undo `isolate`; no error when the pod, and its network with it, is gone."""
        if (network := self._network(instance)) is not None:
            self._partition.mend(network)

    def dropped(self, instance: Instance) -> int | None:
        """Return how many packets the pod's partition has dropped; None if it has no partition."""
        network = self._network(instance)
        return None if network is None else self._partition.dropped(network)

    def in_network(self, instance: Instance, commands: str) -> str:
        """Run shell commands in the pod's network and return their output; do nothing if it has none of its own."""
        return self._partition.run(self._existing_network(instance), commands) if self.has_own_network(instance) else ""

    def has_own_network(self, instance: Instance) -> bool:
        """Return whether the pod is there, and does not use its node's network."""
        return (network := self._network(instance)) is not None and not is_own_network(network)

    def spared(self) -> list[str]:
        """Return the addresses from which the kubelet probes the pods."""
        return own_addresses()

    def reached_by(self, instance: Instance) -> list[str]:
        """Return the peers that answer the pod, and the API if it does."""
        return self._partition.reached(self._existing_network(instance), self.peers | self._api)

    def stop(self, instance: Instance) -> None:
        """Keep the kubelet from restarting the server until `start`; this does not end the server."""
        self._hold(instance).begin()

    def start(self, instance: Instance) -> None:
        """Let the kubelet restart the server."""
        if self.subject(instance).server:
            self._hold(instance).end()
        else:  # earlier releases held a server down with a packet filter
            self.rejoin(instance)

    def is_held(self, instance: Instance) -> bool:
        """Return whether anything of `stop` is left."""
        return bool(self.subject(instance).server) and self._hold(instance).left

    def removed(self, instance: Instance) -> bool:
        """Return whether the pod has left this node; between two containers, its network is still there."""
        return self._network(instance) is None

    def usage(self, pods: list[Pod]) -> dict[str, tuple[float, int]]:
        """Return the CPU seconds and resident bytes of each pod's server processes, by the pod's name."""
        with self._sampling:
            in_pods = self._cgroups.owners(self._table.read().values())
        answer = {}
        for pod in pods:
            of_server = [
                process
                for process, uid, container in in_pods
                if uid == pod.uid and container not in ("", *pod.sidecars)
            ]
            answer[pod.name] = (sum(process.cpu_s for process in of_server), sum(process.rss for process in of_server))
        return answer

    def _server_processes(self, instance: Instance) -> dict[int, str]:
        """Return the container id of each pid of the server. During a restart, there may be two containers."""
        pod = self.subject(instance)
        return {pid: container for pid, container in self._cgroups.of(pod.uid).items() if container not in pod.sidecars}

    def _main_first(self, containers: dict[int, str]) -> list[int]:
        """Sort the pids so that the main process of the newest container comes first.

        Having its parent outside the container does not make a process the main one: a kubelet's probe has that too.
        """

        def key(pid: int) -> tuple[bool, bool, float, int]:
            try:
                process = psutil.Process(pid)
                is_main = self._cgroups.is_main(pid)
                has_parent_inside = process.ppid() in containers
                return not is_main, has_parent_inside, -process.create_time(), pid
            except psutil.NoSuchProcess:
                return True, True, 0.0, pid  # last

        return sorted(containers, key=key)

    def _hold(self, instance: Instance) -> Hold:
        pod = self.subject(instance)
        if not pod.server:
            raise PlatformError(f"the container of {pod.name} that runs the server is not known")
        return Hold(self._logs / f"{pod.namespace}_{pod.name}_{pod.uid}" / pod.server)

    def _network(self, instance: Instance) -> Network | None:
        """Return the pod's network namespace, as its pin or as a pid inside it; None if the pod is gone."""
        pod = self.subject(instance)
        return self._pins / pod.pin if self._is_pinned(pod.pin) else self._cgroups.any_process(pod.uid)

    def _existing_network(self, instance: Instance) -> Network:
        if (network := self._network(instance)) is None:
            raise PlatformError(f"no process of {instance.name} is on {self.name}")
        return network

    def _is_pinned(self, pin: str) -> bool:
        return bool(pin) and (self._pins / pin).exists()

    def _pin_of(self, pod: Pod) -> str:
        """Return the name of the file that keeps the pod's own network namespace; empty if there is none."""
        own = Path(f"/proc/{self._cgroups.any_process(pod.uid)}/ns/net")
        with suppress(OSError):  # the pod has no process, or the node has no pins
            if not own.samefile("/proc/self/ns/net"):
                return next((pin.name for pin in self._pins.iterdir() if pin.exists() and pin.samefile(own)), "")
        return ""
