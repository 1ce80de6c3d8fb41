"""Label selectors as `kubectl -l` takes them: their grammar, and which labels they select."""

from __future__ import annotations

import re

_KEY, _VALUE = r"[\w./-]+", r"[\w.-]+"
_SET = rf" +(in|notin) *\( *({_VALUE} *)?(, *({_VALUE} *)?)*\)"
_TERM = rf" *(! *{_KEY}|{_KEY}( *(==?|!=)( *{_VALUE})?| *[<>] *\d+|{_SET})?) *"
PATTERN = rf"{_TERM}(,{_TERM})*"
_PARTS = re.compile(rf"(!?) *({_KEY}) *(==?|!=|[<>]|in\b|notin\b|) *(\([^)]*\)|[\w.-]*)")


def selects(selector: str, labels: dict[str, str]) -> bool:
    """Return whether a valid selector selects an object with these labels."""
    return all(_holds(labels.get(key), *term) for key, *term in _terms(selector))


def _terms(selector: str) -> list[tuple[str, str, str]]:
    return [(key, absent or sign, values) for absent, key, sign, values in _PARTS.findall(selector)]


def _holds(value: str | None, sign: str, values: str) -> bool:
    if sign in ("", "!"):
        return (value is None) == (sign == "!")
    if sign in ("<", ">"):
        return bool(value and value.isdecimal() and (int(value) - int(values)) * (1 if sign == ">" else -1) > 0)
    return (value in [each.strip() for each in values.strip("()").split(",")]) != (sign in ("!=", "notin"))
