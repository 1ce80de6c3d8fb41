"""Reads Kubernetes objects from rendered manifests, for the chart rules.

No API server has validated these objects, so a field may be missing or have any type. The functions `..._at` follow a
path of keys, and return an empty value instead of raising.
"""

from __future__ import annotations

import re
import sys
from bisect import bisect_right
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from chaosblink.instances import PlatformError
from chaosblink.system.text_files import read_text
from chaosblink.system.yaml_files import kubernetes_documents

MOST_BYTES = 20 * 2**20
MOST_OBJECTS = 5000
"""These limits keep a huge input from exhausting memory or time."""
STANDARD_INPUT = "standard input"
_SOURCE = "# Source: "
"""Helm prints this comment, with a template's path, before the objects of that template."""
_SUFFIXES = (".yaml", ".yml", ".json")


def mapping_at(data: Any, *keys: str) -> dict[str, Any]:
    """Return the mapping at a path, or an empty one."""
    for key in keys:
        data = data.get(key) if isinstance(data, dict) else None
    return data if isinstance(data, dict) else {}


def list_at(data: Any, *keys: str) -> list[Any]:
    """Return the list at a path, or an empty one."""
    found = mapping_at(data, *keys[:-1]).get(keys[-1])
    return found if isinstance(found, list) else []


def mappings_at(data: Any, *keys: str) -> list[dict[str, Any]]:
    """Return the mappings in the list at a path."""
    return [one for one in list_at(data, *keys) if isinstance(one, dict)]


def text_at(data: Any, *keys: str) -> str:
    """Return the single value at a path as text, or an empty one."""
    found = mapping_at(data, *keys[:-1]).get(keys[-1])
    return "" if found is None or isinstance(found, dict | list) else as_text(found)


def texts_at(data: Any, *keys: str) -> dict[str, str]:
    """Return the mapping at a path with its values as text, as labels have them."""
    return {str(key): as_text(value) for key, value in mapping_at(data, *keys).items() if value is not None}


def int_at(data: Any, *keys: str, default: int = 0) -> int:
    """Return the whole number at a path."""
    return int(found) if re.fullmatch("[0-9]{1,9}", found := text_at(data, *keys)) else default


def as_text(value: Any) -> str:
    """Return a value as text, with `true` and `false` as YAML writes them."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def flattened(data: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield the path and the value of everything that is not a mapping with keys."""
    if isinstance(data, dict) and data:
        for key, value in data.items():
            yield from flattened(value, (*path, as_text(key)))
    elif path:
        yield path, data


def nested(path: tuple[str, ...], value: Any) -> Any:
    """Return a value inside one mapping for each key of a path."""
    return {path[0]: nested(path[1:], value)} if path else value


def merged(lower: Mapping[str, Any], upper: Mapping[str, Any]) -> dict[str, Any]:
    """Merge two sets of values as Helm does: mappings key by key, and anything else by replacement."""
    result = dict(lower)
    for key, value in upper.items():
        result[key] = merged(mapping_at(result, key), value) if isinstance(value, dict) else value
    return result


def matches(selector: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """Return whether a selector with `matchLabels` and `matchExpressions` selects these labels."""
    for term in mappings_at(selector, "matchExpressions"):
        key = text_at(term, "key")
        operator = text_at(term, "operator")
        if "Exist" in operator:
            has_it = key in labels
        else:
            has_it = labels.get(key) in [as_text(value) for value in list_at(term, "values")]
        must_have_it = operator not in ("NotIn", "DoesNotExist")
        if has_it != must_have_it:
            return False
    return texts_at(selector, "matchLabels").items() <= labels.items()


@dataclass(eq=False, repr=False)
class Object:
    """One Kubernetes object."""

    data: dict[str, Any]
    source: str = ""
    """The template that Helm made it from, such as `shop/charts/cache/templates/service.yaml`."""
    default_namespace: str = "default"
    """Where it is installed if it names no namespace."""
    file: str = ""
    line: int = 0
    """Where its document begins in the manifests."""

    def __post_init__(self) -> None:
        self.kind = text_at(self.data, "kind")
        self.name = text_at(self.data, "metadata", "name")
        self.spec = mapping_at(self.data, "spec")
        self.annotations = texts_at(self.data, "metadata", "annotations")
        self.written_namespace = text_at(self.data, "metadata", "namespace")
        self.group = text_at(self.data, "apiVersion").rpartition("/")[0]
        self.hooks = set(re.findall(r"[\w-]+", self.annotations.get("helm.sh/hook", "")))

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"

    @property
    def namespace(self) -> str:
        return self.written_namespace or self.default_namespace

    @property
    def chart(self) -> str:
        """The folder of its chart, such as `shop/charts/cache`."""
        return self.source.partition("/templates/")[0]

    @property
    def release(self) -> str:
        """The name of its outermost chart."""
        return self.source.partition("/")[0]


def sub_chart_keys(source: str) -> tuple[str, ...]:
    """Return the key of the values for a template's chart: `("cache",)` for `shop/charts/cache/templates/a.yaml`."""
    return tuple(source.partition("/templates/")[0].split("/")[2::2])


def parse(content: str, name: str) -> list[Object]:
    """Return the objects in a text; PlatformError if it is no valid YAML or too large."""
    _check_size(len(content), name)
    sources = [
        (line, row.removeprefix(_SOURCE).strip())
        for line, row in enumerate(content.split("\n"))
        if row.startswith(_SOURCE)
    ]
    objects: list[Object] = []
    for node, data in kubernetes_documents(content, name):
        # A document comes from the template in the last `# Source:` comment above it.
        comments_above = bisect_right(sources, node.start_mark.line, key=lambda mark: mark[0])
        source = sources[comments_above - 1][1] if comments_above else ""
        items = mappings_at(data, "items") if text_at(data, "kind").endswith("List") else [data]
        for item in items:
            if text_at(item, "kind") and text_at(item, "apiVersion"):
                objects.append(Object(item, source, file=name, line=node.start_mark.line + 1))
    return objects


def read(source: str) -> list[Object]:
    """Return the objects in a file, a folder with its subfolders, or with `-` the standard input."""
    if source == "-":
        objects = parse(sys.stdin.buffer.read(MOST_BYTES + 1).decode("utf-8-sig", "replace"), STANDARD_INPUT)
    elif (path := Path(source)).is_dir():
        if (path / "Chart.yaml").exists():
            raise PlatformError(f"{path} is a chart; name it with --chart")
        files = [file for file in sorted(path.rglob("*")) if file.suffix in _SUFFIXES and file.is_file()]
        _check_size(sum(file.stat().st_size for file in files), source)
        objects = [resource for file in files for resource in parse(read_text(file), str(file))]
    else:
        objects = parse(limited_text(path), source)
    if not objects:
        name = STANDARD_INPUT if source == "-" else source
        raise PlatformError(f"{name} holds no Kubernetes object; check the command that renders the manifests")
    return objects


def limited_text(path: Path) -> str:
    """Return the text of a file or a pipe that is within the limit."""
    if path.is_file():
        _check_size(path.stat().st_size, str(path))
        return read_text(path)
    try:
        with path.open("rb") as pipe:
            content = pipe.read(MOST_BYTES + 1)
    except OSError as error:
        raise PlatformError(f"{path} cannot be read: {error.strerror}") from None
    _check_size(len(content), str(path))
    return content.decode("utf-8-sig", "replace")


def _check_size(size: int, name: str) -> None:
    if size > MOST_BYTES:
        raise PlatformError(f"{name} is larger than {MOST_BYTES >> 20} MiB; read one release at a time")
