"""The canary: measures complete logins continuously, for alerts."""

from __future__ import annotations

from blinkchamber.components.deployed import Deployed, Group, LocalPlan
from chaosblink.components.server import Http
from chaosblink.instances import Instance


class Canary(Deployed):
    """Queried for a page that triggers no login."""

    name = "canary"
    port = 9465
    groups = (Group("canary"),)
    question = Http("/")

    @classmethod
    def variables(cls, layout: LocalPlan, _instance: Instance) -> dict[str, str]:
        """Where the edge listens."""
        return {"EDGE_PORT": str(layout.edges[0].port)}
