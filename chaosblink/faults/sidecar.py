"""A sidecar is a program in a server's network namespace that keeps up a fault for as long as it runs.

It counts as one of the server's processes: it is found without a record, and ends when the platform is removed. In a
cluster it ends with its agent, and its command line names the pod.
"""

from __future__ import annotations

import contextlib
import select
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import psutil

from chaosblink.faults.effect import FaultError
from chaosblink.platforms import Instance
from chaosblink.platforms.interface import Breakable
from chaosblink.system import processes
from chaosblink.system.environment import minimal

READY_S = 20.0
"""Under load, every store writes to its disk many times within this time."""
ENDS_S = 10.0
"""Seconds that a sidecar gets to end after each signal."""


@dataclass(frozen=True, slots=True)
class Sidecar:
    """A program in `sidecars/`, or at an absolute path. It prints one line: `ok` and its evidence, or why it failed."""

    target: Breakable
    program: str

    def start(self, instance: Instance, *arguments: object) -> str:
        """Start it detached and return its evidence; FaultError if it has none in time."""
        if self.running(instance):
            raise FaultError(f"{instance.name} already has such a fault: revert that first")
        file = Path(__file__).with_name("sidecars") / self.program
        entering = ["nsenter", f"--net={self._network(instance)}"]
        command = [*entering, "setsid", "--fork", sys.executable, "-IS", f"-Xfor={instance.name}", file, *arguments]
        with subprocess.Popen(
            list(map(str, command)),
            env=minimal(),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as process:
            assert process.stdout is not None
            if not select.select([process.stdout], [], [], READY_S)[0]:
                raise FaultError(f"no effect on {instance.name} within {READY_S:g} s: is it under load?")
            line = process.stdout.readline().strip()
        if not line.startswith("ok"):
            raise FaultError(f"{Path(self.program).name} failed beside {instance.name}: {line}")
        return line.removeprefix("ok").strip()

    def running(self, instance: Instance) -> dict[int, int]:
        """Return pid and start tick of this program beside an instance."""
        pids, markers = [], [f"/{Path(self.program).name}\0"]
        if in_pod := self.target.kind == "node":  # there it belongs to the agent, and not to the server
            markers.append(f"\0-Xfor={instance.name}\0")
        for pid in psutil.pids() if in_pod else self.target.processes(instance):
            with contextlib.suppress(OSError):
                command = Path(f"/proc/{pid}/cmdline").read_bytes()
                if all(sign.encode() in command for sign in markers):
                    pids.append(pid)
        return processes.living(pids)

    def namespace(self, instance: Instance) -> int:
        """Return the inode of an instance's network namespace."""
        return self._network(instance).stat().st_ino

    def stop(self, instance: Instance) -> None:
        """End it, by force if necessary; no error if it does not run."""
        with processes.held(self.running(instance)) as handles:
            for number in (signal.SIGTERM, signal.SIGKILL):
                processes.send(handles, number)
                processes.ends(handles, ENDS_S)

    def _network(self, instance: Instance) -> Path:
        """Return a server's network namespace; FaultError if that is the machine's, which has other programs too."""
        namespaces = [Path(f"/proc/{pid}/ns/net") for pid in self.target.processes(instance)]
        if not namespaces or namespaces[0].samefile("/proc/self/ns/net"):
            raise FaultError(f"{instance.name} is down, or has no network of its own")
        return namespaces[0]
