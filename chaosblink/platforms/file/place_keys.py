"""The keys with which an entry of a platform file says where its servers run, as JSON Schemas.

A platform file is the YAML in which the user describes their servers. An entry's *place* is one of `PLACES`: a
Kubernetes cluster, containers, machines that we reach by ssh, local processes, or the endpoint of a managed service.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple

from chaosblink.instances import MANAGED_ENDPOINT
from chaosblink.platforms.file import label_selectors
from chaosblink.system.schemas import Schema

CLUSTER = "kubernetes"
CONTAINERS = "containers"
MACHINES = "machines"
PROCESSES = "processes"
FAILOVER = "failover"
"""The key for the command that makes a managed service fail over."""
FAILOVER_WITHIN = "failover_within"
"""The key for the time that this may take."""
AFTER_START = "after_start"
"""The key for a command that we run after restarting a server, for example to unseal it."""
AFTER_START_INPUT = "after_start_input"
"""In a cluster, the secret that this command reads from its standard input."""
LOG = "log"
"""The key that names the file with a server's log, or turns the collection of logs off."""
UNLISTED = "unlisted"
"""The key for the number of members that an entry leaves out on purpose."""


def text_schema(pattern: str, description: str) -> Schema:
    """Return the schema of a text that matches a pattern as a whole. An error shows the `description`."""
    return {"type": "string", "pattern": rf"(?a)\A({pattern})\Z", "maxLength": 1000, "description": description}


def mapping_schema(properties: dict[str, Schema], description: str = "", required: Iterable[str] = ()) -> Schema:
    """Return the schema of a mapping that has no other keys than these."""
    closed = {"type": "object", "additionalProperties": False, "required": [*required], "properties": properties}
    return closed | {"description": description}


KUBERNETES_NAME = "[a-z0-9][a-z0-9.-]*"
"""The name of a Kubernetes object."""
SERVER_NAME = r"\w[\w.-]*"
"""A container, process or host. It never begins with a dash, so no program takes it for an option."""
SSH_DESTINATION = rf"({SERVER_NAME}@)?{SERVER_NAME}"
ADDRESS = rf"({SERVER_NAME}|\[[0-9a-fA-F:]+\]):\d{{1,5}}"
ADDRESSES = rf"{ADDRESS}(,{ADDRESS})*"
"""A list in the file is read as one text with commas."""
COMMAND_SCHEMA = text_schema(r"[^\x00-\x1f]*\S[^\x00-\x1f]*", "a command on one line")
FILE_SCHEMA = text_schema(r"[^\x00-\x1f]+", "a file's path")
SECRET_SOURCE_SCHEMA = text_schema(
    r"(env|container):[A-Za-z_]\w*|container:--\w[\w-]*|file:[^\x00-\x1f]+",
    "env:VARIABLE, file:PATH or container:VARIABLE",
)
"""Says where a secret is. The file never holds the secret itself."""


def _servers_schema(name: str, hint: str) -> Schema:
    """Return the schema of a list of servers, or of a mapping from each server to its address."""
    return {
        "type": ["array", "object"],
        "minItems": 1,
        "maxItems": 50,
        "uniqueItems": True,
        "minProperties": 1,
        "maxProperties": 50,
        "items": text_schema(name, hint),
        "propertyNames": text_schema(name, hint),
        "additionalProperties": text_schema(ADDRESS, "the address and port at which this machine reaches the server"),
        "description": hint,
    }


class Place(NamedTuple):
    """Where servers can run: the keys that an entry must have there, and the schemas of all keys of the place."""

    required: tuple[str, ...]
    keys: dict[str, Schema]


_HOST_KEYS: dict[str, Schema] = {
    "service": text_schema(
        ADDRESSES, "the host and port that applications use, as in 127.0.0.1:5432, or a list of them"
    ),
    AFTER_START: COMMAND_SCHEMA,
    LOG: text_schema(r"/[^\x00-\x1f]+", "false, or an absolute path, as in /var/log/{name}.log")
    | {"type": ["string", "boolean"]},
    "sudo": {"type": "boolean", "description": "true or false"},
}
"""The keys of every place that is no cluster and no endpoint."""
_SSH_KEYS = _HOST_KEYS | {"ssh_config": FILE_SCHEMA}
_PID_FILE = text_schema(
    r"/[^\x00-\x1f]+", "the absolute path of the file with the server's pid, or a list of such paths"
)
_PROCESS_KEYS = {
    "unit": text_schema(r"[\w{][\w@:.{}\\-]*", "a systemd unit, as in patroni"),
    "pid_file": _PID_FILE | {"type": ["string", "array"], "items": _PID_FILE, "minItems": 1},
    "start": COMMAND_SCHEMA,
    "stop": COMMAND_SCHEMA,
}
"""The keys that say how to find, start and stop a server that is no container."""
PLACES = {
    CONTAINERS: Place(
        required=(CONTAINERS,),
        keys={
            CONTAINERS: _servers_schema(SERVER_NAME, "the containers' names, as in [db-1, db-2]"),
            "engine": text_schema("docker|podman", "docker or podman"),
            "ssh": text_schema(SSH_DESTINATION, "the machine that runs the containers, as for ssh"),
            "tools_image": text_schema(r"\w[\w./:@-]*", "an image with sh and nft or iptables"),
        }
        | _SSH_KEYS,
    ),
    MACHINES: Place(
        required=(MACHINES,),
        keys={MACHINES: _servers_schema(SSH_DESTINATION, "hosts as for ssh, as in [db1, admin@db2]")}
        | _PROCESS_KEYS
        | _SSH_KEYS,
    ),
    PROCESSES: Place(
        required=(PROCESSES,),
        keys={
            PROCESSES: _servers_schema(SERVER_NAME, "names with addresses, as in {a: 127.0.0.1:5433}")
            | {"type": "object"}
        }
        | _PROCESS_KEYS
        | _HOST_KEYS,
    ),
    MANAGED_ENDPOINT: Place(
        required=(MANAGED_ENDPOINT,),
        keys={
            MANAGED_ENDPOINT: text_schema(
                ADDRESSES, "the host and port that applications write to, as in db.example.com:5432"
            ),
            FAILOVER: COMMAND_SCHEMA,
            FAILOVER_WITHIN: text_schema(r"[1-9]\d{0,2}s", "1 to 999 seconds, as in 300s"),
        },
    ),
    CLUSTER: Place(
        required=("namespace", "selector"),
        keys={
            **dict.fromkeys(("namespace", "secret", "container"), text_schema(KUBERNETES_NAME, "a name in lower case")),
            "selector": text_schema(
                label_selectors.PATTERN, "labels of the pods as for kubectl, as in app=orders,role!=pooler"
            ),
            "service": text_schema(rf"{KUBERNETES_NAME}:\d{{1,5}}", "a Service and its port, as in orders-rw:5432"),
            AFTER_START: COMMAND_SCHEMA,
            LOG: {"type": "boolean", "description": "true or false"},
        },
    ),
}
"""Each place outside a cluster is named by the key that lists its servers, or its endpoint."""


def files_in_pod(entry: dict[str, Any]) -> dict[str, str]:
    """Return the values of an entry's `keys` that name a file in the servers' container, and not a Secret's key."""
    keys = entry.get("keys")
    if not isinstance(keys, dict):
        return {}
    return {name: source for name, source in keys.items() if str(source).startswith("/")}


def place_of(entry: dict[str, Any]) -> str:
    """Return the place of an entry; one that names no other is in a cluster."""
    return next((name for name in PLACES if name != CLUSTER and name in entry), CLUSTER)
