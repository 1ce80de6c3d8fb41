"""Alertmanager: the instances share which alerts they sent, so that each alert arrives once."""

from __future__ import annotations

import json
from typing import Any

from blinkchamber.components.deployed import Deployed
from chaosblink.components.server import Answer, Http, Known, Page, Redundancy
from chaosblink.instances import Instance


class Alertmanager(Deployed):
    """Queried for the peers it knows."""

    name = "alertmanager"
    port = 9093
    question = Http("/api/v2/status")

    @classmethod
    def read(cls, reply: Page, _instance: Instance, _known: Known) -> Answer:
        """active, with the version."""
        return Answer("active", version=json.loads(reply.body)["versionInfo"]["version"])

    def redundant(self) -> Redundancy:
        """Every instance answers and knows every other."""
        if not (found := super().redundant()).ok:
            return found
        known = {each.name: len(self.peers(each)) for each in self.instances()}
        alone = [f"{name} knows {number} of {len(known)}" for name, number in known.items() if number != len(known)]
        return Redundancy(False, "; ".join(alone)) if alone else found

    def peers(self, instance: Instance) -> list[dict[str, Any]]:
        """Return the peers that an instance knows, including itself."""
        reply = self.reply(instance)
        return list(json.loads(reply.body)["cluster"]["peers"]) if reply else []
