"""What components need to know about their platform. The classes in `platforms` provide it."""

from __future__ import annotations

from pathlib import Path
from typing import Any, Protocol

from chaosblink.instances import Instance, Services


class Deployment(Protocol):
    """A running platform, as far as a component queries it. Every `Target` is one.

    It may also have `lacks(component)`, with a line for each server that is missing or not ready.
    """

    kind: str
    state: Path

    @property
    def settings(self) -> dict[str, Any]:
        """Return the platform's current values, nested."""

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

    def log(self, instance: Instance) -> str:
        """Return what the instance has logged."""
