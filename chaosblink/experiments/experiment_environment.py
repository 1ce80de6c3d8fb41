"""Passes the caller's variables and secrets to an experiment in its environment, so that no run file holds them."""

from __future__ import annotations

import itertools
import os
import re
import shlex
from pathlib import Path
from typing import Any

from chaoslib.configuration import load_configuration
from chaoslib.secret import load_secrets

from chaosblink.experiments import variables
from chaosblink.system import scalars
from chaosblink.system.environment import CALLERS, CARRIED, SECRETS, as_called
from chaosblink.system.text_files import FileError

OURS = "CHAOSBLINK_"
"""Prefix of the variables that a round sets for its experiment."""
LITERALS = "given by chaosblink"
"""The group in an experiment's `secrets` that holds the secrets which we took out of its steps."""
SECRET = re.compile(r"authorization|cookie|credential|passw|secret|token|api.?key", re.IGNORECASE)
"""Names of arguments, headers and configuration whose values are secrets."""
REFERENCE = re.compile(r"\$[{\w]")
"""Matches a reference that the toolkit replaces with a configuration value or a secret."""
INSIDE = re.compile(
    r"""(://[^/\s:@]*:(?=[^/\s]*@) | \b(?:Bearer|Basic)[ ] | --(?:password|token)[ ]
    | (?:passw(?:or)?d|secret|token|api.?key)(?:=|:[ ]))
    ((?!Bearer[ ]|Basic[ ])[^\s'"&$@;\\]+)""",
    re.IGNORECASE | re.VERBOSE,
)
"""A secret within a URL or a command line (group 2), after the text that gives it away (group 1)."""
_numbers = itertools.count(1)


def with_variables(content: dict[str, Any], pairs: tuple[str, ...], files: tuple[str, ...]) -> dict[str, Any]:
    """Return the experiment with the values of `--var-file` and `--var`, as `chaos run` takes them; later ones win."""
    configuration, secrets = dict(content.get("configuration", {})), dict(content.get("secrets", {}))
    for file in map(Path, files):
        found = variables.of_file(file, configuration)
        configuration |= found["configuration"]
        for group, entries in found.get("secrets", {}).items():
            before = secrets.get(group)
            mergeable = all(isinstance(each, dict) and "type" not in each for each in (before, entries))
            secrets[group] = {**secrets[group], **entries} if mergeable else entries
    for pair in pairs:
        name, equals, _ = pair.partition("=")
        if equals and (SECRET.search(name) or INSIDE.search(pair)):
            raise FileError(f"--var {name}: the process list and the report would show a secret; use --var-file")
        configuration |= variables.of_pair(pair, configuration)
    for name, value in configuration.items():
        if SECRET.search(name) and not isinstance(scalars.meant(value), bool | dict):
            configuration[name] = scalars.as_written(value)  # the password 010 is no number
    blocks = {name: block for name, block in (("configuration", configuration), ("secrets", secrets)) if block}
    return variables.settled(content | blocks)


def for_commands() -> dict[str, str]:
    """Return the variables that the commands of `as_callers` read; empty if this process has changed none."""
    return {carrier: CALLERS[name] for name, carrier in _carriers().items()}


def _carriers() -> dict[str, str]:
    """Map each variable of the caller that this process dropped or changed to the variable that carries its value."""
    return {
        name: f"{SECRETS if SECRET.search(name) else CARRIED}{name}"
        for name, value in CALLERS.items()
        if os.environ.get(name) != value and re.fullmatch(rf"(?a)(?!{OURS}|PATH$|\d)\w+", name)
    }


def as_callers(node: Any) -> Any:
    """Return an experiment whose commands (`type: process`) start in a shell that exports the caller's variables.

    Without `PGHOST` or `VAULT_ADDR`, a user's `psql` or `vault` would silently talk to another server, and the toolkit
    cannot give a command an environment of its own.
    """
    if isinstance(node, list):
        return [as_callers(each) for each in node]
    if not isinstance(node, dict):
        return node
    if node.get("type") != "process" or "path" not in node:
        return {name: value if name == "arguments" else as_callers(value) for name, value in node.items()}
    start = "".join(f'export {name}="${carrier}"; ' for name, carrier in _carriers().items())
    arguments = node.get("arguments") or []
    if isinstance(arguments, str):
        return node | {"path": "sh", "arguments": ["-c", f"{start}{shlex.quote(node['path'])} {arguments}"]}
    words = [word for pair in arguments.items() for word in pair] if isinstance(arguments, dict) else arguments
    return node | {"path": "sh", "arguments": ["-c", f'{start}exec "$@"', "sh", node["path"], *words]}


def by_environment(content: dict[str, Any], file: Path) -> dict[str, Any]:
    """Return the experiment with its secrets replaced by references to this process's environment.

    The toolkit inherits that environment. We also add the caller's variables that the experiment reads but this process
    has dropped, such as `PGHOST`. Raise FileError if a variable is not set or Vault does not answer.
    """
    references = _References(file)
    rewritten = {**content, "configuration": references.configuration(content.get("configuration", {}))}
    for part in {"steady-state-hypothesis", "method", "rollbacks", "controls"} & set(content):
        rewritten[part] = references.activities(content[part])
    rewritten["secrets"] = references.secrets(content.get("secrets", {}), rewritten["configuration"])
    if references.literals:
        rewritten["secrets"][LITERALS] = references.literals
    return {key: value for key, value in rewritten.items() if value or key in content}


class _References:
    """Replaces the values of one experiment's file with references to the environment."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self.literals: dict[str, Any] = {}
        """Secrets from the arguments and headers of activities, as a group of `secrets`."""

    def configuration(self, entries: dict[str, Any]) -> dict[str, Any]:
        """Return a `configuration` block."""
        return {name: self._setting(value, bool(SECRET.search(name))) for name, value in entries.items()}

    def _setting(self, value: Any, secret: bool) -> Any:
        if isinstance(value, str):
            return self._put(value, secret) if secret or INSIDE.search(value) else value
        return self.activities(self._read(value, secret))

    def secrets(self, entry: Any, configuration: dict[str, Any]) -> Any:
        """Return a `secrets` block, or an entry of one; `configuration` says where the caller's Vault is."""
        if isinstance(entry, dict) and entry.get("type") == "vault":
            entry = self._from_vault(entry, configuration)
        if isinstance(entry, dict) and entry.get("type") != "env":
            return {name: self.secrets(value, configuration) for name, value in entry.items()}
        is_literal = isinstance(entry, (str, int, float)) and not isinstance(entry, bool)
        return self._put(str(entry), secret=True) if is_literal else self._read(entry, secret=True)

    def activities(self, node: Any, inside: bool = False) -> Any:
        """Return the activities with the secrets in their arguments, headers and URLs replaced by references."""
        if isinstance(node, str) and inside:
            return INSIDE.sub(lambda found: found[1] + self._refer(found[2]), node)
        if isinstance(node, list):
            after_option = [False, *(bool(re.fullmatch("--(password|token)", str(each))) for each in node)]
            return [
                self._refer(each)
                if inside and secret and isinstance(each, str) and not REFERENCE.search(each)
                else self.activities(each, inside)
                for each, secret in zip(node, after_option, strict=False)
            ]
        if not isinstance(node, dict):
            return node
        return {
            name: self._refer(value)
            if inside and isinstance(value, str) and SECRET.search(str(name)) and not REFERENCE.search(value)
            else self.activities(value, inside or name in ("arguments", "headers", "url"))
            for name, value in node.items()
        }

    def _from_vault(self, entry: dict[str, Any], configuration: dict[str, Any]) -> Any:
        """Read the secret from Vault now, because only this process knows the caller's proxy and `VAULT_CACERT`."""
        try:
            with as_called():
                return load_secrets({"": entry}, load_configuration(configuration))[""]
        except Exception as error:  # several libraries raise their own types
            why = " ".join(str(error).split()) or type(error).__name__
            raise FileError(f"{self._file}: Vault did not return the secret {entry.get('path')}: {why}") from None

    def _refer(self, value: str) -> str:
        name = f"literal_{len(self.literals)}"
        self.literals[name] = self._put(value, secret=True)
        return f"${{{name}}}"

    def _read(self, entry: Any, secret: bool) -> Any:
        """Return an `env` entry that points to a copy of its variable, because this process may drop the original."""
        if not isinstance(entry, dict) or entry.get("type") != "env" or str(entry["key"]).startswith(OURS):
            return entry
        value = CALLERS.get(entry["key"], os.environ.get(entry["key"]))
        if entry.get("env_var_type") == "bool" and isinstance(
            text := entry.get("default") if value is None else value, str
        ):
            try:
                value = str(scalars.switch(text))  # the toolkit takes `off` and every typo for true
            except ValueError as wanted:
                raise FileError(f"{self._file} reads {entry['key']}, which takes {wanted}") from None
        if value is not None:
            return entry | self._put(value, secret)
        if "default" in entry:
            return entry
        raise FileError(f"{self._file} reads {entry['key']}, which is not set: export {entry['key']}=...")

    def _put(self, value: str, secret: bool) -> dict[str, str]:
        for found in () if secret else INSIDE.finditer(value):
            self._put(found[2], secret=True)
        key = f"{SECRETS if secret else 'EXPERIMENT_VALUE_'}{next(_numbers)}"
        os.environ[key] = value
        return {"type": "env", "key": key}
