"""What components need of a platform, and the defaults for what only some platforms can do."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar, Protocol

from chaosblink.components.advice import PlaceAdvice
from chaosblink.instances import Instance, Services


class Deployment(Protocol):
    """A running platform, as far as a component queries it. Every `Target` is one, and may add `Abilities`."""

    @property
    def ca_file(self) -> Path:
        """Return the PEM file of the CA that signed the servers' certificates."""

    def instances(self, component: str | None = None) -> list[Instance]:
        """Return all instances, or those of one component, in order of name."""

    def services(self) -> Services:
        """Return how clients reach each component, and with which account."""

    def endpoint(self, name: str) -> tuple[str, int]:
        """Return the address and port through which clients reach a service."""

    def secret(self, name: str) -> str:
        """Return a secret by its file name; never log it."""


class Abilities:
    """A target's own members, or else these defaults. It wraps the target, because a `Deployment` needs no base."""

    parts: ClassVar[Mapping[str, Any]] = {}
    """The entries of its platform file."""
    advice = PlaceAdvice()
    component_classes: Mapping[str, Any] | None = None
    """The classes that check its components, if not the installed ones."""

    def __init__(self, target: object) -> None:
        self._target = target

    def __getattribute__(self, name: str) -> Any:
        return getattr(super().__getattribute__("_target"), name, super().__getattribute__(name))

    def services(self) -> Services:
        """Return its description, which the targets of the first releases lack."""
        return {}

    def lacks(self, _component: str) -> list[str]:
        """Return a line for each server that is missing or not ready."""
        return []

    def extras(self) -> Any:
        """Return the `Extras` that it adds to its rounds, if any."""

    def reached_by(self, _server: Instance) -> list[str]:
        """Return the peers that answer a server, as far as it can tell."""
        return []

    def hears_clients(self, _server: Instance, _within: float) -> bool | None:
        """Return whether a server answers the run's clients; None if it cannot tell."""
        return None

    def forwarded(self, _server: Instance, _port: int) -> int | None:
        """Return a port on this machine that leads to another port of a server; None if it needs none."""
        return None

    def annotations(self, _server: Instance) -> Mapping[str, str]:
        """Return the annotations of a server's pod."""
        return {}
