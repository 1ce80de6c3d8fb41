"""Finds out which servers run in one Docker or Podman container, for `chaosblink describe`.

A shell script lists the container's processes and listening ports. Each product (a "kind" of server) has `Signs`, by
which its processes are recognized. If one fits, `Signs.ask` gets a port and the passwords to try (a `Door`), connects,
and returns the server's report about itself (a `Told`).

Everything only reads. A container's password is sent only to the containers that the user has asked to describe.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import closing, suppress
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
"""Commands that are no server of ours, although they often run from a server's image, such as `etcd` or `x agent`."""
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
_PROCESS_COMMAND = re.compile(r"(?m)^process \d+:\d+ (.+)")
_PROCESS_USER = re.compile(r"(?m)^process (\d+:\d+)")
_PORT_OPTION = re.compile(r"(?:--port|-p)[= ](\d{2,5})\b")
_SHARED_NETWORK_MODES = ("host", "container", "ns")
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
        self, inspected: engine.Inspection, shell: Shell | None = None, place: dict[str, str] | None = None
    ) -> None:
        """Take the output of `docker inspect`. Without a `shell`, only that is used, and nothing is asked.

        The shell is on the machine of the container engine. `place` names that: its keys are `engine` and `ssh`.
        """
        self.inspected = inspected
        self._shell = shell
        self._place = place or {}
        self._reached: dict[int, tuple[str, int] | None] = {}
        """The results of `reachable_address` so far."""
        self.name: str = inspected["Name"].lstrip("/")
        self.image: str = inspected["Config"]["Image"]
        self.command = " ".join([inspected["Path"], *(inspected.get("Args") or ())])
        self.own_command = " ".join(inspected["Config"].get("Cmd") or ())
        """The command without the image's entry point."""
        exposed = inspected["Config"].get("ExposedPorts") or {}
        published = inspected["NetworkSettings"].get("Ports") or {}
        self.ports = sorted(int(port.partition("/")[0]) for port in {*exposed, *published} if port.endswith("/tcp"))
        """The TCP ports that it declares."""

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
        """Whether it may forward connections to a server, as a proxy or a pooler does, and an exporter does not."""
        programs = " ".join(line.partition(" ")[0] for line in self.commands.splitlines())
        is_proxy = self.is_in_front or bool(IN_FRONT.search(programs))
        return is_proxy and "exporter" not in f"{self.image} {self.command}"

    @cached_property
    def commands(self) -> str:
        """The command line of each of its processes; empty if it has no shell."""
        return "\n".join(_PROCESS_COMMAND.findall(self._listing))

    @cached_property
    def listening(self) -> list[int]:
        """The ports on which its own processes listen."""
        port_by_inode = {inode: int(port, 16) for port, inode in LISTENER.findall(self._listing)}
        network_mode = self.inspected["HostConfig"]["NetworkMode"].partition(":")[0]
        if network_mode in _SHARED_NETWORK_MODES:
            # The listing has other containers' sockets too. Keep those that a process in this one has open. Only
            # a process's own user may list its files, so we ask as each user.
            users = dict.fromkeys(_PROCESS_USER.findall(self._listing))
            open_files = "".join(self._inside("ls -l /proc/[0-9]*/fd 2>/dev/null; :", "--user", user) for user in users)
            port_by_inode = {inode: port for inode, port in port_by_inode.items() if f"socket:[{inode}]" in open_files}
        return sorted(set(port_by_inode.values()))

    def members(self) -> list[ContainerServer]:
        """Return the servers in it, at most one of each kind. If none answers, return our best guess, if any.

        A port is only asked in the protocol of a program that the container runs.
        """
        suspected_kinds = self._suspected_kinds()
        answered: dict[str, ContainerServer] = {}
        for kind in suspected_kinds:
            if kind in answered:  # a report may name another kind than the one that we asked for
                continue
            for port in self._ports_for(kind):
                report = self.ask(port, kind, owner=self)
                taken_ports = {server.port for server in answered.values()}
                # A server that names another port as its own was reached through a pooler.
                if report and report.own_port in (0, port) and port not in taken_ports:
                    answered.setdefault(report.kind, ContainerServer(self, port, report))
                if kind in answered:
                    break
        plausible_kinds = [kind for kind in suspected_kinds if self._may_be_silent_server(kind)]
        if answered:
            return list(answered.values())
        return [self._silent_server(plausible_kinds[0])] if plausible_kinds else []

    def ask(self, port: int, kind: str, owner: RunningContainer) -> Told | None:
        """Ask one of its ports with the passwords of `owner`, which is this container or a server behind it."""
        signs = components.SERVER_CLASSES[kind].signs()
        address = self.reached_at(port)
        if not address:
            return None
        door = Door(
            *address,
            secrets=dict(owner.secrets(signs)),
            variables=engine.environment_of(owner.inspected),
            commands=self.commands,
            read=self._read,
        )
        return signs.ask(door)

    def reached_at(self, port: int) -> tuple[str, int] | None:
        """Return where this machine reaches one of its ports, as the clients would."""
        if not self._shell:
            return None
        if port not in self._reached:
            self._reached[port] = None
            entry = {**self._place, CONTAINERS: [self.name], "port": port}  # as a platform file would describe it
            with suppress(PlatformError), closing(Container(self.name, entry)) as server:
                self._reached[port] = server.locate()[:2]
        return self._reached[port]

    def secrets(self, signs: Signs) -> Iterator[tuple[str, str]]:
        """Yield each password that it may have for its clients: its source, as in `container:VARIABLE`, and value."""
        environment = engine.environment_of(self.inspected)
        conventions = [signs.variables]  # the product's usual variables, and then those of its known images
        for installer in signs.installers:
            conventions += installer.variables.values()
        names = [name for convention in conventions for name in convention.get("password", ())]
        for name in dict.fromkeys(names):
            value = environment.get(name)
            if value and name.endswith("_FILE"):
                value = self._read(value)
            if value:
                yield f"container:{name}", value
        for option in signs.password_options:
            if value := accounts.value_of_option(self.inspected, option):
                yield f"container:{option}", value

    def _suspected_kinds(self) -> list[str]:
        """Return the kinds of server whose programs it runs; failing that, the kind that it looks like."""
        running = [kind for kind, signs in signs_by_kind().items() if self._runs(signs)]
        if running:
            return running
        return [self.kind] if self.kind and not self.passes_on else []

    def _runs(self, signs: Signs) -> bool:
        """Return whether a product's program is a command's first word, or the second after an interpreter."""
        for command in self.commands.splitlines():
            if signs.commands and not NO_SERVER.search(command) and (match := re.search(signs.commands, command)):
                words_before = command[: match.start() + 1].count(" ")
                if words_before <= 1:
                    return True
        return False

    def _may_be_silent_server(self, kind: str) -> bool:
        """Return whether it may be such a server although it has not answered. A client may have the same image."""
        signs = components.SERVER_CLASSES[kind].signs()
        if not self.commands:  # its processes cannot be listed
            return kind == self.kind
        if signs.commands:
            return self._runs(signs)
        return bool(self.listening)

    def _ports_for(self, kind: str) -> list[int]:
        """Return the ports to ask for a kind of server, the likeliest first."""
        default_port = components.SERVER_CLASSES[kind].port
        usual = (default_port, *components.SERVER_CLASSES[kind].signs().ports)
        in_command = [int(port) for port in _PORT_OPTION.findall(self.command)]
        ports = self.listening or list(dict.fromkeys([*in_command, *self.ports, default_port]))
        return sorted(ports, key=lambda port: (port not in usual, port not in in_command))[:MOST_PORTS]

    def _silent_server(self, kind: str) -> ContainerServer:
        """Return a server that has not answered, with a note on what the user can do about that."""
        port = self._ports_for(kind)[0]
        signs = components.SERVER_CLASSES[kind].signs()
        product_can_ask = type(signs).ask is not Signs.ask
        note = ""
        if self._shell and not self.reached_at(port):
            note = f"this machine cannot reach its port {port}: publish it"
        elif self._shell and product_can_ask:
            note = f"it did not answer on port {port}; if it uses TLS, add ca.crt to the account"
        return ContainerServer(self, port, Told(kind, answered=False, note=note))

    @cached_property
    def _listing(self) -> str:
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
