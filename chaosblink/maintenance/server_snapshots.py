"""Notes each server's process, image and version. Two such snapshots show what the user's maintenance has changed."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any

from chaosblink import components
from chaosblink.clients import stores, workload
from chaosblink.history import MAINTENANCE
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms import Target, in_cluster
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.target import HostsTarget


def snapshot_servers(target: Target) -> dict[str, dict[str, Any]]:
    """Return what each server runs, and since when. A pod may have two servers, so the keys include the component."""
    instances = target.instances()
    with ThreadPoolExecutor(2) as pool:  # more would disturb the clients
        results = pool.map(partial(_snapshot_server, target), instances)
    return {f"{each.component}/{each.name}": facts for each, facts in zip(instances, results, strict=True)}


def _snapshot_server(target: Target, instance: Instance) -> dict[str, Any]:
    """Return one server's process, image and version, as far as they can be read."""
    facts: dict[str, Any] = {}
    with suppress(PlatformError):
        server = target.server(instance) if isinstance(target, HostsTarget) else None
        if life := server.lifetime() if server else target.lifetime(instance):
            facts |= {"pid": life.pid, "started": life.started, "id": life.id.partition("/")[0]}
        if isinstance(server, Container):
            facts["image"] = server.inspect()["Config"].get("Image", "")
        elif in_cluster(target):
            facts["image"] = (target.member(instance).container or {}).get("image", "")
    with suppress(Exception):  # client libraries raise their own types
        facts["version"] = _version(target, instance)
    return facts


def _version(target: Target, instance: Instance) -> str:
    # A platform file's account is no administrator, so we ask a store as our clients do.
    if isinstance(target, FileTarget) and stores.store_class_of(instance.component):
        spec = workload.client_spec(target, MAINTENANCE, target.state, [])
        [name] = [name for name in stores.names_on_platform(spec) if name.partition("-")[0] == instance.component]
        return stores.store_named(spec, name).version(instance)
    version = components.for_target(target, instance.component).version_of(instance)
    return version.removesuffix("not told")  # the placeholder for a server that reports none
