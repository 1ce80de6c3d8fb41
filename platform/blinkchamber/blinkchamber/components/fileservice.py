"""The file service: one server that mounts the volume, so that an application's instances can share its files."""

from __future__ import annotations

from blinkchamber.components.deployed import Deployed, Group, LocalPlan
from chaosblink.components.server import Answer, Bound, Http, Known, Page
from chaosblink.instances import Instance

REMOUNT_MS = 12_000.0
"""Restart, at most 5 s until the volume is free, file system check, and mount."""


class Fileservice(Deployed):
    """Queried without its key, which it must reject."""

    name = "fileservice"
    title = "file service"
    port = 8081
    groups = (Group("fileservice"),)  # only root can mount
    question = Http("/")

    @classmethod
    def variables(cls, layout: LocalPlan, _instance: Instance) -> dict[str, str]:
        """The controller of its volume; in a cluster it uses the cluster's storage."""
        return {"VOLUME_SERVERS": layout.listed("volume")}

    @classmethod
    def read(cls, reply: Page, _instance: Instance, _known: Known) -> Answer:
        """active once it serves."""
        return Answer("active" if reply.status == 401 else "")

    def bound(self) -> Bound:
        """There is only one instance, which has to return."""
        return Bound(REMOUNT_MS, "restart + check of the file system + mount", {"remount_ms": REMOUNT_MS})
