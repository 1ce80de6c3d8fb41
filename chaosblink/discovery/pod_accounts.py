"""Proposes the Secret with which our clients can log in to servers in pods, for `chaosblink describe`.

The result goes into the servers' *entry* of the platform file, the YAML that `describe` prints. An *account* is the
values that a login needs, such as `username` and `password`. We follow the variables and mounts of the server's
container to their Secrets. The product's `Signs` know those variables, and the *installer* (the chart or operator that
made the pods) knows how its Secrets are named. Only the names and keys of Secrets are used, never their values.
"""

from __future__ import annotations

from fnmatch import fnmatchcase
from pathlib import PurePosixPath
from typing import Any, NamedTuple

from chaosblink import components
from chaosblink.components.entry import CA_CERT_KEY
from chaosblink.components.installers import Variables
from chaosblink.components.signs import ContainerFacts
from chaosblink.discovery.labels import labels_of
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.recognition import signs_by_kind
from chaosblink.platforms.kubernetes.api import Json

Entry = dict[str, Any]
"""Keys of a platform file's entry."""
Notes = dict[str, str]
"""A comment for each of those keys."""


class SecretKey(NamedTuple):
    """A key of a Secret."""

    secret: str
    key: str


def propose_account(group: PodGroup, container: Json, service: str) -> tuple[Entry, Notes]:
    """Return the keys of an entry that say how to log in to the server in a container, and comments on them.

    `service` is the `name:port` of the Service that clients use, or empty.
    """
    schema = components.entry_class(group.kind)
    account = (*schema.account, *schema.optional_account)
    injected, in_secrets, plain = _find_values(group, container, account)
    secret, secret_note = ("", "") if "password" in injected else _choose_secret(group, container, in_secrets)
    entry: Entry = {"secret": secret} if secret else {}
    notes = {"secret": "; ".join(filter(None, (secret_note, group.installer.account_comment)))}

    # `keys` lists the values that the chosen Secret does not have under their usual name.
    keys = {}
    for name, source in in_secrets.items():
        reference = source.key if source.secret == secret else f"{source.secret}/{source.key}"
        if name in account and reference != name:
            keys[name] = reference
    keys |= injected
    if keys:
        entry["keys"] = keys
        notes["keys"] = "an agent injects these files into the pods" if injected else ""

    service_name, _, service_port = service.partition(":")
    facts = ContainerFacts(
        installer=group.installer,
        port=group.port,
        plain_values=plain,
        account_keys=[*in_secrets, *injected],
        service=f"{service_name or 'service'}.{group.namespace}.svc:{service_port or 80}",
        probed_host=_probed_host(container),
        files=_files(group.pods[0], container),
    )
    for key, guess in group.signs.settings(facts).items():
        entry[key] = guess.value
        notes[key] = guess.comment
    if CA_CERT_KEY not in facts.account_keys and group.signs.uses_tls(facts):
        notes["secret"] += "; add ca.crt, because the servers use TLS"
    return entry, notes


class _Values(NamedTuple):
    """Where a container gets the values that clients need, each by a name such as `password`."""

    injected: dict[str, str]
    """The paths of files that a secret manager's agent puts into the pod."""
    in_secrets: dict[str, SecretKey]
    plain: dict[str, str]


def _find_values(group: PodGroup, container: Json, account: tuple[str, ...]) -> _Values:
    """Follow the container's variables to their sources."""
    variables = group.signs.variables_of(group.installer, group.kind)
    values = _Values(injected={}, in_secrets={}, plain={})
    for name in account:
        if file := _injected_file(group.pods[0], container, variables.get(name, ())):
            values.injected[name] = file
    for name, variable_names in variables.items():
        if name in values.injected:
            continue
        source = _source_of(group, container, variable_names)
        if isinstance(source, SecretKey):
            values.in_secrets[name] = source
        elif source:
            values.plain[name] = source
    return values


def _choose_secret(group: PodGroup, container: Json, in_secrets: dict[str, SecretKey]) -> tuple[str, str]:
    """Return the name of the Secret with the account (empty if none is needed), and a comment for the user.

    `in_secrets` has the values that the container's variables take from Secrets. A Secret that is found by its name
    adds its keys to that.
    """
    schema = components.entry_class(group.kind)
    signs = group.signs
    if "password" in in_secrets and not group.installer.secret_patterns:
        doubt = (
            f"a guess: remove secret and keys if the {components.SERVER_CLASSES[group.kind].title}s need no password"
        )
        return in_secrets["password"].secret, doubt if signs.usually_has_no_account else ""

    installers_patterns = _installers_secret_patterns(group)
    may_list_secrets = group.around.secrets is not None
    if not may_list_secrets and installers_patterns and "*" not in installers_patterns[0]:
        return installers_patterns[0], "a guess: you may not list Secrets"

    our_name = f"chaosblink-{group.kind}"  # the name that we propose below, so the user may have created it
    env_from = [source["secretRef"]["name"] for source in container.get("envFrom") or [] if "secretRef" in source]
    for pattern in (*installers_patterns, our_name, *(env_from if signs.loads_its_account else ())):
        if candidates := _secrets_with_account(group, pattern):
            best, *others = sorted(candidates, key=lambda name: (-len(candidates[name]), name))  # most keys first
            in_secrets |= candidates[best]
            if others:
                return best, f"a guess: there is also {', '.join(others)}"
            return best, "a guess: the servers load it" if pattern in env_from else ""

    if "password" in in_secrets:
        return in_secrets["password"].secret, ""
    installer_made_none = group.installer.name and not schema.needs_account
    if signs.usually_has_no_account or not schema.account or installer_made_none:
        return "", ""
    needed_keys = ", ".join((*schema.account, *group.installer.extra_account_keys))
    or_remove = "" if schema.needs_account else ", or remove this line if there is none"
    return our_name, f"a Secret with {needed_keys}: create it, or name yours{or_remove}"


def _installers_secret_patterns(group: PodGroup) -> list[str]:
    """Return the globs for the names that the installer gives this installation's Secrets, the best first."""
    label_keys = group.installer.installation_labels
    installation = labels_of(group.pods[0]).get(label_keys[0], "") if label_keys else ""
    return [pattern.format(name=installation) for pattern in group.installer.secret_patterns]


def _secrets_with_account(group: PodGroup, pattern: str) -> dict[str, dict[str, SecretKey]]:
    """Return the Secrets whose names match a glob and that have a whole account, each with its key for each value."""
    schema = components.entry_class(group.kind)
    required = set(schema.account) - set(schema.settings)  # a setting, such as `username`, can be written in the file
    candidates = {}
    for secret, keys in (group.around.secrets or {}).items():
        if fnmatchcase(secret, pattern):
            account_keys = _keys(secret, keys, schema.account, group.signs.other_keys)
            if required <= set(account_keys):
                candidates[secret] = account_keys
    return candidates


def _keys(secret: str, keys: list[str], needed: tuple[str, ...], other_keys: Variables) -> dict[str, SecretKey]:
    """Return the key of a Secret for each needed value that it has, under its usual name or another."""
    candidates = {name: [key for key in (name, *other_keys.get(name, ())) if key in keys] for name in needed}
    return {name: SecretKey(secret, fitting[0]) for name, fitting in candidates.items() if fitting}


def _source_of(group: PodGroup, container: Json, names: tuple[str, ...]) -> SecretKey | str | None:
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
            if key in (group.around.secrets or {}).get(secret, []):
                return SecretKey(secret, key)
    return None


def _injected_file(pod: Json, container: Json, names: tuple[str, ...]) -> str:
    """Return the file that an agent injects for one of these variables; empty if there is none.

    Such a file takes precedence over a Secret, as in the start scripts of Bitnami's images.
    """
    annotations = pod["metadata"].get("annotations") or {}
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


def _probed_host(container: Json) -> str:
    """Return the Host header of a container's readiness probe."""
    headers = container.get("readinessProbe", {}).get("httpGet", {}).get("httpHeaders") or []
    return next((each["value"] for each in headers if each["name"] == "Host"), "")


def _files(pod: Json, container: Json) -> tuple[PurePosixPath, ...]:
    """Return the paths that the pod's definition mounts into a container."""
    volumes = {each["name"]: each for each in pod["spec"].get("volumes") or []}
    files = []
    for mount in container.get("volumeMounts") or []:
        mount_path = PurePosixPath(mount["mountPath"])
        volume = volumes.get(mount["name"], {})
        items = (volume.get("configMap") or volume.get("secret") or {}).get("items") or []
        files += [mount_path, *(mount_path / item["path"] for item in items)]
    return tuple(files)
