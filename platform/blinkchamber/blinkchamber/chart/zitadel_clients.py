"""What the local and the cluster installer send to ZITADEL's set-up, and make of its answer."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from blinkchamber.components.identity import has_login_v2, runs_real_zitadel
from blinkchamber.components.vault import is_upstream

SET_UP_MODULE = "blinkchamber.clients.zitadel_setup"


def identity_needs_set_up(values: dict[str, Any]) -> bool:
    """Return whether our own chart's identity does."""
    generates_ids = values["zitadel"].get("generatedIds") and values["vault"]["setup"]["enabled"]
    return bool(values["zitadel"].get("enabled", True) and (runs_real_zitadel(values) or generates_ids))


def request_fields(values: dict[str, Any], secret: Callable[[str], str], admin_token: str) -> dict[str, Any]:
    """Return the set-up's request, without the address and the CA, which the installer adds.

    `secret` returns one of the platform's passwords by its name.
    """
    env = values["zitadel"]["env"]
    only_for_zitadel = {"bcrypt_cost": int(env["BCRYPT_COST"]), "own_page": True} if runs_real_zitadel(values) else {}
    return only_for_zitadel | {
        **({"login_v2": True} if has_login_v2(values) else {}),
        **({"database_password": secret("zitadel-password")} if is_upstream(values) else {}),
        "users": max(1, int(env["SEED_USERS"])),
        "admin_token": admin_token,
        "user_password": secret("user-password"),
        "vault_password": secret("vault-clients-password"),
    }


def secret_files(secret: dict[str, str]) -> dict[str, str]:
    ids = {key: value for key, value in secret.items() if key.endswith("_id")}
    # The servers need the video application's client, if it has one of its own.
    ids["client_id"] = ids.pop("video_client_id", ids["client_id"])
    return {"login-client-token": secret["token"], "api-secret": secret["api_secret"], "client-ids": json.dumps(ids)}
