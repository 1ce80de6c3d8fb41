"""The Secrets in which the set-up keeps keys and accounts."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable

from chaosblink.platforms.file.platform_file import Part, Parts
from chaosblink.platforms.kubernetes.api import CORE, Api, Missing

OURS = {"app.kubernetes.io/managed-by": "chaosblink"}
SERVERS = "servers.json"
"""The key beside a token that says which servers have issued it."""
_FINDING = ("namespace", "selector", "container", "port", "service", "host", "issuer", "secret", "keys")


def read(api: Api, namespace: str, name: str) -> dict[str, str]:
    """Return a Secret's values without white space around them; none if there is no such Secret."""
    try:
        return {key: value.decode(errors="replace").strip() for key, value in api.secret(namespace, name).items()}
    except Missing:
        return {}


def store(api: Api, namespace: str, name: str, values: dict[str, str]) -> None:
    """Add or replace these values in a Secret."""
    data = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
    api.put(f"{CORE}/namespaces/{namespace}/secrets", {"metadata": {"name": name, "labels": OURS}, "data": data})


def issued_by(part: Part, **more: str) -> dict[str, str]:
    """Return the value with which `issuer_of` finds an entry's servers again."""
    return {
        SERVERS: json.dumps({part.kind: {key: part.written[key] for key in _FINDING if key in part.written} | more})
    }


def issuer_of(held: dict[str, str]) -> Part:
    """Return the entry of the servers that have issued the token among a Secret's values."""
    [part] = Parts(json.loads(held[SERVERS])).values()
    return part


def namespaces_with(api: Api, name: str) -> list[str]:
    """Return the namespaces in which the set-up has made a Secret of this name."""
    ours = ",".join(f"{key}={value}" for key, value in OURS.items())
    found = api.ask("list secrets", f"{CORE}/secrets", labelSelector=ours, fieldSelector=f"metadata.name={name}")
    return [each["metadata"]["namespace"] for each in found["items"] if each["metadata"]["name"] == name]


def remove(api: Api, namespace: str, name: str, keys: Iterable[str]) -> None:
    """Remove these values from a Secret."""
    body = {"metadata": {"name": name, "labels": OURS}, "data": dict.fromkeys(keys)}
    api.put(f"{CORE}/namespaces/{namespace}/secrets", body)


def is_the_users(api: Api, namespace: str, name: str) -> bool:
    """Return whether there is such a Secret that the set-up has not made, and so must not change."""
    try:
        found = api.ask(f"get secret {namespace}/{name}", f"{CORE}/namespaces/{namespace}/secrets/{name}")
    except Missing:
        return False
    return not OURS.items() <= (found["metadata"].get("labels") or {}).items()
