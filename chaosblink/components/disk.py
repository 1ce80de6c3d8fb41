"""What the full-disk fault needs to know about a product. A `Server` names its subclass as `disk`."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any


class Disk:
    """The disk of one server. The defaults suit a server that keeps its data files open and writes to them."""

    script = ""
    """Shell functions that replace the defaults in platforms/hosts/scripts/storage.sh. They get no account."""

    def __init__(self, client: Callable[[], Any]) -> None:
        """`client` returns a client of the server, as `Server.client` does."""
        self._client = client

    def lacks(self) -> str:
        """Return what the server's settings lack for a full disk to affect it; empty if nothing, or if unknown."""
        return ""

    def prompt(self, is_full: bool) -> bool:  # noqa: ARG002
        """Make a server that rarely writes notice whether its disk is full; return whether nothing is left to do."""
        return True
