"""Read and write YAML, JSON and plain text as people save them, and check it against a schema. Errors are one line."""

from __future__ import annotations

import codecs
import contextlib
import errno
import json
import os
import re
import sys
from collections.abc import Collection, Iterator
from difflib import get_close_matches
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from chaosblink.instances import PlatformError
from chaosblink.scalars import Written

LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""libyaml's loader if available, which is ten times as fast as PyYAML's own."""
FORMAT = 1
"""The format version of stored JSON: run.json (for the run's whole folder), knee.json, platform.json, the journal."""
MARKS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),  # begins with UTF-16's mark
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)


class FileError(PlatformError, ValueError):
    """A file is not what it should be; the message names the file, the line and the cause."""


def load(text: str) -> Any:
    """Return the one document of a YAML text; yaml.YAMLError if it is invalid."""
    return yaml.load(text, Loader=LOADER)


def load_all(text: str) -> Iterator[Any]:
    """Yield every document of a YAML text, None for an empty one; yaml.YAMLError if one is invalid."""
    yield from yaml.load_all(text, Loader=LOADER)


def read_text(path: Path) -> str:
    r"""Return a file's text with `\n` as the end of every line, whatever the locale; FileError when it has none."""
    try:
        content = path.read_bytes()
    except OSError as error:
        raise FileError(f"{path} cannot be read: {error.strerror}") from None
    try:
        text = _decoded(content)
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        byte = f"byte 0x{error.object[error.start]:02x} is not {error.encoding.upper()}"
        raise FileError(f"{path}, line {line}: {byte}; save the file as UTF-8") from None
    return text.replace("\r\n", "\n").replace("\r", "\n")


def read_yaml(path: Path, written: bool = False) -> Any:
    """Return what a YAML file holds (None for an empty one); FileError for one that is broken or has a key twice.

    As in YAML 1.2, 010 is ten and 12:30 is text. With `written`, every value that YAML does not take for text is a
    `Written`, whose meaning is that of YAML 1.1 as the Chaos Toolkit reads it; the caller decides which is wanted.
    """
    return parsed(read_text(path), path, written)


def parsed(text: str, path: Path, written: bool = False) -> Any:
    """Return what the text of a YAML file holds; FileError as `read_yaml`."""
    try:
        return yaml.load(text, Loader=_AsWritten if written else _Decimal)
    except yaml.MarkedYAMLError as error:
        place = error.problem_mark or error.context_mark
        line = place.line + 1 if place else 1
        raise FileError(f"{path}, line {line}: {_cause(text, line, error)}") from None
    except yaml.YAMLError as error:
        raise FileError(f"{path}: {' '.join(str(error).split())}") from None


def read_json(path: Path) -> Any:
    """Return what a JSON file holds; FileError for one that is broken or has a key twice."""
    text = read_text(path)
    try:
        return json.loads(text, object_pairs_hook=_pairs)
    except json.JSONDecodeError as error:
        raise FileError(f"{path}, line {error.lineno}: {error.msg} (JSON)") from None
    except ValueError as error:
        raise FileError(f"{path}: {error}") from None


FULL = (errno.ENOSPC, errno.EDQUOT)
REMEDIES = {
    **dict.fromkeys(FULL, "make room there"),
    errno.EROFS: "choose another folder",
    errno.EACCES: "choose a folder that you own, or use sudo",
    errno.EPERM: "choose a folder that you own, or use sudo",
    errno.ENOTDIR: "there is a file where a folder should be: rename it",
    errno.EEXIST: "rename what is there",
    errno.EISDIR: "there is a folder where a file should be: rename it",
    errno.ENAMETOOLONG: "choose a shorter name",
    errno.ENOENT: "make its folder first",
}
"""What a person can do about a file that cannot be written, by the error's number."""


def write_text(path: Path, text: str) -> None:
    """Write a whole file, or leave the old one as it is; FileError with the cause and the next step."""
    part = path.with_name(f".{os.getpid()}.part")
    try:
        part.write_text(text, encoding="utf-8")
        part.replace(path)
    except OSError as error:
        with contextlib.suppress(OSError):
            part.unlink()
        raise unwritten(path, error) from None


def unwritten(path: Path | str, error: OSError) -> FileError:
    """Return the error that says why a file cannot be written, and what to do."""
    remedy = REMEDIES.get(error.errno or 0, "choose another folder")
    return FileError(f"{path} cannot be written: {error.strerror or error}; {remedy}")


def check_names(*paths: Path | str) -> None:
    """Raise FileError for a path that this process spells differently from its children, which all use UTF-8."""
    for path in paths if sys.getfilesystemencoding() != "utf-8" else ():
        if not str(path).isascii():
            raise FileError(f"{path} has a letter outside ASCII, which needs a UTF-8 locale: set LC_ALL=C.UTF-8")


def check_format(stored: Any, path: Path) -> None:
    """Raise FileError when a file that chaosblink stored has a newer format than this one reads; none means 1."""
    found = stored.get("format", 1) if isinstance(stored, dict) else 1
    if not isinstance(found, int) or found > FORMAT:
        raise FileError(f"{path} has format {found}, and this chaosblink reads up to {FORMAT}: use a newer one for it")


def _decoded(content: bytes) -> str:
    for mark, encoding in MARKS:
        if content.startswith(mark):
            return content[len(mark) :].decode(encoding)
    if len(content) > 1 and not all(content[:2]):  # only two-byte encodings start text with a zero byte
        return content.decode("utf-16-be" if content[0] == 0 else "utf-16-le")
    return content.decode()


def _cause(text: str, line: int, error: yaml.MarkedYAMLError) -> str:
    lines = text.split("\n")[:line]
    if re.match(r" *\t", lines[-1]):
        return "it begins with a tab, and YAML wants spaces"
    if any(re.search(r"(^|[:-])\s*\u00a0", each) for each in lines):
        return "this line or one above has a no-break space (copied from a web page?); YAML needs a plain one"
    return " ".join(filter(None, (error.context, error.problem)))


class _EachKeyOnce(LOADER):  # type: ignore[misc, valid-type]
    """Reject duplicate keys, which YAML forbids and PyYAML silently accepts."""

    def construct_document(self, node: yaml.Node) -> Any:
        """Check the document as written; merged mappings (`<<`) may repeat a key afterwards."""
        _check_keys(node, set())
        return super().construct_document(node)

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        """Name the line of a text that only looks like a date or a number, such as 2020-13-45."""
        try:
            return super().construct_object(node, deep)
        except ValueError as error:
            raise yaml.MarkedYAMLError(problem=f"{error}; put text in quotes", problem_mark=node.start_mark) from None


class _Decimal(_EachKeyOnce):
    """Read no number as octal or as base 60."""

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        """Return 010 as ten and 12:30 as text."""
        if isinstance(node, yaml.ScalarNode) and node.tag.endswith((":int", ":float")):
            if re.fullmatch(r"[-+]?0[0-9][0-9_]{0,18}", node.value):
                return int(node.value.replace("_", ""))
            if ":" in node.value:
                return node.value
        return super().construct_object(node, deep)


class _AsWritten(_EachKeyOnce):
    """Keep the text of switches, numbers, dates and nulls."""

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        """Return a `Written` for a single value that is not text."""
        found = super().construct_object(node, deep)
        if isinstance(node, yaml.ScalarNode) and not isinstance(found, str):
            return Written.of(node.value, found, node.start_mark.line + 1)
        return found


def _check_keys(node: yaml.Node, checked: set[int]) -> None:
    if id(node) in checked:
        return
    checked.add(id(node))
    if isinstance(node, yaml.SequenceNode):
        for item in node.value:
            _check_keys(item, checked)
    elif isinstance(node, yaml.MappingNode):
        seen = set()
        for key, inner in node.value:
            if isinstance(key, yaml.ScalarNode) and key.value in seen:
                raise yaml.MarkedYAMLError(problem=f"the key {key.value} occurs twice", problem_mark=key.start_mark)
            seen.add(key.value if isinstance(key, yaml.ScalarNode) else id(key))
            _check_keys(inner, checked)


def _pairs(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        keys = [key for key, _ in pairs]
        raise ValueError(f"the key {next(key for key in keys if keys.count(key) > 1)} occurs twice")
    return found


Schema = dict[str, Any]
NEAR = 0.7
"""The minimum similarity (difflib's ratio, 0 to 1) between a misspelt name and the intended one."""


def problems(content: Any, schema: Schema, partial: bool = False) -> Iterator[str]:
    """Yield what is wrong with the content, as in `edge.replicaCount="three": it takes a whole number from 1 to 9`.

    The hint is the `description` in the schema, or else the library's message. With `partial`, required keys may be
    missing.
    """
    for error in _validator()(schema).iter_errors(content):
        place = ".".join(str(key) if str(key).isprintable() else repr(key) for key in error.absolute_path)
        if error.validator == "additionalProperties":
            yield f"there is no {place}{did_you_mean(place, list(keys(schema, schema)))}"
        elif error.validator == "required":
            if not partial:
                yield f"{place}{': ' * bool(place)}{error.message}"
        elif place:
            right = error.schema.get("description")
            told = json.dumps(error.instance, ensure_ascii=False, default=str)
            yield f"{place}={told}: {f'it takes {right}' if right else ' '.join(error.message.split())}"
        else:
            yield " ".join(error.message.split())


@cache
def _validator() -> Any:
    """Return the class that checks a schema; building it takes longer than most checks."""
    from jsonschema import Draft4Validator, Draft7Validator, validators  # imported on demand: takes 0.2 s

    # as in draft 4, 8.0 is not an integer, because a user who writes 8.000 means 8000
    return validators.extend(
        Draft7Validator, {"additionalProperties": _others}, type_checker=Draft4Validator.TYPE_CHECKER
    )


def keys(node: Schema, schema: Schema, before: str = "") -> Iterator[str]:
    """Yield every dotted key that a part of a schema names."""
    for name, inner in _resolved(node, schema).get("properties", {}).items():
        yield f"{before}{name}"
        yield from keys(inner, schema, f"{before}{name}.")


def below(node: Schema, key: str | None, schema: Schema) -> Schema:
    """Return the part of a schema for a key of a mapping, or with None for an item of a list; empty if it has none."""
    if key is None:
        found = node.get("items")
    else:
        patterns = (inner for pattern, inner in node.get("patternProperties", {}).items() if re.search(pattern, key))
        found = node.get("properties", {}).get(key) or next(patterns, node.get("additionalProperties"))
    return _resolved(found, schema) if isinstance(found, dict) else {}


def did_you_mean(key: str, known: Collection[str]) -> str:
    """Return `, did you mean ...?` where a known key is like this one, beside it or with the same end; else nothing."""
    parent, _, name = key.rpartition(".")
    beside = {each.rpartition(".")[2].lower(): each for each in known if each.rpartition(".")[0] == parent}
    near = [beside[each] for each in get_close_matches(name.lower(), beside, 1, NEAR)]
    alike = [each for each in known if each.lower().endswith(f".{name.lower()}")]
    found = near or get_close_matches(key, alike, 1, 0)
    return f", did you mean {found[0]}?" if found else ""


def _resolved(node: Schema, schema: Schema) -> Schema:
    return dict(schema["definitions"][node["$ref"].rpartition("/")[2]]) if "$ref" in node else node


def _others(validator: Any, allowed: Any, content: Any, node: Schema) -> Iterator[Any]:
    """Refuse names that the schema does not know; where it allows other names, refuse only misspelt ones."""
    from jsonschema import ValidationError

    known = node.get("properties", {})
    for name in content if isinstance(content, dict) else ():
        if name in known or any(re.search(pattern, name) for pattern in node.get("patternProperties", {})):
            continue
        if allowed is False or _misspelt(name, known):
            yield ValidationError("unknown", path=[name])
        else:
            yield from validator.descend(content[name], allowed, path=name)


def _misspelt(name: str, known: Schema) -> bool:
    """Whether a name resembles a known one, or has a prefix (`PG_`) whose names are all known."""
    prefixes = {each.lower().partition("_")[0] for each in known if "_" in each}
    return name.lower().partition("_")[0] in prefixes or bool(
        get_close_matches(name.lower(), [each.lower() for each in known], 1, NEAR)
    )
