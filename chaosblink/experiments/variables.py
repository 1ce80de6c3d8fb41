"""Reads `--var`, `--var-file` and .env files, and decides where an experiment's `no` or `1.10` is text."""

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
from chaosblink.injection import arguments
from chaosblink.system import scalars, text_files, yaml_files
from chaosblink.system.environment import CALLERS
from chaosblink.system.scalars import Written
from chaosblink.system.text_files import FileError

TEXTS = ("title", "description", "name", "ref", "tags", "secrets", "pauses", "pattern", "path", "url", "headers", "key")
"""Keys of an experiment whose values are taken as written."""
TYPO = 0.65
"""The minimum similarity (difflib's ratio, 0 to 1) of a misspelt name: one wrong letter of three."""
BLOCKS = (".yaml", ".yml", ".json")
"""Endings of the files that hold `configuration` and `secrets`; any other is a .env file."""
REFERENCE = r"\$\{?(\w+)"
OPTIONAL = ("arguments", "controls", "headers", "pauses", "secrets")
"""Keys of a step that count as absent if there is nothing below them."""


def of_pair(pair: str, configuration: dict[str, Any]) -> dict[str, Any]:
    """Return the setting of `--var NAME=VALUE` or `--var NAME:TYPE=VALUE`; FileError if it is malformed."""
    left, equals, text = pair.partition("=")
    name, _, kind = left.strip().partition(":")
    if equals and name and kind in ("", "bool"):
        return {name: _like(True if kind else configuration.get(name), text, f"--var {name}")}
    with suppress(ValueError):
        if name:
            return dict(convert_vars([f"{left.strip()}{equals}{text}"]))
    raise FileError(f"--var {left}: write it as NAME=TEXT, or as NAME:int=5")


def check_used(
    pairs: tuple[str, ...],
    files: Sequence[Path | dict[str, Any]],
    complain: Callable[[str], None],
    var_files: tuple[str, ...] = (),
    description: methods.Description | None = None,
) -> None:
    """Warn of values that no experiment reads; FileError for a misspelt name.

    `files` holds each experiment's file, or its content if it has no file. `description` completes shared methods.
    """
    if not pairs and not var_files:
        return
    reads = _Reads.of([each if isinstance(each, dict) else _content(each, description) for each in files])
    sources = {f"--var {name}": name for name in (re.split("[:=]", pair)[0].strip() for pair in pairs)}
    for source, name in sources.items():
        if name not in reads.used | reads.keys and (near := get_close_matches(name.lower(), reads.used, 1, TYPO)):
            raise FileError(f"{source}: no experiment uses ${{{name}}}, did you mean {near[0]}?")
    for file in map(Path, var_files):
        if file.suffix.lower() in BLOCKS:
            blocks = of_file(file, {})
            sources |= {f"{file}: {name}": str(name) for name in blocks["configuration"]}
            unread = [name for name in blocks.get("secrets", {}) if str(name) not in reads.words]
        else:
            known = reads.by_environment() | set(re.findall(REFERENCE, text_files.read_text(file)))
            unread = [name for name, _ in _lines(file) if name not in known]
        if unread:
            complain(f"{file}: {', '.join(map(str, unread))} may have no effect: no experiment reads that name")
    for source, name in sources.items():
        if name in reads.used:
            continue
        if (setting := reads.variables.get(name, name)) not in sources.values():
            raise FileError(f"{source} names a variable of the environment; the setting that reads it is {setting}")
        complain(f"{source} may have no effect: no experiment uses ${{{name}}}")


def _content(file: Path, description: methods.Description | None) -> dict[str, Any]:
    content = text_files.read_json(file) if file.suffix == ".json" else yaml_files.read_yaml(file, written=True)
    return methods.completed(content, description)


@dataclass(slots=True)
class _Reads:
    """The names that experiments read. Comments, titles and descriptions do not count."""

    used: set[str] = field(default_factory=set)
    """Each `${name}`."""
    keys: set[str] = field(default_factory=set)
    words: set[str] = field(default_factory=set)
    """Each value, such as the groups of secrets that a step takes."""
    variables: dict[str, str] = field(default_factory=dict)
    """The variables of the environment, and the setting or secret that reads each."""
    plain: set[str] = field(default_factory=set)
    """The settings that a line of a .env file replaces."""
    in_commands: set[str] = field(default_factory=set)

    @classmethod
    def of(cls, contents: list[dict[str, Any]]) -> _Reads:
        found = cls()
        for content in contents:
            settings = content.get("configuration")
            for name, value in settings.items() if isinstance(settings, dict) else ():
                if not isinstance(value, dict | list):
                    found.plain.add(str(name))
            found._add("", {key: value for key, value in content.items() if key not in ("title", "description")})
        return found

    def by_environment(self) -> set[str]:
        """Return the names that have an effect in a .env file."""
        return self.variables.keys() | self.in_commands | (self.plain & self.used)

    def _add(self, key: str, node: Any) -> None:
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


def _like(usual: Any, text: str, source: str) -> Any:
    """Return a given text as a switch or a number if the experiment's own value is one."""
    usual = scalars.meant(usual.get("default") if isinstance(usual, dict) else usual)
    if isinstance(usual, bool):
        try:
            return Written.of(text, scalars.switch(text))
        except ValueError as wanted:
            raise FileError(f"{source} takes {wanted}, not {text!r}") from None
    with suppress(ValueError):  # it may be a duration, or meant as text
        if isinstance(usual, int | float):
            return Written.of(text, scalars.number(text))
    return text


def of_file(file: Path, configuration: dict[str, Any]) -> dict[str, Any]:
    """Return the blocks of a YAML or JSON file. The lines of any other file count as the caller's environment.

    Such a line also sets the value of that name in the `configuration`, unless the experiment reads it elsewhere.
    """
    if (suffix := file.suffix.lower()) in BLOCKS:
        found = text_files.read_json(file) if suffix == ".json" else yaml_files.read_yaml(file, written=True)
        found = found if scalars.meant(found) is not None else {}
        if isinstance(found, dict) and set(found) <= {"configuration", "secrets"}:
            found = {name: block for name, block in found.items() if scalars.meant(block) is not None}
            if all(isinstance(block, dict) for block in found.values()):
                return {**found, "configuration": _settings(found.get("configuration", {}), configuration, file)}
        raise FileError(f"{file}: write it as `configuration: {{NAME: VALUE}}`, and `secrets` likewise")
    own = {}
    for name, text in _lines(file):
        CALLERS[name] = text
        if name in configuration and not isinstance(configuration[name], dict | list):
            own[name] = text
    return {"configuration": _settings(own, configuration, file)}


def portable(file: Path) -> bytes:
    """Return a `--var-file` for a pod. A .env file's `${NAME}` is expanded here, where the caller's variables are."""
    if file.suffix.lower() in BLOCKS:
        return text_files.read_text(file).encode()
    quoted = ((name, re.sub(r"(['\\])", r"\\\1", value)) for name, value in _lines(file))
    return "".join(f"{name}='{value}'\n" for name, value in quoted).encode()


def _settings(values: dict[str, Any], configuration: dict[str, Any], file: Path) -> dict[str, Any]:
    return {
        name: _like(configuration.get(name), value, f"{file}: {name}") if type(value) is str else value
        for name, value in values.items()
    }


def _lines(file: Path) -> Iterator[tuple[str, str]]:
    """Yield the names and values of a .env file; a message names the line and never its value."""
    for binding in parse_stream(io.StringIO(text_files.read_text(file))):
        whole, name, value = binding.original.string, binding.key, binding.value
        number = binding.original.line + whole[: len(whole) - len(whole.lstrip())].count("\n")
        place, after = f"{file}, line {number}", whole.partition("=")[2].lstrip()
        if name is None and not binding.error:
            continue
        if name is None or value is None or not name.isidentifier() or "\0" in value:
            raise FileError(f"{place}: write it as NAME=VALUE, and close every quote")
        if re.match(
            "[\N{LEFT DOUBLE QUOTATION MARK}\N{LEFT SINGLE QUOTATION MARK}\N{DOUBLE LOW-9 QUOTATION MARK}]", after
        ):
            raise FileError(f"{place}: the value begins with a typographic quote; use plain ones")
        yield name, value if after.startswith("'") else _expanded(value, place)


def _expanded(value: str, place: str) -> str:
    parts = list(parse_variables(value))
    if any(isinstance(part, Variable) and part.default is None and part.name not in CALLERS for part in parts):
        raise FileError(f"{place}: a ${{NAME}} in the value is not set; put the value in single quotes if it is text")
    return "".join(part.resolve(CALLERS) for part in parts)


def settled(content: dict[str, Any]) -> dict[str, Any]:
    """Return an experiment without `Written` values: each is text where text is wanted, else what YAML makes of it.

    Commands, URLs, headers, secrets and this product's functions get the text, also through `${name}`.
    """
    settings = content.get("configuration", {})
    texts = {
        name: str(value) for name, value in settings.items() if isinstance(value, Written) and value.meaning is not None
    }

    def walk(node: Any, text: bool, data: bool) -> Any:
        """Convert a node. With `text`, values stay as written; with `data`, its keys mean nothing to the toolkit."""
        if isinstance(node, list):
            return [walk(each, text, data) for each in node]
        if isinstance(node, dict) and (text or data):
            return {str(key): walk(inner, text, data) for key, inner in node.items()}
        if isinstance(node, dict):
            takes_text = node.get("type") == "process" or str(node.get("module")).startswith(arguments.OURS)
            return {
                str(key): walk(inner, key in TEXTS or (key == "arguments" and takes_text), key == "arguments")
                for key, inner in node.items()
                if key not in OPTIONAL or scalars.meant(inner) is not None
            }
        if isinstance(node, Written):
            return scalars.as_written(node) if text else node.meaning if data else _decimal(node)
        if isinstance(node, str) and (text or not re.fullmatch(r"\$\{\w+\}", node)):
            return re.sub(r"\$\$|\$\{(\w+)\}", lambda found: texts.get(found[1], found[0]), node)
        return node

    plain = walk(
        {key: value for key, value in content.items() if key not in ("configuration", "secrets")}, False, False
    )
    if "configuration" in content:
        plain["configuration"] = {
            str(name): walk(_with_text_default(value), False, False)
            if isinstance(value, dict) and "type" in value
            else scalars.meant(value)
            for name, value in settings.items()
        }
    return dict(plain) | ({"secrets": scalars.as_written(content["secrets"])} if "secrets" in content else {})


def _with_text_default(entry: dict[str, Any]) -> dict[str, Any]:
    """Keep the default of a setting from the environment as text if a number would lose a digit, as 1.10 does."""
    default = entry.get("default")
    loses = isinstance(default, Written) and type(default.meaning) in (int, float) and str(default.meaning) != default
    return entry | {"default": str(default)} if loses else entry


def _decimal(value: Written) -> Any:
    """Return the value as YAML reads it, except that 010 is ten and 12:30 stays text."""
    if isinstance(value.meaning, bool) or not isinstance(value.meaning, int | float):
        return value.meaning
    with suppress(ValueError):
        return scalars.number(value)
    return str(value) if ":" in value else value.meaning
