"""Derives the JSON Schema for editors from the one that checks a platform file.

That schema sees normalised values, such as `120s` for `2m`, and has Python's patterns. An editor sees the file as it
was written, and uses JavaScript's.
"""

from __future__ import annotations

import re

from chaosblink import components
from chaosblink.history import READ_BACK
from chaosblink.instances import ENDPOINT, LIBRARIES
from chaosblink.platforms.file import method_settings, platform_file
from chaosblink.platforms.file.place_keys import FAILOVER_WITHIN, PLACES
from chaosblink.platforms.file.server_keys import SERVERS
from chaosblink.system import plugins, scalars
from chaosblink.system.schemas import Schema

_DURATION: Schema = {"type": ["string", "number"], "pattern": r"^\+?[0-9.][0-9.a-zA-Z ]*$", "minimum": 0}
_DURATIONS = (*method_settings.TIMES, FAILOVER_WITHIN, "limit")
_SWITCH: list[Schema] = [
    {"type": "boolean"},
    {"type": "integer", "minimum": 0, "maximum": 1},
    {"type": "string", "pattern": f"^({'|'.join(f'{on}|{on.title()}|{on.upper()}' for on in scalars.SWITCHES)})$"},
]
_URL: Schema = {"type": "string", "pattern": "^(env|file):|://"}


def build() -> Schema:
    """Return the schema of any platform file, with the stores that are installed.

    The checking schema depends on where a file's servers run, so an entry may fit that of any place.
    """
    kinds, stores = components.describable(), plugins.installed("stores")
    by_place = {
        place: platform_file.schema({kind: {place: []} for kind in kinds} | {SERVERS: {"any": {place: []}}})
        for place in PLACES
    }
    managed = by_place.pop(ENDPOINT)["properties"]
    own = [each["properties"] for each in by_place.values()]
    entries: Schema = {
        kind: {"anyOf": [each[kind] for each in ([*own, managed] if kind in stores else own)]} for kind in kinds
    }
    others = {"anyOf": [each[SERVERS]["properties"]["any"] for each in own]}
    entries[SERVERS] = {"type": "object", "additionalProperties": others}
    return {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "BlinkChaos platform file",
        **_as_written("", {"type": "object", "additionalProperties": False, "properties": managed | entries}),
    }


def _as_written(key: str, checked: Schema) -> Schema:
    """Return a schema that accepts every way of writing a key's value."""
    node = dict(checked)
    if "properties" in node:
        node["properties"] = {name: _as_written(name, inner) for name, inner in node["properties"].items()}
    if "anyOf" in node:
        node["anyOf"] = [_as_written("", inner) for inner in node["anyOf"]]
    for word in ("items", "propertyNames", "additionalProperties"):
        if isinstance(node.get(word), dict):
            node[word] = _as_written("", node[word])
    if "pattern" in node:
        node["pattern"] = node["pattern"].replace(r"(?a)\A", "^").replace(r"\Z", "$")
    hint = {"description": f"Takes {takes}."} if (takes := node.pop("description", "")) else {}
    forms = _forms(key, node)
    return hint | (forms[0] if len(forms) == 1 else {"anyOf": forms})


def _forms(key: str, node: Schema) -> list[Schema]:
    """Return a schema for each way of writing a value that `platform_file.read` would normalise to fit `node`."""
    json_type, pattern = node.get("type", ""), node.get("pattern", "")
    if key in _DURATIONS:
        return [_DURATION]
    if key in ("service", ENDPOINT, LIBRARIES):
        listed = [node | {"pattern": pattern.replace("(,", "(, *")}, {"type": "array", "items": node}]
        return listed if key == LIBRARIES else [*listed, _URL]
    if key == READ_BACK:
        return [node, node["properties"]["url"]]
    if key == "body":
        return [node, {"type": ["object", "array", "number", "boolean"]}]
    if re.fullmatch(r"\^\([a-z-]+(\|[a-z-]+)+\)\$", pattern):  # editors offer the words of an enum
        words = pattern[2:-2].split("|")
        return [*(_SWITCH if "yes" in words else ()), {"enum": words}]
    if "boolean" in json_type:
        return [node, *_SWITCH]
    if "integer" in json_type and not pattern:
        return [node, {"type": "string", "pattern": "^[0-9]+$"}]
    if json_type == "string":  # YAML takes some texts for numbers or switches, unless they have quotes
        unquoted = [other for other, sample in (("number", "1"), ("boolean", "true")) if re.search(pattern, sample)]
        return [node | {"type": [json_type, *unquoted]}]
    return [node]
