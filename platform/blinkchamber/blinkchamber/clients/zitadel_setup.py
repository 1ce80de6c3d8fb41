"""Creates the tests' project, applications and users in BlinkChamber's ZITADEL, and keeps their secrets in
Vault.

As a program, it reads a `SetupRequest` as one line of JSON, and prints Vault's secret. A second run creates
only what is missing, and keeps secrets that still work.
"""

from __future__ import annotations

import json
import sys
from contextlib import suppress
from dataclasses import dataclass, field

import bcrypt
import httpx
import psycopg

from blinkchamber.clients.credentials import CLIENT_SECRET_PATH
from blinkchamber.clients.zitadel_api import (
    APPLICATION_SERVICE,
    OIDC_APPLICATION,
    RETRY_EVERY_S,
    SUITE_ID,
    USER_SERVICE,
    Json,
    Refused,
    ZitadelAdministration,
    json_or_raise,
    timestamp_in_days,
)
from blinkchamber.components import identity, vault
from chaosblink.components import https
from chaosblink.instances import PlatformError
from chaosblink.products.identity.login import LoginFailed, Person, json_field
from chaosblink.products.identity.sessions import introspection_request
from chaosblink.waiting import Timeout, until

LOGIN_CLIENT_ROLES = ["IAM_LOGIN_CLIENT", "IAM_USER_MANAGER"]
"""The login client logs users in, and the load test creates and removes machine users with it."""
TOKEN_DAYS = 90
RENEW_BELOW_DAYS = 30
TOKEN_EXPIRY_KEY = "token_expires"
RELAY_INDEX = (
    'CREATE INDEX IF NOT EXISTS eventrelay_order ON eventstore.events2 ("position", in_tx_order) WHERE in_tx_order >= 0'
)
"""Without it, the event relay reads the whole table four times a second (eventrelay/source.py)."""
REQUEST_TIMEOUT_S = 10.0
STORED_SECRETS_GRACE_S = 15.0
"""Seconds for which stored secrets may fail before they are replaced."""

LOGIN_V2_APPLICATION = {**OIDC_APPLICATION, "loginVersion": {"loginV2": {}}}
API_APPLICATION = {"authMethodType": "API_AUTH_METHOD_TYPE_BASIC"}


@dataclass(frozen=True, slots=True)
class SetupRequest:
    """What the installer passes in; `within_s` is the deadline of each step."""

    edge: str
    ca_file: str
    users: int
    admin_token: str = field(repr=False)
    user_password: str = field(repr=False)
    vault_password: str = field(repr=False)
    within_s: float = 120.0
    bcrypt_cost: int = 10
    """ZITADEL's own, or it would hash each password again at its first login."""
    database_password: str = field(default="", repr=False)
    """Set if ZITADEL comes from its own chart, which creates no index for the event relay."""
    own_page: bool = False
    """Whether the video application, which has its own login page, needs a client apart from the usual one."""
    login_v2: bool = False
    """Whether the usual client's logins go to Login v2."""
    edge_port: int = 443
    """The edge's port for HTTPS; a local platform without root uses another."""


class BlinkChamberSetup(ZitadelAdministration):
    def __init__(self, request: SetupRequest, zitadel: httpx.Client, vault_client: httpx.Client) -> None:
        super().__init__(zitadel, request.admin_token, request.within_s)
        self._request = request
        self._vault = vault_client

    def run(self) -> dict[str, str]:
        stored = self._retry(self._read_stored_secret, "Vault's role `clients` reads the suite's secret")
        organization = self._retry(self._default_organization_id, "ZITADEL accepts its administrator's token")
        self._retry(lambda: self._add_users(organization), "ZITADEL has the suite's users")
        if self._request.database_password:
            self._retry(self._add_relay_index, "ZITADEL's database has the event relay's index")
        ids, api_application_id = self._retry(
            lambda: self._add_applications(organization), "ZITADEL has the suite's applications"
        )
        has_same_ids = ids.items() <= stored.items()
        lasts_long_enough = stored.get(TOKEN_EXPIRY_KEY, "") > timestamp_in_days(RENEW_BELOW_DAYS)
        if has_same_ids and lasts_long_enough:
            with suppress(Timeout):
                return until(
                    lambda: self._verify_by_login(stored),
                    STORED_SECRETS_GRACE_S,
                    "the stored secrets work",
                    RETRY_EVERY_S,
                )
        return self._replace_secrets(stored, ids, api_application_id)

    def _add_relay_index(self) -> bool:
        host, password = self._request.edge, self._request.database_password
        with psycopg.connect(host=host, user="zitadel", password=password, connect_timeout=5) as database:
            return bool(database.execute(RELAY_INDEX))

    def _replace_secrets(self, stored: dict[str, str], ids: dict[str, str], api_application_id: str) -> dict[str, str]:
        new_secret = ids | self._retry(
            lambda: self._generate_secrets(api_application_id), "ZITADEL generates the suite's secrets"
        )
        self._retry(lambda: self._ask_vault("POST", {"data": new_secret}), "Vault stores the suite's secret")
        self._retry(lambda: self._verify_by_login(new_secret), "a test user logs in")
        if TOKEN_EXPIRY_KEY not in stored:  # this is the first set-up, or an old release has made the last one
            self._remove_endless_tokens()
        return new_secret

    def _remove_endless_tokens(self) -> None:
        """Remove the tokens that never expire, which releases up to 0.7 have created."""
        with suppress(Refused, httpx.HTTPError):  # the stand-in has no such list
            found = self._call_procedure(
                f"{USER_SERVICE}/ListPersonalAccessTokens", filters=[{"userIdFilter": {"id": SUITE_ID}}]
            )
            for token in found.get("result", ()):
                if token["expirationDate"].startswith("9999"):
                    self._call_procedure(
                        f"{USER_SERVICE}/RemovePersonalAccessToken", userId=SUITE_ID, tokenId=token["id"]
                    )

    def _read_stored_secret(self) -> dict[str, str]:
        return dict(self._ask_vault("GET")["data"]["data"])

    def _ask_vault(self, method: str, body: Json | None = None) -> Json:
        role = {"role_id": "clients", "secret_id": self._request.vault_password}
        token = json_or_raise(self._vault.post("/v1/auth/approle/login", json=role))["auth"]["client_token"]
        return json_or_raise(
            self._vault.request(method, f"/v1/{CLIENT_SECRET_PATH}", json=body, headers={"X-Vault-Token": token})
        )

    def _add_users(self, organization: str) -> bool:
        self._add_login_client(organization, LOGIN_CLIENT_ROLES)
        # A hash, because the generated password may lack a kind of character that ZITADEL's policy demands.
        hashed = bcrypt.hashpw(self._request.user_password.encode(), bcrypt.gensalt(self._request.bcrypt_cost)).decode()
        names = [_login_name(number) for number in range(self._request.users)]
        self._add_test_users(organization, names, hashedPassword={"hash": hashed})
        return True

    def _add_applications(self, organization: str) -> tuple[dict[str, str], str]:
        """Return the clients' ids and the API's application id.

        All applications are in one project, because an API may introspect only the tokens of its own project.
        """
        wanted: dict[str, Json] = {
            "login": {"oidcConfiguration": LOGIN_V2_APPLICATION if self._request.login_v2 else OIDC_APPLICATION},
            "api": {"apiConfiguration": API_APPLICATION},
        }
        if self._request.own_page:
            wanted["video"] = {"oidcConfiguration": LOGIN_V2_APPLICATION}
        applications = self._add_project(organization, wanted)
        ids = {
            "client_id": applications["login"]["oidcConfiguration"]["clientId"],
            "api_client_id": applications["api"]["apiConfiguration"]["clientId"],
            "login_client_id": SUITE_ID,
        }
        if self._request.own_page:
            ids["video_client_id"] = applications["video"]["oidcConfiguration"]["clientId"]
        return ids, applications["api"]["applicationId"]

    def _generate_secrets(self, api_application_id: str) -> dict[str, str]:
        secret = self._call_procedure(
            f"{APPLICATION_SERVICE}/GenerateClientSecret", projectId=SUITE_ID, applicationId=api_application_id
        )["clientSecret"]
        expires = timestamp_in_days(TOKEN_DAYS)
        return {
            "api_secret": secret,
            "token": self._create_login_client_token(expires)["token"],
            TOKEN_EXPIRY_KEY: expires,
        }

    def _verify_by_login(self, secret: dict[str, str]) -> dict[str, str]:
        name = _login_name(self._request.users - 1)
        password = self._request.user_password
        person = Person(name, password, secret["token"], secret["client_id"], login_client_id=SUITE_ID)
        request = introspection_request(person, self._log_in(person), secret["api_client_id"], secret["api_secret"])
        if json_field("introspection", self._send(request), "active") != "True":
            raise LoginFailed("introspection:inactive")
        return secret


def _login_name(number: int) -> str:
    return f"user-{number}@blinkchamber.test"


def main() -> None:
    request = SetupRequest(**json.loads(sys.stdin.readline()))
    with (
        https.client(request, request.edge, request.edge_port, identity.HOST, timeout=REQUEST_TIMEOUT_S) as zitadel,
        https.client(request, request.edge, 8200, vault.HOST, timeout=REQUEST_TIMEOUT_S) as vault_client,
    ):
        try:
            print(json.dumps(BlinkChamberSetup(request, zitadel, vault_client).run()))
        except PlatformError as error:
            print(error, file=sys.stderr)
            sys.exit(2)


if __name__ == "__main__":
    main()
