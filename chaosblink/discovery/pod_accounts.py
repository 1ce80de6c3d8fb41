"""Proposes the Secret with which our clients can log in to servers in pods, for `chaosblink describe`.

It follows the variables and mounts of the server's container to their Secrets, and knows how common operators name
theirs. An *account* is the values that a login needs, such as `username` and `password`. Only the names and keys of
Secrets are used, never their values.
"""

from __future__ import annotations

from fnmatch import fnmatchcase
from pathlib import PurePosixPath
from typing import Any, NamedTuple

from chaosblink import components
from chaosblink.components.entry import CA
from chaosblink.components.installers import Variables
from chaosblink.components.signs import ContainerFacts
from chaosblink.discovery.labels import labels
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.recognition import signs_by_kind
from chaosblink.platforms.kubernetes.api import Json

Entry = dict[str, Any]
"""Keys of a platform file's entry."""
Notes = dict[str, str]
"""A comment for each of those keys."""


class Key(NamedTuple):
    """A key of a Secret."""

    secret: str
    key: str


def proposal(group: PodGroup, container: Json, service: str) -> tuple[Entry, Notes]:
    """Return the keys of an entry that say how to log in to the server in a container, and comments on them."""
    variables = group.signs.variables_of(group.installer, group.kind)
    declared = components.entry_of(group.kind)
    account = (*declared.account, *declared.optional_account)
    files = {
        name: file for name in account if (file := _injected_file(group.pods[0], container, variables.get(name, ())))
    }
    others = {name: names for name, names in variables.items() if name not in files}
    sources = {name: value for name, names in others.items() if (value := _source_of(group, container, names))}
    held = {name: value for name, value in sources.items() if isinstance(value, Key)}
    plain = {name: value for name, value in sources.items() if isinstance(value, str)}
    secret, note = ("", "") if "password" in files else _choose_secret(group, container, held)
    entry: Entry = {"secret": secret} if secret else {}
    notes = {"secret": "; ".join(filter(None, (note, group.installer.account_comment)))}
    wanted = [name for name in held if name in account]
    keys = {name: held[name].key if held[name].secret == secret else "/".join(held[name]) for name in wanted}
    if keys := {name: key for name, key in keys.items() if key != name} | files:
        entry["keys"], notes["keys"] = keys, "an agent injects these files into the pods" if files else ""
    name, _, port = service.partition(":")
    inside = f"{name or 'service'}.{group.namespace}.svc:{port or 80}"
    facts = ContainerFacts(
        group.installer,
        group.port,
        plain,
        [*held, *files],
        inside,
        _probed_host(container),
        _files(group.pods[0], container),
    )
    for key, guess in group.signs.settings(facts).items():
        entry[key], notes[key] = guess
    if CA not in facts.account_keys and group.signs.uses_tls(facts):
        notes["secret"] += "; add ca.crt, because the servers use TLS"
    return entry, notes


def _choose_secret(group: PodGroup, container: Json, held: dict[str, Key]) -> tuple[str, str]:
    """Return the name of the Secret with the account, and a comment for the user.

    `held` has the account's values that the container's variables take from Secrets. The chosen Secret's keys are added
    to it.
    """
    declared, signs, existing = components.entry_of(group.kind), group.signs, group.around.secrets
    needed = declared.account
    if "password" in held and not group.installer.secret_patterns:
        maybe = f"a guess: remove secret and keys if the {components.KNOWN[group.kind].title}s need no password"
        return held["password"].secret, maybe if signs.usually_has_no_account else ""
    name = labels(group.pods[0]).get((*group.installer.installation_labels, "")[0], "")
    patterns = [pattern.format(name=name) for pattern in group.installer.secret_patterns]
    if existing is None and patterns and "*" not in patterns[0]:
        return patterns[0], "a guess: you may not list Secrets"
    own = f"chaosblink-{group.kind}"
    loaded = [each["secretRef"]["name"] for each in container.get("envFrom") or [] if "secretRef" in each]
    for pattern in (*patterns, own, *(loaded if signs.loads_its_account else ())):
        fitting = {
            each: _keys(each, keys, needed, signs.other_keys)
            for each, keys in (existing or {}).items()
            if fnmatchcase(each, pattern)
        }
        fitting = {each: keys for each, keys in fitting.items() if set(needed) - set(declared.settings) <= set(keys)}
        if ranked := sorted(fitting, key=lambda each: (-len(fitting[each]), each)):
            held |= fitting[ranked[0]]
            if len(ranked) > 1:
                return ranked[0], f"a guess: there is also {', '.join(ranked[1:])}"
            return ranked[0], "a guess: the servers load it" if pattern in loaded else ""
    if "password" in held:
        return held["password"].secret, ""
    if signs.usually_has_no_account or not needed or (group.installer.name and not declared.needs_account):
        return "", ""
    remove = "" if declared.needs_account else ", or remove this line if there is none"
    return (
        own,
        f"a Secret with {', '.join((*needed, *group.installer.extra_account_keys))}: create it, or name yours{remove}",
    )


def _keys(secret: str, keys: list[str], needed: tuple[str, ...], other_keys: Variables) -> dict[str, Key]:
    """Return the key of a Secret for each needed value that it has, under its usual name or another."""
    candidates = {name: [key for key in (name, *other_keys.get(name, ())) if key in keys] for name in needed}
    return {name: Key(secret, fitting[0]) for name, fitting in candidates.items() if fitting}


def _source_of(group: PodGroup, container: Json, names: tuple[str, ...]) -> Key | str | None:
    """Return the source of the first of these variables that a container has: a Secret's key, or plain text."""
    variables = {each["name"]: each for each in container.get("env") or []}
    for name in names:
        if source := (variables.get(name, {}).get("valueFrom") or {}).get("secretKeyRef"):
            return Key(source["name"], source["key"])
        if (value := variables.get(name, {}).get("value")) and "$(" not in value:
            return _mounted_key(group.pods[0], container, PurePosixPath(value)) or str(value)
        for loaded in (each for each in container.get("envFrom") or [] if "secretRef" in each):
            secret, key = loaded["secretRef"]["name"], name.removeprefix(loaded.get("prefix", ""))
            if key in (group.around.secrets or {}).get(secret, []):
                return Key(secret, key)
    return None


def _injected_file(pod: Json, container: Json, names: tuple[str, ...]) -> str:
    """Return the injected file that one of these variables names, or else one that is named like them.

    It goes before a Secret, as in the start scripts of Bitnami's images.
    """
    annotations = pod["metadata"].get("annotations") or {}
    files = [file for signs in signs_by_kind().values() for file in signs.injected_files(annotations)]
    values = {each["name"]: each.get("value") for each in container.get("env") or []}
    named = [file for file in files if str(file) in map(values.get, names)]
    is_first = container is pod["spec"]["containers"][0]  # a sidecar, such as a Sentinel, may have another password
    alike = [file for file in files if file.name in names and is_first]
    return str(next(iter(named or alike), ""))


def _mounted_key(pod: Json, container: Json, file: PurePosixPath) -> Key | None:
    """Return the Secret's key that a container sees as this file."""
    volumes = {each["name"]: each for each in pod["spec"].get("volumes") or []}
    mounts = [each for each in container.get("volumeMounts") or [] if file.is_relative_to(each["mountPath"])]
    if not mounts:
        return None
    mount = max(mounts, key=lambda each: len(each["mountPath"]))
    inside, volume = str(mount.get("subPath", "") / file.relative_to(mount["mountPath"])), volumes[mount["name"]]
    sources = [each["secret"] for each in (volume, *volume.get("projected", {}).get("sources", [])) if "secret" in each]
    for source in sources:
        keys = [item["key"] for item in source["items"] if item["path"] == inside] if source.get("items") else [inside]
        if keys:
            return Key(source.get("secretName") or source["name"], keys[0])
    return None


def _probed_host(container: Json) -> str:
    """Return the Host header of a container's readiness probe."""
    headers = container.get("readinessProbe", {}).get("httpGet", {}).get("httpHeaders") or []
    return next((each["value"] for each in headers if each["name"] == "Host"), "")


def _files(pod: Json, container: Json) -> tuple[PurePosixPath, ...]:
    """Return the paths that the pod's definition mounts into a container."""
    volumes = {each["name"]: each for each in pod["spec"].get("volumes") or []}
    files = []
    for mount in container.get("volumeMounts") or []:
        place, volume = PurePosixPath(mount["mountPath"]), volumes.get(mount["name"], {})
        items = (volume.get("configMap") or volume.get("secret") or {}).get("items") or []
        files += [place, *(place / item["path"] for item in items)]
    return tuple(files)
