"""Builds the JSON Schema that checks a platform file, the YAML in which the user describes their servers.

The file has one entry for each kind of server, and a few other keys (`BESIDES_SERVERS`). The keys of an entry depend on
its product and on the place where its servers run, so `schema` is built for the file at hand. It sees values that are
already normalised, such as `120s` for `2m`. Each `description` completes the error message "it takes ...".
"""

from __future__ import annotations

from typing import Any

from chaosblink import components
from chaosblink.instances import ENDPOINT, FACTS, LIBRARIES
from chaosblink.platforms.file import path_keys, server_keys
from chaosblink.platforms.file.method_settings import EXPERIMENTS, SETTINGS_SCHEMA
from chaosblink.platforms.file.place_keys import (
    AFTER_START_INPUT,
    CLUSTER,
    COMMAND,
    CONTAINERS,
    MACHINES,
    NAME,
    PLACES,
    SOURCE,
    UNLISTED,
    files_in_pod,
    mapping,
    place_of,
    text,
)
from chaosblink.system.schemas import Schema

BOUNDS = ("back_within", "redundant_within")
"""The keys that limit the outage, and the time until the servers are redundant again."""
LOSS = "may_lose"
"""The key that tolerates the loss of writes acknowledged this long before a kill."""
RULES_OFF = "rules_off"
"""The key of a platform file that maps rules, or `RULE/NAME`, to the reasons for turning them off."""
PATHS, LOCUSTFILE, RATES = "paths", "locustfile", "rates"
"""The keys for requests to the user's own application, for their load test, and for our clients' rates."""
NOT_SERVERS = (PATHS, LOCUSTFILE, RATES, EXPERIMENTS, RULES_OFF, *server_keys.KEYS)
"""The file's keys that are not a kind of server."""

ACCOUNT = "account"
"""Outside a cluster, the key that says where each secret value comes from."""
KEYS: dict[str, Schema] = {
    "port": {"type": "integer", "minimum": 1, "maximum": 65535, "description": "a port's number"},
    **dict.fromkeys((*BOUNDS, LOSS), text(r"[1-9]\d{0,2}s", "1 to 999 seconds, as in 30s")),
    "hand_over": COMMAND,
    LIBRARIES: text(r"[\w.,+/@ -]+", "a list of client libraries, or []"),
    UNLISTED: {"type": "integer", "minimum": 0, "maximum": 99, "description": "a number of servers"},
    **dict.fromkeys((*FACTS, server_keys.CLIENT), text("yes|no", "true or false")),
    "url": text(r"https?://[\w.:\[\]-]+(/[!-~]*)?", "a URL without a password, as in http://web.shop/cart"),
    "status": {"type": "integer", "minimum": 100, "maximum": 599, "description": "an HTTP status, as in 200"},
    "method": text("[A-Z]+", "an HTTP method, as in POST"),
    **dict.fromkeys(("contains", "body"), text(r"[^\x00]+", "a text")),
    "limit": text(r"([1-9]\d{0,3}|10000)ms", "1 ms to 10 s, as in 500ms"),
}
"""The schemas of the keys that several entries or paths share."""
PATH = path_keys.schema(KEYS)
"""The schema of one entry of `paths`."""
PATH_KEYS: dict[str, Schema] = PATH["properties"]


def _entry(name: str, written: dict[str, Any], only_read: bool) -> Schema:
    """Return the schema of a kind's entry in the place that it names."""
    place = place_of(written)
    entry, of_place = components.entry_of(name), PLACES[place].keys
    is_allowed = {
        "service": entry.has_service or entry.may_have_service,
        "secret": not entry.account_of,
        LOSS: entry.takes_may_lose,
        server_keys.CLIENT: bool(entry.account_of),
        **dict.fromkeys(("hand_over", *FACTS), entry.has_data),
    }
    if place == ENDPOINT:
        is_allowed |= dict.fromkeys(("port", "hand_over", "redundant_within", UNLISTED), False)
    usual = {key: KEYS[key] for key in ("port", *BOUNDS, LOSS, "hand_over", UNLISTED, server_keys.CLIENT, *FACTS)}
    settings = {key: setting for key, setting in entry.settings.items() if setting.in_cluster or place != CLUSTER}
    properties = {key: text(setting.pattern, setting.description) for key, setting in settings.items()}
    properties |= {key: schema for key, schema in (usual | of_place).items() if is_allowed.get(key, True)}
    if entry.has_data:
        properties[LIBRARIES] = KEYS[LIBRARIES]
    if place in (CONTAINERS, MACHINES):
        per_server = {"type": ["integer", "object"], "additionalProperties": KEYS["port"]}
        properties["port"] = KEYS["port"] | per_server | {"description": "a port's number, or one for each server"}
    secrets = (*entry.account, *entry.optional_account)
    if place == CLUSTER:
        key = text(rf"({NAME}/)?[\w.-]+|(/[\w.-]+)+", "a key of the Secret, OTHER-SECRET/KEY, or /FILE/IN/THE/POD")
        secrets += () if entry.account_of else (AFTER_START_INPUT,)
        properties["keys"] = mapping(dict.fromkeys(secrets, key), "a mapping, as in {password: redis-password}")
    else:
        properties[ACCOUNT] = mapping(dict.fromkeys(secrets, SOURCE), "a mapping, as in {password: env:PGPASSWORD}")
    required = [key for key in (*PLACES[place].required, *entry.required()) if key in properties]
    if files_in_pod(written):
        required = [key for key in required if key != "secret"]
    if only_read and place != CLUSTER and "host" not in entry.settings:  # or else it names the servers' certificates
        required = [key for key in required if key != "service"]
    return mapping(properties, required=required)


_PER_SECOND: Schema = {
    "type": ["string", "number"],
    "pattern": "^(0[.][1-9][0-9]*|[1-9][0-9]?([.][0-9]+)?)$",
    "minimum": 0.1,
    "maximum": 99,
    "description": "0.1 to 99 a second, as in 0.5",
}
RATE_KEYS: dict[str, Schema] = {
    **dict.fromkeys(("logins", "connections", "requests"), _PER_SECOND),
    "users": {
        "type": ["string", "integer"],
        "pattern": "^[1-9][0-9]?$",
        "minimum": 1,
        "maximum": 99,
        "description": "a whole number from 1 to 99",
    },
    "pace": {"enum": [1, 2, 4, "1", "2", "4"], "description": "1 (the usual intervals), 2 or 4 (times as long)"},
}
RATE_KEYS["workers"] = RATE_KEYS["users"]
BESIDES_SERVERS: dict[str, Schema] = {
    PATHS: {"type": "object", "maxProperties": 10, "additionalProperties": PATH, "description": "up to 10 paths"},
    LOCUSTFILE: text(r"[^\x00-\x1f]+\.py", "a Python file, as in load.py"),
    RATES: mapping(RATE_KEYS, "a mapping, as in {logins: 0.5}"),
    EXPERIMENTS: SETTINGS_SCHEMA,
    RULES_OFF: {
        "type": "object",
        "additionalProperties": text(r"\S+\s+\S[^\x00]*", "a reason in a few words, which the report shows"),
        "description": "a reason for each rule, as in {redis-persistence: It is only a cache}",
    },
}


def schema(content: dict[str, Any], only_read: bool = False) -> Schema:
    """Return the schema of a file with these entries. A store that it does not describe is not loaded."""
    entries = {
        name: _entry(name, content[name], only_read) if name in content else {} for name in components.describable()
    }
    return {"additionalProperties": False, "properties": entries | BESIDES_SERVERS | server_keys.schemas(content)}
