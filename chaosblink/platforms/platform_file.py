"""Reads the file that describes a platform (docs/reference/platform-file.md)."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from chaosblink import components, plugins, scalars, schemas, yaml_files
from chaosblink.components.entry import TLS, Entry, Values
from chaosblink.components.other_servers import is_other
from chaosblink.instances import ENDPOINT, FACTS, LIBRARIES, LISTED, NO_LIBRARY, Service, Services, entrances
from chaosblink.platforms import path_keys, server_keys, urls
from chaosblink.platforms.method_settings import EXPERIMENTS, SETTINGS_SCHEMA, Description
from chaosblink.platforms.place_keys import (
    AFTER_START,
    CLUSTER,
    COMMAND,
    CONTAINERS,
    FAILOVER,
    FAILOVER_WITHIN,
    LOG,
    MACHINES,
    NAME,
    PLACES,
    PROCESSES,
    SOURCE,
    UNLISTED,
    mapping,
    place_of,
    text,
)
from chaosblink.schemas import Schema
from chaosblink.state import write_private
from chaosblink.text_files import FileError

BOUNDS = ("back_within", "redundant_within")
LOSS = "may_lose"
"""The key that tolerates the loss of writes acknowledged this long before a kill."""
LARGEST = 2**16
"""Bytes of a file; it travels to the run's pod in a Secret."""
PATHS, LOCUSTFILE, RATES = "paths", "locustfile", "rates"
NOT_SERVERS = (PATHS, LOCUSTFILE, RATES, EXPERIMENTS, *server_keys.KEYS)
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
PATH = path_keys.schema(KEYS)
PATH_KEYS: dict[str, Schema] = PATH["properties"]


def _entry(name: str, place: str = CLUSTER) -> Schema:
    """Return the schema of a kind's entry in a place."""
    entry, own = components.entry_of(name), PLACES[place].keys
    takes = {
        "service": entry.has_service or entry.may_have_service,
        "secret": not entry.account_of,
        LOSS: entry.takes_may_lose,
        server_keys.CLIENT: bool(entry.account_of),
        **dict.fromkeys(("hand_over", *FACTS), entry.has_data),
    }
    if place == ENDPOINT:
        takes |= dict.fromkeys(("port", "hand_over", "redundant_within", UNLISTED), False)
    usual = {key: KEYS[key] for key in ("port", *BOUNDS, LOSS, "hand_over", UNLISTED, server_keys.CLIENT, *FACTS)}
    settings = {key: setting for key, setting in entry.settings.items() if setting.in_cluster or place != CLUSTER}
    properties = {key: text(setting.pattern, setting.description) for key, setting in settings.items()}
    properties |= {key: schema for key, schema in (usual | own).items() if takes.get(key, True)}
    if entry.has_data:
        properties[LIBRARIES] = KEYS[LIBRARIES]
    if place in (CONTAINERS, MACHINES):
        each = {"type": ["integer", "object"], "additionalProperties": KEYS["port"]}
        properties["port"] = KEYS["port"] | each | {"description": "a port's number, or one for each server"}
    secrets = (*entry.account, *entry.optional_account)
    if place == CLUSTER:
        key = text(rf"({NAME}/)?[\w.-]+", "a key of the Secret, or OTHER-SECRET/KEY")
        properties["keys"] = mapping(dict.fromkeys(secrets, key), "a mapping, as in {password: redis-password}")
    else:
        properties[ACCOUNT] = mapping(dict.fromkeys(secrets, SOURCE), "a mapping, as in {password: env:PGPASSWORD}")
    required = [key for key in (*PLACES[place].required, *entry.required()) if key in properties]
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
}


def schema(content: dict[str, Any]) -> Schema:
    """Return the schema of a file with these entries. A store that it does not describe is not loaded."""
    entries = {
        name: _entry(name, place_of(content[name])) if name in content else {} for name in components.describable()
    }
    return {"additionalProperties": False, "properties": entries | BESIDES_SERVERS | server_keys.schemas(content)}


@dataclass(frozen=True, slots=True)
class Part:
    """One entry of the file, with defaults; `written` has only the keys that the file has."""

    kind: str
    namespace: str = ""
    selector: str = ""
    port: int = 0
    service: str = ""
    secret: str = ""
    container: str = ""
    back_within: str = "30s"
    redundant_within: str = "120s"
    written: dict[str, Any] = field(default_factory=dict)
    keys: dict[str, str] = field(default_factory=dict)
    may_lose: str = ""
    hand_over: str = ""
    log: str | bool = True

    @property
    def entry(self) -> type[Entry]:
        """What its product declares."""
        return components.entry_of(self.kind)

    @property
    def is_client(self) -> bool | None:
        """Whether its servers are proxies or applications, as a pooler's are; None if the file leaves that open."""
        if server_keys.CLIENT in self.written:
            return bool(self.written[server_keys.CLIENT] == "yes")
        return None if is_other(self.kind) else bool(self.entry.account_of)

    @property
    def endpoints(self) -> dict[str, str]:
        """The product's own settings that name a host and a port."""
        named = [key for key, setting in self.entry.settings.items() if setting.is_endpoint]
        return {key: self.written[key] for key in named if key in self.written}

    def for_clients(self, values: Values, entrance: tuple[str, int], host: str, private: Path) -> Service:
        """Return the service with these `Entry.values`, and write its secrets to files in a private folder."""
        settings, secrets = self.entry.for_clients(values, host)
        passed = ("hand_over", AFTER_START, ENDPOINT, LIBRARIES, *FACTS)
        settings |= {key: self.written[key] for key in passed if key in self.written}
        settings |= {LISTED: "yes"} if "," in self.service else {}
        files = {name: private / f"{self.kind}-{name}" for name in secrets if name not in settings}
        for name, file in files.items():
            write_private(file, secrets[name].encode())
        return Service(*entrance, settings, {name: str(file) for name, file in files.items()})

    @property
    def place(self) -> str:
        """Where the servers run; the keys of a place outside a cluster are read from the entry as it was written."""
        return place_of(self.written)

    @property
    def servers(self) -> dict[str, str]:
        """Outside a cluster, each server's name with the address that the file gives for it, or with none."""
        if self.place == ENDPOINT:
            return {f"{self.kind}-{ENDPOINT}": self.service}
        named = self.written.get(self.place, {})
        return dict(named) if isinstance(named, dict) else dict.fromkeys(named, "")

    @property
    def entrances(self) -> list[tuple[str, int]]:
        """Outside a cluster, each host of `service` with its port."""
        return entrances(self.service)

    def port_of(self, server: str) -> int:
        """Return the port on which one of the servers listens."""
        return int(_ports(self.written).get(server, self.port))

    @property
    def sources(self) -> dict[str, tuple[str, str]]:
        """The Secret and key of each value in `keys`."""
        split = {name: source.rpartition("/") for name, source in self.keys.items()}
        return {name: (secret or self.secret, key) for name, (secret, _, key) in split.items()}

    @property
    def secrets(self) -> list[str]:
        """Every Secret that the entry names."""
        return list(dict.fromkeys(filter(None, (self.secret, *(secret for secret, _ in self.sources.values())))))

    @property
    def service_name(self) -> str:
        return self.service.partition(":")[0]


class Parts(dict[str, Part]):
    """A file's servers by kind, and what it says about the user's own application."""

    def __init__(self, content: dict[str, Any]) -> None:
        self.content = content
        self.paths: dict[str, dict[str, Any]] = content.get(PATHS, {})
        self.locustfile: str = content.get(LOCUSTFILE, "")
        for kind in (name for name in content if name not in NOT_SERVERS):
            known = {key: value for key, value in content[kind].items() if key in Part.__dataclass_fields__}
            usual = {"port": components.KNOWN[kind].port, "service": content[kind].get(ENDPOINT, "")}
            if isinstance(known.get("port"), dict):
                del known["port"]
            self[kind] = Part(kind, **usual | known, written=content[kind])
        for kind, entry in server_keys.entries(content).items():
            known = {key: value for key, value in entry.items() if key in Part.__dataclass_fields__}
            self[kind] = Part(kind, **known, written=entry)

    @property
    def in_cluster(self) -> bool:
        """Whether the servers are pods. A file has all of them in a cluster, or none."""
        return all(part.place == CLUSTER for part in self.values())

    @property
    def namespaces(self) -> list[str]:
        """The namespaces of the servers, in the file's order; empty outside a cluster."""
        return list(dict.fromkeys(part.namespace for part in self.values() if part.namespace))

    @property
    def managed(self) -> bool:
        """Whether it describes managed services. A file has only those, or none."""
        return any(part.place == ENDPOINT for part in self.values())


def _ports(entry: dict[str, Any]) -> dict[str, int]:
    """Return the servers that have a port of their own."""
    return entry["port"] if isinstance(entry.get("port"), dict) else {}


def with_shared_accounts(services: Services) -> Services:
    """Give each product without an account of its own that of the product behind it."""
    owners = {kind: components.entry_of(kind).account_of for kind in services}
    return services | {kind: replace(services[owner], address="", port=0) for kind, owner in owners.items() if owner}


def environment(services: Services) -> dict[str, str]:
    """Return the variables that every process of a run needs for the clients of these services."""
    needed = [components.KNOWN[kind].entry.environment(services[kind]) for kind in services if kind in components.KNOWN]
    return {name: value for variables in needed for name, value in variables.items()}


def seconds(bound: str) -> int:
    """Convert `30s` to 30."""
    return int(bound.removesuffix("s"))


def _typed(key: str, value: Any) -> Any:
    """Return a value in the form that its key takes; one that has no such form is left for the schema to refuse."""
    with suppress(ValueError):
        if key in (*BOUNDS, LOSS, FAILOVER_WITHIN):
            return f"{scalars.whole_duration(value)}s"
        if key == "limit":
            return f"{round(1000 * scalars.duration(value))}ms"
        if key in (*FACTS, TLS, path_keys.FINDS_OLD, server_keys.CLIENT):
            return "yes" if scalars.switch(value) else "no"
        if key in ("sudo", LOG):
            return scalars.switch(value)
        if key in ("service", ENDPOINT) and isinstance(value, list | str):
            return ",".join(str(each).strip() for each in (value.split(",") if isinstance(value, str) else value))
        if key == LIBRARIES and isinstance(value, list | str):
            return (
                (value if isinstance(value, str) else ",".join(map(str, value)) or NO_LIBRARY).lower().replace(" ", "")
            )
        if key == "port" and isinstance(value, dict):
            return {str(server): _typed(key, each) for server, each in value.items()}
        if key in (UNLISTED, "port", "status", "missing"):
            return scalars.whole(value)
    return value


def read(path: Path) -> Parts:
    """Return the file's entries by kind; FileError names the first mistake."""
    if path.exists() and (not path.is_file() or path.stat().st_size > LARGEST):
        raise FileError(f"{path}: a platform file is a plain file of at most {LARGEST // 1024} KiB")
    content = scalars.as_written(path_keys.with_json_bodies(yaml_files.read_yaml(path, written=True)))
    plain = (LOCUSTFILE, server_keys.GROUPS, server_keys.ACCEPTED)  # the schema says what these take
    entries = [each for name, each in content.items() if name not in plain] if isinstance(content, dict) else []
    if not entries or not all(isinstance(each, dict) for each in entries):
        raise FileError(f"{path} is not a platform file: `chaosblink describe` prints a first one")
    content, sources = _without_urls(content, path)
    content = {str(name): _with_types(entry) for name, entry in content.items()}
    if (
        wrong := next(_strangers(content), "")
        or next(_nested(content), "")
        or next(schemas.problems(content, schema(content)), "")
    ):
        raise FileError(f"{path}: {wrong}")
    parts = Parts(content | {kind: content[kind] | {urls.FROM_URL: source} for kind, source in sources.items()})
    if wrong := next(_contradictions(parts), ""):
        raise FileError(f"{path}: {wrong}")
    return parts


def _without_urls(content: dict[str, Any], path: Path) -> tuple[dict[str, Any], dict[str, str]]:
    """Return the content with each connection URL spelt out in plain keys, and where each kind's URL is."""
    plain, sources = dict(content), {}
    for kind in (name for name in content if name not in NOT_SERVERS and name in components.describable()):
        entry = content[kind]
        for key in (each for each in ("service", ENDPOINT) if each in entry):
            try:
                if not urls.is_url(entry[key]):
                    if re.search("@|://|password", str(entry[key])):  # the schema's message would show a password
                        raise ValueError("it takes HOST:PORT, a list of those, or one URL, as in env:DATABASE_URL")
                elif place_of(entry) == CLUSTER:
                    raise ValueError("a URL needs an entry with containers, machines or processes; or write `endpoint`")
                elif _all_sources(entry.get(ACCOUNT, {})):
                    plain[kind] = urls.spelt_out(components.entry_of(kind), entry, key, path.resolve().parent)
                    sources[kind] = entry[key]
            except ValueError as error:
                raise FileError(f"{path}: {kind}.{key}: {error}") from None
    return plain, sources


def _with_types(entry: Any) -> Any:
    if not isinstance(entry, dict):
        return entry
    inner = {key for key, each in entry.items() if isinstance(each, dict) and key not in ("port", path_keys.HEADERS)}
    return {str(key): _with_types(each) if key in inner else _typed(key, each) for key, each in entry.items()}


def _strangers(content: dict[str, Any]) -> Iterator[str]:
    """Yield a line for each entry of servers that no installed package knows, unless its name is only misspelt."""
    known = [*components.describable(), *NOT_SERVERS]
    for name in (each for each in content if each not in known and not schemas.did_you_mean(each, known)):
        if {*PLACES, "selector"} & content[name].keys():
            step = "install the package of that store beside chaosblink, as with `uv tool install --with`"
            yield f"there is no {name}, only {', '.join(components.describable())}; {step} (docs/extending.md)"


def _nested(content: dict[str, Any]) -> Iterator[str]:
    for kind in (name for name in content if name not in NOT_SERVERS):
        for key, value in content[kind].items():
            if key == ACCOUNT and not _all_sources(value):  # the schema's message would show a password
                yield f"{kind}.{ACCOUNT}: each value takes {SOURCE['description']}, as in {{password: env:PGPASSWORD}}"
            if isinstance(value, dict | list) and key not in ("keys", ACCOUNT, "pid_file", "port", *PLACES):
                yield f"{kind}.{key}: it takes one line of text, no list or mapping"


def _all_sources(account: Any) -> bool:
    return isinstance(account, dict) and all(re.search(SOURCE["pattern"], str(each)) for each in account.values())


def _contradictions(parts: Parts) -> Iterator[str]:
    try:
        Description(parts.content)
    except FileError as error:
        yield str(error)
    yield from server_keys.contradictions(parts.content)
    if not parts.in_cluster and any(part.place == CLUSTER for part in parts.values()):
        yield "it has servers in a cluster and outside; write a file for each"
    if parts.managed and any(part.place != ENDPOINT for part in parts.values()):
        yield "it has managed services and other servers; write a file for each"
    for kind, part in parts.items():
        if part.place == ENDPOINT and kind not in plugins.installed("stores"):
            yield f"{kind}.{ENDPOINT}: only a store can be tested through an endpoint"
        if part.place in (MACHINES, PROCESSES):
            yield from _unmanaged(part)
        if "," in part.service and not part.entry.has_data:
            yield f"{kind}.service: only a store takes a list; name one host"
        if "," in part.service and part.place == ENDPOINT and not part.entry.endpoint_may_be_a_list:
            yield f"{kind}.{ENDPOINT}: name one host, the one for writes"
        for stranger in sorted(_ports(part.written).keys() - part.servers.keys()):
            yield f"{kind}.port: {stranger} is not one of its {part.place}"
        for address in (*part.service.split(","), *part.servers.values()) if part.place != CLUSTER else ():
            if address and int(address.rpartition(":")[2]) > 65535:
                yield f"{kind}: {address}: a port is at most 65535"
        if part.hand_over == "SIGUSR1" and part.place != CLUSTER:
            yield f"{kind}.hand_over: outside a cluster it takes a command, not a signal"
        from_container = any(each.startswith("container:") for each in part.written.get(ACCOUNT, {}).values())
        if from_container and part.place != CONTAINERS:
            yield f"{kind}.{ACCOUNT}: only containers have a container:VARIABLE; write env:VARIABLE or file:PATH"
        if not all(secret for secret, _ in part.sources.values()):
            yield f"{kind}.keys: name the Secret in {kind}.secret, or write SECRET/KEY"
        for key in ("hand_over", "start", "stop", AFTER_START, FAILOVER):
            try:
                shlex.split(part.written.get(key, ""))
            except ValueError:
                yield f"{kind}.{key}: close its quotes"
        yield from (f"{kind}.{line}" for line in part.entry.contradictions(part.written))
        yield from _unknown_libraries(part)
        if (owner := part.entry.account_of) and owner not in parts:
            yield f"{kind}: it uses the account of {owner}, so describe that too"
    yield from path_keys.mistakes(parts.paths, parts.namespaces)
    for name in parts.paths:
        if not re.fullmatch("[a-z][a-z0-9]{0,19}", name) or name in (LOCUSTFILE, *parts):
            yield f"paths.{name}: give it a name of its own, with up to 20 lower-case letters and digits"


def _unknown_libraries(part: Part) -> Iterator[str]:
    if (named := part.written.get(LIBRARIES, NO_LIBRARY)) == NO_LIBRARY:
        return
    clients = components.store_class(part.kind).stock_clients if part.kind in plugins.installed("stores") else ()
    known = dict.fromkeys(each.partition("+")[0] for each in clients)
    for name in (each for each in named.split(",") if each not in map(str.lower, known)):
        step = f"choose from [{', '.join(known)}], or write [] and test your application through `{PATHS}`"
        yield f"{part.kind}.{LIBRARIES}: no stock client uses {name}; {step}"


def _unmanaged(part: Part) -> Iterator[str]:
    """Yield what an entry lacks to find and to start its servers."""
    commands = [key for key in ("pid_file", "start", "stop") if key in part.written]
    if "unit" in part.written and commands:
        yield f"{part.kind}.{commands[0]} is not used with a unit; remove one of them"
    if "unit" not in part.written and not {"pid_file", "start"} <= {*commands}:
        yield f"{part.kind}: add the servers' systemd `unit`, or their `pid_file` and a `start` command"
    has_placeholder = "{name}" in str(part.written.get("unit", part.written.get("pid_file")))
    if part.place == PROCESSES and len(part.servers) > 1 and not has_placeholder:
        yield f"{part.kind}: write {{name}} in its unit or pid_file, where the servers differ"
