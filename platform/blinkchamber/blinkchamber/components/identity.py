"""ZITADEL or its stand-in as the chart runs it. Without `zitadel.enabled` the chart runs neither, as when
ZITADEL comes from its own chart.
"""

from __future__ import annotations

import os
import re
from typing import TYPE_CHECKING, Any

from blinkchamber.components import edge
from blinkchamber.components.deployed import Deployed, InstanceGroup, LocalPlan
from blinkchamber.components.vault import is_hashicorp, is_upstream
from chaosblink.components.server import Bound, Library
from chaosblink.components.tls import TRUSTED_CA_VARIABLE
from chaosblink.instances import Instance
from chaosblink.products.identity import server

if TYPE_CHECKING:
    import httpx
else:
    httpx = Library("httpx")  # imported at its first use

HOST = server.HOST

CORES_WITH_ZITADEL, CORES_WITH_STAND_IN = 0.8, 0.45
"""The cores that a platform's servers need under the usual load of logins, on our reference machine."""
LOGIN_V2_S = 0.3
"""The CPU seconds that Login v2 adds to one login there. Over half go into its requests to ZITADEL."""


def runs_real_zitadel(values: dict[str, Any]) -> bool:
    zitadel = values.get("zitadel", {})
    return bool(zitadel.get("program") or not zitadel.get("enabled", True))


def has_login_v2(values: dict[str, Any]) -> bool:
    return is_upstream(values) or bool(login_v2_folder(values))


def logs_in_through_forms(values: dict[str, Any]) -> bool:
    return has_login_v2(values) and not values["zitadel"].get("apiLogins")


def needs_forms_watch(values: dict[str, Any]) -> bool:
    """With Login v2, every login goes through forms, unless the user wants none."""
    return runs_real_zitadel(values) and not has_login_v2(values)


def login_v2_folder(values: dict[str, Any]) -> str:
    return str(values.get("zitadel", {}).get("login", ""))


def is_stand_in(values: dict[str, Any]) -> bool:
    return not runs_real_zitadel(values)


class Identity(server.Identity, Deployed):
    groups = (InstanceGroup("identity", first_octet=20, replicas_key="zitadel.replicaCount", env_key="zitadel.env"),)
    uses_edge = True

    @classmethod
    def variables(cls, layout: LocalPlan, _instance: Instance) -> dict[str, str]:
        product = {"IDENTITY_PRODUCT": "zitadel"} if runs_real_zitadel(layout.values) else {}
        if folder := login_v2_folder(layout.values):
            product["LOGIN_FOLDER"] = folder
        return {"EXTERNAL_URL": f"https://{HOST}", "BAO": "vault" if is_hashicorp(layout.values) else "bao"} | product

    def client(self, instance: Instance | None = None) -> httpx.Client:
        from chaosblink.components import https  # httpx is slow to import

        nodes_use_tls = bool(os.environ.get(TRUSTED_CA_VARIABLE))
        if instance and not nodes_use_tls:
            plain = https.plain(instance.address, instance.port)
            plain.headers["Host"] = HOST  # ZITADEL finds its instance by it
            return plain
        address = (instance.address, instance.port) if instance else self.target.endpoint(self.name)
        return https.client(self.target, *address, host=HOST)

    def version_of(self, instance: Instance) -> str:
        try:
            with self.client(instance) as client:
                metrics = client.get("/debug/metrics").raise_for_status().text
        except httpx.HTTPError:
            return ""
        cost = re.search(r"^zitadel_standin_bcrypt_cost ([0-9.]+)", metrics, re.MULTILINE)
        if cost:
            return f"ZITADEL stand-in, bcrypt cost {float(cost[1]):g}"
        version = re.search(r'^target_info\{.*\bservice_version="([\w.+:-]+)"', metrics, re.MULTILINE)
        return f"ZITADEL {version[1]}" if version else "ZITADEL, version not told"

    def bound(self) -> Bound:
        leave_ms = edge.ms_until_routed_away(self.target)
        return Bound(leave_ms, "edge: check interval + (fall - 1) x fast interval", {"edge_ms": leave_ms})
