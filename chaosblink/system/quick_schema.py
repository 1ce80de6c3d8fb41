"""Accepts plainly valid content without the library jsonschema, whose import takes longer than most commands' checks.

It never decides that content is wrong: `schemas.schema_problems` asks the library about all that it does not accept.
"""

from __future__ import annotations

import re
from typing import Any

_TYPE_NAMES = {dict: "object", list: "array", str: "string", int: "integer", bool: "boolean", type(None): "null"}


def plainly_fits(content: Any, schema: dict[str, Any]) -> bool:
    """Return whether content fits a JSON schema; false also if the schema has a keyword that is not known here."""
    is_plain = type(content) in _TYPE_NAMES and isinstance(schema, dict)
    return is_plain and all(_keeps(content, keyword, schema) for keyword in schema)


def _keeps(content: Any, keyword: str, schema: dict[str, Any]) -> bool:
    """Return whether content keeps one keyword of a schema. Most keywords concern only one type."""
    kind = _TYPE_NAMES[type(content)]
    wanted = schema[keyword]
    match keyword:
        case "description" | "if":
            return True
        case "type":
            return kind == wanted or (isinstance(wanted, list) and kind in wanted)
        case "minimum":
            return kind != "integer" or content >= wanted
        case "minLength":
            return kind != "string" or len(content) >= wanted
        case "pattern":
            return kind != "string" or bool(re.search(wanted, content))
        case "minItems":
            return kind != "array" or len(content) >= wanted
        case "items":
            return kind != "array" or all(plainly_fits(item, wanted) for item in content)
        case "required":
            return kind != "object" or all(key in content for key in wanted)
        case "properties":
            return kind != "object" or all(plainly_fits(content[key], wanted[key]) for key in content if key in wanted)
        case "additionalProperties":
            return kind != "object" or content.keys() <= schema.get("properties", {}).keys()
        case "else":
            return plainly_fits(content, schema["if"]) or plainly_fits(content, wanted)
    return False
