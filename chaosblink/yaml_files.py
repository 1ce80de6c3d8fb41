"""Read YAML as people save it. Errors are one line, with the file and the line."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

from chaosblink.scalars import Written
from chaosblink.text_files import FileError, read_text

LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""libyaml's loader if available, which is ten times as fast as PyYAML's own."""


def load(text: str) -> Any:
    """Return the one document of a YAML text; yaml.YAMLError if it is invalid."""
    return yaml.load(text, Loader=LOADER)


def load_all(text: str) -> Iterator[Any]:
    """Yield every document of a YAML text, None for an empty one; yaml.YAMLError if one is invalid."""
    yield from yaml.load_all(text, Loader=LOADER)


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
