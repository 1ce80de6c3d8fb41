"""The Secrets in which the set-up keeps keys and accounts."""

from __future__ import annotations

import base64

from chaosblink.platforms.kubernetes.api import CORE, Api, Missing

OURS = {"app.kubernetes.io/managed-by": "chaosblink"}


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


def is_the_users(api: Api, namespace: str, name: str) -> bool:
    """Return whether there is such a Secret that the set-up has not made, and so must not change."""
    try:
        found = api.ask(f"get secret {namespace}/{name}", f"{CORE}/namespaces/{namespace}/secrets/{name}")
    except Missing:
        return False
    return not OURS.items() <= (found["metadata"].get("labels") or {}).items()
