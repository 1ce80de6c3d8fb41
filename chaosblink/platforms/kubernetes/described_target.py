"""The Target of a platform file: its pods as instances, and its Services and Secrets as services."""

from __future__ import annotations

import json
import os
import tempfile
from functools import cached_property
from pathlib import Path
from typing import Any

from chaosblink.components.advice import PlaceAdvice
from chaosblink.instances import Instance, PlatformError, Service, Services
from chaosblink.platforms import platform_file
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.agent_client import Agent
from chaosblink.platforms.kubernetes.api import Api
from chaosblink.platforms.kubernetes.described import credentials, entrance, members
from chaosblink.platforms.kubernetes.listing import Listing, Member, ready
from chaosblink.platforms.kubernetes.names import GRANTED
from chaosblink.platforms.kubernetes.target import KubernetesTarget
from chaosblink.platforms.platform_file import Part, Parts
from chaosblink.state import write_private

BY_AGENTS = ("isolate", "kill", "pause", "slow-disk")
RIGHTS = {"pod-delete": "pod-delete", "rolling-restart": "pod-delete", "drain": "drain", "switchover": "hand-over"}
"""The other possible faults, and the value of `allow --also` that each one needs."""
POLICIES = "let the namespace chaosblink pass your NetworkPolicies"
IN_MESH = (
    "the pod has an Istio proxy, whose strict mTLS rejects clients outside the mesh: "
    "add a PeerAuthentication with PERMISSIVE for this port"
)


def refusal(fault: str, granted: list[str]) -> str:
    """Return why a fault is impossible on the platform of a file; empty if it is possible."""
    if fault in BY_AGENTS or RIGHTS.get(fault) in granted:
        return ""
    if fault in RIGHTS:
        return f"{fault} needs more rights: chaosblink allow --also {RIGHTS[fault]}"
    return f"{fault} needs a platform that BlinkChaos has deployed"


class Selected(Listing):
    """The pods that the file's selectors match."""

    def __init__(self, api: Api, parts: Parts) -> None:
        super().__init__(api)
        self._parts = parts

    def _read(self) -> list[Member]:
        return [member for part in self._parts.values() for member in members(self._api, part)]


class DescribedTarget(KubernetesTarget, FileTarget):
    """The pods of a platform file, with the cluster's lease and agents."""

    def __init__(self, api: Api, name: str, parts: Parts, state: Path, private: Path | None = None) -> None:
        """`state` gets the journal of faults. `private` gets the accounts, for all processes of a run."""
        self.api, self.name, self.parts, self.state, self._private = api, name, parts, state, private or state
        self.options, self.settings = os.environ.get("CHAOSBLINK_OPTIONS", ""), parts.given
        self.granted: list[str] = []
        self._listing, self._agents = Selected(api, parts), {}

    @classmethod
    def of(cls, api: Api, name: str, file: Path) -> DescribedTarget:
        """Return the platform of the file that came with this pod."""
        folders = names.KEPT / "described", Path(tempfile.gettempdir()) / "accounts"
        for folder in folders:
            folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        target = cls(api, name, platform_file.read(file), *folders)
        target.granted = file.with_name(GRANTED).read_text().split()
        return target

    def services(self) -> Services:
        return self.use_services(self._first_seen["services"])

    @property
    def copies(self) -> dict[str, int]:
        return dict(self._first_seen["copies"])

    @property
    def namespaces(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(part.namespace for part in self.parts.values()))

    def lacks(self, component: str) -> list[str]:
        """Return a line for each of a component's servers that is missing or not ready."""
        if component not in self.parts:
            return [self.why_absent(component)]
        found = [each for each in self._listing.members() if each.instance.component == component]
        staying = [each for each in found if each.pod and "deletionTimestamp" not in each.pod["metadata"]]
        lines = [f"{each.instance.name} is not ready" for each in staying if each.pod and not ready(each.pod)]
        wanted = self.copies[component]
        return lines if len(staying) >= wanted else [*lines, f"only {len(staying)} of {wanted} servers run"]

    @property
    def advice(self) -> PlaceAdvice:
        """The remedies that are peculiar to a cluster."""
        return PlaceAdvice("its Secret", "the pods of the namespace chaosblink", POLICIES, self._hang_up_cause)

    def cannot(self, fault: str) -> str:
        return refusal(fault, self.granted)

    def agent(self, node: str) -> Agent:
        if node not in self._agents and node not in self.agent_addresses():
            raise PlatformError(f"node {node} has no agent that is ready: run `chaosblink allow` with this file again")
        return super().agent(node)

    @cached_property
    def _first_seen(self) -> dict[str, Any]:
        """The services and the numbers of servers, which only the run's first process reads from the cluster."""
        file = self._private / "description.json"
        if not file.exists():
            services = self.look_up_services(self._service)
            copies = {kind: len(self.instances(kind)) for kind in self.parts}
            write_private(file, json.dumps({"services": services, "copies": copies}).encode())
        return dict(json.loads(file.read_text()))

    def _service(self, part: Part) -> Service:
        values, host = credentials(self.api, part), f"{part.service_name}.{part.namespace}.svc"
        return part.for_clients(values, entrance(self.api, part) if part.service else ("", 0), host, self._private)

    def _hang_up_cause(self, servers: list[Instance]) -> str:
        specs = [(self.member(each).pod or {}).get("spec", {}) for each in servers]
        boxes = [box["name"] for spec in specs for key in ("containers", "initContainers") for box in spec.get(key, ())]
        return IN_MESH if "istio-proxy" in boxes else ""
