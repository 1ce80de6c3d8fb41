"""What components need to know about their platform. The classes in `platforms` provide it."""

from __future__ import annotations

from pathlib import Path
from typing import Any, Protocol

from chaosblink.instances import Instance


class Deployment(Protocol):
    """A running platform, as far as a component queries it. Every `Target` is one."""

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

    def endpoint(self, name: str) -> tuple[str, int]:
        """Return the address and port through which clients reach a service."""

    def secret(self, name: str) -> str:
        """Return a secret by its file name; never log it."""

    def log(self, instance: Instance) -> str:
        """Return what the instance has logged."""


class LocalPlan(Protocol):
    """A local platform before it starts, as far as the variables of start scripts depend on it. A `Layout` is one."""

    @property
    def values(self) -> dict[str, Any]:
        """Return the chart's values with the user's overrides."""

    @property
    def namespaces(self) -> bool:
        """Return whether each instance has its own network namespace."""

    @property
    def network(self) -> str:
        """Return the clients' network."""

    @property
    def edges(self) -> list[Instance]:
        """Return the instances of the edge."""

    def instances(self, component: str | None = None) -> list[Instance]:
        """Return all instances, or those of one component, in order of name."""

    def listed(self, component: str, stem: str = "") -> str:
        """Return `name=address name=address` for the instances whose names start with `stem`."""

    def redis_set(self, number: int) -> list[Instance]:
        """Return the servers of a Redis set, counted from 1."""
