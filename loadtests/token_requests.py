"""Builds the OAuth and API requests of Locust's applications and machine users, and checks their answers; no I/O."""

from __future__ import annotations

import base64
import json
from typing import Any
from urllib.parse import quote_plus, urlencode

from chaosblink.products.identity.login import LoginFailed, Person, Request, Response, Tokens

FORM = "application/x-www-form-urlencoded"
API_CLIENT = "blinkchamber-api"


def refresh(person: Person, tokens: Tokens) -> Request:
    """Renew a user's tokens, as an application."""
    form = {"grant_type": "refresh_token", "refresh_token": tokens.refresh_token, "client_id": person.client_id}
    return Request("refresh", "POST", "/oauth/v2/token", {"content-type": FORM}, urlencode(form).encode())


def renewed(answer: Response, before: Tokens) -> Tokens:
    """Return the renewed tokens; LoginFailed if there are none or the refresh token was not rotated."""
    content = _object("refresh", answer)
    access, fresh = content.get("access_token", ""), content.get("refresh_token", "")
    if not access or not fresh:
        raise LoginFailed("refresh:no-tokens")
    if fresh == before.refresh_token:
        raise LoginFailed("refresh:not-rotated")
    return Tokens(access, content.get("id_token", ""), before.subject, fresh)


def introspect(tokens: Tokens, api_secret: str, api: str = API_CLIENT) -> Request:
    """Ask whose token this is, as an API."""
    headers = {"authorization": _basic(api, api_secret), "content-type": FORM}
    form = urlencode({"token": tokens.access_token}).encode()
    return Request("introspect", "POST", "/oauth/v2/introspect", headers, form)


def introspected(answer: Response, tokens: Tokens) -> None:
    """Raise LoginFailed unless the token is active and belongs to its user."""
    content = _object("introspect", answer)
    if content.get("active") is not True:
        raise LoginFailed("introspect:inactive")
    if content.get("sub") != tokens.subject:
        raise LoginFailed("introspect:other-subject")


def find_user(person: Person) -> Request:
    """Search for a user, as the login client."""
    body = {"queries": [{"loginNameQuery": {"loginName": person.login_name}}]}
    return _service(person, "machine-setup", "POST", "/v2/users", body)


def organization_of(answer: Response) -> str:
    """Return the id of the organization of the user who was found; LoginFailed if there is none."""
    try:
        return str(_object("machine-setup", answer)["result"][0]["details"]["resourceOwner"])
    except (LookupError, TypeError):
        raise LoginFailed("machine-setup:no-user") from None


def add_machine(person: Person, name: str, organization: str) -> Request:
    """Create a machine user, as the login client."""
    body = {"organizationId": organization, "username": name, "machine": {"name": name}}
    return _service(person, "machine-setup", "POST", "/v2/users/new", body)


def add_secret(person: Person, machine_id: str) -> Request:
    """Create the machine user's secret."""
    return _service(person, "machine-setup", "POST", f"/v2/users/{machine_id}/secret", {})


def remove_machine(person: Person, machine_id: str) -> Request:
    """Remove the machine user."""
    return _service(person, "machine-setup", "DELETE", f"/v2/users/{machine_id}", {})


def machine_login(name: str, secret: str) -> Request:
    """Log a machine user in with its secret (client credentials)."""
    headers = {"authorization": _basic(name, secret), "content-type": FORM}
    form = urlencode({"grant_type": "client_credentials", "scope": "profile"}).encode()
    return Request("machine-login", "POST", "/oauth/v2/token", headers, form)


def value(step: str, answer: Response, name: str) -> str:
    """Return a field of the answer; LoginFailed if it is missing."""
    found = _object(step, answer).get(name)
    if not found:
        raise LoginFailed(f"{step}:no-{name}")
    return str(found)


def _service(person: Person, step: str, method: str, target: str, body: dict[str, Any]) -> Request:
    headers = {"authorization": f"Bearer {person.login_client_token}", "content-type": "application/json"}
    return Request(step, method, target, headers, json.dumps(body).encode())


def _object(step: str, answer: Response) -> dict[str, Any]:
    if not 200 <= answer.status < 300:
        raise LoginFailed(f"{step}:{answer.status}")
    try:
        content = json.loads(answer.body)
    except ValueError:
        raise LoginFailed(f"{step}:no-json") from None
    if not isinstance(content, dict):
        raise LoginFailed(f"{step}:no-json")
    return content


def _basic(name: str, secret: str) -> str:
    """Return an Authorization header; name and secret are form-encoded first (RFC 6749 section 2.3.1)."""
    return "Basic " + base64.b64encode(f"{quote_plus(name)}:{quote_plus(secret)}".encode()).decode()
