"""Finds the event relays and their consumers by the roles that they report."""

from __future__ import annotations

from blinkchamber.components.eventrelay import CONSUMER, Eventrelay
from chaosblink.platforms import Instance, Target


def asked(target: Target) -> dict[str, tuple[Instance, str]]:
    """Return all instances with their current roles, by name; fail if there is none."""
    component = Eventrelay(target)
    found = {instance.name: (instance, component.role(instance)) for instance in component.instances()}
    assert found
    return found


def relays(target: Target) -> dict[str, str]:
    """Return the relays' roles by name; empty for a relay that does not answer."""
    return {name: role for name, (_, role) in asked(target).items() if not is_consumer(name)}


def is_consumer(name: str) -> bool:
    """Return whether an instance was deployed as a consumer, whatever its current role."""
    return name.startswith("eventconsumer")


def active(target: Target) -> Instance:
    """Return the active relay."""
    found = [instance for instance, role in asked(target).values() if role == "active"]
    assert len(found) == 1, f"active: {[instance.name for instance in found]}"
    return found[0]


def consumers(target: Target) -> list[Instance]:
    """Return the consumers; each must report this role."""
    found = {name: (instance, role) for name, (instance, role) in asked(target).items() if is_consumer(name)}
    roles = {name: role for name, (_, role) in found.items()}
    assert roles == dict.fromkeys(roles or ["a consumer"], CONSUMER), roles
    return [instance for instance, _ in found.values()]
