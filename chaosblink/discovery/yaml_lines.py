"""Writes single lines of YAML with comments, which PyYAML cannot do, for the file that `chaosblink describe` prints."""

from __future__ import annotations

import json
import re

_NEEDS_NO_QUOTES = re.compile(r"[A-Za-z][\w./-]*|[\d.]+:\d+|\d+s")
"""The values that need no quotes, unless they are among `_WORDS_OF_YAML`."""
_WORDS_OF_YAML = ("null", "true", "false", "yes", "no", "on", "off")


def key_line(key: str, value: str, comment: str = "") -> str:
    """Return `key: value  # comment`. The value must be YAML already."""
    return f"{key}: {value}  {yaml_comment(comment)}" if comment else f"{key}: {value}"


def yaml_comment(text: str) -> str:
    """Return a YAML comment. The text may come from a server, so line breaks and control characters become spaces."""
    return "# " + "".join(letter if letter.isprintable() else " " for letter in text)


def yaml_string(value: str) -> str:
    """Return a value as YAML that reads as this very text."""
    return value if _NEEDS_NO_QUOTES.fullmatch(value) and value.lower() not in _WORDS_OF_YAML else json.dumps(value)
