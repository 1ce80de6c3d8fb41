"""Writes the key `servers` of a platform file for `chaosblink describe`.

That key lists the containers or pods that run beside the stores, such as proxies and applications. We know nothing
about them, but can take each away to see whether it is a single point of failure. `kinds` are the stores in the file,
whose names these entries must not reuse.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Any

import yaml

from chaosblink.components.other_servers import SERVERS
from chaosblink.platforms.file.place_keys import CONTAINERS
from chaosblink.platforms.file.server_keys import EACH, is_taken

SERVICE = "com.docker.compose.service"
ADVICE = f"These are no stores. `{EACH}-kill` takes them away too, to find single points of failure"


def of_containers(containers: Iterable[dict[str, Any]], kinds: Collection[str], keys: Mapping[str, str]) -> list[str]:
    """Return the lines for inspected containers. Those whose names differ only in a final number share an entry."""
    alike = defaultdict(list)
    for each in containers:
        name = each["Name"].lstrip("/")
        alike[re.sub(r"[-_.]?\d+$", "", (each["Config"].get("Labels") or {}).get(SERVICE) or name)].append(name)
    entries = [(name, {CONTAINERS: names, **keys}) for name, names in alike.items()]
    return [f"# {ADVICE}.", "# Remove any that must never be touched.", *_lines(entries, kinds)] if entries else []


def of_workloads(entries: list[tuple[str, dict[str, Any]]], kinds: Collection[str]) -> list[str]:
    """Return the lines for these workloads' entries, as comments: a namespace may hold other people's pods."""
    lines = [f"{ADVICE}.", "Uncomment those that may be touched.", *_lines(entries, kinds)]
    return ["", *(f"# {line}" for line in lines)] if entries else []


def _lines(entries: list[tuple[str, dict[str, Any]]], kinds: Collection[str]) -> list[str]:
    """Return the YAML for these entries, each under a valid and unique form of its name."""
    named: dict[str, dict[str, Any]] = {}
    for wanted, entry in entries:
        name = re.sub(r"[^a-z0-9]+", "-", wanted.lower()).strip("-")[:30]
        name = name if name[:1].isalpha() and not is_taken(name, kinds) else f"other-{name}".strip("-")
        named[f"{name}-{len(named)}" if name in named else name] = entry
    return [f"{SERVERS}:", *(f"  {_flow({name: entry})[1:-1]}" for name, entry in sorted(named.items()))]


def _flow(value: Any) -> str:
    return yaml.safe_dump(value, default_flow_style=True, sort_keys=False, width=10_000).strip()
