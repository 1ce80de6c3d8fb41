"""Reads the file that describes a platform installed by others (docs/guides/your-platform.md)."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from chaosblink import scalars, text_files
from chaosblink.text_files import FileError, Schema


class Kind(NamedTuple):
    """A kind of server: its usual port, its keys besides those of every kind, and what its Secret must contain."""

    port: int
    required: tuple[str, ...]
    optional: tuple[str, ...]
    credentials: tuple[str, ...]


BOUNDS = ("back_within", "redundant_within")
KINDS = {
    "postgresql": Kind(5432, ("service", "secret"), BOUNDS, ("username", "password", "dbname")),
    "redis": Kind(6379, (), ("secret", *BOUNDS), ("password",)),
    "sentinel": Kind(26379, (), ("secret", "master"), ("password",)),
    "vault": Kind(8200, ("service", "secret"), ("mount", "host", *BOUNDS), ("token",)),
    "identity": Kind(8080, ("service", "secret", "issuer"), BOUNDS, ("username", "password", "client_id")),
}
LARGEST = 2**16
"""Bytes of a file; it travels in an annotation of the run's pod."""


def _text(pattern: str, description: str) -> Schema:
    return {"type": "string", "pattern": rf"(?a)\A({pattern})\Z", "maxLength": 1000, "description": description}


NAME, LABEL = "[a-z0-9][a-z0-9.-]*", r"[\w./-]+=[\w.-]*"
KEYS: dict[str, Schema] = {
    **dict.fromkeys(("namespace", "secret", "container", "host"), _text(NAME, "a name in lower case")),
    **dict.fromkeys(BOUNDS, _text(r"[1-9]\d{0,2}s", "1 to 999 seconds, as in 30s")),
    "selector": _text(f"{LABEL}(,{LABEL})*", "labels of the pods, as in app=orders,tier=db"),
    "service": _text(rf"{NAME}:\d{{1,5}}", "a Service and its port, as in orders-rw:5432"),
    "port": {"type": "integer", "minimum": 1, "maximum": 65535, "description": "a port's number"},
    "master": _text(r"[\w.-]+", "the Sentinels' name of the master"),
    "mount": _text(r"[\w-]+(/[\w-]+)*", "the path of a KV v2 engine, as in secret"),
    "issuer": _text(r"https?://[\w.-]+(:\d{1,5})?(/[\w./~-]*)?", "a URL, as in https://id.example.com"),
}
SCHEMA: Schema = {
    "additionalProperties": False,
    "properties": {
        name: {
            "type": "object",
            "additionalProperties": False,
            "required": ["namespace", "selector", *kind.required],
            "properties": {
                key: KEYS[key] for key in ("namespace", "selector", "port", "container", *kind.required, *kind.optional)
            },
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
    given: dict[str, str | int] = field(default_factory=dict)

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
        if key in BOUNDS:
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
        if nested := [key for key, value in entry.items() if isinstance(value, dict | list)]:
            raise FileError(f"{path}: {kind}.{nested[0]}: it takes one line of text, no list or mapping")
    if wrong := next(text_files.problems(content, SCHEMA), ""):
        raise FileError(f"{path}: {wrong}")
    return {kind: Part(kind, **{"port": KINDS[kind].port, **entry}, given=entry) for kind, entry in content.items()}
