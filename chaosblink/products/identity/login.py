"""A login at ZITADEL without any I/O, so that both our asyncio client and Locust can run it.

Sources: ZITADEL's "Build your own login UI" with the session API v2, RFC 6749 (code), RFC 7636 (PKCE), and OpenID
Connect Core 1.0 section 3.1.3.7 (checks on an id_token).
"""

from __future__ import annotations

import base64
import hashlib
import json
import re
import secrets
from collections.abc import Callable, Generator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any
from urllib.parse import parse_qs, parse_qsl, quote_plus, urlencode, urlsplit

from chaosblink.clients import quotes

FORM_HEADERS = {"content-type": "application/x-www-form-urlencoded"}
VIA_SESSION_API = "the session API, without a login page"
"""The `VIA_...` texts are the report's words for what a login went through."""
MENTIONS_PASSWORD = re.compile("password|credentials|locked", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Person:
    """The user, the server, and the token with which the login page calls the session API."""

    login_name: str
    password: str = field(repr=False)
    login_client_token: str = field(repr=False)
    client_id: str = "blinkchamber-login"
    redirect_uri: str = "https://app.blinkchamber.test/callback"
    scope: str = "openid profile email"
    login_client_id: str = "chaosblink"
    """The user id that belongs to the token: ZITADEL lets no other user finish the login."""
    client_secret: str = field(default="", repr=False)
    session_lifetime_s: int = 0
    """The lifetime of a session in seconds; 0 for one that never expires."""
    login_address: str = ""
    """Address and port of login v2; empty if the provider's address leads there too."""


@dataclass(frozen=True, slots=True)
class Request:
    """`target` is path and query. Redirects must not be followed."""

    step: str
    method: str
    target: str
    headers: dict[str, str] = field(default_factory=dict, repr=False)
    body: bytes = field(default=b"", repr=False)
    to: str = ""
    """Address and port of another server than the provider's, which speaks plain HTTP."""


@dataclass(frozen=True, slots=True)
class Response:
    """An HTTP response; header names are in lower case."""

    status: int
    headers: Mapping[str, str] = field(repr=False)
    body: bytes = field(repr=False)
    cookies: tuple[str, ...] = field(default=(), repr=False)
    """Each Set-Cookie header."""


@dataclass(frozen=True, slots=True)
class Tokens:
    access_token: str = field(repr=False)
    id_token: str = field(repr=False)
    subject: str = ""
    refresh_token: str = field(default="", repr=False)
    """Empty unless `offline_access` is in the person's scope."""
    session: dict[str, str] = field(default_factory=dict, repr=False)
    """`sessionId` and `sessionToken`, with which the login page signs the person in again without a password."""
    lasts_s: float = 0
    via: str = VIA_SESSION_API


class LoginFailed(Exception):
    """A step got a wrong answer; the message is `<step>:<status or what was wrong>`, without secrets."""

    def __init__(self, message: str = "", said: str = "") -> None:
        """`said` is the server's own reason. It may have a secret, so print it only via `quotes.without_secrets`."""
        super().__init__(message)
        self.said = said


class IdentityAway(LoginFailed):
    """The provider is unavailable, so its answer says nothing about the user or the token."""


class WrongPassword(LoginFailed):
    """The provider has refused the password, and may lock the user out after further tries."""

    def __init__(self, message: str = "", said: str = "", tries: int = 1) -> None:
        """`tries` is how many failures the provider has counted for this login."""
        super().__init__(message, said)
        self.tries = tries


LoginSteps = Generator[Request, Response, Tokens]
OnSessionOpened = Callable[[Request | None], None]
"""Called as soon as a login has a session, with the request that ends it; None if the provider offers none. A further
call replaces that request."""


class Browser:
    """The cookies of one login. They all come from the provider, and return to it within their paths (RFC 6265)."""

    def __init__(self) -> None:
        self.cookies: dict[str, str] = {}
        self._paths: dict[str, str] = {}

    def with_cookies(self, request: Request) -> Request:
        path = urlsplit(request.target).path + "/"
        cookies = "; ".join(
            f"{name}={value}" for name, value in self.cookies.items() if path.startswith(self._paths[name])
        )
        headers = {"accept-language": "en"} | ({"cookie": cookies} if cookies else {})
        return replace(request, headers=request.headers | headers)

    def send(self, request: Request) -> Generator[Request, Response, Response]:
        answer = yield self.with_cookies(request)
        for cookie in answer.cookies:
            name, _, value = cookie.partition(";")[0].partition("=")
            stated = re.search(r";\s*path=(/[^;\s]*)", cookie, re.IGNORECASE)
            path = stated[1] if stated else urlsplit(request.target).path.rpartition("/")[0]
            self.cookies[name], self._paths[name] = value, path.rstrip("/") + "/"
        return answer


def path_and_query(url: str) -> str:
    """Return path and query, so that no page can send the password to another server."""
    parts = urlsplit(url)
    return parts._replace(scheme="", netloc="", path=f"/{parts.path.lstrip('/')}", fragment="").geturl()


class Authorization:
    """The application's part of one login."""

    def __init__(self, person: Person) -> None:
        self._person = person
        self._verifier = secrets.token_urlsafe(48)
        self._state = secrets.token_urlsafe(16)

    def request(self, headers: dict[str, str] | None = None) -> Request:
        challenge = base64.urlsafe_b64encode(hashlib.sha256(self._verifier.encode()).digest()).rstrip(b"=").decode()
        query = {
            "client_id": self._person.client_id,
            "redirect_uri": self._person.redirect_uri,
            "response_type": "code",
            "scope": self._person.scope,
            "state": self._state,
            "code_challenge": challenge,
            "code_challenge_method": "S256",
        }
        return Request("authorize", "GET", f"/oauth/v2/authorize?{urlencode(query)}", headers or {})

    def finish(self, url: str) -> LoginSteps:
        query = parse_qs(urlsplit(url).query)
        if not url.startswith(self._person.redirect_uri):
            raise LoginFailed("callback:foreign-redirect")
        if query.get("state") != [self._state]:
            raise LoginFailed("callback:wrong-state")
        if not query.get("code"):
            raise LoginFailed("callback:no-code", error_in_url(url))
        tokens = yield from _exchange_code(self._person, query["code"][0], self._verifier)
        subject = json_field("userinfo", (yield userinfo_request(tokens)), "sub")
        if subject != _unverified_claims("userinfo", tokens.id_token).get("sub"):
            raise LoginFailed("userinfo:other-subject")
        return replace(tokens, subject=subject)


def login(
    person: Person, earlier: Tokens | None = None, on_session_opened: OnSessionOpened = lambda _: None
) -> LoginSteps:
    """Log in through ZITADEL's session API; LoginFailed at the first step that goes wrong.

    The steps are authorize, session, password, callback, token and userinfo. With the tokens of an `earlier` login, its
    session is reused, and the steps session and password are skipped.
    """
    authorization = Authorization(person)
    auth_request = yield from _authorize(person, authorization)
    session = earlier.session if earlier else (yield from _create_session(person, on_session_opened))
    answer = yield _session_api_request(
        person, "callback", "POST", f"/v2/oidc/auth_requests/{auth_request}", {"session": session}
    )
    tokens = yield from authorization.finish(json_field("callback", answer, "callbackUrl"))
    return replace(tokens, session=session)


def userinfo_request(tokens: Tokens) -> Request:
    return Request("userinfo", "GET", "/oidc/v1/userinfo", {"authorization": f"Bearer {tokens.access_token}"})


def password_check_request(person: Person, session_id: str) -> Request:
    password = {"checks": {"password": {"password": person.password}}}
    return _session_api_request(person, "password", "PATCH", f"/v2/sessions/{session_id}", password)


def logout_request(person: Person, session_id: str) -> Request:
    return _session_api_request(person, "logout", "DELETE", f"/v2/sessions/{session_id}", {})


def raise_unless_ok(step: str, answer: Response) -> None:
    raise_if_unavailable(step, answer)
    if not 200 <= answer.status < 400:
        raise LoginFailed(f"{step}:{answer.status}", quotes.error_reason(answer.body))


def raise_if_unavailable(step: str, answer: Response) -> None:
    """Raise IdentityAway for a server's error, and for the 404 that ZITADEL returns without its database."""
    if answer.status >= 500 or (answer.status == 404 and b"unable to set instance" in answer.body):
        raise IdentityAway(f"{step}:{answer.status}", quotes.error_reason(answer.body))


def _authorize(person: Person, authorization: Authorization) -> Generator[Request, Response, str]:
    # The header says that our login page, and not ZITADEL's own, takes the request over.
    answer = yield authorization.request({"x-zitadel-login-client": person.login_client_id})
    raise_unless_ok("authorize", answer)
    url = answer.headers.get("location", "")
    query = parse_qs(urlsplit(url).query)
    if not query.get("authRequest"):
        raise LoginFailed("authorize:no-auth-request", error_in_url(url))
    return query["authRequest"][0]


def error_in_url(url: str) -> str:
    return quotes.reason_in_fields(dict(parse_qsl(urlsplit(url).query)))


def _create_session(person: Person, on_session_opened: OnSessionOpened) -> Generator[Request, Response, dict[str, str]]:
    user = {"checks": {"user": {"loginName": person.login_name}}}
    lifetime = {"lifetime": f"{person.session_lifetime_s}s"} if person.session_lifetime_s else {}
    answer = yield _session_api_request(person, "session", "POST", "/v2/sessions", {**user, **lifetime})
    session_id = json_field("session", answer, "sessionId")
    on_session_opened(logout_request(person, session_id))
    answer = yield password_check_request(person, session_id)
    if answer.status == 400 and MENTIONS_PASSWORD.search(message := quotes.error_reason(answer.body)):
        raise WrongPassword("password:400", message)
    return {"sessionId": session_id, "sessionToken": json_field("password", answer, "sessionToken")}


def _exchange_code(person: Person, code: str, verifier: str) -> Generator[Request, Response, Tokens]:
    form = {
        "grant_type": "authorization_code",
        "code": code,
        "redirect_uri": person.redirect_uri,
        "client_id": person.client_id,
        "code_verifier": verifier,
    }
    headers = (
        FORM_HEADERS | basic_auth_header(person.client_id, person.client_secret)
        if person.client_secret
        else FORM_HEADERS
    )
    answer = yield Request("token", "POST", "/oauth/v2/token", headers, urlencode(form).encode())
    access_token = json_field("token", answer, "access_token")
    id_token = json_field("token", answer, "id_token")
    tokens = Tokens(access_token, id_token, lasts_s=stated_lifetime_s(answer))
    if "offline_access" in person.scope.split():
        tokens = replace(tokens, refresh_token=json_field("token", answer, "refresh_token"))
    audience = _unverified_claims("token", tokens.id_token).get("aud")
    if person.client_id not in (audience if isinstance(audience, list) else [audience]):
        raise LoginFailed("token:wrong-audience")
    return tokens


def basic_auth_header(client_id: str, secret: str) -> dict[str, str]:
    """Return a client's Authorization header; name and secret are form-encoded first (RFC 6749 section 2.3.1)."""
    return {
        "authorization": "Basic " + base64.b64encode(f"{quote_plus(client_id)}:{quote_plus(secret)}".encode()).decode()
    }


def stated_lifetime_s(granted: Response) -> float:
    grant = json.loads(granted.body)
    seconds = str(grant.get("refresh_expires_in" if grant.get("refresh_token") else "expires_in"))
    return float(seconds) if seconds.replace(".", "", 1).isdecimal() else 0


def _session_api_request(person: Person, step: str, method: str, target: str, body: dict[str, Any]) -> Request:
    headers = {"authorization": f"Bearer {person.login_client_token}", "content-type": "application/json"}
    return Request(step, method, target, headers, json.dumps(body).encode())


def json_field(step: str, answer: Response, field_name: str) -> str:
    raise_unless_ok(step, answer)
    try:
        value = json.loads(answer.body)[field_name]
    except (ValueError, KeyError, TypeError):
        raise LoginFailed(f"{step}:no-{field_name}") from None
    return str(value)


def _unverified_claims(step: str, id_token: str) -> dict[str, Any]:
    """Return the claims unverified: the token came over TLS from the token endpoint (Core 3.1.3.7, item 6)."""
    try:
        payload = id_token.split(".")[1]
        claims = json.loads(base64.urlsafe_b64decode(payload + "=" * (-len(payload) % 4)))
    except (ValueError, IndexError):
        raise LoginFailed(f"{step}:bad-id-token") from None
    if not isinstance(claims, dict):
        raise LoginFailed(f"{step}:bad-id-token")
    return claims
