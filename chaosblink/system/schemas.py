"""Checks a user's file against a JSON schema, words each problem in one line, and suggests the key that was meant."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator
from difflib import get_close_matches
from functools import cache
from typing import Any

from chaosblink.system.misplaced_secrets import looks_harmless
from chaosblink.system.quick_schema import plainly_fits
from chaosblink.system.redaction import redacted_values
from chaosblink.system.secret_patterns import REDACTION_MARK

Schema = dict[str, Any]
MIN_SIMILARITY = 0.7
"""The minimum similarity (difflib's ratio, 0 to 1) between a misspelt name and the intended one."""


def schema_problems(content: Any, schema: Schema, partial: bool = False) -> Iterator[str]:
    """Yield what is wrong with the content, as in `edge.replicaCount="three": it takes a whole number from 1 to 9`.

    The hint is the `description` in the schema, or else the library's message. With `partial`, required keys may be
    missing. A refused value is quoted only if it is plain words, because it may be a misplaced secret.
    """
    if plainly_fits(content, schema):
        return
    for error in _validator_class()(schema).iter_errors(content):
        dotted_key = ".".join(str(key) if str(key).isprintable() else repr(key) for key in error.absolute_path)
        written = json.dumps(error.instance, ensure_ascii=False, default=str)
        message = " ".join(error.message.split())
        may_be_secret = (
            not looks_harmless(written) or redacted_values(error.instance, f".{dotted_key}") != error.instance
        )
        if may_be_secret:
            written = REDACTION_MARK
            message = " ".join(error.message.replace(repr(error.instance), "it").split())
        if error.validator == "additionalProperties":
            yield f"there is no {dotted_key}{did_you_mean(dotted_key, list(dotted_keys(schema, schema)))}"
        elif error.validator == "required":
            if not partial:
                yield f"{dotted_key}: {error.message}" if dotted_key else error.message
        elif dotted_key:
            expected = error.schema.get("description")
            hint = f"it takes {expected}" if expected else message
            yield f"{dotted_key}={written}: {hint}"
        else:
            yield message


@cache
def _validator_class() -> Any:
    """Return the class that checks a schema; building it takes longer than most checks."""
    from jsonschema import Draft4Validator, Draft7Validator, validators  # imported on demand: takes 0.2 s

    # as in draft 4, 8.0 is not an integer, because a user who writes 8.000 means 8000
    return validators.extend(
        Draft7Validator, {"additionalProperties": _check_other_keys}, type_checker=Draft4Validator.TYPE_CHECKER
    )


def dotted_keys(node: Schema, schema: Schema, before: str = "") -> Iterator[str]:
    """Yield every dotted key that `node`, a part of `schema`, names. Each gets the prefix `before`."""
    for name, inner in _follow_ref(node, schema).get("properties", {}).items():
        yield f"{before}{name}"
        yield from dotted_keys(inner, schema, f"{before}{name}.")


def subschema(node: Schema, key: str | None, schema: Schema) -> Schema:
    """Return the part of a schema for a key of a mapping, or with None for an item of a list; empty if it has none."""
    if key is None:
        inner_schema = node.get("items")
    else:
        patterns = (inner for pattern, inner in node.get("patternProperties", {}).items() if re.search(pattern, key))
        inner_schema = node.get("properties", {}).get(key) or next(patterns, node.get("additionalProperties"))
    return _follow_ref(inner_schema, schema) if isinstance(inner_schema, dict) else {}


def did_you_mean(key: str, known: Collection[str]) -> str:
    """Return `, did you mean ...?` for a dotted key, or nothing.

    It suggests a similar name with the same parent, or else the same name under another parent.
    """
    parent, _, name = key.rpartition(".")
    siblings = {other.rpartition(".")[2].lower(): other for other in known if other.rpartition(".")[0] == parent}
    if similar := get_close_matches(name.lower(), siblings, n=1, cutoff=MIN_SIMILARITY):
        return f", did you mean {siblings[similar[0]]}?"
    namesakes = [other for other in known if other.lower().endswith(f".{name.lower()}")]
    if nearest := get_close_matches(key, namesakes, n=1, cutoff=0):
        return f", did you mean {nearest[0]}?"
    return ""


def _follow_ref(node: Schema, schema: Schema) -> Schema:
    """Return the definition to which a node refers with `$ref`, or else the node itself."""
    return dict(schema["definitions"][node["$ref"].rpartition("/")[2]]) if "$ref" in node else node


def _check_other_keys(validator: Any, allowed: Any, content: Any, node: Schema) -> Iterator[Any]:
    """Check the keys that a schema does not name, in place of jsonschema's own `additionalProperties`.

    Unlike that, it reports each key by itself, and refuses a misspelt one even where other keys are `allowed`.
    """
    from jsonschema import ValidationError

    known = node.get("properties", {})
    for name in content if isinstance(content, dict) else ():
        if name in known or any(re.search(pattern, name) for pattern in node.get("patternProperties", {})):
            continue
        if allowed is False or _looks_misspelt(name, known):
            yield ValidationError("unknown", path=[name])
        else:
            yield from validator.descend(content[name], allowed, path=name)


def _looks_misspelt(name: str, known: Schema) -> bool:
    """Return whether an unknown name resembles a known one, or shares a prefix such as `PG_` with one."""
    known_names = [key.lower() for key in known]
    known_prefixes = {key.partition("_")[0] for key in known_names if "_" in key}
    if name.lower().partition("_")[0] in known_prefixes:
        return True
    return bool(get_close_matches(name.lower(), known_names, n=1, cutoff=MIN_SIMILARITY))
