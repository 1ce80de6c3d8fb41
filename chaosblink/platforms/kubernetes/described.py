"""Finds the pods, Services and Secrets that a platform file names."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from chaosblink import components
from chaosblink.components.signs import IN_FRONT
from chaosblink.instances import Instance, PlatformError, authority, refuse
from chaosblink.platforms.kubernetes.api import CORE, Api, Away, Json, Missing
from chaosblink.platforms.kubernetes.listing import Member
from chaosblink.platforms.platform_file import Part, Parts


def members(api: Api, part: Part) -> list[Member]:
    """Return the selected pods that have an address and have not ended, sorted by name."""
    found = []
    for pod in sorted(api.pods(part.namespace, part.selector), key=lambda pod: str(pod["metadata"]["name"])):
        if (address := pod["status"].get("podIP")) and pod["status"].get("phase") not in ("Succeeded", "Failed"):
            instance = Instance(pod["metadata"]["name"], part.kind, 0, address, part.port, pod["spec"]["nodeName"])
            found.append(Member(instance, part.namespace, pod, {}, _container(pod, part)))
    return found


def _container(pod: Json, part: Part) -> str:
    boxes = {box["name"]: [one["containerPort"] for one in box.get("ports", [])] for box in pod["spec"]["containers"]}
    servers = [name for name in boxes if not IN_FRONT.search(name)] or list(boxes)
    fit = [part.container] if part.container else [name for name in boxes if part.port in boxes[name]] or servers
    if len(fit) != 1 or fit[0] not in boxes:
        raise PlatformError(f"set {part.kind}.container to the server of {pod['metadata']['name']}: {', '.join(boxes)}")
    return fit[0]


def _service(api: Api, part: Part) -> Json:
    where = f"{CORE}/namespaces/{part.namespace}/services/{part.service_name}"
    try:
        return dict(api.ask(f"get service {part.namespace}/{part.service_name}", where)["spec"])
    except Missing:
        raise PlatformError(f"{part.kind}.service: {part.namespace} has no {part.service_name}; name another") from None


def entrance(api: Api, part: Part) -> tuple[str, int]:
    """Return the address and port of a part's Service; PlatformError if clients cannot use it."""
    service, port = _service(api, part), int(part.service.partition(":")[2])
    if service.get("clusterIP", "None") == "None" or port not in [each["port"] for each in service["ports"]]:
        raise PlatformError(f"{part.kind}.service={part.service}: name a Service with a cluster IP, and its port")
    return service["clusterIP"], port


def credentials(api: Api, part: Part) -> dict[str, str]:
    """Return the values of a part's account, from the file and its Secrets; PlatformError if one is missing."""
    read = {name: _secret(api, part, name) for name in part.secrets}
    named = {}
    for name, (secret, key) in part.sources.items():
        if key not in read[secret]:
            keys = ", ".join(read[secret]) or "none"
            raise PlatformError(f"{part.kind}.keys.{name}: the Secret {secret} has no such key; its keys are {keys}")
        named[name] = read[secret][key]
    held = part.entry.values(part.given, read.get(part.secret, {}), named)
    needed = part.entry.needed(held) if part.secret else ()
    if lacking := [name for name in needed if name not in held]:
        has = list(read[part.secret])
        raise PlatformError(
            f"{part.kind}.secret: {part.namespace}/{part.secret} has {', '.join(has) or 'no keys'}, "
            f"but no {' or '.join(lacking)}; {' and '.join(_remedy(part, name, has) for name in lacking)}"
        )
    return held | {key: _resolved(api, part, key) for key in part.endpoints}


def _resolved(api: Api, part: Part, key: str) -> str:
    """Return the address and port of the Service that one of the product's own settings names."""
    try:
        return authority(*entrance(api, replace(part, service=part.endpoints[key])))
    except Away:
        raise
    except PlatformError as error:
        raise PlatformError(str(error).replace(".service", f".{key}", 1)) from None


def _secret(api: Api, part: Part, name: str) -> dict[str, str]:
    try:
        held = api.secret(part.namespace, name)
    except Missing:
        if name != part.secret:
            raise PlatformError(f"{part.kind}.keys: {part.namespace} has no Secret {name}; name another") from None
        needed = ", ".join(part.entry.account)
        raise PlatformError(f"{part.kind}.secret: create the Secret {part.namespace}/{name} with {needed}") from None
    return {key: value.decode(errors="replace").strip("\r\n") for key, value in held.items()}


def _remedy(part: Part, name: str, has: list[str]) -> str:
    """Return what to add to the file for a value that its Secret does not have under the usual key."""
    other_keys = components.KNOWN[part.kind].signs().other_keys
    likely = [key for key in has if key in other_keys.get(name, ()) or name in key.lower()]
    if not likely and name in part.entry.settings:
        return f"add `{name}: NAME` to the entry"
    return f"add `keys: {{{name}: {(likely or ['KEY'])[0]}}}` to the entry"


def problems(api: Api, parts: Parts) -> Iterator[str]:
    """Yield one line for each thing that the file names and the cluster lacks."""
    for part in parts.values():
        for step in (_find_pods, credentials, _find_service):
            try:
                step(api, part)
            except Away:
                raise
            except PlatformError as error:
                yield str(error)
                if step is _find_pods:  # with a wrong namespace, everything else is missing too
                    break


def _find_pods(api: Api, part: Part) -> None:
    if not members(api, part):
        raise PlatformError(f"{part.kind}: no pod in {part.namespace} has {part.selector}; correct the selector")


def _find_service(api: Api, part: Part) -> None:
    if part.service:
        entrance(api, part)
    if part.service and not part.entry.has_data:  # a store proves this with its data
        wanted = _service(api, part).get("selector", {}).items()
        if not all(one.pod and wanted <= one.pod["metadata"]["labels"].items() for one in members(api, part)):
            raise PlatformError(f"{part.kind}: {part.service} does not lead to all selected pods; correct the selector")


def check(api: Api, parts: Parts) -> None:
    """Raise PlatformError unless the cluster has everything that the file names."""
    refuse(problems(api, parts))
