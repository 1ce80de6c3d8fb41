"""Prometheus: each instance scrapes every server independently, so that one of them is enough."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

from blinkchamber.components.deployed import Deployed, LocalPlan
from chaosblink.components.server import Answer, Http, Known, Library, Page
from chaosblink.instances import Instance, PlatformError

if TYPE_CHECKING:
    import httpx

else:
    httpx = Library("httpx")


class Prometheus(Deployed):
    """Asked for its version over HTTP."""

    name = "prometheus"
    port = 9090
    question = Http("/api/v1/status/buildinfo")

    @classmethod
    def variables(cls, layout: LocalPlan, instance: Instance) -> dict[str, str]:
        """Where its exporters listen. Without a network namespace, it shares its loopback address with all servers."""
        return {} if layout.namespaces else {"EXPORTERS": instance.address}

    @classmethod
    def read(cls, reply: Page, _instance: Instance, _known: Known) -> Answer:
        """active, with the version."""
        return Answer("active", version=json.loads(reply.body)["data"]["version"])

    def query(self, expression: str, instance: Instance | None = None, **window: float) -> list[dict[str, Any]]:
        """Return the series of a PromQL expression, now or from `start` to `end` every `step` (Unix time, s).

        Uses the first instance that answers; PlatformError when none does, or the expression is wrong.
        """
        path = "/api/v1/query_range" if window else "/api/v1/query"
        why = "there is none"
        for each in [instance] if instance else self.instances():
            try:
                with self.client(each) as client:
                    answer = client.get(path, params={"query": expression, **window}).json()
            except (httpx.HTTPError, ValueError) as error:
                why = f"{each.name}: {type(error).__name__}"
                continue
            if answer["status"] != "success":
                raise PlatformError(f"{expression}: {answer['error']}")
            return list(answer["data"]["result"])
        raise PlatformError(f"no Prometheus answers: {why}")
