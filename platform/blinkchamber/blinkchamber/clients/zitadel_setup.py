"""Creates the suite's project, applications and test users in ZITADEL, through its API.

`BlinkChamberSetup` does this for BlinkChamber, and stores the ids and secrets in Vault. A second run creates only what
is missing, and keeps secrets that still work. The installers run `python -m blinkchamber.clients.zitadel_setup`, which
reads a `SetupRequest` as one line of JSON, and prints Vault's secret as JSON.

`UserChartSetup` does it for the ZITADEL of a user's own chart, and returns the account for a platform file.

The login client is the machine user whose token lets the suite create sessions. The stand-in is our imitation of
ZITADEL, and the edge is the HAProxy in front of it and of Vault.
"""

from __future__ import annotations

import datetime
import json
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, TypeVar

import bcrypt
import httpx

from blinkchamber.clients.credentials import CLIENT_SECRET_PATH
from blinkchamber.components import identity, vault
from chaosblink.components import https
from chaosblink.instances import PlatformError
from chaosblink.products.identity.login import LoginFailed, Person, Request, Response, Tokens, json_field, login
from chaosblink.products.identity.sessions import introspection_request
from chaosblink.waiting import Timeout, until

T = TypeVar("T")
Json = dict[str, Any]

SUITE_ID = "chaosblink"
"""Id and name of the project and of the login client."""
APP_URL = "https://app.blinkchamber.test/"
LOGIN_CLIENT_ROLES = ["IAM_LOGIN_CLIENT", "IAM_USER_MANAGER"]
"""The login client logs users in, and the load test creates and removes machine users with it."""
TOKEN_DAYS = 90
"""The lifetime of the login client's token on BlinkChamber."""
RENEW_BELOW_DAYS = 30
"""A second run replaces a token that has fewer days left."""
TOKEN_EXPIRY_KEY = "token_expires"
"""The key of the token's expiry date in Vault's secret."""
TOKEN_ID_KEY = "login_client_token_id"
"""The key of the token's id in the account that `UserChartSetup` returns; the token is revoked by this id."""
BCRYPT_COST = 10
"""As in platform/upstream/zitadel.yaml, or ZITADEL would hash each password again at its first login."""
REQUEST_TIMEOUT_S = 10.0
"""Seconds for one request."""
RETRY_EVERY_S = 1.0
"""Seconds between the attempts of a step."""
STORED_SECRETS_GRACE_S = 15.0
"""Seconds for which stored secrets may fail before they are replaced."""

OIDC_APPLICATION = {
    "redirectUris": [f"{APP_URL}callback"],
    "postLogoutRedirectUris": [APP_URL],
    "responseTypes": ["OIDC_RESPONSE_TYPE_CODE"],
    "grantTypes": ["OIDC_GRANT_TYPE_AUTHORIZATION_CODE", "OIDC_GRANT_TYPE_REFRESH_TOKEN"],
    "applicationType": "OIDC_APP_TYPE_WEB",
    "authMethodType": "OIDC_AUTH_METHOD_TYPE_NONE",
}
API_APPLICATION = {"authMethodType": "API_AUTH_METHOD_TYPE_BASIC"}

APPLICATION_SERVICE = "application.v2.ApplicationService"
USER_SERVICE = "user.v2.UserService"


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
    bcrypt_cost: int = BCRYPT_COST
    own_page: bool = False
    """Whether the video application, which has its own login page, needs a client apart from the usual one."""


class Refused(Exception):
    """ZITADEL or Vault has answered with an error."""


class AlreadyExists(Refused):
    """ZITADEL already has the object."""


class _Administrator:
    """The steps of a set-up. Each is retried, because ZITADEL's reads and permissions lag behind its writes."""

    def __init__(self, zitadel: httpx.Client, token: str, within_s: float) -> None:
        self._zitadel = zitadel
        self._token = token
        self._within_s = within_s

    def _retry(self, step: Callable[[], T], what: str) -> T:
        """Repeat a step until it returns something true; PlatformError, naming `what`, at the deadline."""
        try:
            return until(step, self._within_s, what, RETRY_EVERY_S)
        except Timeout as timeout:
            raise PlatformError(str(timeout)) from None

    def _organization(self) -> str:
        """Return the id of the default organization."""
        found = self._call("org.v2.OrganizationService/ListOrganizations", queries=[{"defaultQuery": {}}])
        return str(found["result"][0]["id"])

    def _add_login_client(self, organization: str, roles: list[str]) -> None:
        machine = {"name": "BlinkChaos login client"}
        self._add(
            f"{USER_SERVICE}/CreateUser",
            organizationId=organization,
            userId=SUITE_ID,
            username=SUITE_ID,
            machine=machine,
        )
        self._grant(roles)

    def _grant(self, roles: list[str]) -> None:
        administrator = "internal_permission.v2.InternalPermissionService/CreateAdministrator"
        self._add(administrator, userId=SUITE_ID, resource={"instance": True}, roles=roles)

    def _add_people(self, organization: str, names: list[str], **password: Json) -> None:
        """Create the test users. `password` is the request's field with their password, or with its hash."""
        for number, name in enumerate(names):
            self._add(
                f"{USER_SERVICE}/AddHumanUser",
                organization={"orgId": organization},
                username=name,
                profile={"givenName": "User", "familyName": str(number)},
                email={"email": name, "isVerified": True},
                **password,
            )

    def _add_project(self, organization: str, applications: dict[str, Json]) -> dict[str, Json]:
        """Create the project with these applications, and return all that it has by name."""
        self._add(
            "project.v2.ProjectService/CreateProject", organizationId=organization, projectId=SUITE_ID, name=SUITE_ID
        )
        for name, configuration in applications.items():
            self._add(f"{APPLICATION_SERVICE}/CreateApplication", projectId=SUITE_ID, name=name, **configuration)
        listed = self._call(
            f"{APPLICATION_SERVICE}/ListApplications", filters=[{"projectIdFilter": {"projectId": SUITE_ID}}]
        )
        return {each["name"]: each for each in listed["applications"]}

    def _new_token(self, expires: str) -> Json:
        return self._call(f"{USER_SERVICE}/AddPersonalAccessToken", userId=SUITE_ID, expirationDate=expires)

    def _log_in(self, person: Person) -> Tokens:
        """Log a user in as a run does, or raise LoginFailed."""
        steps = login(person)  # a generator that yields each request, and is sent the response
        request = next(steps)
        try:
            while True:
                request = steps.send(self._send(request))
        except StopIteration as done:
            tokens: Tokens = done.value
            return tokens

    def _send(self, request: Request) -> Response:
        answer = self._zitadel.request(request.method, request.target, headers=request.headers, content=request.body)
        return Response(answer.status_code, answer.headers, answer.content)

    def _add(self, procedure: str, **body: Any) -> None:
        """Call a procedure that creates something, which may exist already."""
        with suppress(AlreadyExists):
            self._call(procedure, **body)

    def _call(self, procedure: str, **body: Any) -> Json:
        return json_or_raise(self._post(f"/zitadel.{procedure}", body))

    def _post(self, path: str, body: Json) -> httpx.Response:
        return self._zitadel.post(path, json=body, headers={"authorization": f"Bearer {self._token}"})


class BlinkChamberSetup(_Administrator):
    """BlinkChamber's set-up, which also has an API, and keeps its secrets in Vault."""

    def __init__(self, request: SetupRequest, zitadel: httpx.Client, secrets: httpx.Client) -> None:
        super().__init__(zitadel, request.admin_token, request.within_s)
        self._request = request
        self._vault = secrets

    def run(self) -> dict[str, str]:
        """Return Vault's secret after a user has logged in with it; PlatformError names the step that failed."""
        stored = self._retry(self._stored, "Vault's role `clients` reads the suite's secret")
        organization = self._retry(self._organization, "ZITADEL accepts its administrator's token")
        self._retry(lambda: self._add_users(organization), "ZITADEL has the suite's users")
        ids, api = self._retry(lambda: self._add_applications(organization), "ZITADEL has the suite's applications")
        has_same_ids = ids.items() <= stored.items()
        lasts_long_enough = stored.get(TOKEN_EXPIRY_KEY, "") > timestamp_in_days(RENEW_BELOW_DAYS)
        if has_same_ids and lasts_long_enough:
            with suppress(Timeout):
                return until(
                    lambda: self._verified(stored), STORED_SECRETS_GRACE_S, "the stored secrets work", RETRY_EVERY_S
                )
        fresh = ids | self._retry(lambda: self._new_secrets(api), "ZITADEL generates the suite's secrets")
        self._retry(lambda: self._ask_vault("POST", {"data": fresh}), "Vault stores the suite's secret")
        self._retry(lambda: self._verified(fresh), "a test user logs in")
        if TOKEN_EXPIRY_KEY not in stored:
            self._remove_endless_tokens()
        return fresh

    def _remove_endless_tokens(self) -> None:
        """Remove the tokens that never expire, which releases up to 0.7 have created."""
        with suppress(Refused, httpx.HTTPError):  # the stand-in has no such list
            found = self._call(f"{USER_SERVICE}/ListPersonalAccessTokens", filters=[{"userIdFilter": {"id": SUITE_ID}}])
            for token in found.get("result", ()):
                if token["expirationDate"].startswith("9999"):
                    self._call(f"{USER_SERVICE}/RemovePersonalAccessToken", userId=SUITE_ID, tokenId=token["id"])

    def _stored(self) -> dict[str, str]:
        return dict(self._ask_vault("GET")["data"]["data"])

    def _ask_vault(self, method: str, body: Json | None = None) -> Json:
        """Log in to Vault, and read (GET) or write (POST) the suite's secret."""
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
        self._add_people(organization, names, hashedPassword={"hash": hashed})
        return True

    def _add_applications(self, organization: str) -> tuple[dict[str, str], str]:
        """Return the clients' ids and the API's application id.

        All applications are in one project, because an API may introspect only the tokens of its own project.
        """
        wanted: dict[str, Json] = {
            "login": {"oidcConfiguration": OIDC_APPLICATION},
            "api": {"apiConfiguration": API_APPLICATION},
        }
        if self._request.own_page:
            wanted["video"] = {"oidcConfiguration": {**OIDC_APPLICATION, "loginVersion": {"loginV2": {}}}}
        found = self._add_project(organization, wanted)
        ids = {
            "client_id": found["login"]["oidcConfiguration"]["clientId"],
            "api_client_id": found["api"]["apiConfiguration"]["clientId"],
            "login_client_id": SUITE_ID,
        }
        if self._request.own_page:
            ids["video_client_id"] = found["video"]["oidcConfiguration"]["clientId"]
        return ids, found["api"]["applicationId"]

    def _new_secrets(self, api: str) -> dict[str, str]:
        secret = self._call(f"{APPLICATION_SERVICE}/GenerateClientSecret", projectId=SUITE_ID, applicationId=api)[
            "clientSecret"
        ]
        expires = timestamp_in_days(TOKEN_DAYS)
        return {"api_secret": secret, "token": self._new_token(expires)["token"], TOKEN_EXPIRY_KEY: expires}

    def _verified(self, secret: dict[str, str]) -> dict[str, str]:
        """Log the newest user in and introspect the token, as a run does. Return `secret`, or raise LoginFailed."""
        name = _login_name(self._request.users - 1)
        password = self._request.user_password
        person = Person(name, password, secret["token"], secret["client_id"], login_client_id=SUITE_ID)
        request = introspection_request(person, self._log_in(person), secret["api_client_id"], secret["api_secret"])
        if json_field("introspection", self._send(request), "active") != "True":
            raise LoginFailed("introspection:inactive")
        return secret


class UserChartSetup(_Administrator):
    """The set-up of another team's ZITADEL, for the entry `identity` of a platform file."""

    def run(self, names: list[str], password: str, expires: str) -> dict[str, str]:
        """Return the entry's account after a user has logged in with it; PlatformError names the step that failed."""
        organization = self._retry(self._organization, "ZITADEL accepts its administrator's token")
        self._retry(lambda: self._add_users(organization, names, password), "ZITADEL has the test users")
        client_id = self._retry(lambda: self._add_application(organization), "ZITADEL has the suite's application")
        new_token = self._retry(lambda: self._new_token(expires), "ZITADEL generates the login client's token")
        token = new_token["token"]
        person = Person(names[-1], password, token, client_id, login_client_id=SUITE_ID, session_lifetime_s=60)
        self._retry(lambda: self._log_in(person), "a test user logs in")
        return {
            "username": "\n".join(names),
            "password": password,
            "client_id": client_id,
            "redirect_uri": person.redirect_uri,
            "login_client_token": token,
            TOKEN_ID_KEY: new_token.get("tokenId", ""),
            "login_client_id": SUITE_ID,
        }

    def lacks_application_api(self) -> bool:
        """Return whether this ZITADEL is too old for version 2 of the API for applications."""
        answer = self._post(f"/zitadel.{APPLICATION_SERVICE}/ListApplications", {})
        # ZITADEL also answers 404 for a host name that it does not know, which says nothing about its version.
        return answer.status_code in (404, 501) and "unable to set instance" not in answer.text

    def _add_users(self, organization: str, names: list[str], password: str) -> bool:
        self._add_login_client(organization, LOGIN_CLIENT_ROLES[:1])  # without the right to manage users
        # No hash, so that a login costs what this ZITADEL's own settings demand.
        self._add_people(organization, names, password={"password": password})
        return True

    def _add_application(self, organization: str) -> str:
        found = self._add_project(organization, {"login": {"oidcConfiguration": OIDC_APPLICATION}})
        return str(found["login"]["oidcConfiguration"]["clientId"])


class _UserChartSetupBefore45(UserChartSetup):
    """The set-up of a ZITADEL before 4.5, which has roles, projects and applications only in its first API."""

    def _grant(self, roles: list[str]) -> None:
        with suppress(AlreadyExists):
            json_or_raise(self._post("/admin/v1/members", {"userId": SUITE_ID, "roles": roles}))

    def _add_application(self, organization: str) -> str:
        self._zitadel.headers["x-zitadel-orgid"] = organization
        projects = "/management/v1/projects"
        project = self._get_or_create(projects, projects, {"name": SUITE_ID})
        applications = f"{projects}/{project['id']}/apps"
        wanted = {key: value for key, value in OIDC_APPLICATION.items() if key != "applicationType"} | {"name": "login"}
        return str(self._get_or_create(applications, f"{applications}/oidc", wanted)["oidcConfig"]["clientId"])

    def _get_or_create(self, collection: str, path: str, body: Json) -> Json:
        """Create an object unless it exists, and return it as its collection lists it."""
        with suppress(AlreadyExists):
            json_or_raise(self._post(path, body))
        query = {"queries": [{"nameQuery": {"name": body["name"]}}]}
        return dict(json_or_raise(self._post(f"{collection}/_search", query))["result"][0])


def setup_for_user_chart(zitadel: httpx.Client, token: str, within_s: float) -> UserChartSetup:
    """Return the set-up that fits a ZITADEL's version."""
    setup = UserChartSetup(zitadel, token, within_s)
    return _UserChartSetupBefore45(zitadel, token, within_s) if setup.lacks_application_api() else setup


def revoke_token(zitadel: httpx.Client, token: str, token_id: str) -> None:
    """Remove a token of the login client with that token itself, unless it is invalid already; Refused otherwise."""
    body = {"userId": SUITE_ID, "tokenId": token_id}
    headers = {"authorization": f"Bearer {token}"}
    answer = zitadel.post(f"/zitadel.{USER_SERVICE}/RemovePersonalAccessToken", json=body, headers=headers)
    if answer.status_code != httpx.codes.UNAUTHORIZED:
        json_or_raise(answer)


def timestamp_in_days(days: int) -> str:
    """Return a later time as ZITADEL takes it. Such times can be compared as text."""
    return f"{datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days):%Y-%m-%dT%H:%M:%SZ}"


def _login_name(number: int) -> str:
    return f"user-{number}@blinkchamber.test"


def json_or_raise(answer: httpx.Response) -> Json:
    """Return the body of a successful answer; otherwise raise Exists or Refused."""
    if answer.is_success:
        return dict(answer.json())
    text = " ".join(answer.text.split())
    # For an id that is taken, ZITADEL's code is `failed_precondition` (in its first API, the status 409), and only
    # its message says "already".
    is_conflict = "failed_precondition" in text or answer.status_code == 409
    exists = "already_exists" in text or (is_conflict and "already" in text.lower())
    procedure = answer.url.path.rpartition("/")[2]
    message = f"{procedure}: {answer.status_code} {text[:120]}"
    raise AlreadyExists(message) if exists else Refused(message)


def main() -> None:
    """Set ZITADEL up through the edge; on failure, print one line and exit with code 2."""
    request = SetupRequest(**json.loads(sys.stdin.readline()))
    with (
        https.client(request, request.edge, 443, host=identity.HOST, timeout=REQUEST_TIMEOUT_S) as zitadel,
        https.client(request, request.edge, 8200, host=vault.HOST, timeout=REQUEST_TIMEOUT_S) as secrets,
    ):
        try:
            print(json.dumps(BlinkChamberSetup(request, zitadel, secrets).run()))
        except PlatformError as error:
            print(error, file=sys.stderr)
            sys.exit(2)


if __name__ == "__main__":
    main()
