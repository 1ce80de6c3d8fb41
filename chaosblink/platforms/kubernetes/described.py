"""The `Target` for a platform file whose servers are pods, and the checks that the cluster has what the file names.

A platform file is the YAML file in which users describe their servers, with one entry for each component. An entry is a
`Part`. It names a namespace, a label selector for its pods, a Service, and the Secrets with the clients' account. A
`Member` is a server with its pod. `part.written` is what the user wrote, and `part.entry` is what the product declares
about its account. The file's `paths` are HTTP requests to the user's own application. An agent is our pod on each node,
which injects faults.
"""

from __future__ import annotations

import json
import os
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

from chaosblink import components
from chaosblink.components.advice import PlaceAdvice
from chaosblink.components.installers import PROXY_OR_EXPORTER
from chaosblink.components.other_servers import is_other
from chaosblink.instances import Instance, PlatformError, Service, Services, authority, raise_if_any
from chaosblink.platforms import logs
from chaosblink.platforms.file import path_keys, platform_file
from chaosblink.platforms.file.label_selectors import selects
from chaosblink.platforms.file.place_keys import files_in_pod
from chaosblink.platforms.file.platform_file import Part, Parts
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.agent_client import Agent
from chaosblink.platforms.kubernetes.api import CORE, Api, Away, Json, Missing
from chaosblink.platforms.kubernetes.execution import output_of
from chaosblink.platforms.kubernetes.listing import Listing, Member, ready
from chaosblink.platforms.kubernetes.names import GRANTED
from chaosblink.platforms.kubernetes.target import KubernetesTarget, opened
from chaosblink.recording import traits
from chaosblink.system.environment import DESCRIPTION
from chaosblink.system.state import write_private

POLICIES = "let the namespace chaosblink pass your NetworkPolicies"
"""This and the next two texts are advice for the user: on unreachable pods, a Service, and a mesh."""
KEEPS_DEAD_PODS = (
    "includes pods that are not ready, so it may keep sending clients to a dead server; "
    "set its publishNotReadyAddresses to false"
)
IN_MESH = (
    "the pod has an Istio proxy, whose strict mTLS rejects clients outside the mesh: "
    "add a PeerAuthentication with PERMISSIVE for this port"
)


def members(api: Api, part: Part) -> list[Member]:
    """Return the selected pods that have an address and have not ended, sorted by name."""
    selected = []
    for pod in sorted(api.pods(part.namespace, part.selector), key=lambda pod: str(pod["metadata"]["name"])):
        if (address := pod["status"].get("podIP")) and pod["status"].get("phase") not in ("Succeeded", "Failed"):
            name = pod["metadata"]["name"]
            node = pod["spec"]["nodeName"]
            instance = Instance(name, part.kind, ordinal=0, address=address, port=part.port, node=node)
            selected.append(Member(instance, part.namespace, pod, workload={}, box=_container(pod, part)))
    return selected


def _container(pod: Json, part: Part) -> str:
    """Return the name of the server's container: the one that the file names, or else the one with its port."""
    ports_by_container = {
        container["name"]: [one["containerPort"] for one in container.get("ports", [])]
        for container in pod["spec"]["containers"]
    }
    with_port = [name for name, ports in ports_by_container.items() if part.port in ports]
    # A proxy or exporter is a sidecar, unless the entry is one of the user's further servers, which may be proxies.
    no_sidecars = [name for name in ports_by_container if is_other(part.kind) or not PROXY_OR_EXPORTER.search(name)]
    candidates = [part.container] if part.container else (with_port or no_sidecars or list(ports_by_container))
    if len(candidates) != 1 or candidates[0] not in ports_by_container:
        raise PlatformError(
            f"set {part.kind}.container to the server of {pod['metadata']['name']}: {', '.join(ports_by_container)}"
        )
    return candidates[0]


def _service(api: Api, part: Part) -> Json:
    where = f"{CORE}/namespaces/{part.namespace}/services/{part.service_name}"
    try:
        return dict(api.ask(f"get service {part.namespace}/{part.service_name}", where)["spec"])
    except Missing:
        raise PlatformError(f"{part.kind}.service: {part.namespace} has no {part.service_name}; name another") from None


def entrance(api: Api, part: Part) -> tuple[str, int]:
    """Return the address and port of a part's Service; PlatformError if clients cannot use it."""
    service = _service(api, part)
    port = int(part.service.partition(":")[2])
    is_headless = service.get("clusterIP", "None") == "None"
    if is_headless or port not in [each["port"] for each in service["ports"]]:
        raise PlatformError(f"{part.kind}.service={part.service}: name a Service with a cluster IP, and its port")
    return service["clusterIP"], port


def credentials(api: Api, part: Part) -> dict[str, str]:
    """Return the values of a part's account, from the file, its Secrets and its pods; PlatformError if any lacks."""
    secrets = {name: content for name in part.secrets if (content := _read_secret(api, part, name)) is not None}
    raise_if_any(_missing_secrets(api, part, secrets))
    named = {name: secrets[secret][key] for name, (secret, key) in part.sources.items()}
    files = {name: _read_file_in_pod(api, part, name, path) for name, path in files_in_pod(part.written).items()}
    values = part.entry.values(part.written, secrets.get(part.secret, {}), named | files)
    needed = part.entry.needed(values) if part.secret or files else ()
    if lacking := [name for name in needed if name not in values]:
        if not part.secret:
            raise PlatformError(f"{part.kind}: its account has no {' or '.join(lacking)}; add a `secret` with that")
        keys = list(secrets[part.secret])
        raise PlatformError(
            f"{part.kind}.secret: {part.namespace}/{part.secret} has {', '.join(keys) or 'no keys'}, "
            f"but no {' or '.join(lacking)}; {' and '.join(_remedy(part, name, keys) for name in lacking)}"
        )
    return values | {key: _address_of_setting(api, part, key) for key in part.endpoints}


def _address_of_setting(api: Api, part: Part, key: str) -> str:
    """Return the address and port of the Service that one of the product's own settings names."""
    try:
        return authority(*entrance(api, replace(part, service=part.endpoints[key])))
    except Away:
        raise
    except PlatformError as error:
        raise PlatformError(str(error).replace(".service", f".{key}", 1)) from None  # name the right key


def _read_secret(api: Api, part: Part, name: str) -> dict[str, str] | None:
    try:
        content = api.secret(part.namespace, name)
    except Missing:
        return None
    return {key: value.decode(errors="replace").strip("\r\n") for key, value in content.items()}


def _missing_secrets(api: Api, part: Part, secrets: dict[str, dict[str, str]]) -> Iterator[str]:
    """Yield a line for each Secret of a part that was not found, and for each key that one of the others lacks."""
    for name in (each for each in part.secrets if each not in secrets):
        if name == part.secret:
            wanted = ", ".join(_keys_of_new_secret(api, part))
            yield f"{part.kind}.secret: create the Secret {part.namespace}/{name} with {wanted}"
        else:
            yield f"{part.kind}.keys: {part.namespace} has no Secret {name}; name another"
    for name, (secret, key) in part.sources.items():
        if secret in secrets and key not in secrets[secret]:
            keys = ", ".join(secrets[secret]) or "none"
            yield f"{part.kind}.keys.{name}: the Secret {secret} has no such key; its keys are {keys}"


def _keys_of_new_secret(api: Api, part: Part) -> tuple[str, ...]:
    """Return the keys that the user must put into a new Secret.

    Unless the entry's settings decide that, the operator or chart that installed the pods may demand further keys.
    """
    needed = part.entry.needed(part.written)
    if needed != part.entry.account:
        return needed
    known_installers = components.KNOWN[part.kind].signs().installers
    installers = [each for each in known_installers if each.selector and each.extra_account_keys]
    pods = api.pods(part.namespace, part.selector) if installers else []
    for installer in installers:
        if pods and selects(installer.selector, pods[0]["metadata"].get("labels", {})):
            return needed + installer.extra_account_keys
    return needed


def _read_file_in_pod(api: Api, part: Part, name: str, path: str) -> str:
    """Return a file of the first server's container that has it, such as one that Vault's agent has injected."""
    why = "no pod runs"
    for member in members(api, part):
        try:
            return output_of(api, (member.namespace, member.instance.name, member.box), ["cat", path]).strip("\r\n")
        except PlatformError as error:
            why = str(error)
    raise PlatformError(f"{part.kind}.keys.{name}: {path} cannot be read ({why}); name another file, or a Secret")


def _read_header_secret(api: Api, parts: Parts, key_in_file: str, source: str) -> str:
    """Return the value of `secret:NAME/KEY`, which the file has under `key_in_file`."""
    namespace, name, key = path_keys.in_secret(source, parts.namespaces[0])
    try:
        content = api.secret(namespace, name)
    except Missing:
        raise PlatformError(f"{key_in_file}: {namespace} has no Secret {name}; create it, or name another") from None
    if key not in content:
        raise PlatformError(
            f"{key_in_file}: the Secret {name} has no key {key}; its keys are {', '.join(content) or 'none'}"
        )
    return content[key].decode(errors="replace")


def _remedy(part: Part, name: str, keys: list[str]) -> str:
    """Return what to add to the file for a value that its Secret does not have under the usual key."""
    other_keys = components.KNOWN[part.kind].signs().other_keys  # the names that common charts use instead
    likely = [key for key in keys if key in other_keys.get(name, ()) or name in key.lower()]
    if not likely and name in part.entry.settings:
        return f"add `{name}: NAME` to the entry"
    return f"add `keys: {{{name}: {(likely or ['KEY'])[0]}}}` to the entry"


def problems(api: Api, parts: Parts) -> Iterator[str]:
    """Yield one line for each thing that the file names and the cluster lacks."""
    yield from problems_of_parts(api, parts, credentials, _check_service)
    for source in path_keys.sources(parts.paths):
        try:
            _read_header_secret(api, parts, "paths", source)
        except Away:
            raise
        except PlatformError as error:
            yield str(error)


def problems_of_parts(api: Api, parts: Parts, *steps: Callable[[Api, Part], object]) -> Iterator[str]:
    """Yield why a part has no pods, or else the error of each step."""
    for part in parts.values():
        for step in (_check_pods, *steps):
            try:
                step(api, part)
            except Away:
                raise
            except PlatformError as error:
                yield str(error)
                if step is _check_pods:  # with a wrong namespace, everything else is missing too
                    break


def _check_pods(api: Api, part: Part) -> None:
    if not members(api, part):
        raise PlatformError(f"{part.kind}: no pod in {part.namespace} has {part.selector}; correct the selector")


def _check_service(api: Api, part: Part) -> None:
    if part.service:
        entrance(api, part)
    # Check that the Service leads to the selected pods. For a server with data, a write that arrives proves that later.
    if part.service and not part.entry.has_data:
        wanted = _service(api, part).get("selector", {}).items()
        if not all(one.pod and wanted <= one.pod["metadata"]["labels"].items() for one in members(api, part)):
            raise PlatformError(f"{part.kind}: {part.service} does not lead to all selected pods; correct the selector")


def check(api: Api, parts: Parts) -> None:
    """Raise PlatformError unless the cluster has everything that the file names."""
    raise_if_any(problems(api, parts))


def refusal(fault: str, granted: list[str]) -> str:
    """Return why a fault is impossible on the platform of a file; empty if it is possible."""
    if right := traits.rights().get(fault):
        return "" if right in granted else f"{fault} needs more rights: chaosblink allow --also {right}"
    if fault in traits.of_agents():
        return ""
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
        self.api = api
        self.name = name
        self.parts = parts
        self.state = state
        self._private = private or state
        self.options = os.environ.get("CHAOSBLINK_OPTIONS", "")
        self.settings = path_keys.without_header_values(parts.content)
        self.granted: list[str] = []
        """The further rights that the user has granted with `chaosblink allow --also`."""
        self._listing = Selected(api, parts)
        self._agents = {}

    @classmethod
    def of(cls, api: Api, name: str, file: Path) -> DescribedTarget:
        """Return the platform of the file that came with this pod."""
        state = names.KEPT / "described"  # on the persistent volume
        private = Path(tempfile.gettempdir()) / "accounts"
        for folder in (state, private):
            folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        target = cls(api, name, platform_file.read(file), state, private)
        target.granted = file.with_name(GRANTED).read_text().split()
        return target

    def services(self) -> Services:
        return self.use_services(self._first_seen["services"])

    def annotations(self, server: Instance) -> dict[str, str]:
        """Return the annotations of a server's pod."""
        return self.member(server).annotations

    @property
    def copies(self) -> dict[str, int]:
        return dict(self._first_seen["copies"])

    @property
    def namespaces(self) -> tuple[str, ...]:
        return tuple(self.parts.namespaces)

    def lacks(self, component: str) -> list[str]:
        """Return a line for each of a component's servers that is missing or not ready."""
        if component not in self.parts:
            return [self.why_absent(component)]
        pods = [each for each in self._listing.members() if each.instance.component == component]
        staying = [each for each in pods if each.pod and "deletionTimestamp" not in each.pod["metadata"]]
        lines = [f"{each.instance.name} is not ready" for each in staying if each.pod and not ready(each.pod)]
        wanted = self.copies[component]
        return lines if len(staying) >= wanted else [*lines, f"only {len(staying)} of {wanted} servers run"]

    @property
    def advice(self) -> PlaceAdvice:
        """The remedies that are peculiar to a cluster."""
        clients = "the pods of the namespace chaosblink"
        return PlaceAdvice("its Secret", clients, POLICIES, self._hang_up_cause, self._warnings)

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
            copies = {component: len(self.instances(component)) for component in self.parts}
            write_private(file, json.dumps({"services": services, "copies": copies}).encode())
        return dict(json.loads(file.read_text()))

    def _service(self, part: Part) -> Service:
        values = credentials(self.api, part)
        address = entrance(self.api, part) if part.service else ("", 0)
        return part.for_clients(values, address, f"{part.service_name}.{part.namespace}.svc", self._private)

    def _header_secret(self, key: str, source: str) -> str:
        return _read_header_secret(self.api, self.parts, key, source)

    def _raw_log(self, instance: Instance, after: float) -> str:
        return self._pod_log(instance, after, limitBytes=logs.READ, timestamps="true")

    def _warnings(self, component: str) -> list[str]:
        part = self.parts[component]
        if part.service and _service(self.api, part).get("publishNotReadyAddresses"):
            return [f"{component}: the Service {part.service_name} {KEEPS_DEAD_PODS}"]
        return []

    def _hang_up_cause(self, servers: list[Instance]) -> str:
        """Return advice for servers that close our connections at once, if a service mesh may be the cause."""
        specs = [(self.member(each).pod or {}).get("spec", {}) for each in servers]
        containers = [
            container["name"]
            for spec in specs
            for key in ("containers", "initContainers")
            for container in spec.get(key, ())
        ]
        return IN_MESH if "istio-proxy" in containers else ""


def open_cluster(name: str) -> KubernetesTarget:
    """Return the platform of the file that came with this pod; the user's own command has checked the rights."""
    return opened(name, lambda api: DescribedTarget.of(api, name, Path(os.environ[DESCRIPTION])))
