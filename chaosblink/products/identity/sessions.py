"""Checks whether sessions and tokens from before a fault still work after it.

Three users log in before the fault. One then does nothing, one renews the tokens, and one revokes them. After recovery,
valid tokens must work, and replaced or revoked ones must be refused.

That is `Sessions`, for the users of our own test platform. On the user's platform, `OpenIdSessions` does the same with
two logins of their test user. The engine calls `begin` before the fault, and `look_back` after it.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any
from urllib.parse import urlencode

import aiohttp

from chaosblink.clients.connections import Attempt, turns
from chaosblink.clients.https import session
from chaosblink.clients.spec import Spec, secret
from chaosblink.history import Operation, Outcome
from chaosblink.products.identity import login_forms, openid
from chaosblink.products.identity.login import (
    FORM,
    IdentityAway,
    LoginFailed,
    Person,
    Request,
    Response,
    Tokens,
    basic,
    check,
    check_available,
    check_password,
    userinfo,
    value_of,
)
from chaosblink.products.identity.login_path import drive, log_in, people, send
from chaosblink.products.identity.route import LoginRoute, OpenIdRoute
from chaosblink.products.identity.watched_login import WatchedLogin

API_CLIENT = "blinkchamber-api"
WITHIN_S = 10.0
"""Seconds for one request: as long as an application waits."""


def refresh(person: Person, tokens: Tokens) -> Request:
    """Renew a user's tokens. Must not be repeated, because the second use of a refresh token revokes all tokens."""
    form = {"grant_type": "refresh_token", "refresh_token": tokens.refresh_token, "client_id": person.client_id}
    return Request("refresh", "POST", "/oauth/v2/token", FORM, urlencode(form).encode())


def revoke(person: Person, tokens: Tokens) -> Request:
    """Revoke a user's refresh token, and with it all tokens of that login."""
    form = urlencode({"token": tokens.refresh_token, "client_id": person.client_id}).encode()
    return Request("revocation", "POST", "/oauth/v2/revoke", FORM, form)


def introspect(person: Person, tokens: Tokens, api: str = API_CLIENT, api_secret: str = "") -> Request:
    """Ask whose token this is, as an API does; the default for its secret is the login client's token."""
    headers = FORM | basic(api, api_secret or person.login_client_token)
    form = urlencode({"token": tokens.access_token}).encode()
    return Request("introspection", "POST", "/oauth/v2/introspect", headers, form)


def of(spec: Spec) -> Checks:
    """Return the checks that fit the platform's identity; without one, they do nothing."""
    if test_users := OpenIdRoute.find(spec):
        return OpenIdSessions(test_users)
    seeded_users = LoginRoute.find(spec)
    return Sessions(seeded_users) if seeded_users else Checks()


class Checks:
    """Logins from before a fault, and the results of using them afterwards. This base class does nothing."""

    def __init__(self) -> None:
        self._tokens: list[Tokens] = []
        self._tried: list[Operation] = []
        self.way = ""
        """What the logins of this platform go through; empty until one has succeeded."""

    def begin(self) -> None:
        """Log in the users; LoginFailed, aiohttp.ClientError, OSError or TimeoutError on failure."""
        asyncio.run(self._begin())

    def look_back(self) -> list[Operation]:
        """Use each token and session once; return nothing if the users never logged in."""
        if self._tokens:
            asyncio.run(self._look_back())
        return self._tried

    async def _begin(self) -> None:
        """Log in, and keep the tokens."""

    async def _look_back(self) -> None:
        """Try the tokens."""

    async def _try(
        self, whose: str, what: str, act: Callable[[], Awaitable[Any]], within_s: float | None = WITHIN_S
    ) -> None:
        """Run one check, and record it as an operation: `whose` names the login, and `what` the request."""
        outcome: Outcome = "ok"
        reason = ""
        start = time.monotonic_ns()
        try:
            async with asyncio.timeout(within_s):
                await act()
        except IdentityAway as error:
            outcome, reason = "unknown", str(error)
        except LoginFailed as error:
            outcome, reason = "fail", str(error)
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            outcome, reason = "unknown", type(error).__name__
        self._tried.append(
            Operation(whose, what, f"{whose}, {what}", start, start, time.monotonic_ns(), outcome, reason)
        )


class OpenIdSessions(Checks):
    """Two logins at any OpenID provider: one is kept, and one is revoked if the provider allows that."""

    def __init__(self, route: OpenIdRoute) -> None:
        super().__init__()
        self._provider = openid.OpenIdPath(route)
        self._kept = WatchedLogin(self._provider)
        self._revoked = WatchedLogin(self._provider)

    async def _begin(self) -> None:
        async with asyncio.timeout(2 * WITHIN_S):
            # The kept login comes last, because a provider may allow only one, or revoke all of a user's at once.
            await self._revoked.log_in()
            await self._revoked.revoke()
            await self._kept.log_in()
        self._kept.keep_alive()
        self._tokens = [self._kept.tokens]
        self.way = self._provider.way

    async def _look_back(self) -> None:
        async def is_refused() -> None:
            answer = await self._revoked.refresh()
            check_available("refresh", answer)
            _check_refused("refresh", answer)

        await self._try("a session", "userinfo", self._kept.must_work, within_s=None)
        if self._revoked.revoked:
            await self._try("a revoked login", "refresh", is_refused)
        await self._provider.end(self._kept.opened + self._revoked.opened, openid.REVOKE_WITHIN_S)


class Sessions(Checks):
    """The three logins of one round at ZITADEL."""

    def __init__(self, route: LoginRoute) -> None:
        """OSError when a secret file or the CA cannot be read."""
        super().__init__()
        self._route = route
        self._context = route.trust()
        self._people = [replace(person, scope=f"{person.scope} offline_access") for person in people(route)[:3]]
        self._api = route.api_client_id, secret(route.api_secret_file) if route.api_secret_file else ""
        self._replaced = Tokens("", "")
        """The second user's tokens from before their renewal."""

    async def _begin(self) -> None:
        # `_tokens` gets those of the idle, the renewing and the revoking user, and then those of a login by the forms.
        tokens = [await self._log_in(person) for person in self._people]
        _, renewing, leaving = self._people
        self._replaced = tokens[1]
        tokens[1] = renewed(await self._ask(refresh(renewing, self._replaced)), self._replaced)
        check("revocation", await self._ask(revoke(leaving, tokens[2])))
        if self._route.forms:
            steps = login_forms.login(self._people[0])
            attempt = Attempt("session", 0, 0, WITHIN_S)
            tokens.append(await drive(self._route, turns(self._route.address), self._context, steps, attempt))
        self._tokens = tokens
        self.way = tokens[0].way

    async def _look_back(self) -> None:
        await self._try_what_is_valid("a session", self._people[0], self._tokens[0])
        await self._try_what_is_valid("a renewed login", self._people[1], self._tokens[1])
        await self._try_what_is_refused("a revoked login", self._people[2], self._tokens[2])
        await self._try_what_is_refused("a replaced token", self._people[1], self._replaced)
        if self._route.forms:
            await self._try("a login by the forms", "userinfo", lambda: self._must_work(userinfo(self._tokens[3])))

    async def _try_what_is_valid(self, whose: str, person: Person, tokens: Tokens) -> None:
        """Use userinfo, introspection, the session's next check and next login, and finally a renewal."""

        async def introspection() -> None:
            answer = await self._ask(introspect(person, tokens, *self._api))
            if value_of("introspection", answer, "active") != "True":
                raise LoginFailed("introspection:inactive")
            if value_of("introspection", answer, "sub") != tokens.subject:
                raise LoginFailed("introspection:other-subject")

        async def renewal() -> None:
            renewed(await self._ask(refresh(person, tokens)), tokens)

        await self._try(whose, "userinfo", lambda: self._must_work(userinfo(tokens)))
        await self._try(whose, "introspection", introspection)
        await self._try(whose, "next login", lambda: self._log_in(person, tokens))
        await self._try(
            whose, "next check", lambda: self._must_work(check_password(person, tokens.session["sessionId"]))
        )
        await self._try(whose, "refresh", renewal)

    async def _try_what_is_refused(self, whose: str, person: Person, tokens: Tokens) -> None:
        async def introspection() -> None:
            answer = await self._ask(introspect(person, tokens, *self._api))
            if value_of("introspection", answer, "active") != "False":
                raise LoginFailed("introspection:active")

        await self._try(whose, "userinfo", lambda: self._must_be_refused(userinfo(tokens)))
        await self._try(whose, "introspection", introspection)
        await self._try(whose, "refresh", lambda: self._must_be_refused(refresh(person, tokens)))

    async def _log_in(self, person: Person, earlier: Tokens | None = None) -> Tokens:
        attempt = Attempt("session", 0, 0, WITHIN_S)
        return await log_in(self._route, turns(self._route.address), self._context, person, attempt, earlier)

    async def _must_work(self, request: Request) -> None:
        check(request.step, await self._ask(request))

    async def _must_be_refused(self, request: Request) -> None:
        _check_refused(request.step, await self._ask(request))

    async def _ask(self, request: Request) -> Response:
        """Return the identity's decision; IdentityAway if there is none.

        Without its database, ZITADEL rejects every token. So a rejection counts only if it is ready and repeats it.
        """
        answer = await self._send(request)
        if _rejects_token(request, answer):
            ready = await self._send(Request(request.step, "GET", "/debug/ready"))
            if ready.status != 200:
                raise IdentityAway(f"{request.step}:not-ready")
            if not _rejects_token(request, await self._send(request)):
                raise IdentityAway(f"{request.step}:rejected-once")
        return answer

    async def _send(self, request: Request) -> Response:
        async with session(turns(self._route.address), self._context, limit=1) as client:
            answer = await send(client, self._route, request)
        check_available(request.step, answer)
        return answer


def _check_refused(step: str, answer: Response) -> None:
    if answer.status not in (400, 401):
        raise LoginFailed(f"{step}:{'accepted' if answer.status == 200 else answer.status}")


def _rejects_token(request: Request, answer: Response) -> bool:
    if request.step == "introspection":
        return value_of(request.step, answer, "active") == "False"
    return request.step == "userinfo" and answer.status == 401


def renewed(answer: Response, before: Tokens) -> Tokens:
    """Return the tokens of a renewal; LoginFailed when one is missing, or the refresh token was not replaced."""
    access, fresh = (value_of("refresh", answer, f"{kind}_token") for kind in ("access", "refresh"))
    if fresh == before.refresh_token:
        raise LoginFailed("refresh:not-replaced")
    return replace(before, access_token=access, refresh_token=fresh)
