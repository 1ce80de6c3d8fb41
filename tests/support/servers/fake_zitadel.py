"""A fake of the procedures with which ZITADEL is set up. It proves nothing about ZITADEL itself."""

from __future__ import annotations

import json
from typing import Any

import httpx

Json = dict[str, Any]
TAKEN = {
    "CreateUser": (400, "failed_precondition", "User already exists"),
    "AddHumanUser": (409, "already_exists", "User already exists"),
    "CreateAdministrator": (409, "already_exists", "Errors.Instance.Member.AlreadyExists"),
    "CreateProject": (409, "already_exists", "Project already exists"),
    "CreateApplication": (409, "already_exists", "Application already exists"),
}
"""The procedures that create an object, and their answers if it exists."""


class Administration(httpx.HTTPTransport):
    """Answers the set-up's procedures. Those in `passed`, and all other requests, go to the server behind it."""

    def __init__(self, generated: dict[str, str], passed: tuple[str, ...] = (), **options: Any) -> None:
        super().__init__(**options)
        self.generated, self._passed = generated, passed
        self.calls: list[tuple[str, Json]] = []
        self.objects: set[tuple[str, str]] = set()
        self.tokens: list[Json] = []
        self.refusals: dict[str, list[httpx.Response]] = {}
        """The next answers of a procedure."""

    def count(self, procedure: str) -> int:
        return sum(path.endswith(f"/{procedure}") for path, _ in self.calls)

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        procedure = request.url.path.rpartition("/")[2]
        if not request.url.path.startswith("/zitadel."):
            return super().handle_request(request)
        body = json.loads(request.content)
        self.calls.append((request.url.path, body))
        if procedure in self._passed:
            return super().handle_request(request)
        if self.refusals.get(procedure):
            return self.refusals[procedure].pop(0)
        if procedure not in TAKEN:
            return httpx.Response(200, json=self.answers()[procedure])
        key = procedure, body.get("username") or body.get("name", "")
        if key in self.objects:
            status, code, message = TAKEN[procedure]
            return httpx.Response(status, json={"code": code, "message": message})
        self.objects.add(key)
        return httpx.Response(200, json={})

    def answers(self) -> dict[str, Json]:
        made = self.generated
        applications = [
            {"name": "api", "applicationId": "11", "apiConfiguration": {"clientId": made["api_client_id"]}},
            {"name": "login", "applicationId": "12", "oidcConfiguration": {"clientId": made["client_id"]}},
        ]
        return {
            "ListOrganizations": {"result": [{"id": "10"}]},
            "ListApplications": {"applications": applications},
            "GenerateClientSecret": {"clientSecret": made["api_secret"]},
            "AddPersonalAccessToken": {"token": made["token"], "tokenId": "13"},
            "ListPersonalAccessTokens": {"result": self.tokens},
            "RemovePersonalAccessToken": {},
        }
