"""Finds out which servers run in one Docker or Podman container, for `chaosblink describe`.

It lists the container's processes and listening ports with a shell script. If a process looks like a known server, the
product's `Signs.ask` connects to the port, and returns the server's report about itself, a `Told`. Everything only
reads. A container's password is sent only to the containers that the user has asked to describe.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from chaosblink import components
from chaosblink.components.installers import PROXY_OR_EXPORTER, image_name
from chaosblink.components.signs import Door, Signs, Told
from chaosblink.discovery.recognition import server_kind, signs_by_kind
from chaosblink.instances import PlatformError
from chaosblink.platforms.file.place_keys import CONTAINERS
from chaosblink.platforms.hosts import accounts, engine
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.shell import Shell

IN_FRONT = re.compile(f"{PROXY_OR_EXPORTER.pattern}|nginx|traefik|envoy")
"""The images and programs that stand in front of a server."""
NO_SERVER = re.compile(r"^(\S*/)?(etcd|consul|zookeeper|haproxy|nginx|confd)\b|^\S+ (agent|proxy)\b|exporter")
"""Commands of programs that often share the image of a server."""
LIST_PROCESSES_AND_SOCKETS = r"""
for p in /proc/[0-9]*; do
  [ "$p" != /proc/$$ ] || continue
  ids=; while read -r key id _; do case $key in Uid: | Gid:) ids=$ids:$id ;; esac; done <"$p/status"
  echo "process ${ids#:} $(tr '\0\n' '  ' <"$p/cmdline")"
done 2>/dev/null
cat /proc/net/tcp /proc/net/tcp6 2>/dev/null; :
"""
"""Prints `process UID:GID COMMAND` for each process of a container, and then its TCP sockets."""
LISTENER = re.compile(r"(?m)^\s*\d+: \w+:(\w{4}) \w+:0000 0A (?:\S+\s+){5}(\d+)")
"""The port and the inode of a listening socket in /proc/net/tcp."""
MOST_PORTS = 6
"""How many ports of a container are asked. Each one that does not answer takes seconds."""


class ContainerServer(NamedTuple):
    """A server in a container, the port on which it listens there, and its report."""

    container: RunningContainer
    port: int
    report: Told


class RunningContainer:
    """A running container."""

    def __init__(
        self, inspected: engine.Inspected, shell: Shell | None = None, place: dict[str, str] | None = None
    ) -> None:
        """Take the output of `inspect`. Without a `shell`, only that is used, and nothing is asked.

        The shell is on the machine of the container engine. `place` has the platform file's keys `engine` and `ssh`.
        """
        self.inspected, self._shell, self._place = inspected, shell, place or {}
        self._reached: dict[int, tuple[str, int] | None] = {}
        self.name: str = inspected["Name"].lstrip("/")
        self.image: str = inspected["Config"]["Image"]
        self.command = " ".join([inspected["Path"], *(inspected.get("Args") or ())])
        self.own_command = " ".join(inspected["Config"].get("Cmd") or ())
        """The command without the image's entry point."""
        named = {**(inspected["Config"].get("ExposedPorts") or {}), **(inspected["NetworkSettings"].get("Ports") or {})}
        self.ports = sorted(int(port.partition("/")[0]) for port in named if port.endswith("/tcp"))

    @property
    def is_in_front(self) -> bool:
        """Whether its image or its command is that of a proxy, a pooler or an exporter."""
        program = self.own_command.partition(" ")[0]
        return bool(IN_FRONT.search(f"{image_name(self.image)} {self.inspected['Path']} {program}"))

    @property
    def kind(self) -> str:
        """The kind of server that its image and its command suggest."""
        if self.is_in_front or NO_SERVER.search(self.own_command) or NO_SERVER.search(self.command):
            return ""
        return server_kind(self.image, self.command, self.ports)

    @property
    def passes_on(self) -> bool:
        """Whether it may be a proxy or a pooler."""
        programs = " ".join(line.partition(" ")[0] for line in self.commands.splitlines())
        is_proxy = self.is_in_front or bool(IN_FRONT.search(programs))
        return is_proxy and "exporter" not in f"{self.image} {self.command}"

    @cached_property
    def commands(self) -> str:
        """The command line of each of its processes; empty if it has no shell."""
        return "\n".join(re.findall(r"(?m)^process \d+:\d+ (.+)", self._seen))

    @cached_property
    def listening(self) -> list[int]:
        """Its own ports. In a shared network, those are the sockets that its processes hold."""
        sockets = {inode: int(port, 16) for port, inode in LISTENER.findall(self._seen)}
        if self.inspected["HostConfig"]["NetworkMode"].partition(":")[0] in ("host", "container", "ns"):
            users = dict.fromkeys(re.findall(r"(?m)^process (\d+:\d+)", self._seen))  # only its user sees a socket
            held = "".join(self._inside("ls -l /proc/[0-9]*/fd 2>/dev/null; :", "--user", user) for user in users)
            sockets = {inode: port for inode, port in sockets.items() if f"socket:[{inode}]" in held}
        return sorted(set(sockets.values()))

    def members(self) -> list[ContainerServer]:
        """Return the servers in it. A port is only asked in the protocol of a program that the container runs."""
        answered: dict[str, ContainerServer] = {}
        for kind in (suspected := self._suspected()):
            for port in self._ports_for(kind) if kind not in answered else ():
                answer = self.ask(port, kind, self)
                if (
                    answer
                    and answer.own_port in (0, port)
                    and port not in {server.port for server in answered.values()}
                ):
                    answered.setdefault(answer.kind, ContainerServer(self, port, answer))
                if kind in answered:
                    break
        silent = [kind for kind in suspected if self._may_be(kind)]
        return list(answered.values()) or [self._unasked(kind) for kind in silent[:1]]

    def ask(self, port: int, kind: str, owner: RunningContainer) -> Told | None:
        """Ask one of its ports with the accounts of `owner`, which is itself or a server behind it."""
        signs = components.KNOWN[kind].signs()
        if not (place := self.reached_at(port)):
            return None
        door = Door(*place, dict(owner.secrets(signs)), engine.variables(owner.inspected), self.commands, self._read)
        return signs.ask(door)

    def reached_at(self, port: int) -> tuple[str, int] | None:
        """Return where this machine reaches one of its ports, as the clients would."""
        if not self._shell:
            return None
        if port not in self._reached:
            self._reached[port], entry = None, {**self._place, CONTAINERS: [self.name], "port": port}
            with suppress(PlatformError), closing(Container(self.name, entry)) as server:
                self._reached[port] = server.locate()[:2]
        return self._reached[port]

    def secrets(self, signs: Signs) -> Iterator[tuple[str, str]]:
        """Yield the source and the value of each password that it may have for its clients."""
        variables = engine.variables(self.inspected)
        named = [signs.variables, *(each for product in signs.installers for each in product.variables.values())]
        for name in dict.fromkeys(name for each in named for name in each.get("password", ()) if variables.get(name)):
            if value := self._read(variables[name]) if name.endswith("_FILE") else variables[name]:
                yield f"container:{name}", value
        for option in signs.password_options:
            if value := accounts.value_of_option(self.inspected, option):
                yield f"container:{option}", value

    def _suspected(self) -> list[str]:
        """Return the kinds of server whose programs it runs; failing that, the kind that it looks like."""
        running = [kind for kind, signs in signs_by_kind().items() if self._runs(signs)]
        return running or ([self.kind] if self.kind and not self.passes_on else [])

    def _runs(self, signs: Signs) -> bool:
        """Return whether a product's program is a command's first word, or the second after an interpreter."""
        lines = [line for line in self.commands.splitlines() if signs.commands and not NO_SERVER.search(line)]
        found = [(line, re.search(signs.commands, line)) for line in lines]
        return any(match and line[: match.start() + 1].count(" ") <= 1 for line, match in found)

    def _may_be(self, kind: str) -> bool:
        """Return whether it is a server although it has not answered. A client with the same image is none."""
        signs = components.KNOWN[kind].signs()
        if not self.commands:
            return kind == self.kind
        return self._runs(signs) or (not signs.commands and bool(self.listening))

    def _ports_for(self, kind: str) -> list[int]:
        """Return the ports to ask for a kind of server, the likeliest first."""
        usual = (components.KNOWN[kind].port, *components.KNOWN[kind].signs().ports)
        written = [int(port) for port in re.findall(r"(?:--port|-p)[= ](\d{2,5})\b", self.command)]
        ports = self.listening or list(dict.fromkeys([*written, *self.ports, usual[0]]))
        return sorted(ports, key=lambda port: (port not in usual, port not in written))[:MOST_PORTS]

    def _unasked(self, kind: str) -> ContainerServer:
        """Return a server that has not answered, with a note on what the user can do about that."""
        port, signs = self._ports_for(kind)[0], components.KNOWN[kind].signs()
        facts = Told(kind)
        if self._shell and not self.reached_at(port):
            facts = replace(facts, note=f"this machine cannot reach its port {port}: publish it")
        elif self._shell and type(signs).ask is not Signs.ask:
            facts = replace(facts, note=f"it did not answer on port {port}; if it uses TLS, add ca.crt to the account")
        return ContainerServer(self, port, replace(facts, answered=False))

    @cached_property
    def _seen(self) -> str:
        """The output of `LIST_PROCESSES_AND_SOCKETS`."""
        return self._inside(LIST_PROCESSES_AND_SOCKETS)

    def _read(self, path: str) -> str:
        return self._inside(shlex.join(["cat", "--", path]))

    def _inside(self, script: str, *options: str) -> str:
        """Return a script's output in the container; nothing if it fails, as in an image without a shell."""
        if not self._shell:
            return ""
        words = [self._place["engine"], "exec", *options, self.name, "sh", "-c", script]
        return self._shell.run(f'said=$({shlex.join(words)} 2>/dev/null) && printf %s "$said" || :')
