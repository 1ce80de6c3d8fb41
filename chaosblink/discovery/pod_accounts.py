"""Proposes the Secret with which our clients can log in to servers in pods, for `chaosblink describe`.

The result goes into the servers' *entry* of the platform file, the YAML that `describe` prints. An *account* is the
values that a login needs, such as `username` and `password`. We follow the variables and mounts of the server's
container to their Secrets. The product's `Signs` know those variables, and the *installer* (the chart or operator that
made the pods) knows how its Secrets are named. Only the names and keys of Secrets are used, never their values.
"""

from __future__ import annotations

from collections.abc import Mapping
from fnmatch import fnmatchcase
from types import MappingProxyType
from typing import Any, NamedTuple

from chaosblink import components
from chaosblink.components.entry import CA_CERT_KEY
from chaosblink.components.installers import Variables
from chaosblink.components.signs import ContainerFacts
from chaosblink.discovery.labels import labels_of
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.pod_variables import (
    SecretKey,
    injected_file,
    mounted_paths,
    probed_host,
    source_of_variables,
)
from chaosblink.platforms.kubernetes.api import Json

EntryKeys = dict[str, Any]
"""Keys of a platform file's entry."""
Comments = dict[str, str]
"""A comment for each of those keys."""


def propose_account(group: PodGroup, container: Json, service: str) -> tuple[EntryKeys, Comments]:
    """Return the keys of an entry that say how to log in to the server in a container, and comments on them.

    `service` is the `name:port` of the Service that clients use, or empty.
    """
    schema = components.entry_class(group.kind)
    account = (*schema.account, *schema.optional_account)
    injected, in_secrets, plain = _find_values(group, container, account)
    chosen = _NO_SECRET if "password" in injected else _choose_secret(group, container, in_secrets.get("password"))
    secret = chosen.name
    in_secrets |= chosen.account_keys
    entry: EntryKeys = {"secret": secret} if secret else {}
    notes = {"secret": "; ".join(filter(None, (chosen.comment, group.installer.account_comment)))}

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
        probed_host=probed_host(container),
        files=mounted_paths(group.pods[0], container),
    )
    for key, guess in group.signs.settings(facts).items():
        entry[key] = guess.value
        notes[key] = guess.comment
    if CA_CERT_KEY not in facts.account_keys and group.signs.uses_tls(facts):
        notes["secret"] += "; add ca.crt, because the servers use TLS"
    return entry, notes


class _ValueSources(NamedTuple):
    """Where a container gets the values that clients need, each by a name such as `password`."""

    injected: dict[str, str]
    """The paths of files that a secret manager's agent puts into the pod."""
    in_secrets: dict[str, SecretKey]
    plain: dict[str, str]
    """The values that its definition has as plain text."""


def _find_values(group: PodGroup, container: Json, account: tuple[str, ...]) -> _ValueSources:
    """Follow the container's variables to their sources."""
    variables = group.signs.variables_of(group.installer, group.kind)
    values = _ValueSources(injected={}, in_secrets={}, plain={})
    for name in account:
        if file := injected_file(group.pods[0], container, variables.get(name, ())):
            values.injected[name] = file
    for name, variable_names in variables.items():
        if name in values.injected:
            continue
        source = source_of_variables(group, container, variable_names)
        if isinstance(source, SecretKey):
            values.in_secrets[name] = source
        elif source:
            values.plain[name] = source
    return values


class _ChosenSecret(NamedTuple):
    """The Secret with the account."""

    name: str
    comment: str = ""
    account_keys: Mapping[str, SecretKey] = MappingProxyType({})
    """Its key for each value of the account, if it was found by its name and not through a variable."""


_NO_SECRET = _ChosenSecret(name="")


def _choose_secret(group: PodGroup, container: Json, password_source: SecretKey | None) -> _ChosenSecret:
    """Return the first choice that fits. `password_source` is where the container's variables get the password."""
    schema = components.entry_class(group.kind)
    signs = group.signs
    # 1. The Secret of the container's password, unless the installer has a Secret of its own for clients.
    if password_source and not group.installer.secret_patterns:
        title = components.SERVER_CLASSES[group.kind].title
        doubt = f"a guess: remove secret and keys if the {title}s need no password"
        return _ChosenSecret(password_source.secret, doubt if signs.usually_has_no_account else "")

    # 2. The installer's usual name, if we cannot look.
    installers_patterns = _installers_secret_patterns(group)
    may_list_secrets = group.in_namespace.secrets is not None
    if not may_list_secrets and installers_patterns and "*" not in installers_patterns[0]:
        return _ChosenSecret(installers_patterns[0], "a guess: you may not list Secrets")

    # 3. A Secret with a telling name and a whole account.
    our_name = f"chaosblink-{group.kind}"  # the name that we propose below, so the user may have created it
    env_from = [source["secretRef"]["name"] for source in container.get("envFrom") or [] if "secretRef" in source]
    for pattern in (*installers_patterns, our_name, *(env_from if signs.loads_its_account else ())):
        if candidates := _secrets_with_account(group, pattern):
            best, *others = sorted(candidates, key=lambda name: (-len(candidates[name]), name))  # most keys first
            if others:
                comment = f"a guess: there is also {', '.join(others)}"
            else:
                comment = "a guess: the servers load it" if pattern in env_from else ""
            return _ChosenSecret(best, comment, account_keys=candidates[best])

    # 4. The Secret of the container's password after all, or none, or one that the user must create.
    if password_source:
        return _ChosenSecret(password_source.secret)
    installer_made_none = group.installer.name and not schema.needs_account
    if signs.usually_has_no_account or not schema.account or installer_made_none:
        return _NO_SECRET
    needed_keys = ", ".join((*schema.account, *group.installer.extra_account_keys))
    or_remove = "" if schema.needs_account else ", or remove this line if there is none"
    return _ChosenSecret(our_name, f"a Secret with {needed_keys}: create it, or name yours{or_remove}")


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
    for secret, keys in (group.in_namespace.secrets or {}).items():
        if fnmatchcase(secret, pattern):
            account_keys = _account_keys_in(secret, keys, schema.account, group.signs.other_keys)
            if required <= set(account_keys):
                candidates[secret] = account_keys
    return candidates


def _account_keys_in(
    secret: str, keys: list[str], needed: tuple[str, ...], other_keys: Variables
) -> dict[str, SecretKey]:
    """Return the key of a Secret for each needed value that it has, under its usual name or another."""
    candidates = {name: [key for key in (name, *other_keys.get(name, ())) if key in keys] for name in needed}
    return {name: SecretKey(secret, fitting[0]) for name, fitting in candidates.items() if fitting}
