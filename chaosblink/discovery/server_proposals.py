"""Writes the key `servers` of the YAML platform file that `chaosblink describe` prints.

That key lists the containers or pods that run beside the stores (the databases), such as proxies and applications. We
know nothing about them, but can take each away to see whether it is a single point of failure. In each function,
`kinds` are the names of the stores in the file, which these entries must not reuse.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Any

import yaml

from chaosblink.components.other_servers import SERVERS_KEY
from chaosblink.platforms.file.place_keys import CONTAINERS
from chaosblink.platforms.file.server_keys import EACH_SERVER_PREFIX, is_experiment_prefix

COMPOSE_SERVICE_LABEL = "com.docker.compose.service"
_FINAL_NUMBER = re.compile(r"[-_.]?\d+$")
ADVICE = f"These are no stores. `{EACH_SERVER_PREFIX}-kill` takes them away too, to find single points of failure"


def lines_for_containers(
    containers: Iterable[dict[str, Any]], kinds: Collection[str], keys: Mapping[str, str]
) -> list[str]:
    """Return the lines for these outputs of `docker inspect`. Each entry also gets `keys`, such as `engine`.

    Containers share an entry if they are of one Compose service, or if their names differ only in a final number.
    """
    containers_by_entry = defaultdict(list)
    for container in containers:
        name = container["Name"].lstrip("/")
        compose_service = (container["Config"].get("Labels") or {}).get(COMPOSE_SERVICE_LABEL)
        entry_name = _FINAL_NUMBER.sub("", compose_service or name)
        containers_by_entry[entry_name].append(name)
    entries = [(entry_name, {CONTAINERS: names, **keys}) for entry_name, names in containers_by_entry.items()]
    if not entries:
        return []
    return [f"# {ADVICE}.", "# Remove any that must never be touched.", *_lines(entries, kinds)]


def lines_for_workloads(entries: list[tuple[str, dict[str, Any]]], kinds: Collection[str]) -> list[str]:
    """Return the lines for these workloads' entries, as comments: a namespace may hold other people's pods."""
    lines = [f"{ADVICE}.", "Uncomment those that may be touched.", *_lines(entries, kinds)]
    return ["", *(f"# {line}" for line in lines)] if entries else []


def _lines(entries: list[tuple[str, dict[str, Any]]], kinds: Collection[str]) -> list[str]:
    """Return the YAML for these entries, each under a valid and unique form of its name."""
    by_name: dict[str, dict[str, Any]] = {}
    for proposed_name, entry in entries:
        name = re.sub(r"[^a-z0-9]+", "-", proposed_name.lower()).strip("-")[:30]
        if not name[:1].isalpha() or is_experiment_prefix(name, kinds):
            name = f"other-{name}".strip("-")
        if name in by_name:
            name = f"{name}-{len(by_name)}"
        by_name[name] = entry
    return [f"{SERVERS_KEY}:", *(f"  {_one_line(name, entry)}" for name, entry in sorted(by_name.items()))]


def _one_line(name: str, entry: dict[str, Any]) -> str:
    """Return `name: {key: value, ...}`."""
    in_braces = yaml.safe_dump({name: entry}, default_flow_style=True, sort_keys=False, width=10_000).strip()
    return in_braces[1:-1]
