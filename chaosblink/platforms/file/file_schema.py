"""Builds the JSON Schema that checks a platform file, the YAML in which the user describes their servers.

The file has one entry for each kind of server, and a few other keys (`NON_SERVER_SCHEMAS`). The keys of an entry depend
on its product and on the place where its servers run, so `schema` is built for the file at hand. It sees values that
are already normalised, such as `120s` for `2m`. Each `description` completes the error message "it takes ...".

A *place* is, for example, a cluster, containers, machines or a managed endpoint, and `PLACES` has the keys that find
the servers there. `text_schema(pattern, description)` describes a string, and `mapping_schema(properties)` an object.
"""

from __future__ import annotations

from typing import Any

from chaosblink import components
from chaosblink.components.entry import Entry
from chaosblink.instances import LIBRARIES_SETTING, MANAGED_ENDPOINT, SERVICE_GUARANTEES
from chaosblink.platforms.file import path_keys, server_keys
from chaosblink.platforms.file.method_settings import EXPERIMENTS, SETTINGS_SCHEMA
from chaosblink.platforms.file.place_keys import (
    AFTER_START_INPUT,
    CLUSTER,
    COMMAND_SCHEMA,
    CONTAINERS,
    KUBERNETES_NAME,
    MACHINES,
    PLACES,
    SECRET_SOURCE_SCHEMA,
    UNLISTED,
    files_in_pod,
    mapping_schema,
    place_of,
    text_schema,
)
from chaosblink.system.schemas import Schema

BOUNDS = ("back_within", "redundant_within")
"""The keys that limit the outage, and the time until the servers are redundant again."""
MAY_LOSE = "may_lose"
"""The key that tolerates the loss of writes acknowledged this long before a kill."""
RULES_OFF = "rules_off"
"""The key of a platform file that maps rules, or `RULE/NAME`, to the reasons for turning them off."""
PATHS = "paths"
"""The key for HTTP requests to the user's own application."""
LOCUSTFILE = "locustfile"
"""The key for the user's own load test."""
RATES = "rates"
"""The key for the rates of our clients."""
NON_SERVER_KEYS = (PATHS, LOCUSTFILE, RATES, EXPERIMENTS, RULES_OFF, *server_keys.KEYS)
"""The file's keys that are not a kind of server."""

ACCOUNT = "account"
"""Outside a cluster, the key that says where each secret value comes from."""
KEY_SCHEMAS: dict[str, Schema] = {
    "port": {"type": "integer", "minimum": 1, "maximum": 65535, "description": "a port's number"},
    **dict.fromkeys((*BOUNDS, MAY_LOSE), text_schema(r"[1-9]\d{0,2}s", "1 to 999 seconds, as in 30s")),
    "hand_over": COMMAND_SCHEMA,
    LIBRARIES_SETTING: text_schema(r"[\w.,+/@ -]+", "a list of client libraries, or []"),
    UNLISTED: {"type": "integer", "minimum": 0, "maximum": 99, "description": "a number of servers"},
    **dict.fromkeys((*SERVICE_GUARANTEES, server_keys.CLIENT), text_schema("yes|no", "true or false")),
    "url": text_schema(r"https?://[\w.:\[\]-]+(/[!-~]*)?", "a URL without a password, as in http://web.shop/cart"),
    "status": {"type": "integer", "minimum": 100, "maximum": 599, "description": "an HTTP status, as in 200"},
    "method": text_schema("[A-Z]+", "an HTTP method, as in POST"),
    **dict.fromkeys(("contains", "body"), text_schema(r"[^\x00]+", "a text")),
    "limit": text_schema(r"([1-9]\d{0,3}|10000)ms", "1 ms to 10 s, as in 500ms"),
}
"""The schemas of the keys that several entries or paths share."""
PATH_SCHEMA = path_keys.schema(KEY_SCHEMAS)
"""The schema of one entry of `paths`."""
PATH_KEYS: dict[str, Schema] = PATH_SCHEMA["properties"]


def _entry_schema(component: str, written: dict[str, Any], only_read: bool) -> Schema:
    """Return the schema of one kind's entry, which the user has `written`, for the place that it names."""
    place = place_of(written)
    product = components.entry_class(component)  # what the product declares about its entries
    properties = _allowed_key_schemas(product, place)
    required = [key for key in (*PLACES[place].required, *product.required()) if key in properties]
    if files_in_pod(written):  # the account may come from those files alone
        required = [key for key in required if key != "secret"]
    # A command that only reads connects to each server directly. It needs `service` only if the product has the setting
    # `host`, because then that is the name in the servers' certificates.
    if only_read and place != CLUSTER and "host" not in product.settings:
        required = [key for key in required if key != "service"]
    return mapping_schema(properties, required=required)


def _allowed_key_schemas(product: type[Entry], place: str) -> dict[str, Schema]:
    """Return the schema of each key that a product's entry may have in a place.

    The keys are the product's own settings, those that all products share, those of the place, and the account's.
    """
    is_allowed = {  # any other key is always allowed
        "service": product.has_service or product.may_have_service,
        "secret": not product.account_of,  # a proxy uses the account of the server behind it
        MAY_LOSE: product.takes_may_lose,
        server_keys.CLIENT: bool(product.account_of),
        **dict.fromkeys(("hand_over", *SERVICE_GUARANTEES), product.has_data),
    }
    if place == MANAGED_ENDPOINT:  # the servers of a managed service are out of reach
        is_allowed |= dict.fromkeys(("port", "hand_over", "redundant_within", UNLISTED), False)

    properties = {}
    for key, setting in product.settings.items():
        if setting.in_cluster or place != CLUSTER:
            properties[key] = text_schema(setting.pattern, setting.description)
    shared_keys = {
        key: KEY_SCHEMAS[key]
        for key in ("port", *BOUNDS, MAY_LOSE, "hand_over", UNLISTED, server_keys.CLIENT, *SERVICE_GUARANTEES)
    }
    for key, key_schema in (shared_keys | PLACES[place].keys).items():
        if is_allowed.get(key, True):
            properties[key] = key_schema
    if product.has_data:
        properties[LIBRARIES_SETTING] = KEY_SCHEMAS[LIBRARIES_SETTING]
    if place in (CONTAINERS, MACHINES):
        per_server = {"type": ["integer", "object"], "additionalProperties": KEY_SCHEMAS["port"]}
        properties["port"] = (
            KEY_SCHEMAS["port"] | per_server | {"description": "a port's number, or one for each server"}
        )
    return properties | _account_property(product, place)


def _account_property(product: type[Entry], place: str) -> dict[str, Schema]:
    """Return the one key that says where the account's secrets are: `keys` in a cluster, and `account` elsewhere."""
    secrets = (*product.account, *product.optional_account)
    if place != CLUSTER:
        return {
            ACCOUNT: mapping_schema(
                dict.fromkeys(secrets, SECRET_SOURCE_SCHEMA), "a mapping, as in {password: env:PGPASSWORD}"
            )
        }
    if not product.account_of:
        secrets += (AFTER_START_INPUT,)
    source = text_schema(
        rf"({KUBERNETES_NAME}/)?[\w.-]+|(/[\w.-]+)+", "a key of the Secret, OTHER-SECRET/KEY, or /FILE/IN/THE/POD"
    )
    return {"keys": mapping_schema(dict.fromkeys(secrets, source), "a mapping, as in {password: redis-password}")}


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
    "cores": _PER_SECOND | {"description": "0.1 to 99 cores, as in 0.8"},
}
RATE_KEYS["workers"] = RATE_KEYS["users"]
NON_SERVER_SCHEMAS: dict[str, Schema] = {
    PATHS: {
        "type": "object",
        "maxProperties": 10,
        "additionalProperties": PATH_SCHEMA,
        "description": "up to 10 paths",
    },
    LOCUSTFILE: text_schema(r"[^\x00-\x1f]+\.py", "a Python file, as in load.py"),
    RATES: mapping_schema(RATE_KEYS, "a mapping, as in {logins: 0.5}"),
    EXPERIMENTS: SETTINGS_SCHEMA,
    RULES_OFF: {
        "type": "object",
        "additionalProperties": text_schema(r"\S+\s+\S[^\x00]*", "a reason in a few words, which the report shows"),
        "description": "a reason for each rule, as in {redis-persistence: It is only a cache}",
    },
}


def schema(content: dict[str, Any], only_read: bool = False) -> Schema:
    """Return the schema of a file with these entries. The products that it does not describe are not imported.

    `only_read` is for a command that injects no fault, and so needs fewer keys.
    """
    entries = {
        name: _entry_schema(name, content[name], only_read) if name in content else {}
        for name in components.platform_file_kinds()
    }
    return {"additionalProperties": False, "properties": entries | NON_SERVER_SCHEMAS | server_keys.schemas(content)}
