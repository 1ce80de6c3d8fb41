"""What the disk faults need to know about a product."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from chaosblink.components.server import Server
    from chaosblink.instances import Instance


class Disk:
    """The disk of one server. The defaults suit a server that keeps its data files open and writes to them."""

    script = ""
    """Shell functions that replace the defaults in platforms/hosts/scripts/storage.sh. They get no account."""

    def __init__(self, server: Server, instance: Instance) -> None:
        self._server, self._instance = server, instance

    def lacks(self) -> str:
        """Return what the server's settings lack for a full disk to affect it; empty if nothing, or if unknown."""
        return ""

    def prompt(self, is_full: bool) -> bool:  # noqa: ARG002
        """Make a server that rarely writes notice whether its disk is full; return whether nothing is left to do."""
        return True
