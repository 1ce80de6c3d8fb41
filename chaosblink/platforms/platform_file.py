"""Reads the file that describes a platform (docs/guides/your-servers.md, docs/guides/your-platform.md)."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from chaosblink import components, scalars, schemas, yaml_files
from chaosblink.components import plugins
from chaosblink.platforms.place_keys import (
    CLUSTER,
    COMMAND,
    CONTAINERS,
    MACHINES,
    NAME,
    PLACES,
    PROCESSES,
    SOURCE,
    place_of,
)
from chaosblink.platforms.place_keys import text as _text
from chaosblink.schemas import Schema
from chaosblink.text_files import FileError


class Kind(NamedTuple):
    """A kind of server: its usual port, its keys besides those of every kind, and what its Secret must contain."""

    port: int
    required: tuple[str, ...]
    optional: tuple[str, ...]
    credentials: tuple[str, ...]


BOUNDS = ("back_within", "redundant_within")
LOSS = "may_lose"
"""The key that tolerates the loss of writes acknowledged this long before a kill."""
IN_THE_FILE = ("username", "dbname")
"""Values that the file may hold itself, because they are not secret."""
TLS = ("ca.crt", "tls.crt", "tls.key")
"""Optional values: the servers' CA, and for Redis a client certificate with its key."""
ZITADEL = ("login_client_token", "login_client_id", "redirect_uri")
"""Further keys of the identity's Secret; the first one selects ZITADEL's way to log in."""
LOGIN = ("login", "login_service")
"""The identity's keys that choose one of ZITADEL's ways to log in."""
STORE = (*BOUNDS, "hand_over")
KINDS = {
    "postgresql": Kind(5432, ("service", "secret"), (*IN_THE_FILE, *STORE, LOSS), ("username", "password", "dbname")),
    "pooler": Kind(6432, (), BOUNDS, ()),
    "redis": Kind(6379, (), ("secret", "username", *STORE, LOSS), ("password",)),
    "sentinel": Kind(26379, (), ("secret", "username", "master", *BOUNDS), ("password",)),
    "vault": Kind(8200, ("service", "secret"), ("mount", "host", *STORE), ("token",)),
    "identity": Kind(
        8080,
        ("service", "secret", "issuer"),
        (*BOUNDS, *LOGIN),
        ("username", "password", "client_id"),
    ),
}
LARGEST = 2**16
"""Bytes of a file; it travels to the run's pod in a Secret."""
PATHS, LOCUSTFILE, RATES = "paths", "locustfile", "rates"
NOT_SERVERS = (PATHS, LOCUSTFILE, RATES)
"""The file's keys that are not a kind of server."""


def kind_of(name: str) -> Kind:
    """Return a kind of server, also one that another package adds."""
    return KINDS.get(name) or Kind(components.KNOWN[name].port, ("service",), ("secret", "username", *STORE, LOSS), ())


ACCOUNT = "account"
"""Outside a cluster, the key that says where each secret value comes from."""
ISSUER = r"https?://[\w.-]+(:\d{1,5})?(/[\w./~-]*)?"
KEYS: dict[str, Schema] = {
    "host": _text(NAME, "a name in lower case"),
    **dict.fromkeys((*BOUNDS, LOSS), _text(r"[1-9]\d{0,2}s", "1 to 999 seconds, as in 30s")),
    "login": _text("forms|api", "forms or api"),
    "login_service": _text(rf"{NAME}:\d{{1,5}}", "a Service and its port, as in zitadel-login:3000"),
    "port": {"type": "integer", "minimum": 1, "maximum": 65535, "description": "a port's number"},
    "master": _text(r"[\w.-]+", "the Sentinels' name of the master"),
    "mount": _text(r"[\w-]+(/[\w-]+)*", "the path of a KV v2 engine, as in secret"),
    "issuer": _text(ISSUER, "a URL, as in https://id.example.com"),
    **dict.fromkeys(IN_THE_FILE, _text(r"[^\x00-\x1f]+", "a name")),
    "hand_over": COMMAND,
    "url": _text(r"https?://[\w.:\[\]-]+(/[!-~]*)?", "a URL without a password, as in http://web.shop/cart"),
    "status": {"type": "integer", "minimum": 100, "maximum": 599, "description": "an HTTP status, as in 200"},
    "method": _text("[A-Z]+", "an HTTP method, as in POST"),
    **dict.fromkeys(("contains", "body"), _text(r"[^\x00]+", "a text")),
    "limit": _text(r"([1-9]\d{0,3}|10000)ms", "1 ms to 10 s, as in 500ms"),
}
PATH: Schema = {
    "type": "object",
    "additionalProperties": False,
    "required": ["url"],
    "properties": {key: KEYS[key] for key in ("url", "method", "body", "status", "contains", "back_within", "limit")},
    "description": "a mapping, as in {url: http://web.shop/cart}",
}


def _sources(kind: str, source: Schema, hint: str) -> Schema:
    """Return the schema of `keys` or `account`, which say where each secret value is."""
    more = {"redis": ("username", *TLS), "sentinel": ("username",), "identity": ("client_secret", *ZITADEL, TLS[0])}
    properties = dict.fromkeys((*kind_of(kind).credentials, *more.get(kind, TLS[:1])), source)
    return {"type": "object", "additionalProperties": False, "properties": properties, "description": hint}


def _entry(name: str, place: str = CLUSTER) -> Schema:
    """Return the schema of a kind's entry in a place."""
    kind, own = kind_of(name), PLACES[place].keys
    usual = ("port", *kind.required, *kind.optional)
    properties = {key: KEYS[key] for key in usual if key not in ("service", "secret")}
    properties |= {key: schema for key, schema in own.items() if key in usual or key not in ("service", "secret")}
    if place == CLUSTER:
        key = _text(rf"({NAME}/)?[\w.-]+", "a key of the Secret, or OTHER-SECRET/KEY")
        properties["keys"] = _sources(name, key, "a mapping, as in {password: redis-password}")
    else:
        properties[ACCOUNT] = _sources(name, SOURCE, "a mapping, as in {password: env:PGPASSWORD}")
    required = [key for key in (*PLACES[place].required, *kind.required) if key in properties]
    return {"type": "object", "additionalProperties": False, "required": required, "properties": properties}


_PER_SECOND: Schema = {
    "type": ["string", "number"],
    "pattern": "^(0[.][1-9][0-9]*|[1-9][0-9]?([.][0-9]+)?)$",
    "minimum": 0.1,
    "maximum": 99,
    "description": "0.1 to 99 a second, as in 0.5",
}
RATES_SCHEMA: Schema = {
    "type": "object",
    "additionalProperties": False,
    "properties": {
        **dict.fromkeys(("logins", "connections", "requests"), _PER_SECOND),
        "users": {
            "type": ["string", "integer"],
            "pattern": "^[1-9][0-9]?$",
            "minimum": 1,
            "maximum": 99,
            "description": "a whole number from 1 to 99",
        },
        "pace": {"enum": [1, 2, "1", "2"], "description": "1 (the usual intervals) or 2 (twice as long)"},
    },
    "description": "a mapping, as in {logins: 0.5}",
}
SCHEMA: Schema = {
    "additionalProperties": False,
    "properties": {
        **{name: _entry(name) for name in KINDS},
        PATHS: {"type": "object", "maxProperties": 10, "additionalProperties": PATH, "description": "up to 10 paths"},
        LOCUSTFILE: _text(r"[^\x00-\x1f]+\.py", "a Python file, as in load.py"),
        RATES: RATES_SCHEMA,
    },
}


@dataclass(frozen=True, slots=True)
class Part:
    """One entry of the file, with defaults; `given` is the entry as it was written."""

    kind: str
    namespace: str = ""
    selector: str = ""
    port: int = 0
    service: str = ""
    secret: str = ""
    container: str = ""
    master: str = "mymaster"
    mount: str = "secret"
    host: str = ""
    issuer: str = ""
    back_within: str = "30s"
    redundant_within: str = "120s"
    given: dict[str, Any] = field(default_factory=dict)
    username: str = ""
    dbname: str = ""
    keys: dict[str, str] = field(default_factory=dict)
    may_lose: str = ""
    hand_over: str = ""
    login: str = ""
    login_service: str = ""

    @property
    def place(self) -> str:
        """Where the servers run; the keys of a place outside a cluster are read from the entry as it was written."""
        return place_of(self.given)

    @property
    def servers(self) -> dict[str, str]:
        """Outside a cluster, each server's name with the address that the file gives for it, or with none."""
        named = self.given.get(self.place, {})
        return dict(named) if isinstance(named, dict) else dict.fromkeys(named, "")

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
        self.given = content
        self.paths: dict[str, dict[str, Any]] = content.get(PATHS, {})
        self.locustfile: str = content.get(LOCUSTFILE, "")
        for kind in (name for name in content if name not in NOT_SERVERS):
            known = {key: value for key, value in content[kind].items() if key in Part.__dataclass_fields__}
            self[kind] = Part(kind, **{"port": kind_of(kind).port, **known}, given=content[kind])

    @property
    def in_cluster(self) -> bool:
        """Whether the servers are pods. A file has all of them in a cluster, or none."""
        return all(part.place == CLUSTER for part in self.values())


def seconds(bound: str) -> int:
    """Convert `30s` to 30."""
    return int(bound.removesuffix("s"))


def _typed(key: str, text: Any) -> Any:
    """Return a value in the form that its key takes; one that has no such form is left for the schema to refuse."""
    with suppress(ValueError):
        if key in (*BOUNDS, LOSS):
            return f"{scalars.whole_duration(text)}s"
        if key == "limit":
            return f"{round(1000 * scalars.duration(text))}ms"
        if key == "sudo":
            return scalars.switch(text)
        if read := {"integer": scalars.whole, "boolean": scalars.switch}.get(str(KEYS.get(key, {}).get("type"))):
            return read(text)
    return text


def read(path: Path) -> Parts:
    """Return the file's entries by kind; FileError names the first mistake."""
    if path.exists() and (not path.is_file() or path.stat().st_size > LARGEST):
        raise FileError(f"{path}: a platform file is a plain file of at most {LARGEST // 1024} KiB")
    content = scalars.as_written(yaml_files.read_yaml(path, written=True))
    entries = [each for name, each in content.items() if name != LOCUSTFILE] if isinstance(content, dict) else []
    if not entries or not all(isinstance(each, dict) for each in entries):
        raise FileError(f"{path} is not a platform file: `chaosblink describe --context NAME` prints a first one")
    content = {str(name): _with_types(entry) for name, entry in content.items()}
    kinds = [name for name in content if name in KINDS or (name not in NOT_SERVERS and name in plugins.installed())]
    added = {name: _entry(name, place_of(content[name])) for name in kinds}
    schema = SCHEMA | {"properties": SCHEMA["properties"] | added}
    if wrong := next(_nested(content), "") or next(schemas.problems(content, schema), ""):
        raise FileError(f"{path}: {wrong}")
    parts = Parts(content)
    if wrong := next(_contradictions(parts), ""):
        raise FileError(f"{path}: {wrong}")
    return parts


def _with_types(entry: Any) -> Any:
    if not isinstance(entry, dict):
        return entry
    return {str(key): _with_types(each) if isinstance(each, dict) else _typed(key, each) for key, each in entry.items()}


def _nested(content: dict[str, Any]) -> Iterator[str]:
    for kind in (name for name in content if name not in NOT_SERVERS):
        for key, value in content[kind].items():
            if key == ACCOUNT and not _all_sources(value):  # the schema's message would show a password
                yield f"{kind}.{ACCOUNT}: each value takes {SOURCE['description']}, as in {{password: env:PGPASSWORD}}"
            if isinstance(value, dict | list) and key not in ("keys", ACCOUNT, *PLACES):
                yield f"{kind}.{key}: it takes one line of text, no list or mapping"


def _all_sources(account: Any) -> bool:
    return isinstance(account, dict) and all(re.search(SOURCE["pattern"], str(each)) for each in account.values())


def _contradictions(parts: Parts) -> Iterator[str]:
    if not parts.in_cluster and any(part.place == CLUSTER for part in parts.values()):
        yield "it has servers in a cluster and outside; write a file for each"
    for kind, part in parts.items():
        if part.place in (MACHINES, PROCESSES):
            yield from _unmanaged(part)
        from_container = any(each.startswith("container:") for each in part.given.get(ACCOUNT, {}).values())
        if from_container and part.place != CONTAINERS:
            yield f"{kind}.{ACCOUNT}: only containers have a container:VARIABLE; write env:VARIABLE or file:PATH"
        if not all(secret for secret, _ in part.sources.values()):
            yield f"{kind}.keys: name the Secret in {kind}.secret, or write SECRET/KEY"
        for key in ("hand_over", "start", "stop"):
            try:
                shlex.split(part.given.get(key, ""))
            except ValueError:
                yield f"{kind}.{key}: close its quotes"
        if part.login and part.login_service:
            yield f"{kind}.login_service is not used with `login: {part.login}`; remove one of them"
    if "pooler" in parts and "postgresql" not in parts:
        yield "pooler: it uses the account of postgresql, so describe that too"
    for name in parts.paths:
        if not re.fullmatch("[a-z][a-z0-9]{0,19}", name) or name in (LOCUSTFILE, *parts):
            yield f"paths.{name}: give it a name of its own, with up to 20 lower-case letters and digits"


def _unmanaged(part: Part) -> Iterator[str]:
    """Yield what an entry lacks to find and to start its servers."""
    commands = [key for key in ("pid_file", "start", "stop") if key in part.given]
    if "unit" in part.given and commands:
        yield f"{part.kind}.{commands[0]} is not used with a unit; remove one of them"
    if "unit" not in part.given and not {"pid_file", "start"} <= {*commands}:
        yield f"{part.kind}: add the servers' systemd `unit`, or their `pid_file` and a `start` command"
    told_apart = "{name}" in part.given.get("unit", part.given.get("pid_file", ""))
    if part.place == PROCESSES and len(part.servers) > 1 and not told_apart:
        yield f"{part.kind}: write {{name}} in its unit or pid_file, where the servers differ"
