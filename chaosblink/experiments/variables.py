"""Gives an experiment the values that the user has set with `--var` and `--var-file`.

A value replaces an entry in the experiment's `configuration`, and takes that entry's type. A file is YAML or JSON with
the blocks `configuration` and `secrets`, or a .env file, whose lines join the variables of the user's shell. An
`UnquotedScalar` keeps both the text as it was typed, and the boolean or number that it stands for. `with_written_text`
picks the former, and `with_yaml_meanings` the latter.
"""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path
from typing import Any

from chaoslib import convert_vars

from chaosblink.experiments import value_types
from chaosblink.experiments.env_files import read_env_file
from chaosblink.experiments.experiment_environment import EMBEDDED_SECRET, SECRET_NAME
from chaosblink.system import scalars, text_files, yaml_files
from chaosblink.system.environment import CALLERS_ENVIRONMENT
from chaosblink.system.scalars import UnquotedScalar
from chaosblink.system.text_files import FileError

STRUCTURED_SUFFIXES = (".yaml", ".yml", ".json")
"""Endings of the files that hold `configuration` and `secrets`; any other is a .env file."""


def with_variables(content: dict[str, Any], var_options: tuple[str, ...], var_files: tuple[str, ...]) -> dict[str, Any]:
    """Return the experiment with the values of `--var-file` and `--var`, as `chaos run` takes them; later ones win."""
    configuration = dict(content.get("configuration", {}))
    secrets = dict(content.get("secrets", {}))
    for file in map(Path, var_files):
        blocks_of_file = read_var_file(file, configuration)
        configuration |= blocks_of_file["configuration"]
        for group, entries in blocks_of_file.get("secrets", {}).items():
            secrets[group] = _merged_secrets(secrets.get(group), entries)
    for pair in var_options:
        _refuse_secret_on_command_line(pair)
        configuration |= parse_var_option(pair, configuration)
    for name, value in configuration.items():
        if SECRET_NAME.search(name) and not isinstance(scalars.with_yaml_meanings(value), bool | dict):
            configuration[name] = scalars.with_written_text(value)  # the password 010 is no number
    blocks = {name: block for name, block in (("configuration", configuration), ("secrets", secrets)) if block}
    return value_types.with_final_types(content | blocks)  # turns each `UnquotedScalar` into its text or its meaning


def _merged_secrets(old: Any, new: Any) -> Any:
    """Return a group of secrets with a file's entries added to it, or in its place."""
    # A mapping with a `type` is one reference, for example to Vault, and can only be replaced as a whole.
    mergeable = all(isinstance(each, dict) and "type" not in each for each in (old, new))
    return {**old, **new} if mergeable else new


def _refuse_secret_on_command_line(pair: str) -> None:
    """Raise FileError if the name or the value in `--var NAME=VALUE` looks like a secret."""
    name, equals, _ = pair.partition("=")
    if equals and (SECRET_NAME.search(name) or EMBEDDED_SECRET.search(pair)):
        raise FileError(f"--var {name}: the process list and the report would show a secret; use --var-file")


def parse_var_option(pair: str, configuration: dict[str, Any]) -> dict[str, Any]:
    """Return the setting of `--var NAME=VALUE` or `--var NAME:TYPE=VALUE`; FileError if it is malformed."""
    left, equals, text = pair.partition("=")
    name, _, type_name = left.strip().partition(":")
    if equals and name and type_name in ("", "bool"):
        usual_value = True if type_name == "bool" else configuration.get(name)
        return {name: _typed_like(usual_value, text, f"--var {name}")}
    with suppress(ValueError):  # the Chaos Toolkit converts the other types, such as `int`
        if name:
            return dict(convert_vars([f"{left.strip()}{equals}{text}"]))
    raise FileError(f"--var {left}: write it as NAME=TEXT, or as NAME:int=5")


def _typed_like(current: Any, text: str, source: str) -> Any:
    """Return a given text as a switch or a number if the experiment's own value is one."""
    if isinstance(current, dict):  # a setting from the environment shows its type only by its default
        current = current.get("default")
    current = scalars.with_yaml_meanings(current)
    if isinstance(current, bool):
        try:
            return UnquotedScalar.of(text, scalars.parse_boolean(text))
        except ValueError as wanted:
            raise FileError(f"{source} takes {wanted}, not {text!r}") from None
    with suppress(ValueError):  # it may be a duration, or meant as text
        if isinstance(current, int | float):
            return UnquotedScalar.of(text, scalars.parse_number(text))
    return text


def read_var_file(file: Path, configuration: dict[str, Any]) -> dict[str, Any]:
    """Return the blocks of a YAML or JSON file. The lines of any other file count as the caller's environment.

    Such a line also sets the value of that name in the `configuration`, unless the experiment reads it elsewhere.
    """
    if file.suffix.lower() in STRUCTURED_SUFFIXES:
        blocks = _read_blocks(file)
        return {**blocks, "configuration": _typed_settings(blocks.get("configuration", {}), configuration, file)}
    replacing = {}
    for name, text in read_env_file(file):
        CALLERS_ENVIRONMENT[name] = text
        is_plain_setting = name in configuration and not isinstance(configuration[name], dict | list)
        if is_plain_setting:
            replacing[name] = text
    return {"configuration": _typed_settings(replacing, configuration, file)}


def _read_blocks(file: Path) -> dict[str, Any]:
    """Return the non-empty blocks of a YAML or JSON file; FileError if it holds anything else."""
    is_json = file.suffix.lower() == ".json"
    content = text_files.read_json(file) if is_json else yaml_files.read_yaml(file, written=True)
    if scalars.with_yaml_meanings(content) is None:
        return {}
    if isinstance(content, dict) and set(content) <= {"configuration", "secrets"}:
        blocks = {name: block for name, block in content.items() if scalars.with_yaml_meanings(block) is not None}
        if all(isinstance(block, dict) for block in blocks.values()):
            return blocks
    raise FileError(f"{file}: write it as `configuration: {{NAME: VALUE}}`, and `secrets` likewise")


def var_file_for_pod(file: Path) -> bytes:
    """Return a `--var-file` for a pod. A .env file's `${NAME}` is expanded here, where the caller's variables are."""
    if file.suffix.lower() in STRUCTURED_SUFFIXES:
        return text_files.read_text(file).encode()
    lines = []
    for name, value in read_env_file(file):
        escaped = re.sub(r"(['\\])", r"\\\1", value)  # a backslash before each quote and backslash
        lines.append(f"{name}='{escaped}'\n")
    return "".join(lines).encode()


def _typed_settings(values: dict[str, Any], configuration: dict[str, Any], file: Path) -> dict[str, Any]:
    """Return a file's values, each plain text with the type of the setting that it replaces."""
    return {
        name: _typed_like(configuration.get(name), value, f"{file}: {name}") if type(value) is str else value
        for name, value in values.items()
    }
