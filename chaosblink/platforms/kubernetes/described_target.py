"""The Target of a platform file: its pods as instances, and its Services and Secrets as services."""

from __future__ import annotations

import json
import os
import tempfile
from dataclasses import asdict, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from chaosblink.components import KNOWN
from chaosblink.components.tls import BY_ADDRESS, CLIENT_CERTIFICATE, TRUSTED_CA
from chaosblink.history import OWN_PATH
from chaosblink.instances import Instance, PlatformError, Service, Services
from chaosblink.platforms import platform_file
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.agent_client import Agent
from chaosblink.platforms.kubernetes.api import Api
from chaosblink.platforms.kubernetes.described import credentials, entrance, members
from chaosblink.platforms.kubernetes.listing import Listing, Member, ready
from chaosblink.platforms.kubernetes.target import KubernetesTarget
from chaosblink.platforms.platform_file import IN_THE_FILE, Part, Parts
from chaosblink.state import write_private

TABLES = "chaosblink_scratch_"
BY_AGENTS = ("isolate", "kill", "pause", "slow-disk")
RIGHTS = {"pod-delete": "pod-delete", "rolling-restart": "pod-delete", "drain": "drain", "switchover": "hand-over"}
"""The other possible faults, and the value of `allow --also` that each one needs."""
GRANTED = "granted"
"""The file beside the platform file in a run's pod that lists those values."""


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


class DescribedTarget(KubernetesTarget):
    """The pods of a platform file, with the cluster's lease and agents."""

    ours = False
    component_classes = KNOWN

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
        """Return the services, and let this process and its children use Redis's certificates."""
        found = {name: Service(**service) for name, service in self._first_seen["services"].items()}
        cache = found.get("redis", Service())
        own = cache.files.get("certificate", "")
        os.environ.update({TRUSTED_CA: cache.ca_file, BY_ADDRESS: "yes", CLIENT_CERTIFICATE: own})
        return found

    @property
    def copies(self) -> dict[str, int]:
        """The number of each component's servers when the run began."""
        return dict(self._first_seen["copies"])

    @property
    def namespaces(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(part.namespace for part in self.parts.values()))

    def lacks(self, component: str) -> list[str]:
        """Return a line for each of a component's servers that is missing or not ready."""
        if component not in self.parts:
            return [f"the platform file describes no {component}"]
        found = [each for each in self._listing.members() if each.instance.component == component]
        staying = [each for each in found if each.pod and "deletionTimestamp" not in each.pod["metadata"]]
        lines = [f"{each.instance.name} is not ready" for each in staying if each.pod and not ready(each.pod)]
        wanted = self.copies[component]
        return lines + [f"only {len(staying)} of {wanted} servers run"] * (len(staying) < wanted)

    def cannot(self, fault: str) -> str:
        return refusal(fault, self.granted)

    def log(self, instance: Instance, after: float = 0) -> str:  # noqa: ARG002
        """Return nothing: the logs of other people's servers may contain their secrets."""
        return ""

    def agent(self, node: str) -> Agent:
        if node not in self._agents and node not in self.agent_addresses():
            raise PlatformError(f"node {node} has no agent that is ready: run `chaosblink allow` with this file again")
        return super().agent(node)

    def pod_reference(self, instance: Instance) -> dict[str, str]:
        return super().pod_reference(instance) | {"container": self.member(instance).box}

    @cached_property
    def _first_seen(self) -> dict[str, Any]:
        """The services and the numbers of servers, which only the run's first process reads from the cluster."""
        file = self._private / "description.json"
        if not file.exists():
            found = {kind: self._service(part) for kind, part in self.parts.items()}
            if "pooler" in found:
                found["pooler"] = replace(found["postgresql"], address="", port=0)
            for name, path in self.parts.paths.items():
                found[OWN_PATH + name] = Service(settings={key: str(value) for key, value in path.items()})
            copies = {kind: len(self.instances(kind)) for kind in self.parts}
            services = {name: asdict(service) for name, service in found.items()}
            write_private(file, json.dumps({"services": services, "copies": copies}).encode())
        return dict(json.loads(file.read_text()))

    def _service(self, part: Part) -> Service:
        held = {"password": ""} | credentials(self.api, part)
        host = part.host or f"{part.service_name}.{part.namespace}.svc"
        settings = {name: held[name] for name in IN_THE_FILE if name in held and part.kind != "identity"}
        settings |= {"master": part.master, "mount": part.mount, "host": host, "issuer": part.issuer}
        settings |= {"hand_over": part.hand_over}
        settings |= {"tables": TABLES, "sslmode": "verify-ca" if "ca.crt" in held else "prefer"}
        secret = held | {"account": json.dumps(held)}
        if "token" in held:  # a client would quote a token with white space in its error
            secret["token"] = "".join(held["token"].split())
        if {"tls.crt", "tls.key"} <= held.keys():
            secret["certificate"] = f"{held['tls.crt']}\n{held['tls.key']}\n"
        files = {name: str(self._private / f"{part.kind}-{name}") for name in secret if name not in settings}
        for name, file in files.items():
            write_private(Path(file), secret[name].encode())
        return Service(*(entrance(self.api, part) if part.service else ("", 0)), settings, files)
