"""Reads the file that describes a platform installed by others (docs/guides/your-platform.md)."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from chaosblink import scalars, text_files
from chaosblink.platforms.kubernetes import label_selectors
from chaosblink.text_files import FileError, Schema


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
KINDS = {
    "postgresql": Kind(5432, ("service", "secret"), (*IN_THE_FILE, *BOUNDS, LOSS), ("username", "password", "dbname")),
    "redis": Kind(6379, (), ("secret", "username", *BOUNDS, LOSS), ("password",)),
    "sentinel": Kind(26379, (), ("secret", "username", "master"), ("password",)),
    "vault": Kind(8200, ("service", "secret"), ("mount", "host", *BOUNDS), ("token",)),
    "identity": Kind(8080, ("service", "secret", "issuer"), BOUNDS, ("username", "password", "client_id")),
}
LARGEST = 2**16
"""Bytes of a file; it travels in an annotation of the run's pod."""


def _text(pattern: str, description: str) -> Schema:
    return {"type": "string", "pattern": rf"(?a)\A({pattern})\Z", "maxLength": 1000, "description": description}


NAME, LABEL = "[a-z0-9][a-z0-9.-]*", r"[\w./-]+=[\w.-]*"
ISSUER = r"https?://[\w.-]+(:\d{1,5})?(/[\w./~-]*)?"
KEYS: dict[str, Schema] = {
    **dict.fromkeys(("namespace", "secret", "container", "host"), _text(NAME, "a name in lower case")),
    **dict.fromkeys((*BOUNDS, LOSS), _text(r"[1-9]\d{0,2}s", "1 to 999 seconds, as in 30s")),
    "selector": _text(label_selectors.PATTERN, "labels of the pods as for kubectl, as in app=orders,role!=pooler"),
    "service": _text(rf"{NAME}:\d{{1,5}}", "a Service and its port, as in orders-rw:5432"),
    "port": {"type": "integer", "minimum": 1, "maximum": 65535, "description": "a port's number"},
    "master": _text(r"[\w.-]+", "the Sentinels' name of the master"),
    "mount": _text(r"[\w-]+(/[\w-]+)*", "the path of a KV v2 engine, as in secret"),
    "issuer": _text(ISSUER, "a URL, as in https://id.example.com"),
    **dict.fromkeys(IN_THE_FILE, _text(r"[^\x00-\x1f]+", "a name")),
}


def _keys(kind: str) -> Schema:
    """Return the schema of `keys`, which says under which key a Secret has each value."""
    more = {"redis": ("username", *TLS), "sentinel": ("username",), "identity": ("client_secret", *ZITADEL, TLS[0])}
    key = _text(rf"({NAME}/)?[\w.-]+", "a key of the Secret, or OTHER-SECRET/KEY")
    properties = dict.fromkeys((*KINDS[kind].credentials, *more.get(kind, TLS[:1])), key)
    hint = "a mapping, as in {password: redis-password}"
    return {"type": "object", "additionalProperties": False, "properties": properties, "description": hint}


SCHEMA: Schema = {
    "additionalProperties": False,
    "properties": {
        name: {
            "type": "object",
            "additionalProperties": False,
            "required": ["namespace", "selector", *kind.required],
            "properties": {
                key: KEYS[key] for key in ("namespace", "selector", "port", "container", *kind.required, *kind.optional)
            }
            | {"keys": _keys(name)},
        }
        for name, kind in KINDS.items()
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


Parts = dict[str, Part]


def seconds(bound: str) -> int:
    """Convert `30s` to 30."""
    return int(bound.removesuffix("s"))


def _typed(key: str, text: Any) -> Any:
    """Return a value in the form that its key takes; one that has no such form is left for the schema to refuse."""
    with suppress(ValueError):
        if key in (*BOUNDS, LOSS):
            return f"{scalars.whole_duration(text)}s"
        if read := {"integer": scalars.whole, "boolean": scalars.switch}.get(str(KEYS.get(key, {}).get("type"))):
            return read(text)
    return text


def read(path: Path) -> Parts:
    """Return the file's entries by kind; FileError names the first mistake."""
    if path.exists() and (not path.is_file() or path.stat().st_size > LARGEST):
        raise FileError(f"{path}: a platform file is a plain file of at most {LARGEST // 1024} KiB")
    content = scalars.as_written(text_files.read_yaml(path, written=True))
    if not content or not isinstance(content, dict) or not all(isinstance(each, dict) for each in content.values()):
        raise FileError(f"{path} is not a platform file: `chaosblink describe --context NAME` prints a first one")
    content = {
        str(kind): {str(key): _typed(key, value) for key, value in entry.items()} for kind, entry in content.items()
    }
    for kind, entry in content.items():
        if nested := [key for key, value in entry.items() if isinstance(value, dict | list) and key != "keys"]:
            raise FileError(f"{path}: {kind}.{nested[0]}: it takes one line of text, no list or mapping")
    if wrong := next(text_files.problems(content, SCHEMA), ""):
        raise FileError(f"{path}: {wrong}")
    parts = {kind: Part(kind, **{"port": KINDS[kind].port, **entry}, given=entry) for kind, entry in content.items()}
    for kind, part in parts.items():
        if not all(secret for secret, _ in part.sources.values()):
            raise FileError(f"{path}: {kind}.keys: name the Secret in {kind}.secret, or write SECRET/KEY")
    return parts
