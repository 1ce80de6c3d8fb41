"""Give the Chaos Toolkit an experiment's secrets by environment, so that no file of the run's folder holds them."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any

from chaoslib.configuration import load_configuration
from chaoslib.secret import load_secrets

from chaosblink.controls import SECRETS
from chaosblink.environment import CALLERS, as_called
from chaosblink.text_files import FileError

OURS = "CHAOSBLINK_"
"""Prefix of the variables that a round sets for its experiment."""
SECRET = re.compile(r"authorization|cookie|credential|passw|secret|token|api.?key", re.IGNORECASE)
"""Names of arguments, headers and configuration whose values are secrets."""
REFERENCE = re.compile(r"\$[{\w]")
"""What the toolkit replaces in a text with configuration or a secret."""


def by_environment(content: dict[str, Any], file: Path) -> dict[str, Any]:
    """Return the experiment with references to this process's environment instead of its secrets.

    The toolkit inherits that environment. It also contains the caller's variables that the experiment reads, although
    this process has dropped them (`PGHOST`). FileError for a variable that is not set, or a Vault that does not answer.
    """
    given = _Given(file)
    told = {**content, "configuration": given.configuration(content.get("configuration", {}))}
    for part in {"steady-state-hypothesis", "method", "rollbacks"} & set(content):
        told[part] = given.activities(content[part])
    told["secrets"] = given.secrets(content.get("secrets", {}), told["configuration"])
    if given.literals:
        told["secrets"]["given by chaosblink"] = given.literals
    return {key: value for key, value in told.items() if value or key in content}


class _Given:
    """The values for one experiment's file."""

    def __init__(self, file: Path) -> None:
        self._file, self._number = file, 0
        self.literals: dict[str, Any] = {}
        """Secrets from the arguments and headers of activities, as a group of `secrets`."""

    def configuration(self, entries: dict[str, Any]) -> dict[str, Any]:
        """Return a `configuration` block."""
        return {
            name: self._put(value, secret=True)
            if isinstance(value, str) and SECRET.search(name)
            else self.activities(self._read(value, secret=bool(SECRET.search(name))))
            for name, value in entries.items()
        }

    def secrets(self, entry: Any, configuration: dict[str, Any]) -> Any:
        """Return a `secrets` block, or an entry of one; `configuration` says where the caller's Vault is."""
        if isinstance(entry, dict) and entry.get("type") == "vault":
            entry = self._from_vault(entry, configuration)
        if isinstance(entry, dict) and entry.get("type") != "env":
            return {name: self.secrets(value, configuration) for name, value in entry.items()}
        is_literal = isinstance(entry, (str, int, float)) and not isinstance(entry, bool)
        return self._put(str(entry), secret=True) if is_literal else self._read(entry, secret=True)

    def activities(self, node: Any, inside: bool = False) -> Any:
        """Return activities that refer to the secrets among their arguments and headers."""
        if isinstance(node, list):
            return [self.activities(each, inside) for each in node]
        if not isinstance(node, dict):
            return node
        return {
            name: self._refer(value)
            if inside and isinstance(value, str) and SECRET.search(str(name)) and not REFERENCE.search(value)
            else self.activities(value, inside or name in ("arguments", "headers"))
            for name, value in node.items()
        }

    def _from_vault(self, entry: dict[str, Any], configuration: dict[str, Any]) -> Any:
        """Ask now, since only this process knows the caller's proxy and `VAULT_CACERT`."""
        try:
            with as_called():
                return load_secrets({"": entry}, load_configuration(configuration))[""]
        except Exception as error:  # of several libraries
            why = " ".join(str(error).split()) or type(error).__name__
            raise FileError(f"{self._file}: Vault did not return the secret {entry.get('path')}: {why}") from None

    def _refer(self, value: str) -> str:
        name = f"given_{len(self.literals)}"
        self.literals[name] = self._put(value, secret=True)
        return f"${{{name}}}"

    def _read(self, entry: Any, secret: bool) -> Any:
        """Return an entry whose variable exists even though this process drops the original."""
        if not isinstance(entry, dict) or entry.get("type") != "env" or str(entry["key"]).startswith(OURS):
            return entry
        value = os.environ.get(entry["key"], CALLERS.get(entry["key"]))
        if value is not None:
            return entry | self._put(value, secret)
        if "default" in entry:
            return entry
        raise FileError(f"{self._file} reads {entry['key']}, which is not set: export {entry['key']}=...")

    def _put(self, value: str, secret: bool) -> dict[str, str]:
        self._number += 1
        key = f"{SECRETS if secret else 'EXPERIMENT_VALUE_'}{self._file.stem}_{self._number}"
        os.environ[key] = value
        return {"type": "env", "key": key}
