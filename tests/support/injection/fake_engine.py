"""A container engine whose nodes are local processes: it records commands and reports their real state."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass, field

import psutil

from blinkchamber.node_driver.container_engine import NodeContainer
from chaosblink.platforms import PlatformError
from chaosblink.waiting import until

HOME = {"cp": "198.19.0.3", "worker": "198.19.0.5", "suite": "198.19.0.2"}


@dataclass
class FakeEngine:
    """Three nodes, `suite` among them; it refuses to freeze a node for the first `refused_pauses` times."""

    cluster: str = "try"
    program: str = "podman"
    told: list[str] = field(default_factory=list)
    processes: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)
    address: dict[str, str] = field(default_factory=lambda: dict(HOME))
    broken: bool = False
    refused_pauses: int = 0

    def __post_init__(self) -> None:
        for name in HOME:
            self._run(name)

    def nodes(self) -> list[NodeContainer]:
        return [self._container(name) for name in sorted(self.processes)]

    def kill(self, name: str) -> None:
        self.told.append(f"kill {name}")
        if not self.broken:
            self.processes[name].kill()
            self.processes[name].wait()

    def pause(self, name: str) -> None:
        self.told.append(f"pause {name}")
        if self.told.count(f"pause {name}") <= self.refused_pauses:
            raise PlatformError("unable to freeze")
        psutil.Process(self.processes[name].pid).suspend()
        until(lambda: self._container(name).status == "paused", 30, f"{name} is frozen", every=0.01)

    def unpause(self, name: str) -> None:
        self.told.append(f"unpause {name}")
        psutil.Process(self.processes[name].pid).resume()

    def start(self, name: str, network: str, address: str) -> None:
        self.told.append(f"start {name} {network} {address}")
        self.address[name] = address
        self._run(name)

    def end(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()

    def _run(self, name: str) -> None:
        self.processes[name] = subprocess.Popen(["sleep", "600"], start_new_session=True)

    def _container(self, name: str) -> NodeContainer:
        process = self.processes[name]
        runs = process.poll() is None
        status = "exited"
        if runs:
            frozen = psutil.Process(process.pid).status() == psutil.STATUS_STOPPED
            status = "paused" if frozen else "running"
        role = "control-plane" if name == "cp" else "worker"
        pid, address = (process.pid, self.address[name]) if runs else (0, "")
        return NodeContainer(name, f"id-of-{name}", role, status, pid, 1.0, "net", address, "198.19.0.1")
