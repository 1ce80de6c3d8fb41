"""The components for a platform file's `servers`: proxies, applications and others whose protocol is unknown.

Each entry `servers.NAME` is a component of its own. The component `servers` stands for every server in the file.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import cache
from typing import ClassVar

from chaosblink.components.entry import Entry, Setting
from chaosblink.components.questions import Answer
from chaosblink.components.server import Findings, Server
from chaosblink.components.waits import Wait
from chaosblink.instances import Instance

SERVERS = "servers"
"""The key of a platform file for servers that are no store, and the component that stands for every server in it."""
PREFIX = f"{SERVERS}."


def is_other(component: str) -> bool:
    """Return whether a component is an entry of `servers`."""
    return component.startswith(PREFIX)


class _NoClients(Entry):
    settings: ClassVar[Mapping[str, Setting]] = {}
    optional_account = ()
    has_service = has_data = takes_may_lose = False


class OtherServer(Server):
    """A server whose protocol is unknown. It is in service if it runs, and its place finds it ready."""

    name, port = PREFIX, 0
    entry = _NoClients

    def answer(self, instance: Instance) -> Answer:
        return Answer("active") if self.target.lifetime(instance) else Answer("", trouble="is down")


class EveryServer(Server):
    """The whole platform, for faults that may hit any of its servers. It is redundant if every component is."""

    name, title, port = SERVERS, "the servers", 0

    def instances(self) -> list[Instance]:
        return self.target.instances()

    def neighbour(self, name: str) -> Server:
        other = class_of(name)
        return other(self.target) if other else super().neighbour(name)

    def examine(self) -> Findings:
        names = list(self.target.parts or dict.fromkeys(each.component for each in self.instances()))
        troubles = [redundancy.why for name in names if not (redundancy := self.neighbour(name).redundant()).ok]
        return Findings(troubles, f"{len(self.instances())} in service")

    def waits(self) -> list[Wait]:
        """Return those of every component, because the victim is not known yet."""
        names = dict.fromkeys(each.component for each in self.instances())
        return [replace(wait, component=name) for name in names for wait in self.neighbour(name).waits()]


@cache
def class_of(component: str) -> type[Server] | None:
    """Return the class of one of these components; None for any other name."""
    if is_other(component):
        return type("OtherServer", (OtherServer,), {"name": component, "title": component.removeprefix(PREFIX)})
    return EveryServer if component == SERVERS else None
