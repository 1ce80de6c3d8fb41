"""Asks the servers of one kind for their roles, and decides whether all of them are in service."""

from __future__ import annotations

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field

from chaosblink.clients.described import FOLLOWING, Servers
from chaosblink.history import Event
from chaosblink.instances import Instance
from chaosblink.judgement.checkers.durability import LEADERS
from chaosblink.platforms.kubernetes.described import DescribedTarget, members
from chaosblink.platforms.kubernetes.listing import ready
from chaosblink.waiting import Timeout, until

STEADY_WITHIN_S = 20.0


@dataclass(slots=True)
class Look:
    """Every server's role at one moment, the same as events, and what is missing for full redundancy."""

    roles: dict[Instance, str] = field(default_factory=dict)
    events: list[Event] = field(default_factory=list)
    amiss: list[str] = field(default_factory=list)

    @property
    def leaders(self) -> list[Instance]:
        return [instance for instance, role in self.roles.items() if role in LEADERS]


def one_line(error: BaseException) -> str:
    """Return the first line of a client library's error."""
    return (str(error).strip() or type(error).__name__).splitlines()[0][:300]


def steady(looking: Callable[[], Look]) -> Look:
    """Look until every server is in service or time is up, so that one slow answer decides nothing."""
    with suppress(Timeout):
        return until(lambda: [one for one in [looking()] if not one.amiss], STEADY_WITHIN_S, "steady", 1.0)[0]
    return looking()


def look(target: DescribedTarget, kind: str, servers: Servers, expected: int) -> Look:
    """Ask all servers at the same time; `expected` is how many there should be."""
    found, seen = members(target.api, target.parts[kind]), Look()

    def ask(instance: Instance) -> tuple[Event, str]:
        asked = time.monotonic_ns()
        try:
            role, why = servers.role(instance), ""
        except Exception as error:  # client libraries raise their own types
            role, why = "", f"silent ({one_line(error)})"
        data = {"component": kind, "instance": instance.name, "role": role, "asked": asked}
        return Event(time.monotonic_ns(), "role", data), why

    with ThreadPoolExecutor(len(found) or 1) as pool:
        for member, (event, why) in zip(found, pool.map(ask, [one.instance for one in found]), strict=True):
            role = seen.roles[member.instance] = event.data["role"]
            seen.events.append(event)
            if role not in (*LEADERS, *FOLLOWING):
                seen.amiss.append(f"{member.instance.name} is {role or why}")
            elif not (member.pod and ready(member.pod)):
                seen.amiss.append(f"{member.instance.name} is not ready")
    if len(found) < expected:
        seen.amiss.append(f"only {len(found)} of {expected} servers run")
    if kind != "identity" and len(seen.leaders) != 1:
        seen.amiss.append(f"{len(seen.leaders)} servers lead")
    return seen
