"""The driver that creates faults for a platform file's containers, machines and processes.

Each is a `HostedFault`, which acts through a shell on the victim's host. The engine's general faults (`ServerFault`)
are wrapped to become one. A managed service allows only its failover. A refusal is a line that says why a fault is
impossible, or empty if it is possible.
"""

from __future__ import annotations

from typing import Any, cast

from chaosblink import faults
from chaosblink.faults.effect import Fault, FaultError, Needs
from chaosblink.faults.server_fault import ServerFault
from chaosblink.faults.switchover import ByCommand
from chaosblink.faults.verbs import reworded
from chaosblink.injection import prompting
from chaosblink.injection.at_endpoint import Failover
from chaosblink.injection.hosted.fault import HostedFault
from chaosblink.injection.hosted.wrapping import wrapped
from chaosblink.platforms.file.place_keys import FAILOVER
from chaosblink.recording import traits


class Switchover(ByCommand, HostedFault):
    """The entry's `hand_over` command. It needs no timer, because nothing needs undoing."""

    name = "switchover"


class HostsDriver(faults.Driver):
    """Makes the faults of servers outside a cluster."""

    def refusal(self, name: str) -> str:
        if self.target.parts.managed or (fault_class := _class_of(name)) is None:
            return str(self.target.cannot(name))
        return fault_class.builds_on and reworded(
            self.target.cannot(fault_class.builds_on), fault_class.builds_on, name
        )

    def refusal_for(self, name: str, component: str) -> str:
        if (why := self.refusal(name)) or (fault_class := _class_of(name)) is None:
            return why
        servers = {
            instance: server
            for instance, (its_component, server) in self.target.servers.items()
            if its_component == component
        }
        why = next(filter(None, map(fault_class.refusal, servers.values())), "")
        return why or prompting.refusal(self.target, name, servers)

    def warnings(self) -> list[str]:
        """Return why any fault of this place is impossible for the stores.

        A fault that needs a consent of its own is left out, because its trial may load kernel modules.
        """
        stores = [component for component, part in self.target.parts.items() if part.entry.has_data] or [""]
        names = [name for name in fault_names() if not traits.of(name).on_request]
        return list(dict.fromkeys(why for name in names for store in stores if (why := self.refusal_for(name, store))))

    def fault(self, name: str, arguments: dict[str, Any], ttl: float) -> Fault:
        if name == FAILOVER and self.target.parts.managed:
            return faults.made(name, Failover, self.target, arguments)
        if (fault_class := _class_of(name)) is None:
            raise FaultError(self.target.cannot(name))
        fault = faults.made(name, fault_class, self.target, arguments)
        assert isinstance(fault, HostedFault)
        fault.ttl = ttl
        return fault


def fault_names() -> list[str]:
    """Return the faults of this place. The basic ones come first, because others repeat their refusals."""
    return sorted(filter(_class_of, faults.names()), key=lambda name: not traits.of(name).basic)


def _class_of(name: str) -> type[HostedFault] | None:
    """Return the class that makes a fault on hosts; None if the fault is not possible there."""
    if name == Switchover.name:
        return Switchover
    if faults.needs(name) is Needs.HOSTS:
        return cast("type[HostedFault]", faults.class_of(name))
    fault_class = faults.class_of(name) if faults.needs(name) else object
    is_ours = fault_class.__module__.startswith("chaosblink.")  # a plug-in's subclass may do more than its `hit`
    return wrapped(fault_class) if is_ours and issubclass(fault_class, ServerFault) else None
