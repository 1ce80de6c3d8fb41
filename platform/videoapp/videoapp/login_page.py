"""The login page, which ZITADEL has and its stand-in lacks. The edge serves it under the identity server's name.

It is not part of the tenant's application, which sees neither passwords nor the login client's token.
"""

from __future__ import annotations

import re
from http import HTTPStatus
from typing import Any
from urllib.parse import parse_qs, quote

import httpx
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response
from starlette.templating import Jinja2Templates

from videoapp.people import CALLBACK, IdentityUnavailable, ask

PATH = "/ui/v2/login/login"
LARGEST = 4096
AWAY = "Logging in is not possible right now. Try again in a moment."


class LoginPage:
    """Asks for name and password and sends them to the identity server."""

    def __init__(self, identity: httpx.AsyncClient, token: str, templates: Jinja2Templates) -> None:
        self._identity, self._templates = identity, templates
        self._headers = {"Authorization": f"Bearer {token}"}

    async def show(self, request: Request) -> Response:
        """GET: show the form."""
        return self._form(request, request.query_params.get("authRequest", ""))

    async def check(self, request: Request) -> Response:
        """POST: redirect to the application, or show the form again."""
        if int(request.headers.get("content-length", LARGEST + 1)) > LARGEST:
            return Response(status_code=HTTPStatus.REQUEST_ENTITY_TOO_LARGE)
        fields = {name: values[0] for name, values in parse_qs((await request.body()).decode(errors="replace")).items()}
        auth_request = fields.get("authRequest", "")
        try:
            return await self._log_in(request, auth_request, fields)
        except IdentityUnavailable:
            form = self._form(request, auth_request, AWAY, HTTPStatus.SERVICE_UNAVAILABLE)
            form.headers["retry-after"] = "1"
            return form

    async def _log_in(self, request: Request, auth_request: str, fields: dict[str, str]) -> Response:
        created = await self._ask("POST", "/v2/sessions", {"checks": {"user": {"loginName": fields.get("name", "")}}})
        password = {"checks": {"password": {"password": fields.get("password", "")}}}
        checked = created and await self._ask("PATCH", f"/v2/sessions/{created['sessionId']}", password)
        if not checked:
            return self._form(request, auth_request, "Name or password is wrong.", HTTPStatus.UNAUTHORIZED)
        session = {"sessionId": created["sessionId"], "sessionToken": checked["sessionToken"]}
        is_well_formed = re.fullmatch(r"V2_\w+", auth_request)
        callback = is_well_formed and await self._ask(
            "POST", f"/v2/oidc/auth_requests/{quote(auth_request)}", {"session": session}
        )
        if not callback or not str(callback["callbackUrl"]).startswith(f"{CALLBACK}?"):
            return self._form(
                request, auth_request, "This login has expired. Log in at the application.", HTTPStatus.GONE
            )
        return RedirectResponse(callback["callbackUrl"], 303)

    def _form(self, request: Request, auth_request: str, wrong: str = "", status: int = HTTPStatus.OK) -> Response:
        context = {"path": PATH, "asked": auth_request, "wrong": wrong}
        return self._templates.TemplateResponse(request, "login.html", context, status)

    async def _ask(self, method: str, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Return the identity server's answer; empty if it refuses."""
        answer = await ask(self._identity, method, path, json=body, headers=self._headers)
        if answer.status_code in (401, 429):  # about this page's own token, not about the user
            raise IdentityUnavailable
        return dict(answer.json()) if answer.status_code < 300 else {}
