"""Moves an experiment's secrets and the caller's variables into the environment, so that no file of a run holds them.

A round writes the experiment to its folder, and runs the Chaos Toolkit on it in a child process. Before that,
`move_secrets_to_environment` replaces each secret with a reference to a variable that the child inherits.

The caller is the user's shell. This process drops some of its variables, such as `PGHOST`, and
`with_shell_variables_restored` gives them back to the experiment's own commands.
"""

from __future__ import annotations

import itertools
import os
import re
import shlex
from pathlib import Path
from typing import Any

from chaoslib.configuration import load_configuration
from chaoslib.secret import load_secrets

from chaosblink.experiments import value_types, variables
from chaosblink.system import scalars
from chaosblink.system.environment import (
    CALLERS_ENVIRONMENT,
    CARRIED_PREFIX,
    CARRIED_SECRET_PREFIX,
    callers_environment_restored,
)
from chaosblink.system.text_files import FileError

OUR_VARIABLE_PREFIX = "CHAOSBLINK_"
"""Prefix of the variables that a round sets for its experiment."""
EXTRACTED_SECRETS_GROUP = "given by chaosblink"
"""The group in an experiment's `secrets` that holds the secrets which we took out of its steps."""
SECRET_NAME = re.compile(r"authorization|cookie|credential|passw|secret|token|api.?key", re.IGNORECASE)
"""Names of arguments, headers and configuration whose values are secrets."""
REFERENCE = re.compile(r"\$[{\w]")
"""Matches a reference that the toolkit replaces with a configuration value or a secret."""
_CARRIABLE = re.compile(rf"(?a)(?!{OUR_VARIABLE_PREFIX}|PATH$|\d)\w+")
"""Matches the names that a shell can export, except for PATH and our own."""
EMBEDDED_SECRET = re.compile(
    r"""(://[^/\s:@]*:(?=[^/\s]*@) | \b(?:Bearer|Basic)[ ] | --(?:password|token)[ ]
    | (?:passw(?:or)?d|secret|token|api.?key)(?:=|:[ ]))
    ((?!Bearer[ ]|Basic[ ])[^\s'"&$@;\\]+)""",
    re.IGNORECASE | re.VERBOSE,
)
"""A secret within a URL or a command line (group 2), after the text that gives it away (group 1).

Examples: `://user:SECRET_NAME@host`, `Bearer SECRET_NAME`, `--token SECRET_NAME` and `password=SECRET_NAME`.
"""
_numbers = itertools.count(1)


def with_variables(content: dict[str, Any], pairs: tuple[str, ...], files: tuple[str, ...]) -> dict[str, Any]:
    """Return the experiment with the values of `--var-file` and `--var`, as `chaos run` takes them; later ones win."""
    configuration = dict(content.get("configuration", {}))
    secrets = dict(content.get("secrets", {}))
    for file in map(Path, files):
        blocks_of_file = variables.read_var_file(file, configuration)
        configuration |= blocks_of_file["configuration"]
        for group, entries in blocks_of_file.get("secrets", {}).items():
            # A mapping with a `type` is one reference, for example to Vault, and can only be replaced as a whole.
            mergeable = all(isinstance(each, dict) and "type" not in each for each in (secrets.get(group), entries))
            secrets[group] = {**secrets[group], **entries} if mergeable else entries
    for pair in pairs:
        name, equals, _ = pair.partition("=")
        if equals and (SECRET_NAME.search(name) or EMBEDDED_SECRET.search(pair)):
            raise FileError(f"--var {name}: the process list and the report would show a secret; use --var-file")
        configuration |= variables.parse_var_option(pair, configuration)
    for name, value in configuration.items():
        if SECRET_NAME.search(name) and not isinstance(scalars.with_yaml_meanings(value), bool | dict):
            configuration[name] = scalars.with_written_text(value)  # the password 010 is no number
    blocks = {name: block for name, block in (("configuration", configuration), ("secrets", secrets)) if block}
    return value_types.with_final_types(content | blocks)


def carrier_variables() -> dict[str, str]:
    """Return the variables that `with_shell_variables_restored` needs; empty if this process has changed none."""
    return {carrier: CALLERS_ENVIRONMENT[name] for name, carrier in _carrier_names().items()}


def _carrier_names() -> dict[str, str]:
    """Map each variable of the caller that this process dropped or changed to a new name that carries its value."""
    carriers = {}
    for name, value in CALLERS_ENVIRONMENT.items():
        if os.environ.get(name) != value and _CARRIABLE.fullmatch(name):
            prefix = (
                CARRIED_SECRET_PREFIX if SECRET_NAME.search(name) else CARRIED_PREFIX
            )  # our control hides the values with the first prefix
            carriers[name] = f"{prefix}{name}"
    return carriers


def with_shell_variables_restored(node: Any) -> Any:
    """Return an experiment whose commands (`type: process`) start in a shell that exports the caller's variables.

    Without `PGHOST` or `VAULT_ADDR`, a user's `psql` or `vault` would silently talk to another server, and the toolkit
    cannot give a command an environment of its own.
    """
    if isinstance(node, list):
        return [with_shell_variables_restored(each) for each in node]
    if not isinstance(node, dict):
        return node
    if node.get("type") != "process" or "path" not in node:
        return {
            name: value if name == "arguments" else with_shell_variables_restored(value) for name, value in node.items()
        }
    exports = "".join(f'export {name}="${carrier}"; ' for name, carrier in _carrier_names().items())
    # The toolkit takes a command's arguments as one text for a shell, as a mapping of options, or as a list.
    arguments = node.get("arguments") or []
    if isinstance(arguments, str):
        return node | {"path": "sh", "arguments": ["-c", f"{exports}{shlex.quote(node['path'])} {arguments}"]}
    words = [word for pair in arguments.items() for word in pair] if isinstance(arguments, dict) else arguments
    return node | {"path": "sh", "arguments": ["-c", f'{exports}exec "$@"', "sh", node["path"], *words]}


def move_secrets_to_environment(content: dict[str, Any], file: Path) -> dict[str, Any]:
    """Return the experiment with its secrets replaced by references to this process's environment.

    The toolkit inherits that environment. We also add the caller's variables that the experiment reads but this process
    has dropped, such as `PGHOST`. Raise FileError if a variable is not set or Vault does not answer.
    """
    references = _SecretExtractor(file)
    rewritten = {**content, "configuration": references.configuration(content.get("configuration", {}))}
    for part in {"steady-state-hypothesis", "method", "rollbacks", "controls"} & set(content):
        rewritten[part] = references.activities(content[part])
    rewritten["secrets"] = references.secrets(content.get("secrets", {}), rewritten["configuration"])
    if references.literals:
        rewritten["secrets"][EXTRACTED_SECRETS_GROUP] = references.literals
    return {key: value for key, value in rewritten.items() if value or key in content}  # adds no empty block


class _SecretExtractor:
    """Replaces the values of one experiment's file with references to the environment."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self.literals: dict[str, Any] = {}
        """Secrets from the arguments and headers of activities, as a group of `secrets`."""

    def configuration(self, entries: dict[str, Any]) -> dict[str, Any]:
        """Return a `configuration` block with its secrets replaced."""
        return {name: self._setting(value, bool(SECRET_NAME.search(name))) for name, value in entries.items()}

    def _setting(self, value: Any, secret: bool) -> Any:
        """Return one entry of `configuration`, replaced if it is a secret or contains one."""
        if isinstance(value, str):
            return self._export(value, secret) if secret or EMBEDDED_SECRET.search(value) else value
        return self.activities(self._copied_variable(value, secret))

    def secrets(self, entry: Any, configuration: dict[str, Any]) -> Any:
        """Return a `secrets` block, or an entry of one; `configuration` says where the caller's Vault is."""
        if isinstance(entry, dict) and entry.get("type") == "vault":
            entry = self._from_vault(entry, configuration)
        if isinstance(entry, dict) and entry.get("type") != "env":
            return {name: self.secrets(value, configuration) for name, value in entry.items()}
        is_literal = isinstance(entry, (str, int, float)) and not isinstance(entry, bool)
        return self._export(str(entry), secret=True) if is_literal else self._copied_variable(entry, secret=True)

    def activities(self, node: Any, in_arguments: bool = False) -> Any:
        """Return the activities with the secrets in their arguments, headers and URLs replaced by references.

        `node` is any part of them, and `in_arguments` says that it lies below one of those three keys.
        """
        if isinstance(node, str) and in_arguments:
            return EMBEDDED_SECRET.sub(lambda match: match[1] + self._reference_to(match[2]), node)
        if isinstance(node, list):
            words = []
            previous = ""
            for word in node:
                follows_secret_option = previous in ("--password", "--token")
                words.append(self._value(word, in_arguments, is_secret=in_arguments and follows_secret_option))
                previous = str(word)
            return words
        if isinstance(node, dict):
            return {
                name: self._value(
                    value,
                    in_arguments or name in ("arguments", "headers", "url"),
                    is_secret=in_arguments and bool(SECRET_NAME.search(str(name))),
                )
                for name, value in node.items()
            }
        return node

    def _value(self, value: Any, in_arguments: bool, is_secret: bool) -> Any:
        """Replace a text that its name or option marks as a secret; search any other value for secrets."""
        if is_secret and isinstance(value, str) and not REFERENCE.search(value):
            return self._reference_to(value)
        return self.activities(value, in_arguments)

    def _from_vault(self, entry: dict[str, Any], configuration: dict[str, Any]) -> Any:
        """Read the secret from Vault now, because only this process knows the caller's proxy and `VAULT_CACERT`."""
        try:
            with callers_environment_restored():
                return load_secrets({"": entry}, load_configuration(configuration))[""]
        except Exception as error:  # several libraries raise their own types
            why = " ".join(str(error).split()) or type(error).__name__
            raise FileError(f"{self._file}: Vault did not return the secret {entry.get('path')}: {why}") from None

    def _reference_to(self, value: str) -> str:
        """Move a secret out of a step, and return the `${name}` that takes its place."""
        name = f"literal_{len(self.literals)}"
        self.literals[name] = self._export(value, secret=True)
        return f"${{{name}}}"

    def _copied_variable(self, entry: Any, secret: bool) -> Any:
        """Return an `env` entry that points to a copy of its variable, because this process may drop the original."""
        if (
            not isinstance(entry, dict)
            or entry.get("type") != "env"
            or str(entry["key"]).startswith(OUR_VARIABLE_PREFIX)
        ):
            return entry
        value = CALLERS_ENVIRONMENT.get(entry["key"], os.environ.get(entry["key"]))
        text = entry.get("default") if value is None else value
        if entry.get("env_var_type") == "bool" and isinstance(text, str):
            try:
                value = str(scalars.parse_boolean(text))  # the toolkit takes `off` and every typo for true
            except ValueError as wanted:
                raise FileError(f"{self._file} reads {entry['key']}, which takes {wanted}") from None
        if value is not None:
            return entry | self._export(value, secret)
        if "default" in entry:
            return entry
        raise FileError(f"{self._file} reads {entry['key']}, which is not set: export {entry['key']}=...")

    def _export(self, value: str, secret: bool) -> dict[str, str]:
        """Put a value into a new variable, and return the toolkit's entry that reads it.

        A secret inside an ordinary value gets a variable too, so that our control removes it from the logs.
        """
        if not secret:
            for match in EMBEDDED_SECRET.finditer(value):
                self._export(match[2], secret=True)
        key = f"{CARRIED_SECRET_PREFIX if secret else 'EXPERIMENT_VALUE_'}{next(_numbers)}"
        os.environ[key] = value
        return {"type": "env", "key": key}
