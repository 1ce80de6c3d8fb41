"""An API server that keeps Secrets and ConfigMaps in memory."""

from __future__ import annotations

from typing import Any

from chaosblink.platforms.kubernetes.api import NotFound


class Kept:
    """Secrets and ConfigMaps as the API server keeps them: a patch adds, nothing is made twice."""

    def __init__(self) -> None:
        self.secrets: dict[tuple[str, str], dict[str, str]] = {}
        self.maps: dict[tuple[str, str], dict[str, str]] = {}
        self.served: set[str] = set()
        """Further groups of the API."""

    def ask(self, what: str, path: str, method: str = "GET", body: Any = None) -> Any:
        """As `Api.ask`; there is no injector."""
        if path in self.served:
            return {}
        if path.startswith("/apis/"):
            raise NotFound(what)
        namespace, kind, *named = path.removeprefix("/api/v1/namespaces/").split("/")
        kept = {"secrets": self.secrets, "configmaps": self.maps}[kind]
        key = (namespace, named[0] if named else body["metadata"]["name"])
        if method == "POST":
            assert key not in kept
            kept[key] = dict(body["data"])
        if key not in kept:
            raise NotFound(what)
        if method == "PATCH":
            kept[key] |= body["data"]
        return {"data": kept[key]}
