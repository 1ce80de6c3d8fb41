"""The hooks through which a platform (a `Target`) adds its own clients, preparations and evidence to each round.

A plug-in subclasses `Extras`, and returns it from its target's method `extras`. The defaults add nothing.
"""

from __future__ import annotations

import time
from contextlib import AbstractContextManager, nullcontext
from functools import cached_property
from pathlib import Path
from typing import Any

from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import Event, write_lines
from chaosblink.instances import Services
from chaosblink.platforms import Target
from chaosblink.recording.files import METRICS


class Extras:
    """The round of a platform that offers only its description."""

    def __init__(self, target: Target) -> None:
        self.target = target

    @cached_property
    def servers_move(self) -> bool:
        """Whether a server may come back at another address, so that the clients need an address book."""
        return True

    @cached_property
    def secrets(self) -> str:
        """The folder with the secrets of components that have no service, one file each."""
        return ""

    @cached_property
    def ca_file(self) -> str:
        """The file of the CA that signed the certificates of those components."""
        return ""

    def background(self) -> list[str]:
        """Return the components whose roles matter only while they are under fault."""
        return []

    def cores_under_load(self) -> float:
        """Return the cores of the reference machine that the platform needs for the usual load of arriving people.

        With 0, people arrive at a rate only if the user sets a load.
        """
        return 0.0

    def services(self) -> Services:
        """Return the description's services, with whatever only the clients need."""
        return self.target.services()

    def focus_paths(self, component: str, whole_node: bool) -> list[PathSpec]:  # noqa: ARG002
        """Return the paths that measure a fault instead of the component's own; none to keep those."""
        return []

    def prepare(self, controls: list[dict[str, Any]], folder: Path) -> bool:  # noqa: ARG002
        """Do what an experiment's controls need before a round, and return whether clients may have noticed it."""
        return False

    def watching(self, component: str, folder: Path) -> AbstractContextManager[None]:  # noqa: ARG002
        """Record further evidence in a round's folder while its writers run."""
        return nullcontext()

    def record(self, experiment: str, component: str, writers: Spec, since: float) -> None:  # noqa: ARG002
        """Add further evidence to the writers' folder after recovery. The round began at `since` (Unix time)."""
        absent = Event(time.monotonic_ns(), "monitoring", {"deployed": False, "why": "monitoring is not deployed"})
        write_lines(Path(writers.folder, METRICS), [absent])


def of(target: Target) -> Extras:
    """Return what a target adds."""
    return target.extras() or Extras(target)
