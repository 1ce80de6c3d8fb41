"""The receiver of alerts, which records what arrived and when."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

from blinkchamber.components.deployed import Deployed
from chaosblink.components.server import Http, Library
from chaosblink.instances import PlatformError

if TYPE_CHECKING:
    import httpx
else:
    httpx = Library("httpx")


class Receiver(Deployed):
    """Queried over HTTP for the alerts that arrived."""

    name = "receiver"
    port = 9099
    question = Http("/?since=1e12")

    def alerts(self, since: float) -> list[dict[str, Any]]:
        """Return the alerts since `since` (Unix time), in order: at, status, alert, instance, severity, component."""
        try:
            with self.client() as client:
                text = client.get("/", params={"since": since}).raise_for_status().text
        except httpx.HTTPError as error:
            raise PlatformError(f"{self.name} does not list its alerts: {type(error).__name__}") from None
        return [json.loads(line) for line in text.splitlines()]
