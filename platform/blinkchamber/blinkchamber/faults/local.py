"""The driver of a local platform, whose servers may have network namespaces and whose logs can be followed."""

from __future__ import annotations

from pkgutil import resolve_name
from typing import TYPE_CHECKING, Any

from blinkchamber.local import network
from chaosblink import faults
from chaosblink.faults.effect import Effect, Fault, Needs
from chaosblink.instances import Instance

if TYPE_CHECKING:
    from chaosblink.injection.staged import Staging

_OWN = {
    "delay": "blinkchamber.faults.delay:Delay",
    "full-disk": "blinkchamber.faults.full_disk:FullDisk",
    "packet-loss": "blinkchamber.faults.packet_loss:PacketLoss",
}
"""These replace the engine's faults, because a local platform knows each data folder and owns the bridge."""


class LocalDriver(faults.Driver):
    """Faults of processes on this machine. Those that need namespaces may need more of the machine."""

    controls_machine = True

    def refusal(self, name: str) -> str:
        if faults.needs(name) is not Needs.NAMESPACES:
            return super().refusal(name)
        if self.target.cannot("isolate"):
            return (
                f"{name} needs namespaces, and this platform runs on loopback addresses; `chaosblink doctor` says why"
            )
        return f"{name} needs {missing}" if (missing := _lacks(name)) else ""

    def fault(self, name: str, arguments: dict[str, Any], ttl: float) -> Fault:
        if name in _OWN:
            return faults.made(name, resolve_name(_OWN[name]), self.target, arguments)
        return super().fault(name, arguments, ttl)

    def staged(self, staging: Staging, old: Instance, ttl: float) -> Effect:
        """Follow the failover in the servers' logs."""
        from blinkchamber.faults.staged import by_logs  # imports the components, which a guardian does not need

        return by_logs(self.target, staging, old, ttl)


def _lacks(name: str) -> str:
    """Return what this machine lacks for a fault, which its class may tell with `lacks`."""
    from chaosblink.faults.disks import DiskFault

    kind = resolve_name(_OWN[name]) if name in _OWN else faults.class_of(name)
    if issubclass(kind, DiskFault):
        why = network.trial("strace -qq --trace=none true")
        return why and f"strace, which `make packages` installs, and the right to trace ({why})"
    return str(kind.lacks()) if hasattr(kind, "lacks") else ""
