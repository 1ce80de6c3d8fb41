"""Looks into a running Docker or Podman container with `exec`: its processes, its listening ports and its files.

`chaosblink describe` recognizes servers by these. It only reads, and finds nothing in an image without a shell.
"""

from __future__ import annotations

import re
import shlex
from functools import cached_property

from chaosblink.platforms.hosts import engine
from chaosblink.platforms.hosts.shell import Shell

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
_SHARED_NETWORK_MODES = ("host", "container", "ns")


class InsideContainer:
    """The inside of one container. Without a `shell`, nothing is run, and every result is empty."""

    def __init__(self, name: str, inspected: engine.Inspection, shell: Shell | None, program: str) -> None:
        """`inspected` is from `docker inspect`. The shell is on the machine of `program`, which is docker or podman."""
        self._name = name
        self._inspected = inspected
        self._shell = shell
        self._program = program

    @cached_property
    def commands(self) -> str:
        """The command line of each of its processes, one on each line."""
        return "\n".join(_PROCESS_COMMAND.findall(self._listing))

    @cached_property
    def listening_ports(self) -> list[int]:
        """The ports on which its own processes listen."""
        port_by_inode = {inode: int(port, 16) for port, inode in LISTENER.findall(self._listing)}
        network_mode = self._inspected["HostConfig"]["NetworkMode"].partition(":")[0]
        if network_mode in _SHARED_NETWORK_MODES:
            # The listing has other containers' sockets too. Keep those that a process in this one has open. Only
            # a process's own user may list its files, so we ask as each user.
            users = dict.fromkeys(_PROCESS_USER.findall(self._listing))
            open_files = "".join(self._run("ls -l /proc/[0-9]*/fd 2>/dev/null; :", "--user", user) for user in users)
            port_by_inode = {inode: port for inode, port in port_by_inode.items() if f"socket:[{inode}]" in open_files}
        return sorted(set(port_by_inode.values()))

    def read_file(self, path: str) -> str:
        """Return a file's text; empty if it cannot be read."""
        return self._run(shlex.join(["cat", "--", path]))

    @cached_property
    def _listing(self) -> str:
        return self._run(LIST_PROCESSES_AND_SOCKETS)

    def _run(self, script: str, *exec_options: str) -> str:
        """Return a script's output in the container; nothing if it fails."""
        if not self._shell:
            return ""
        words = [self._program, "exec", *exec_options, self._name, "sh", "-c", script]
        return self._shell.run(f'said=$({shlex.join(words)} 2>/dev/null) && printf %s "$said" || :')
