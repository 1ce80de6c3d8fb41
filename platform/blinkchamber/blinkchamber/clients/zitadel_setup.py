"""Creates the suite's project, applications and users in ZITADEL, and stores their ids and secrets in Vault.

`python -m blinkchamber.clients.zitadel_setup` reads an `Order` as one line of JSON, and prints Vault's secret as JSON.
A second run creates only what is missing, and keeps secrets that still work.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, TypeVar

import bcrypt
import httpx

from blinkchamber.clients.credentials import PATH
from blinkchamber.components import identity, vault
from chaosblink.components import https
from chaosblink.instances import PlatformError
from chaosblink.products.identity.login import Answer, LoginFailed, Person, Request, login, value_of
from chaosblink.products.identity.sessions import introspect
from chaosblink.waiting import Timeout, until

T = TypeVar("T")
Json = dict[str, Any]

NAME = "chaosblink"
"""Id and name of the project and of the login client."""
HOME = "https://app.blinkchamber.test/"
ROLES = ["IAM_LOGIN_CLIENT", "IAM_USER_MANAGER"]
"""The login client logs users in, and the load test creates and removes machine users with it."""
NEVER = "9999-12-31T23:59:59Z"
BCRYPT_COST = 10
"""As in platform/upstream/zitadel.yaml, or ZITADEL would hash each password again at its first login."""
REQUEST_S = 10.0
"""Seconds for one request."""
EVERY_S = 1.0
"""Seconds between the attempts of a step."""
DOUBT_S = 15.0
"""Seconds for which stored secrets may fail before they are replaced."""

APPLICATION = {
    "redirectUris": [f"{HOME}callback"],
    "postLogoutRedirectUris": [HOME],
    "responseTypes": ["OIDC_RESPONSE_TYPE_CODE"],
    "grantTypes": ["OIDC_GRANT_TYPE_AUTHORIZATION_CODE", "OIDC_GRANT_TYPE_REFRESH_TOKEN"],
    "applicationType": "OIDC_APP_TYPE_WEB",
    "authMethodType": "OIDC_AUTH_METHOD_TYPE_NONE",
}
API = {"authMethodType": "API_AUTH_METHOD_TYPE_BASIC"}

APPLICATIONS = "application.v2.ApplicationService"
USERS = "user.v2.UserService"


@dataclass(frozen=True, slots=True)
class Order:
    """What the installer passes in; `within_s` is the deadline of each step."""

    edge: str
    ca_file: str
    users: int
    admin_token: str = field(repr=False)
    user_password: str = field(repr=False)
    vault_password: str = field(repr=False)
    within_s: float = 120.0
    bcrypt_cost: int = BCRYPT_COST
    own_page: bool = False
    """Whether the video application needs a client of its own, because others get the forms of login v1."""


class Refused(Exception):
    """ZITADEL or Vault has answered with an error."""


class Exists(Refused):
    """ZITADEL already has the object."""


class Setup:
    """One set-up. Each step is retried, because ZITADEL's reads and permissions lag behind its writes."""

    def __init__(self, order: Order, zitadel: httpx.Client, secrets: httpx.Client) -> None:
        self._order, self._zitadel, self._vault = order, zitadel, secrets

    def run(self) -> dict[str, str]:
        """Return Vault's secret after a user has logged in with it; PlatformError names the step that failed."""
        stored = self._until(self._stored, "Vault's role `clients` reads the suite's secret")
        organization = self._until(self._organization, "ZITADEL accepts its administrator's token")
        self._until(lambda: self._add_users(organization), "ZITADEL has the suite's users")
        ids, api = self._until(lambda: self._add_applications(organization), "ZITADEL has the suite's applications")
        if ids.items() <= stored.items():
            with suppress(Timeout):
                return until(lambda: self._tried(stored), DOUBT_S, "the stored secrets work", EVERY_S)
        fresh = ids | self._until(lambda: self._new_secrets(api), "ZITADEL generates the suite's secrets")
        self._until(lambda: self._ask_vault("POST", {"data": fresh}), "Vault stores the suite's secret")
        return self._until(lambda: self._tried(fresh), "a test user logs in")

    def _until(self, step: Callable[[], T], what: str) -> T:
        try:
            return until(step, self._order.within_s, what, EVERY_S)
        except Timeout as timeout:
            raise PlatformError(str(timeout)) from None

    def _stored(self) -> dict[str, str]:
        return dict(self._ask_vault("GET")["data"]["data"])

    def _ask_vault(self, method: str, body: Json | None = None) -> Json:
        role = {"role_id": "clients", "secret_id": self._order.vault_password}
        token = _json(self._vault.post("/v1/auth/approle/login", json=role))["auth"]["client_token"]
        return _json(self._vault.request(method, f"/v1/{PATH}", json=body, headers={"X-Vault-Token": token}))

    def _organization(self) -> str:
        found = self._call("org.v2.OrganizationService/ListOrganizations", queries=[{"defaultQuery": {}}])
        return str(found["result"][0]["id"])

    def _add_users(self, organization: str) -> bool:
        machine = {"name": "BlinkChaos login client"}
        self._add(f"{USERS}/CreateUser", organizationId=organization, userId=NAME, username=NAME, machine=machine)
        administrator = "internal_permission.v2.InternalPermissionService/CreateAdministrator"
        self._add(administrator, userId=NAME, resource={"instance": True}, roles=ROLES)
        # A hash, because the generated password may lack a kind of character that ZITADEL's policy demands.
        hashed = bcrypt.hashpw(self._order.user_password.encode(), bcrypt.gensalt(self._order.bcrypt_cost)).decode()
        for number in range(self._order.users):
            self._add(
                f"{USERS}/AddHumanUser",
                organization={"orgId": organization},
                username=_login_name(number),
                profile={"givenName": "User", "familyName": str(number)},
                email={"email": _login_name(number), "isVerified": True},
                hashedPassword={"hash": hashed},
            )
        return True

    def _add_applications(self, organization: str) -> tuple[dict[str, str], str]:
        """Return the clients' ids and the API's application id.

        All applications are in one project, because an API may introspect only the tokens of its own project.
        """
        self._add("project.v2.ProjectService/CreateProject", organizationId=organization, projectId=NAME, name=NAME)
        self._add(f"{APPLICATIONS}/CreateApplication", projectId=NAME, name="login", oidcConfiguration=APPLICATION)
        self._add(f"{APPLICATIONS}/CreateApplication", projectId=NAME, name="api", apiConfiguration=API)
        if self._order.own_page:
            own_page: Json = APPLICATION | {"loginVersion": {"loginV2": {}}}
            self._add(f"{APPLICATIONS}/CreateApplication", projectId=NAME, name="video", oidcConfiguration=own_page)
        listed = self._call(f"{APPLICATIONS}/ListApplications", filters=[{"projectIdFilter": {"projectId": NAME}}])
        found = {each["name"]: each for each in listed["applications"]}
        ids = {
            "client_id": found["login"]["oidcConfiguration"]["clientId"],
            "api_client_id": found["api"]["apiConfiguration"]["clientId"],
            "login_client_id": NAME,
        }
        if self._order.own_page:
            ids["video_client_id"] = found["video"]["oidcConfiguration"]["clientId"]
        return ids, found["api"]["applicationId"]

    def _new_secrets(self, api: str) -> dict[str, str]:
        secret = self._call(f"{APPLICATIONS}/GenerateClientSecret", projectId=NAME, applicationId=api)["clientSecret"]
        token = self._call(f"{USERS}/AddPersonalAccessToken", userId=NAME, expirationDate=NEVER)["token"]
        return {"api_secret": secret, "token": token}

    def _tried(self, secret: dict[str, str]) -> dict[str, str]:
        """Log the newest user in and introspect the token, as a run does. Return `secret`, or raise LoginFailed."""
        name, password = _login_name(self._order.users - 1), self._order.user_password
        person = Person(name, password, secret["token"], secret["client_id"], login_client_id=NAME)
        steps = login(person)
        request = next(steps)
        try:
            while True:
                request = steps.send(self._send(request))
        except StopIteration as done:
            request = introspect(person, done.value, secret["api_client_id"], secret["api_secret"])
        if value_of("introspection", self._send(request), "active") != "True":
            raise LoginFailed("introspection:inactive")
        return secret

    def _send(self, request: Request) -> Answer:
        answer = self._zitadel.request(request.method, request.target, headers=request.headers, content=request.body)
        return Answer(answer.status_code, answer.headers, answer.content)

    def _add(self, procedure: str, **body: Any) -> None:
        with suppress(Exists):
            self._call(procedure, **body)

    def _call(self, procedure: str, **body: Any) -> Json:
        headers = {"authorization": f"Bearer {self._order.admin_token}"}
        return _json(self._zitadel.post(f"/zitadel.{procedure}", json=body, headers=headers))


def _login_name(number: int) -> str:
    return f"user-{number}@blinkchamber.test"


def _json(answer: httpx.Response) -> Json:
    if answer.is_success:
        return dict(answer.json())
    said = " ".join(answer.text.split())
    # For an id that is taken, ZITADEL's code is `failed_precondition`, and only its message says "already".
    exists = "already_exists" in said or ("failed_precondition" in said and "already" in said.lower())
    raise (Exists if exists else Refused)(f"{answer.url.path.rpartition('/')[2]}: {answer.status_code} {said[:120]}")


def main() -> None:
    """Set ZITADEL up through the edge; on failure, print one line and exit with code 2."""
    order = Order(**json.loads(sys.stdin.readline()))
    with (
        https.client(order, order.edge, 443, host=identity.HOST, timeout=REQUEST_S) as zitadel,
        https.client(order, order.edge, 8200, host=vault.HOST, timeout=REQUEST_S) as secrets,
    ):
        try:
            print(json.dumps(Setup(order, zitadel, secrets).run()))
        except PlatformError as error:
            print(error, file=sys.stderr)
            sys.exit(2)


if __name__ == "__main__":
    main()
