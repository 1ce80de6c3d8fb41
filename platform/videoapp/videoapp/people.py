"""Authentication: users by OpenID Connect and a cookie, programs by access token. Passwords never come here."""

from __future__ import annotations

import hashlib
import secrets
import ssl
import time
from base64 import urlsafe_b64encode
from typing import Any
from urllib.parse import urlencode

import httpx
from joserfc import jwt
from joserfc.errors import JoseError
from joserfc.jwk import KeySet, OctKey
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response

from videoapp.settings import HOME, ISSUER, Settings

SESSION, LOGIN = "__Host-session", "__Host-login"
"""Browsers accept `__Host-` cookies only over TLS, and send them only to this host."""
SESSION_S, LOGIN_S = 8 * 3600, 600
TRUSTED_S = 60.0
"""An access token is checked again after this time, so a revoked one may work for as long."""
REJECTIONS = 2
"""How often a ready identity server must reject a token: the first request may have met a dead database connection."""
CALLBACK = f"{HOME}/callback"


class NotLoggedIn(Exception):
    """The request has no valid cookie or token."""


class IdentityUnavailable(Exception):
    """The identity server did not answer, or could not decide; retry."""


async def ask(identity: httpx.AsyncClient, method: str, path: str, **more: Any) -> httpx.Response:
    """Return the identity server's answer; IdentityUnavailable for an outage, which ZITADEL may report as 404."""
    try:
        answer = await identity.request(method, path, **more)
    except httpx.HTTPError:
        raise IdentityUnavailable from None
    if answer.is_server_error or (answer.status_code == 404 and "unable to set instance" in answer.text):
        raise IdentityUnavailable
    return answer


class People:
    """Users' sessions. Both instances share the key, so a session works at either."""

    def __init__(self, settings: Settings) -> None:
        self._client_id = settings.client_id
        self._key = OctKey.import_key(settings.session_key)
        trusted = ssl.create_default_context(cafile=settings.ca_file)

        async def renewed(_request: httpx.Request) -> None:
            trusted.load_verify_locations(settings.ca_file)  # the CA may be replaced at any time

        self.identity = httpx.AsyncClient(
            base_url=settings.identity,
            headers={"Host": ISSUER.removeprefix("https://")},
            verify=trusted,
            event_hooks={"request": [_set_server_name, renewed]},
            timeout=5,
            trust_env=False,
        )
        self._trusted: dict[str, tuple[dict[str, Any], float]] = {}

    async def user_id(self, request: Request) -> str:
        """Return the caller's id; NotLoggedIn or IdentityUnavailable."""
        return str((await self._claims_of_caller(request))["sub"])

    async def email(self, request: Request) -> str:
        """Return the caller's mail address, empty if unknown; raises the same errors as `user_id`."""
        return str((await self._claims_of_caller(request)).get("email", ""))

    async def _claims_of_caller(self, request: Request) -> dict[str, Any]:
        scheme, _, token = request.headers.get("authorization", "").partition(" ")
        return await self._by_token(token) if scheme.lower() == "bearer" else self._read(request, SESSION)

    async def begin(self, _request: Request) -> Response:
        """GET /login: redirect to the login page, and store state that only this browser can return."""
        verifier, state, nonce = (secrets.token_urlsafe(48) for _ in range(3))
        challenge = urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).rstrip(b"=").decode()
        query = {
            "client_id": self._client_id,
            "redirect_uri": CALLBACK,
            "response_type": "code",
            "scope": "openid profile email",
            "state": state,
            "nonce": nonce,
            "code_challenge": challenge,
            "code_challenge_method": "S256",
        }
        answer = RedirectResponse(f"{ISSUER}/oauth/v2/authorize?{urlencode(query)}", 303)
        self._write(answer, LOGIN, {"verifier": verifier, "state": state, "nonce": nonce}, LOGIN_S)
        return answer

    async def finish(self, request: Request) -> Response:
        """GET /callback: exchange the code for tokens and start a session."""
        login = self._read(request, LOGIN)
        if not secrets.compare_digest(request.query_params.get("state", "").encode(), login["state"].encode()):
            raise NotLoggedIn
        form = {
            "grant_type": "authorization_code",
            "code": request.query_params.get("code", ""),
            "redirect_uri": CALLBACK,
            "client_id": self._client_id,
            "code_verifier": login["verifier"],
        }
        tokens = await self._ask("POST", "/oauth/v2/token", data=form)
        claims = await self._claims(tokens["id_token"], login["nonce"])
        userinfo = await self._by_token(tokens["access_token"])
        answer = RedirectResponse("/", 303)
        self._write(answer, SESSION, {"sub": claims["sub"], "email": userinfo.get("email", "")}, SESSION_S)
        answer.delete_cookie(LOGIN, secure=True, httponly=True)
        return answer

    async def leave(self, _request: Request) -> Response:
        """POST /logout: delete the session's cookie."""
        answer = RedirectResponse("/", 303)
        answer.delete_cookie(SESSION, secure=True, httponly=True)
        return answer

    async def close(self) -> None:
        """Close the connections."""
        await self.identity.aclose()

    async def _claims(self, id_token: str, nonce: str) -> dict[str, Any]:
        keys = KeySet.import_key_set(await self._ask("GET", "/oauth/v2/keys"))  # type: ignore[arg-type]
        wanted = {"iss": ISSUER, "aud": self._client_id, "nonce": nonce}
        try:
            claims = jwt.decode(id_token, keys, algorithms=["RS256"]).claims
            rules: Any = {name: {"essential": True, "value": value} for name, value in wanted.items()}
            jwt.JWTClaimsRegistry(exp={"essential": True}, **rules).validate(claims)
        except (JoseError, ValueError):
            raise NotLoggedIn from None
        return claims

    async def _by_token(self, token: str) -> dict[str, Any]:
        fingerprint, now = hashlib.sha256(token.encode()).hexdigest(), time.monotonic()
        userinfo, until = self._trusted.get(fingerprint, ({}, 0.0))
        if until < now:
            userinfo = await self._userinfo(token)
            self._trusted = {each: known for each, known in self._trusted.items() if known[1] > now}
            self._trusted[fingerprint] = (userinfo, now + TRUSTED_S)
        return userinfo

    async def _userinfo(self, token: str) -> dict[str, Any]:
        """Return the token's user. Without its database ZITADEL rejects every token, so a rejection is confirmed."""
        for _ in range(REJECTIONS):
            try:
                return await self._ask("GET", "/oidc/v1/userinfo", headers={"Authorization": f"Bearer {token}"})
            except NotLoggedIn:
                if not (await ask(self.identity, "GET", "/debug/ready")).is_success:
                    raise IdentityUnavailable from None
        raise NotLoggedIn

    async def _ask(self, method: str, path: str, **more: Any) -> dict[str, Any]:
        answer = await ask(self.identity, method, path, **more)
        if answer.status_code in (400, 401, 403):
            raise NotLoggedIn
        if answer.status_code != 200:
            raise IdentityUnavailable
        return dict(answer.json())

    def _read(self, request: Request, name: str) -> dict[str, Any]:
        try:
            claims = jwt.decode(request.cookies.get(name, ""), self._key, algorithms=["HS256"]).claims
            jwt.JWTClaimsRegistry(aud={"essential": True, "value": name}, exp={"essential": True}).validate(claims)
        except (JoseError, ValueError):
            raise NotLoggedIn from None
        return claims

    def _write(self, answer: Response, name: str, claims: dict[str, str], seconds: int) -> None:
        """Set a signed cookie that contains its purpose and expiry."""
        text = jwt.encode({"alg": "HS256"}, {**claims, "aud": name, "exp": int(time.time()) + seconds}, self._key)
        answer.set_cookie(name, text, max_age=seconds, secure=True, httponly=True, samesite="lax")


async def _set_server_name(request: httpx.Request) -> None:
    request.extensions["sni_hostname"] = ISSUER.removeprefix("https://")
