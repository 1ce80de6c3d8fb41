"""Finds out how the suite's clients log in to BlinkChamber's identity server.

ZITADEL generates the ids and secrets of its OAuth clients, and the installer stores them in Vault at `PATH`. This
module reads them once and keeps them in private files for the client processes.
"""

from __future__ import annotations

import json
import logging
import tempfile
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import httpx

from blinkchamber.chart.description import entrance
from blinkchamber.components.identity import runs_program
from blinkchamber.components.vault import HOST
from chaosblink.components import https
from chaosblink.platforms import Target, in_cluster
from chaosblink.platforms.kubernetes import names
from chaosblink.products.identity.route import LoginRoute
from chaosblink.system.state import write_private

PATH = "secret/data/zitadel/login-client"
IDS = ("client_id", "api_client_id", "login_client_id")
"""Keys of that secret, and fields of a `LoginRoute`."""
SECRETS = {"token": "login_client_token_file", "api_secret": "api_secret_file"}
"""Its other keys, and the fields that name their files."""
WITHIN_S = 5.0
"""Seconds for one request to Vault."""

logger = logging.getLogger(__name__)


def route_with_client_ids(target: Target) -> LoginRoute:
    """Return how a browser reaches the identity; with the stand-in's fixed ids if Vault provides no others."""
    password, token = (str(target.secret_file(name)) for name in ("user-password", "login-client-token"))
    forms = runs_program(target.settings)
    route = LoginRoute(*entrance(target, "identity"), str(target.ca_file), password, token, forms=forms)
    zitadel = target.settings["zitadel"]
    generated = zitadel.get("generatedIds") or not zitadel.get("enabled", True)  # ZITADEL itself has no fixed ids
    set_up = generated and target.settings["vault"]["setup"]["enabled"]
    if not set_up or (in_cluster(target) and not names.in_pod()):
        return route
    # Vault is read once, so that logins do not depend on it during a fault. A pod's state would outlive the platform.
    copy = (Path(tempfile.gettempdir()) if in_cluster(target) else target.state) / "identity-clients"
    if not copy.exists():
        try:
            _store(from_vault(target), copy)
        except httpx.HTTPError as error:
            logger.warning("%s cannot be read from Vault (%s): using fixed client ids", PATH, type(error).__name__)
            return route
    secrets = {field: str(copy / key) for key, field in SECRETS.items() if (copy / key).exists()}
    return replace(route, **json.loads((copy / "ids").read_text()) | secrets)


def from_vault(target: Target) -> dict[str, str]:
    """Return the secret; empty if an earlier release has set up Vault. httpx.HTTPError if no edge reaches Vault."""
    addresses, port = entrance(target, "vault")
    *others, last = addresses.split(",")
    for address in others:
        with suppress(httpx.TransportError):
            return _read(target, address, port)
    return _read(target, last, port)


def _read(target: Target, address: str, port: int) -> dict[str, str]:
    login = {f"{half}_id": target.secret(f"chaos-{half}-id") for half in ("role", "secret")}
    with https.client(target, address, port, host=HOST, timeout=WITHIN_S) as vault:
        token = vault.post("/v1/auth/approle/login", json=login).raise_for_status().json()["auth"]["client_token"]
        answer = vault.get(f"/v1/{PATH}", headers={"X-Vault-Token": token})
    return {} if answer.status_code == 403 else dict(answer.raise_for_status().json()["data"]["data"])


def _store(secret: dict[str, str], copy: Path) -> None:
    """Write private files for the client processes; the folder appears complete or not at all."""
    with tempfile.TemporaryDirectory(dir=copy.parent) as name:
        part = Path(name)
        write_private(part / "ids", json.dumps({key: secret[key] for key in IDS if key in secret}).encode())
        for key in SECRETS.keys() & secret.keys():
            write_private(part / key, secret[key].encode())
        try:
            part.rename(copy)
        except OSError:
            if not copy.exists():  # else another process was quicker
                raise
