"""Reads the OAuth clients' ids and secrets from Vault once, and keeps them in private files for the clients."""

from __future__ import annotations

import json
import logging
import tempfile
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import httpx

from blinkchamber.chart.description import edge_addresses_and_port
from blinkchamber.components.identity import logs_in_through_forms, runs_real_zitadel
from blinkchamber.components.vault import HOST
from chaosblink.components import https
from chaosblink.platforms import Target, in_cluster
from chaosblink.platforms.kubernetes import names
from chaosblink.products.identity.route import LoginRoute
from chaosblink.system.state import write_private

CLIENT_SECRET_PATH = "secret/data/zitadel/login-client"
CLIENT_ID_KEYS = ("client_id", "api_client_id", "login_client_id")
"""Keys of that secret, and fields of a `LoginRoute`."""
ROUTE_FIELD_BY_SECRET_KEY = {"token": "login_client_token_file", "api_secret": "api_secret_file"}
"""Its other keys, and the fields that name their files."""
VAULT_TIMEOUT_S = 5.0

logger = logging.getLogger(__name__)


def route_with_client_ids(target: Target) -> LoginRoute:
    """Return how a browser reaches the identity; with the stand-in's fixed ids if Vault provides no others."""
    password_file = str(target.secret_file("user-password"))
    token_file = str(target.secret_file("login-client-token"))
    is_real_zitadel = runs_real_zitadel(target.settings)  # its users log in through HTML forms
    addresses, port = edge_addresses_and_port(target, "identity")
    route = LoginRoute(addresses, port, str(target.ca_file), password_file, token_file, forms=is_real_zitadel)
    if logs_in_through_forms(target.settings):
        route = replace(route, way="forms")
    if not _vault_has_ids(target):
        return route
    if in_cluster(target) and not names.in_pod():  # Vault cannot be reached from outside the cluster
        return route
    # Vault is read only once, so that logins do not depend on it during a fault. A pod's state folder is on a volume
    # that outlives the platform, where the copy would become stale, so a pod uses its temporary folder.
    parent = Path(tempfile.gettempdir()) if in_cluster(target) else target.state
    copy = parent / "identity-clients"
    if not copy.exists():
        try:
            _store_for_clients(read_client_secret_from_vault(target), copy)
        except httpx.HTTPError as error:
            logger.warning(
                "%s cannot be read from Vault (%s): using fixed client ids", CLIENT_SECRET_PATH, type(error).__name__
            )
            return route
    secrets = {field: str(copy / key) for key, field in ROUTE_FIELD_BY_SECRET_KEY.items() if (copy / key).exists()}
    ids = json.loads((copy / "ids").read_text())
    return replace(route, **(ids | secrets))


def _vault_has_ids(target: Target) -> bool:
    zitadel = target.settings["zitadel"]
    is_external = not zitadel.get("enabled", True)  # a ZITADEL from another chart, which has no fixed ids
    has_generated_ids = zitadel.get("generatedIds") or is_external
    return bool(has_generated_ids and target.settings["vault"]["setup"]["enabled"])


def read_client_secret_from_vault(target: Target) -> dict[str, str]:
    addresses, port = edge_addresses_and_port(target, "vault")
    *others, last = addresses.split(",")
    for address in others:
        with suppress(httpx.TransportError):
            return _read_through_edge(target, address, port)
    return _read_through_edge(target, last, port)


def _read_through_edge(target: Target, address: str, port: int) -> dict[str, str]:
    login = {"role_id": target.secret("chaos-role-id"), "secret_id": target.secret("chaos-secret-id")}
    with https.client(target, address, port, host=HOST, timeout=VAULT_TIMEOUT_S) as vault:
        token = vault.post("/v1/auth/approle/login", json=login).raise_for_status().json()["auth"]["client_token"]
        answer = vault.get(f"/v1/{CLIENT_SECRET_PATH}", headers={"X-Vault-Token": token})
    if answer.status_code == 403:  # an earlier release has set up Vault, and its policy does not cover this path
        return {}
    return dict(answer.raise_for_status().json()["data"]["data"])


def _store_for_clients(secret: dict[str, str], copy: Path) -> None:
    """Write private files for the client processes; the folder appears complete or not at all."""
    with tempfile.TemporaryDirectory(dir=copy.parent) as name:
        partial = Path(name)
        write_private(
            partial / "ids", json.dumps({key: secret[key] for key in CLIENT_ID_KEYS if key in secret}).encode()
        )
        for key in ROUTE_FIELD_BY_SECRET_KEY.keys() & secret.keys():
            write_private(partial / key, secret[key].encode())
        try:
            partial.rename(copy)
        except OSError:
            if not copy.exists():  # else another process was quicker
                raise
