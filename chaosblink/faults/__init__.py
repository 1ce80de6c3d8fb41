"""Finds faults and their drivers by name, through entry points.

A fault is a class with the methods `inject`, `revert` and `residue`. A target is the running platform, and its driver
creates the faults in the way that suits it: for local processes, for hosts behind ssh, or for pods. A selector such as
`vault/leader` names the victims.

Both are imported on demand, because the guardian (the process that undoes faults if the run dies) should use little
memory.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any

from chaosblink.faults.effect import Fault, FaultError, Needs, Victim, snapshot_victim
from chaosblink.recording.traits import Card as Card
from chaosblink.recording.traits import Traits as Traits
from chaosblink.system import plugins


class Driver:
    """Makes the faults of a target whose servers are processes on this machine, and finds their victims.

    For another kind of target, name a subclass in the entry point `chaosblink.drivers`.
    """

    controls_machine = False
    """Whether it controls the servers' supervisor, logs and network. Experiments with the tag `local` need that."""

    def __init__(self, target: Any) -> None:
        self.target = target

    def refusal(self, name: str) -> str:
        """Return why the target or this machine does not allow a fault; empty if it does."""
        if needs(name) is Needs.HOSTS:
            return f"{name} needs a platform file with containers, machines or processes"
        return str(self.target.cannot(name))

    def refusal_for(self, name: str, component: str) -> str:  # noqa: ARG002
        """Return why one component's servers do not allow a fault. A subclass also checks what their hosts lack."""
        return self.refusal(name)

    def fault(self, name: str, arguments: dict[str, Any], ttl: float) -> Fault:  # noqa: ARG002
        """Return a fault to inject or to undo; FaultError for an unknown name or argument.

        `ttl` (s) tells another machine when to undo the fault by itself.
        """
        if needs_cluster(name):
            raise FaultError(f"{name} needs a cluster")
        return create(name, self.target, **arguments)

    def victims(self, selector: str, seed: int | None) -> list[Victim]:
        """Return the selected servers with their current processes, by name; PlatformError if one is down."""
        from chaosblink.platforms.selectors import resolve  # imports client libraries that an agent does not need

        return [snapshot_victim(self.target, instance) for instance in resolve(self.target, selector, seed)]


def driver_of(target: Any) -> Driver:
    """Return the driver for the target's kind."""
    registered = target.kind in plugins.installed("drivers")
    driver: type[Driver] = plugins.load("drivers", target.kind) if registered else Driver
    return driver(target)


def refusal(name: str, target: Any) -> str:
    """Return why this target or machine does not allow a fault; empty if it does."""
    return driver_of(target).refusal(name)


def names() -> list[str]:
    """Return the names of all installed faults."""
    return sorted(plugins.installed("faults"))


def class_of(name: str) -> Any:
    """Return the class of a fault; FaultError for an unknown name."""
    if name not in names():
        raise FaultError(f"no fault is called {name!r}; there are {', '.join(names())}")
    return plugins.load("faults", name)


def needs(name: str) -> Needs | None:
    """Return what a fault needs of a platform; None if its class does not say, or it is not installed."""
    return getattr(class_of(name), "needs", None) if name in names() else None


def needs_cluster(name: str) -> bool:
    """Return whether a fault breaks what only a cluster has."""
    return needs(name) in (Needs.CLUSTER, Needs.WHOLE_NODE)


def takes_a_node(name: str) -> bool:
    """Return whether a fault breaks a whole node with everything that runs there."""
    return needs(name) is Needs.WHOLE_NODE


def create(name: str, target: Any, **arguments: Any) -> Fault:
    """Create the fault called `name` directly, without a driver; FaultError for an unknown name or argument."""
    return create_from_class(name, class_of(name), target, arguments)


def create_from_class(name: str, fault_class: Callable[..., Fault], target: Any, arguments: dict[str, Any]) -> Fault:
    """Create a fault of this class; FaultError if an argument is unknown or missing."""
    try:
        inspect.signature(fault_class).bind(target, **arguments)
    except TypeError as error:
        raise FaultError(f"{name}: {error}") from None
    return fault_class(target, **arguments)
