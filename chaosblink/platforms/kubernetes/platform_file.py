"""Reads the file that describes a platform installed by others (docs/guides/your-platform.md)."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from blinkchamber.chart import chart_values
from chaosblink import components, scalars, schemas, yaml_files
from chaosblink.components import plugins
from chaosblink.platforms.kubernetes import label_selectors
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


def _text(pattern: str, description: str) -> Schema:
    return {"type": "string", "pattern": rf"(?a)\A({pattern})\Z", "maxLength": 1000, "description": description}


NAME, LABEL = "[a-z0-9][a-z0-9.-]*", r"[\w./-]+=[\w.-]*"
ISSUER = r"https?://[\w.-]+(:\d{1,5})?(/[\w./~-]*)?"
KEYS: dict[str, Schema] = {
    **dict.fromkeys(("namespace", "secret", "container", "host"), _text(NAME, "a name in lower case")),
    **dict.fromkeys((*BOUNDS, LOSS), _text(r"[1-9]\d{0,2}s", "1 to 999 seconds, as in 30s")),
    "selector": _text(label_selectors.PATTERN, "labels of the pods as for kubectl, as in app=orders,role!=pooler"),
    "service": _text(rf"{NAME}:\d{{1,5}}", "a Service and its port, as in orders-rw:5432"),
    "login": _text("forms|api", "forms or api"),
    "login_service": _text(rf"{NAME}:\d{{1,5}}", "a Service and its port, as in zitadel-login:3000"),
    "port": {"type": "integer", "minimum": 1, "maximum": 65535, "description": "a port's number"},
    "master": _text(r"[\w.-]+", "the Sentinels' name of the master"),
    "mount": _text(r"[\w-]+(/[\w-]+)*", "the path of a KV v2 engine, as in secret"),
    "issuer": _text(ISSUER, "a URL, as in https://id.example.com"),
    **dict.fromkeys(IN_THE_FILE, _text(r"[^\x00-\x1f]+", "a name")),
    "hand_over": _text(r"[^\x00-\x1f]*\S[^\x00-\x1f]*", "a command on one line"),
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


def _keys(kind: str) -> Schema:
    """Return the schema of `keys`, which says under which key a Secret has each value."""
    more = {"redis": ("username", *TLS), "sentinel": ("username",), "identity": ("client_secret", *ZITADEL, TLS[0])}
    key = _text(rf"({NAME}/)?[\w.-]+", "a key of the Secret, or OTHER-SECRET/KEY")
    properties = dict.fromkeys((*kind_of(kind).credentials, *more.get(kind, TLS[:1])), key)
    hint = "a mapping, as in {password: redis-password}"
    return {"type": "object", "additionalProperties": False, "properties": properties, "description": hint}


def _entry(name: str) -> Schema:
    kind = kind_of(name)
    keys = ("namespace", "selector", "port", "container", *kind.required, *kind.optional)
    return {
        "type": "object",
        "additionalProperties": False,
        "required": ["namespace", "selector", *kind.required],
        "properties": {key: KEYS[key] for key in keys} | {"keys": _keys(name)},
    }


SCHEMA: Schema = {
    "additionalProperties": False,
    "properties": {
        **{name: _entry(name) for name in KINDS},
        PATHS: {"type": "object", "maxProperties": 10, "additionalProperties": PATH, "description": "up to 10 paths"},
        LOCUSTFILE: _text(r"[^\x00-\x1f]+\.py", "a Python file, as in load.py"),
        RATES: chart_values.schema()["properties"][RATES],
    },
}


@dataclass(frozen=True, slots=True)
class Part:
    """One entry of the file, with defaults; `given` is the entry as it was written."""

    kind: str
    namespace: str
    selector: str
    port: int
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
            self[kind] = Part(kind, **{"port": kind_of(kind).port, **content[kind]}, given=content[kind])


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
    added = {name: _entry(name) for name in content if name not in SCHEMA["properties"] and name in plugins.installed()}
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
            if isinstance(value, dict | list) and key != "keys":
                yield f"{kind}.{key}: it takes one line of text, no list or mapping"


def _contradictions(parts: Parts) -> Iterator[str]:
    for kind, part in parts.items():
        if not all(secret for secret, _ in part.sources.values()):
            yield f"{kind}.keys: name the Secret in {kind}.secret, or write SECRET/KEY"
        try:
            shlex.split(part.hand_over)
        except ValueError:
            yield f"{kind}.hand_over: close its quotes"
        if part.login and part.login_service:
            yield f"{kind}.login_service is not used with `login: {part.login}`; remove one of them"
    if "pooler" in parts and "postgresql" not in parts:
        yield "pooler: it uses the account of postgresql, so describe that too"
    for name in parts.paths:
        if not re.fullmatch("[a-z][a-z0-9]{0,19}", name) or name in (LOCUSTFILE, *parts):
            yield f"paths.{name}: give it a name of its own, with up to 20 lower-case letters and digits"
