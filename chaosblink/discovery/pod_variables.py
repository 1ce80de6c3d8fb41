"""Follows a container's environment variables and mounts to their sources, in the JSON of its pod.

`chaosblink describe` finds the Secret with a server's password in this way. Only the names and keys of Secrets are
used, never their values. `names` are always the variables that may hold one value, the preferred one first.
"""

from __future__ import annotations

from pathlib import PurePosixPath
from typing import NamedTuple

from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.recognition import signs_by_kind
from chaosblink.platforms.kubernetes.api import Json


class SecretKey(NamedTuple):
    """A key of a Secret."""

    secret: str
    key: str


def source_of_variables(group: PodGroup, container: Json, names: tuple[str, ...]) -> SecretKey | str | None:
    """Return the source of the first of these variables that a container has: a Secret's key, or plain text."""
    env = {variable["name"]: variable for variable in container.get("env") or []}
    env_from = [source for source in container.get("envFrom") or [] if "secretRef" in source]
    for name in names:
        variable = env.get(name, {})
        if reference := (variable.get("valueFrom") or {}).get("secretKeyRef"):
            return SecretKey(reference["name"], reference["key"])
        value = variable.get("value")
        if value and "$(" not in value:  # we do not expand references to other variables
            # The value may be the path of a file that is mounted from a Secret.
            return _mounted_key(group.pods[0], container, PurePosixPath(value)) or str(value)
        for source in env_from:
            secret = source["secretRef"]["name"]
            key = name.removeprefix(source.get("prefix", ""))
            if key in (group.in_namespace.secrets or {}).get(secret, []):
                return SecretKey(secret, key)
    return None


def injected_file(pod: Json, container: Json, names: tuple[str, ...]) -> str:
    """Return the file that an agent injects for one of these variables; empty if there is none.

    Such a file takes precedence over a Secret, as in the start scripts of Bitnami's images.
    """
    annotations = pod["metadata"].get("annotations") or {}
    # A product with such an agent (a secret manager) can tell its files from the pod's annotations.
    files = [file for signs in signs_by_kind().values() for file in signs.injected_files(annotations)]
    env = {variable["name"]: variable.get("value") for variable in container.get("env") or []}
    values = [env.get(name) for name in names]
    pointed_to = [file for file in files if str(file) in values]
    if pointed_to:
        return str(pointed_to[0])
    is_main_container = container is pod["spec"]["containers"][0]  # a sidecar may have another password
    named_like_variable = [file for file in files if file.name in names]
    return str(named_like_variable[0]) if named_like_variable and is_main_container else ""


def _mounted_key(pod: Json, container: Json, file: PurePosixPath) -> SecretKey | None:
    """Return the Secret's key that a container sees as this file."""
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or []}
    mounts = [mount for mount in container.get("volumeMounts") or [] if file.is_relative_to(mount["mountPath"])]
    if not mounts:
        return None
    innermost = max(mounts, key=lambda mount: len(mount["mountPath"]))
    path_in_volume = str(innermost.get("subPath", "") / file.relative_to(innermost["mountPath"]))
    volume = volumes[innermost["name"]]
    sources = [volume, *volume.get("projected", {}).get("sources", [])]
    for secret in [source["secret"] for source in sources if "secret" in source]:
        if secret.get("items"):
            keys = [item["key"] for item in secret["items"] if item["path"] == path_in_volume]
        else:  # each key is a file of the same name
            keys = [path_in_volume]
        if keys:
            return SecretKey(secret.get("secretName") or secret["name"], keys[0])  # a projected volume says `name`
    return None


def probed_host(container: Json) -> str:
    """Return the Host header of a container's readiness probe."""
    headers = container.get("readinessProbe", {}).get("httpGet", {}).get("httpHeaders") or []
    return next((each["value"] for each in headers if each["name"] == "Host"), "")


def mounted_paths(pod: Json, container: Json) -> tuple[PurePosixPath, ...]:
    """Return the paths that the pod's definition mounts into a container."""
    volumes = {each["name"]: each for each in pod["spec"].get("volumes") or []}
    files = []
    for mount in container.get("volumeMounts") or []:
        mount_path = PurePosixPath(mount["mountPath"])
        volume = volumes.get(mount["name"], {})
        items = (volume.get("configMap") or volume.get("secret") or {}).get("items") or []
        files += [mount_path, *(mount_path / item["path"] for item in items)]
    return tuple(files)
