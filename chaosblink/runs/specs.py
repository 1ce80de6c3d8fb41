"""Builds the settings of the observer, and keeps the servers' addresses up to date for all child processes.

The observer is the process that samples each server's role and CPU use during an experiment.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict
from pathlib import Path

from chaosblink.clients import extras
from chaosblink.components.other_servers import SERVERS
from chaosblink.observer.spec import AgentCpu, ObserverSpec, Processes
from chaosblink.platforms import PlatformError, Target, in_cluster
from chaosblink.waiting import repeated

LOOK_EVERY_S = 1.0
"""Seconds between two checks for moved instances."""


def observer(target: Target, folder: Path, focus: list[str], book: str = "", pace: int = 1) -> ObserverSpec:
    """Return the settings of an observer that writes into `folder`, and samples the components in `focus` most often.

    `book` is the file of `address_book`, and `pace` is the factor by which a busy machine lengthens the intervals.
    """
    places = {instance.name: target.whereabouts(instance) for instance in target.instances()}
    platform_extras = extras.of(target)
    return ObserverSpec(
        folder=str(folder),
        focus=focus,
        instances=target.instances(),
        processes={name: Processes(**place) for name, place in places.items() if place},
        book=book,
        agents=agents(target),
        services=target.services(),
        ca_file=platform_extras.ca_file,
        secrets=platform_extras.secrets,
        focus_hz=20.0 / pace,
        others_hz=1.0,
        cpu_hz=1.0 / pace,  # each sample reads every process of the machine
        run=os.getpid(),
        background=platform_extras.background() if focus and SERVERS not in focus else [],
        shares_cores=in_cluster(target) or target.shares_cores(),
    )


def agents(target: Target) -> AgentCpu | None:
    """Return the agents that measure the pods' CPU; None if the processes are on this machine."""
    if not in_cluster(target):
        return None
    pods: dict[str, list[dict[str, str]]] = {}
    for instance in target.instances():
        if instance.node:
            pods.setdefault(instance.node, []).append(target.pod_reference(instance))
    credentials = target.credentials()
    components = {instance.name: instance.component for instance in target.instances()}
    addresses = {node: address for node, address in target.agent_addresses().items() if node in pods}
    return AgentCpu(str(credentials.tls), str(credentials.token_file), addresses, pods, components)


@contextmanager
def address_book(target: Target, folder: Path) -> Iterator[str]:
    """Keep the current instances in a file for the clients, and yield its path; "" if their addresses never change."""
    if not extras.of(target).servers_move:
        yield ""
        return
    path, written = folder / "instances.json", ""

    def write() -> None:
        nonlocal written
        now = json.dumps([asdict(instance) for instance in target.instances()])
        if now != written:
            part = path.with_suffix(".part")
            part.write_text(now, encoding="utf-8")
            part.replace(path)
            written = now

    write()
    with repeated(write, LOOK_EVERY_S, PlatformError, OSError, ends_within=10):  # the last state stays meanwhile
        yield str(path)
