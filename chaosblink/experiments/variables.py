"""Reads the values that a user gives to experiments with `--var` and `--var-file`, and warns of those that are unused.

A value replaces an entry in the experiment's `configuration`, and takes that entry's type. A file is YAML or JSON with
the blocks `configuration` and `secrets`, or a .env file, whose lines join the variables of the user's shell.
A `UnquotedScalar` value keeps the text as it was typed, and `scalars.with_yaml_meanings` returns the switch or number
that it stands for.
"""

from __future__ import annotations

import io
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from chaoslib import convert_vars
from dotenv.parser import parse_stream
from dotenv.variables import Variable, parse_variables

from chaosblink.experiments import methods
from chaosblink.system import scalars, text_files, yaml_files
from chaosblink.system.environment import CALLERS_ENVIRONMENT
from chaosblink.system.scalars import UnquotedScalar
from chaosblink.system.text_files import FileError

_TYPO_SIMILARITY = 0.65
"""The minimum similarity (difflib's ratio, 0 to 1) of a misspelt name: one wrong letter of three."""
STRUCTURED_SUFFIXES = (".yaml", ".yml", ".json")
"""Endings of the files that hold `configuration` and `secrets`; any other is a .env file."""
_TYPOGRAPHIC_QUOTES = (
    "\N{LEFT DOUBLE QUOTATION MARK}",
    "\N{LEFT SINGLE QUOTATION MARK}",
    "\N{DOUBLE LOW-9 QUOTATION MARK}",
)
REFERENCE = r"\$\{?(\w+)"
"""Matches `$name` and `${name}`."""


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


def check_used(
    pairs: tuple[str, ...],
    files: Sequence[Path | dict[str, Any]],
    complain: Callable[[str], None],
    var_files: tuple[str, ...] = (),
    description: methods.FileSettings | None = None,
) -> None:
    """Warn of values that no experiment reads; FileError for a misspelt name.

    `files` holds each experiment's file, or its content if it has no file. `description` completes shared methods.
    """
    if not pairs and not var_files:
        return
    reads = _UsedNames.of([each if isinstance(each, dict) else _content(each, description) for each in files])
    name_by_source = {}  # a source is where the user gave a value, in the words of our messages
    for pair in pairs:
        name = re.split("[:=]", pair)[0].strip()
        name_by_source[f"--var {name}"] = name
    for source, name in name_by_source.items():
        _check_spelling(source, name, reads)

    for file in map(Path, var_files):
        if file.suffix.lower() in STRUCTURED_SUFFIXES:
            blocks = read_var_file(file, {})
            name_by_source |= {f"{file}: {name}": str(name) for name in blocks["configuration"]}
            unread = [group for group in blocks.get("secrets", {}) if str(group) not in reads.words]
        else:
            used_by_other_lines = set(re.findall(REFERENCE, text_files.read_text(file)))
            effective = reads.by_environment() | used_by_other_lines
            unread = [name for name, _ in _env_lines(file) if name not in effective]
        if unread:
            complain(f"{file}: {', '.join(map(str, unread))} may have no effect: no experiment reads that name")

    for source, name in name_by_source.items():
        if name in reads.used:
            continue
        # The user may have named an environment variable, and not the setting that the experiment fills from it.
        setting = reads.variables.get(name, name)
        if setting not in name_by_source.values():
            raise FileError(f"{source} names a variable of the environment; the setting that reads it is {setting}")
        complain(f"{source} may have no effect: no experiment uses ${{{name}}}")


def _check_spelling(source: str, name: str, reads: _UsedNames) -> None:
    """Raise FileError for a name that no experiment has, but that resembles one which is used."""
    if name in reads.used or name in reads.keys:
        return
    if similar := get_close_matches(name.lower(), reads.used, n=1, cutoff=_TYPO_SIMILARITY):
        raise FileError(f"{source}: no experiment uses ${{{name}}}, did you mean {similar[0]}?")


def _content(file: Path, description: methods.FileSettings | None) -> dict[str, Any]:
    content = text_files.read_json(file) if file.suffix == ".json" else yaml_files.read_yaml(file, written=True)
    return methods.with_all_steps(content, description)


@dataclass(slots=True)
class _UsedNames:
    """The names that experiments read. Comments, titles and descriptions do not count."""

    used: set[str] = field(default_factory=set)
    """Each `${name}`."""
    keys: set[str] = field(default_factory=set)
    """Each key of a mapping."""
    words: set[str] = field(default_factory=set)
    """Each value, such as the groups of secrets that a step takes."""
    variables: dict[str, str] = field(default_factory=dict)
    """The variables of the environment, and the setting or secret that reads each."""
    plain: set[str] = field(default_factory=set)
    """The settings that a line of a .env file replaces."""
    in_commands: set[str] = field(default_factory=set)
    """Each `$name` in a step that runs a command, whose shell may expand it."""

    @classmethod
    def of(cls, contents: list[dict[str, Any]]) -> _UsedNames:
        names = cls()
        for content in contents:
            settings = content.get("configuration")
            for name, value in settings.items() if isinstance(settings, dict) else ():
                if not isinstance(value, dict | list):
                    names.plain.add(str(name))
            names._add("", {key: value for key, value in content.items() if key not in ("title", "description")})
        return names

    def by_environment(self) -> set[str]:
        """Return the names that have an effect in a .env file."""
        return self.variables.keys() | self.in_commands | (self.plain & self.used)

    def _add(self, key: str, node: Any) -> None:
        """Collect the names in a part of an experiment, which is the value of `key`."""
        self.keys.add(key)
        if isinstance(node, dict):
            if node.get("type") == "env":
                self.variables[str(node.get("key"))] = key
            if node.get("type") == "process":
                self.in_commands.update(re.findall(REFERENCE, str(node)))
            for name, inner in node.items():
                self._add(str(name), inner)
        elif isinstance(node, list):
            for inner in node:
                self._add(key, inner)
        else:
            self.words.add(str(node))
            self.used.update(re.findall(REFERENCE, str(node).replace("$$", "")))


def _typed_like(usual: Any, text: str, source: str) -> Any:
    """Return a given text as a switch or a number if the experiment's own value is one."""
    if isinstance(usual, dict):  # a setting from the environment shows its type only by its default
        usual = usual.get("default")
    usual = scalars.with_yaml_meanings(usual)
    if isinstance(usual, bool):
        try:
            return UnquotedScalar.of(text, scalars.parse_boolean(text))
        except ValueError as wanted:
            raise FileError(f"{source} takes {wanted}, not {text!r}") from None
    with suppress(ValueError):  # it may be a duration, or meant as text
        if isinstance(usual, int | float):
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
    for name, text in _env_lines(file):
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
    for name, value in _env_lines(file):
        escaped = re.sub(r"(['\\])", r"\\\1", value)  # a backslash before each quote and backslash
        lines.append(f"{name}='{escaped}'\n")
    return "".join(lines).encode()


def _typed_settings(values: dict[str, Any], configuration: dict[str, Any], file: Path) -> dict[str, Any]:
    """Return a file's values, each plain text with the type of the setting that it replaces."""
    return {
        name: _typed_like(configuration.get(name), value, f"{file}: {name}") if type(value) is str else value
        for name, value in values.items()
    }


def _env_lines(file: Path) -> Iterator[tuple[str, str]]:
    """Yield the names and values of a .env file; a message names the line and never its value."""
    for binding in parse_stream(io.StringIO(text_files.read_text(file))):
        name = binding.key
        value = binding.value
        raw_text = binding.original.string
        blank_lines = raw_text.removesuffix(raw_text.lstrip()).count("\n")  # the parser counts them into the binding
        place = f"{file}, line {binding.original.line + blank_lines}"
        written_value = raw_text.partition("=")[2].lstrip()
        if name is None and not binding.error:  # a comment, or the end of the file
            continue
        if name is None or value is None or not name.isidentifier() or "\0" in value:
            raise FileError(f"{place}: write it as NAME=VALUE, and close every quote")
        if written_value.startswith(_TYPOGRAPHIC_QUOTES):
            raise FileError(f"{place}: the value begins with a typographic quote; use plain ones")
        yield name, value if written_value.startswith("'") else _expanded(value, place)


def _expanded(value: str, place: str) -> str:
    """Replace each `${NAME}` in a value with a variable of the user's shell; FileError if that is not set."""
    parts = list(parse_variables(value))
    if any(
        isinstance(part, Variable) and part.default is None and part.name not in CALLERS_ENVIRONMENT for part in parts
    ):
        raise FileError(f"{place}: a ${{NAME}} in the value is not set; put the value in single quotes if it is text")
    return "".join(part.resolve(CALLERS_ENVIRONMENT) for part in parts)
