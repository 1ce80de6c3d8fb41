"""Decides where a value in an experiment's file is text, although YAML would read a switch or a number.

A password `010` or a version `1.10` must reach a command as it was typed. So an experiment is first read with
`UnquotedScalar` values, which are strings that also keep what YAML makes of them (`meaning`). `with_final_types`
chooses one of the two for each.

The file is a Chaos Toolkit experiment: its steps may refer to an entry of `configuration` (a *setting*) as `${name}`.
With `version: 1.10` there, a command gets the text `1.10`. A foreign Python function whose argument is just
`${version}` gets the number 1.1, as it would without us.
"""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any

from chaosblink.injection import step_checks
from chaosblink.system import scalars
from chaosblink.system.scalars import UnquotedScalar

TEXT_KEYS = (
    "title",
    "description",
    "name",
    "ref",
    "tags",
    "secrets",
    "pauses",
    "pattern",
    "path",
    "url",
    "headers",
    "key",
)
"""Keys of an experiment whose values are taken as written."""
OPTIONAL_KEYS = ("arguments", "controls", "headers", "pauses", "secrets")
"""Keys of a step that count as absent if there is nothing below them."""
_ONLY_A_REFERENCE = re.compile(r"\$\{\w+\}")
_REFERENCE_OR_ESCAPE = re.compile(r"\$\$|\$\{(\w+)\}")
"""Matches `${name}`, with the name as group 1. It also matches `$$`, so that an escaped `$${name}` stays as it is."""


def with_final_types(content: dict[str, Any]) -> dict[str, Any]:
    """Return an experiment in which each `UnquotedScalar` is text where text is wanted, else what YAML makes of it.

    Commands, URLs, headers, secrets and this product's functions get the text, also through `${name}`.
    """
    settings = content.get("configuration", {})
    texts = {  # the unquoted settings, as they were typed
        name: str(value)
        for name, value in settings.items()
        if isinstance(value, UnquotedScalar) and value.meaning is not None
    }
    steps = {key: value for key, value in content.items() if key not in ("configuration", "secrets")}
    result: dict[str, Any] = _converted(steps, texts)
    if "configuration" in content:
        result["configuration"] = {str(name): _setting(value, texts) for name, value in settings.items()}
    if "secrets" in content:
        result["secrets"] = scalars.with_written_text(content["secrets"])
    return result


def _setting(value: Any, texts: dict[str, str]) -> Any:
    """Convert an entry of `configuration`. One with a `type` says where the toolkit finds the value."""
    if isinstance(value, dict) and "type" in value:
        return _converted(_with_text_default(value), texts)
    return scalars.with_yaml_meanings(value)


def _converted(node: Any, texts: dict[str, str], as_text: bool = False, is_data: bool = False) -> Any:
    """Convert a part of an experiment. `texts` are the settings as they were typed, for each `${name}` within a text.

    There are three modes:

    - `as_text`: values stay as written, as in a URL or a command's arguments.
    - `is_data`: the node is the arguments of a foreign function. Values get their plain YAML meaning, and keys such as
      `name` are not special.
    - Neither: the node is the toolkit's own structure. Each key chooses the mode for the value below it.
    """
    if isinstance(node, list):
        return [_converted(each, texts, as_text, is_data) for each in node]
    if isinstance(node, dict) and (as_text or is_data):
        return {str(key): _converted(inner, texts, as_text, is_data) for key, inner in node.items()}
    if isinstance(node, dict):
        # Commands and our own functions convert their arguments themselves.
        takes_text = node.get("type") == "process" or str(node.get("module")).startswith(step_checks.OUR_MODULE_PREFIX)
        text_keys = (*TEXT_KEYS, "arguments") if takes_text else TEXT_KEYS
        return {
            str(key): _converted(inner, texts, as_text=key in text_keys, is_data=key == "arguments")
            for key, inner in node.items()
            if key not in OPTIONAL_KEYS or scalars.with_yaml_meanings(inner) is not None
        }
    if isinstance(node, UnquotedScalar):
        if as_text:
            return scalars.with_written_text(node)
        return node.meaning if is_data else _decimal(node)
    if isinstance(node, str):
        if not as_text and _ONLY_A_REFERENCE.fullmatch(node):
            return node  # the toolkit will replace it with the setting's value, of that value's type
        return _REFERENCE_OR_ESCAPE.sub(lambda match: texts.get(match[1], match[0]), node)
    return node


def _with_text_default(entry: dict[str, Any]) -> dict[str, Any]:
    """Keep the default of a setting from the environment as text if a number would lose a digit, as 1.10 does."""
    default = entry.get("default")
    if not isinstance(default, UnquotedScalar):
        return entry
    is_number = type(default.meaning) in (int, float)
    if is_number and str(default.meaning) != default:
        return entry | {"default": str(default)}
    return entry


def _decimal(value: UnquotedScalar) -> Any:
    """Return the value as YAML reads it, except that 010 is ten and 12:30 stays text."""
    if isinstance(value.meaning, bool) or not isinstance(value.meaning, int | float):
        return value.meaning
    with suppress(ValueError):
        return scalars.parse_number(value)
    return str(value) if ":" in value else value.meaning
